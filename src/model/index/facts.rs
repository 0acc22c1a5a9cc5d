//! What only the content can tell. Masters seldom hold it, so they ask a holder to describe it.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::id::Cid;
use crate::limits;
use crate::pin::ContentKind;

/// Longest MIME type, RFC 6838 section 4.2.
const MIME_LEN_BYTES_MAX: usize = 255;

/// A root to describe.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
pub struct Question {
    /// The root CID of the DAG.
    pub root: Cid,
    /// How many directory levels to list.
    pub depth: u8,
    /// How to count a file's rows.
    pub table: Option<TextTable>,
}

/// Text table formats, which are recognised by file name only.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum TextTable {
    /// Values between commas, below a header.
    Csv,
    /// Values between tabs, below a header.
    Tsv,
    /// A JSON value on each line.
    Jsonl,
}

impl TextTable {
    /// What a file of this name is.
    pub fn of(name: &str) -> Option<Self> {
        let (_, extension) = name.rsplit_once('.')?;
        let known = [
            ("csv", Self::Csv),
            ("tsv", Self::Tsv),
            ("jsonl", Self::Jsonl),
            ("ndjson", Self::Jsonl),
        ];
        known.into_iter().find(|(known, _)| known.eq_ignore_ascii_case(extension)).map(|(_, it)| it)
    }
}

/// Metadata of one file, directory or other DAG. Values that are too expensive to compute are `None`.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, Default, JsonSchema)]
pub struct Facts {
    /// The content type.
    pub kind: ContentKind,
    /// A file's bytes; of anything else, those of its blocks.
    pub size_bytes: Option<u64>,
    /// Distinct blocks at and below it.
    pub blocks: Option<u64>,
    /// Links of its root block.
    pub links: Option<u64>,
    /// A file's MIME type by its first bytes.
    pub sniffed_type: Option<String>,
    /// Rows, if it is a table.
    pub rows: Option<u64>,
}

/// A directory entry.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
pub struct Entry {
    /// Names from the root down, separated by `/`.
    pub path: String,
    /// The entry's root CID.
    pub cid: Cid,
    /// The entry's metadata.
    pub facts: Facts,
}

/// The answer to a [`Question`].
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, Default, JsonSchema)]
pub struct Description {
    /// About the root.
    pub facts: Facts,
    /// What is below it, in the order of the paths.
    pub entries: Vec<Entry>,
    /// Whether entries are missing, because there are too many or they can't be read.
    pub is_truncated: bool,
}

impl Description {
    /// Whether it is within its bounds and in order, which another member's word need not be.
    pub fn is_valid(&self) -> bool {
        let paths = self.entries.iter().map(|entry| entry.path.as_str());
        let facts = self.entries.iter().map(|entry| &entry.facts).chain([&self.facts]);
        self.entries.len() <= limits::INDEX_ENTRIES_MAX
            && [""].into_iter().chain(paths.clone()).is_sorted_by(|one, next| one < next)
            && paths.clone().all(|path| path.len() <= limits::INDEX_PATH_LEN_BYTES_MAX)
            && paths.map(str::len).sum::<usize>() <= limits::INDEX_PATHS_BYTES_MAX
            && facts.flat_map(|facts| &facts.sniffed_type).all(|it| it.len() <= MIME_LEN_BYTES_MAX)
    }
}
