//! What a copy of a tree is without, because it can't be there: names that the place does not take, and what
//! can't be read. The rest is whole.

use ipfs_kit_model::error_code::Code;
use ipfs_kit_model::proto::OperationFailure as Failure;

/// The code under which the node says it.
pub const CODE: Code = Code::LeftOut;
/// Entries that are named; the others are counted.
const NAMED_MAX: usize = 100;

/// Entries that were left out, each with its reason.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LeftOut {
    named: Vec<String>,
    unnamed: u64,
}

impl LeftOut {
    /// Notes one by the text of its path.
    pub fn push(&mut self, path: &str, reason: &str) {
        if self.named.len() < NAMED_MAX {
            self.named.push(format!("{path}: {reason}"));
        } else {
            self.unnamed += 1;
        }
    }

    /// Whether nothing was left out.
    pub fn is_empty(&self) -> bool {
        self.named.is_empty()
    }

    /// A line for each, and for those that are not named.
    pub fn lines(&self) -> Vec<String> {
        let more = (self.unnamed > 0).then(|| format!("and {} more", self.unnamed));
        self.named.iter().cloned().chain(more).collect()
    }

    /// As the node remembers it for the client.
    pub fn to_failure(&self) -> Failure {
        Failure::new(CODE, self.lines().join("\n")).hint("everything else was written")
    }
}

#[cfg(test)]
mod tests;
