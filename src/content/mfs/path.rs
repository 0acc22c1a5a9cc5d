//! Absolute paths in a tree of mutable files.

use std::fmt;
use std::str::FromStr;

use crate::limits::{MAX_MFS_PATH_DEPTH, MAX_NAME_LEN_BYTES};

/// An absolute path without `.`, `..` or repeated slashes. A trailing slash is kept, because it makes the destination
/// of a copy or move a directory. The default is the root.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Default)]
pub struct MfsPath {
    names: Vec<String>,
    trailing_slash: bool,
}

/// Why text is not a path. The first two messages are Kubo's.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum BadPath {
    /// The text is empty.
    #[error("paths must not be empty")]
    Empty,
    /// The path is relative.
    #[error("paths must start with a leading slash")]
    Relative,
    /// A name has a NUL byte, or is not a single component.
    #[error("names must not be empty, . or .., or contain a slash or a nul byte")]
    Name,
    /// A name is longer than [`MAX_NAME_LEN_BYTES`].
    #[error("names must not be longer than {MAX_NAME_LEN_BYTES} bytes")]
    NameTooLong,
    /// The path has more than [`MAX_MFS_PATH_DEPTH`] names.
    #[error("paths must not have more than {MAX_MFS_PATH_DEPTH} names")]
    TooDeep,
}

impl MfsPath {
    /// The names from the root down; none for the root.
    pub fn names(&self) -> &[String] {
        &self.names
    }

    /// The last name; `None` for the root.
    pub fn name(&self) -> Option<&str> {
        self.names.last().map(String::as_str)
    }

    /// Whether the path is the root or ends with a slash.
    pub fn ends_with_slash(&self) -> bool {
        self.trailing_slash || self.names.is_empty()
    }

    /// The path of the entry `name` in this directory.
    ///
    /// # Errors
    /// [`BadPath`] if `name` is not one valid name, or the path becomes too deep.
    pub fn join(&self, name: &str) -> Result<Self, BadPath> {
        let mut joined = Self { names: self.names.clone(), trailing_slash: false };
        joined.push(name)?;
        Ok(joined)
    }

    fn push(&mut self, name: &str) -> Result<(), BadPath> {
        if matches!(name, "" | "." | "..") || name.contains(['/', '\0']) {
            return Err(BadPath::Name);
        }
        if name.len() > MAX_NAME_LEN_BYTES {
            return Err(BadPath::NameTooLong);
        }
        if self.names.len() == MAX_MFS_PATH_DEPTH {
            return Err(BadPath::TooDeep);
        }
        self.names.push(name.to_owned());
        Ok(())
    }
}

impl FromStr for MfsPath {
    type Err = BadPath;

    fn from_str(text: &str) -> Result<Self, BadPath> {
        if text.is_empty() {
            return Err(BadPath::Empty);
        }
        let mut path = Self::default();
        for name in text.strip_prefix('/').ok_or(BadPath::Relative)?.split('/') {
            match name {
                "" | "." => {}
                ".." => drop(path.names.pop()),
                _ => path.push(name)?,
            }
        }
        path.trailing_slash = text.ends_with('/') && !path.names.is_empty();
        Ok(path)
    }
}

impl fmt::Display for MfsPath {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&display(&self.names))?;
        if self.trailing_slash { f.write_str("/") } else { Ok(()) }
    }
}

/// The absolute path with these names.
pub(super) fn display(names: &[String]) -> String {
    format!("/{}", names.join("/"))
}
