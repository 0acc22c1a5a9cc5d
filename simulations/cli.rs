//! The command line: which command runs, and its exit status.

mod args;
mod files;
mod hunt;
mod log;
mod print;
mod run;
mod seeds;
mod watchdog;

use std::process::ExitCode;

use clap::Parser;
use ipfs_kit_simulations::spec::{Scenario, shipped};
use ipfs_kit_simulations::{capacity, input};

use self::args::{Arguments, Command};
use self::files::Refusal;
use self::print::say;

/// Exits with 0 if everything held, 1 if something did not, and 2 if the arguments or a file can't be used.
pub fn main() -> ExitCode {
    let arguments = Arguments::parse();
    let passed = match arguments.command {
        None => seeds::main(&arguments.seeds),
        Some(Command::Run(run)) => run::main(&run),
        Some(Command::Hunt(hunt)) => hunt::main(&hunt),
        Some(Command::Plan { file, json }) => plan(&file, json).map(|()| true),
        Some(Command::Scenarios { name }) => scenarios(name.as_deref()).map(|()| true),
        Some(Command::Schema { plan }) => {
            let schema = match plan {
                true => schemars::schema_for!(capacity::Description),
                false => schemars::schema_for!(Scenario),
            };
            say!("{:#}", schema.as_value());
            Ok(true)
        }
    };
    match passed {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(refusal) => {
            eprintln!("{refusal}");
            ExitCode::from(2)
        }
    }
}

fn plan(file: &std::path::Path, is_json: bool) -> Result<(), Refusal> {
    let answers = input::read(file).and_then(|text| capacity::plan(&capacity::parse(&text)?));
    let answers = answers.map_err(|mistake| Refusal::of_file(file, mistake, "schema --plan"))?;
    if is_json {
        print::json(&answers);
    } else {
        say!("{}", answers.to_string().trim_end());
    }
    Ok(())
}

fn scenarios(name: Option<&str>) -> Result<(), Refusal> {
    if let Some(name) = name {
        say!("{}", shipped::text(name).ok_or_else(|| Refusal::unknown(name))?.trim_end());
        return Ok(());
    }
    for (name, _) in shipped::ALL {
        say!("{name:<20} {}", files::scenario(name.as_ref())?.description);
    }
    Ok(())
}
