//! What a node or its client advises, in commands.

use ipfs_kit_client::{Error, commands};
use ipfs_kit_core::hint::{self, Step};

/// What to do about a request that failed.
pub fn of(error: &Error) -> Option<String> {
    Some(match error {
        Error::NotRunning { folder, .. } => {
            format!("start it: ipfs-kit up --folder {}", folder.display())
        }
        Error::NoFolder { folder } => {
            format!("create one: ipfs-kit init --folder {}", folder.display())
        }
        Error::NoToken { folder, .. } => format!(
            "pass --token-file FILE, or create a node: ipfs-kit init --folder {}",
            folder.display()
        ),
        Error::NotSent { folder, .. } => format!(
            "another process may be using that address; check --api, and api.listen in {}",
            folder.display()
        ),
        Error::Foreign { .. } => "check that --api points to an ipfs-kit node".into(),
        Error::Odd { .. } => {
            "the node and the CLI may be different versions; compare `ipfs-kit version` and `ipfs-kit status`".into()
        }
        other => with_commands(&other.hint()?),
    })
}

/// A text of a node with the commands of the operations and steps that it names.
pub fn with_commands(text: &str) -> String {
    let typed = hint::render(text, |info, given| command(info.name, given));
    Step::ALL.iter().fold(typed, |text, step| {
        let words = step.words();
        text.replacen(words, &format!("{words} ({})", command_of(*step)), 1)
    })
}

fn command(name: &str, given: &str) -> String {
    let mut typed = vec!["ipfs-kit".to_owned(), commands::words(name)];
    typed.extend(given.split_whitespace().map(|word| commands::argument(name, word)));
    typed.join(" ")
}

/// How a step is taken from here.
fn command_of(step: Step) -> &'static str {
    match step {
        Step::Join => "ipfs-kit init --join -",
        Step::CheckWays => "ipfs-kit doctor",
        Step::ListOperations => "ipfs-kit call --list",
        Step::LeaveOut => "--ignore",
        Step::PinNoRoots => "--pin-roots=false",
    }
}

#[cfg(test)]
mod tests;
