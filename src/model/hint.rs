//! What to do next, in words that every interface turns into what its own users type.
//!
//! A hint names an operation in backquotes, by its name in the registry, with what it is to be asked with if that
//! matters: "`node.ls` shows the members", "`cluster.token.create role=worker` makes one". What is no operation of a
//! node is a [`Step`].

use std::fmt;

use crate::ops::{self, OpInfo};

/// What somebody may do for which there is no operation. An interface that has a way to do it adds that.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    /// To make this node a member.
    Join,
    /// To look at the connections of this node.
    CheckWays,
    /// To see the registry.
    ListOperations,
    /// To add a tree without one of its files.
    LeaveOut,
    /// To take in a CAR and pin nothing.
    PinNoRoots,
}

impl Step {
    /// All.
    pub const ALL: [Self; 5] =
        [Self::Join, Self::CheckWays, Self::ListOperations, Self::LeaveOut, Self::PinNoRoots];

    /// How a hint says it.
    pub const fn words(self) -> &'static str {
        match self {
            Self::Join => "join a cluster",
            Self::CheckWays => "check connectivity between the members",
            Self::ListOperations => "see the list of operations and their examples",
            Self::LeaveOut => "exclude it",
            Self::PinNoRoots => "import it without pinning its roots",
        }
    }
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.words())
    }
}

/// A text with each operation that it names as `write` says it, which is given what stands behind the name too. Other
/// words in backquotes stay as they are.
pub fn render(text: &str, write: impl Fn(&OpInfo, &str) -> String) -> String {
    let mut rendered = String::with_capacity(text.len());
    let mut rest = text;
    while let Some((before, quoted, after)) = next_quoted(rest) {
        rendered.push_str(before);
        let (name, given) = quoted.split_once(' ').unwrap_or((quoted, ""));
        match ops::find(name) {
            Some(info) => rendered.push_str(&write(info, given)),
            None => rendered.extend(["`", quoted, "`"]),
        }
        rest = after;
    }
    rendered + rest
}

fn next_quoted(text: &str) -> Option<(&str, &str, &str)> {
    let (before, rest) = text.split_once('`')?;
    let (quoted, after) = rest.split_once('`')?;
    Some((before, quoted, after))
}

#[cfg(test)]
mod tests;
