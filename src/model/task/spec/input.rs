//! Inputs as users write them.

use crate::id::Cid;
use crate::task::TaskId;

/// Something that a job finds in its folder.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Input {
    /// Its path there: the name that it was given, or its path below its root, or its position.
    pub name: String,
    /// Where it comes from.
    pub source: Source,
}

/// Where an input comes from.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Source {
    /// A file or a folder.
    Content {
        /// Where its path begins.
        root: Cid,
        /// The whole path.
        path: String,
    },
    /// The results of an earlier task.
    Task(TaskId),
}

impl Input {
    /// Reads the input at a position; `None` if it has none of the forms.
    pub fn parse(position: usize, text: &str) -> Option<Self> {
        let named = text.split_once('=').filter(|(name, _)| !name.contains('/'));
        let (name, text) = named.map_or((None, text), |(name, text)| (Some(name), text));
        let (source, below) = match text.strip_prefix("task:") {
            Some(number) => (Source::Task(number.parse().ok()?), ""),
            None => {
                let (root, below) = root_of(text)?;
                (Source::Content { root, path: text.to_owned() }, below)
            }
        };
        let name = name.or(Some(below).filter(|below| !below.is_empty()));
        let name = name.map_or_else(|| format!("{position:02}"), str::to_owned);
        let is_plain = |part: &str| !matches!(part, "" | "." | "..") && !part.contains('\0');
        name.split('/').all(is_plain).then_some(Self { name, source })
    }
}

/// The root of a path, and what follows it.
pub(super) fn root_of(path: &str) -> Option<(Cid, &str)> {
    let path = path.strip_prefix("/ipfs/").or(path.strip_prefix("ipfs://")).unwrap_or(path);
    let (root, below) = path.split_once('/').unwrap_or((path, ""));
    Some((root.parse().ok()?, below.trim_end_matches('/')))
}
