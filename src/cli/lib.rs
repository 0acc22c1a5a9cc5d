//! The command line: what users type, and the form of what they get.
//!
//! How to read it: [`args`] is everything that can be typed; [`error`] and [`output`] are the two forms of
//! what comes back; [`client`] reaches the node; a file per group of verbs does the rest.

// Output goes through the log or the CLI, which escape control characters.
#![warn(clippy::print_stderr, clippy::print_stdout)]

use std::ffi::OsString;
use std::fs::File;
use std::io::{BufWriter, Write};
use std::os::fd::AsFd;
use std::process::ExitCode;
use std::time::Duration;

use clap::Parser;
use clap::error::ErrorKind;
use ipfs_kit_adapters::process::keep_secrets;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::task::job::CHILD_VERB;
use ipfs_kit_engine::DiskMaker;

use args::{ApiCommand, Cli, ClientCommand, Command, Globals, MemberCommand};
use error::{CliError, Done, VerbResult, finish};
use output::{Format, Output};
use plain::printable;
use session::Session;
use signals::StopSignals;

mod add;
mod api;
pub mod args;
mod block;
mod cache;
mod call;
pub mod client;
mod cluster;
mod configuration;
mod dag;
pub mod demo;
mod doctor;
mod download;
mod engine_error;
pub mod error;
mod hint;
mod ignored;
pub mod index;
mod init;
mod joining;
mod local;
pub mod local_cluster;
mod log;
mod members;
mod moves;
mod nodes;
pub mod output;
mod pages;
mod pin;
mod plain;
pub mod progress;
mod raft;
mod read;
mod recovery;
mod roles;
pub mod session;
pub mod signals;
mod source;
mod status;
pub mod task;
pub mod up;

/// Threads of a client command: one for the network, one for the disk.
const WORKER_THREADS: usize = 2;
/// Bytes of standard output that are written at once.
const STDOUT_LEN_BYTES: usize = 64 * 1024;

/// Says where the API is, like `--api`. For commands that talk to a node; one that runs a node listens
/// where its configuration says.
const API_VARIABLE: &str = "IPFS_KIT_API";

/// Runs the command line. A node that it starts opens its data directory with `disk`.
pub fn main(disk: DiskMaker) -> ExitCode {
    let typed: Vec<OsString> = std::env::args_os().collect();
    if matches!(&typed[..], [_, verb] if verb == CHILD_VERB) {
        return ipfs_kit_executor::serve();
    }
    // There is hardly a command that does not read the API's token, or more.
    keep_secrets();
    let cli = match Cli::try_parse_from(&typed) {
        Ok(cli) => cli,
        Err(error) => {
            let error = own_help(in_plain_words(error, &typed), &typed);
            return not_understood(&error, format_asked_for(&typed));
        }
    };
    let format = cli.globals.output;
    let result = match cli.command {
        Command::Node(command) => nodes::run(&cli.globals, command, disk),
        Command::Client(command) => {
            let mut globals = cli.globals;
            globals.api = globals.api.or_else(|| std::env::var(API_VARIABLE).ok());
            let file = std::io::stdout().as_fd().try_clone_to_owned().map(File::from);
            let stdout = BufWriter::with_capacity(STDOUT_LEN_BYTES, std::io::stdout());
            let output = Output::new(stdout, globals.output).with_file(file.ok());
            run_client(&globals, command, output)
        }
    };
    finish(result, format)
}

/// Runs a verb that talks to a running node, or to nobody.
pub fn run_client<W: Write>(
    globals: &Globals,
    command: ClientCommand,
    mut output: Output<W>,
) -> VerbResult {
    match command {
        ClientCommand::Config(command) => return local::config(globals, &mut output, &command),
        ClientCommand::Version => return local::version(&mut output),
        ClientCommand::Completions { shell } => return pages::completions(&mut output, shell),
        ClientCommand::Help(args) => return local::help(&mut output, &args),
        ClientCommand::Call(args) if args.schema => return local::schemas(&mut output),
        ClientCommand::Call(args) if args.list => return local::operations(&mut output),
        _ => {}
    }
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(WORKER_THREADS)
        .enable_all()
        .build()
        .map_err(|error| CliError::new(Code::Internal, "cannot start").because(&error))?;
    runtime.block_on(async {
        let stopped = StopSignals::new()?.watch(globals.output);
        tokio::select! {
            biased;
            signal = stopped => Err(signal.error().into()),
            () = deadline(globals.timeout) => Err(too_late().into()),
            result = run_verb(globals, output, command) => result,
        }
    })
}

async fn run_verb<W: Write>(
    globals: &Globals,
    mut output: Output<W>,
    command: ClientCommand,
) -> VerbResult {
    if let ClientCommand::Cluster(command) = &command
        && let Some(done) = recovery::offline(globals, &mut output, command).await
    {
        return done;
    }
    match command {
        ClientCommand::Doctor => return doctor::run(globals, &mut output).await,
        ClientCommand::Man { dir } => {
            // Waited for at the end of the runtime, so that all pages are there or none.
            let made = tokio::task::spawn_blocking(move || pages::man(&dir)).await;
            let first = made.map_err(|error| {
                CliError::new(Code::Internal, "writing the man pages stopped unexpectedly")
                    .because(&error)
            })??;
            output.line(&first.to_string_lossy())?;
            return Ok(Done::Fully);
        }
        ClientCommand::Node(MemberCommand::Join { token, role }) => {
            return joining::run(globals, output, &token, role).await;
        }
        _ => {}
    }
    let mut session = Session::open(globals, output)?;
    ask_node(&mut session, command).await
}

async fn ask_node<W: Write>(session: &mut Session<W>, command: ClientCommand) -> VerbResult {
    match command {
        ClientCommand::Status => status::status(session).await,
        ClientCommand::Add(args) => add::run(session, args).await,
        ClientCommand::Get(args) => read::get(session, args).await,
        ClientCommand::Cat(args) => read::cat(session, args).await,
        ClientCommand::Ls(args) => read::ls(session, args).await,
        ClientCommand::Dag(command) => dag::run(session, command).await,
        ClientCommand::Block(command) => block::run(session, command).await,
        ClientCommand::Store(command) => block::store(session, command).await,
        ClientCommand::Cache(command) => cache::run(session, command).await,
        ClientCommand::Pin(command) => pin::run(session, command).await,
        ClientCommand::Node(command) => cluster::members(session, command).await,
        ClientCommand::Cluster(command) => cluster::run(session, command).await,
        ClientCommand::Task(command) => task::run(session, command).await,
        ClientCommand::Role(command) => roles::run(session, command).await,
        ClientCommand::Index(command) => index::run(session, command).await,
        ClientCommand::Api(ApiCommand::Token(command)) => api::token(session, command).await,
        ClientCommand::Actors => status::actors(session).await,
        ClientCommand::Call(args) => call::run(session, args).await,
        ClientCommand::Config(_)
        | ClientCommand::Version
        | ClientCommand::Doctor
        | ClientCommand::Completions { .. }
        | ClientCommand::Man { .. }
        | ClientCommand::Help(_) => unreachable!("they ran before a node was looked for"),
    }
}

async fn deadline(timeout: Option<Duration>) {
    match timeout {
        Some(timeout) => tokio::time::sleep(timeout).await,
        None => std::future::pending().await,
    }
}

fn too_late() -> CliError {
    CliError::new(Code::Timeout, "not finished within --timeout; the operation may still complete")
        .hint("check with ipfs-kit status, or increase --timeout")
}

/// Help and version are no errors; everything else is one, in the format that was asked for.
fn not_understood(error: &clap::Error, format: Format) -> ExitCode {
    if matches!(error.kind(), ErrorKind::DisplayHelp | ErrorKind::DisplayVersion) {
        // A reader that is gone, as in `--help | head`, has seen enough.
        let _ = error.print();
        return ExitCode::SUCCESS;
    }
    match format {
        Format::Table => {
            // Where standard error is gone, the exit code still tells.
            let _ = error.print();
            ExitCode::from(ipfs_kit_core::error_code::Class::Usage.exit_code())
        }
        Format::Json | Format::Ndjson => {
            let text = error.to_string();
            let first = text.lines().next().unwrap_or_default();
            let message = first.strip_prefix("error: ").unwrap_or(first).to_owned();
            let failure = CliError::new(Code::Usage, message).hint("ipfs-kit help");
            finish(Err(failure.into()), format)
        }
    }
}

/// Help on a command without the global options; any other error as it is.
fn own_help(error: clap::Error, typed: &[OsString]) -> clap::Error {
    match error.kind() {
        ErrorKind::DisplayHelp | ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand => {
            args::for_help().try_get_matches_from(typed).err().unwrap_or(error)
        }
        _ => error,
    }
}

/// The same error without control characters: what was typed may be what others wrote, and stands in the message.
fn in_plain_words(error: clap::Error, typed: &[OsString]) -> clap::Error {
    let plain = typed.iter().map(|word| printable(&word.to_string_lossy()).into_owned().into());
    let plain: Vec<OsString> = plain.collect();
    if plain == typed {
        return error;
    }
    // Should the line be understood now, this says at least of what kind the error was.
    Cli::try_parse_from(plain).err().unwrap_or_else(|| clap::Error::new(error.kind()))
}

/// The format as far as a line that was not understood tells.
fn format_asked_for(typed: &[OsString]) -> Format {
    let words: Vec<&str> = typed.iter().filter_map(|word| word.to_str()).collect();
    let value = words.iter().enumerate().find_map(|(at, word)| match *word {
        "--output" => words.get(at + 1).copied(),
        word => word.strip_prefix("--output="),
    });
    match value {
        Some("json") => Format::Json,
        Some("ndjson") => Format::Ndjson,
        _ => Format::Table,
    }
}

#[cfg(test)]
mod tests;
