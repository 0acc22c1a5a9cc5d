//! What users ask of the index and of the other tables.

use std::path::Path;

use bytes::Bytes;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::id::Cid;
use crate::index::facts::{Description, Question};
use crate::index::{Head, ShardId};

/// A table of the cluster.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Table {
    /// The index: a record for each claim, and for each listed directory entry.
    #[default]
    Content,
    /// A row for each claim, with its pin.
    Pins,
    /// A row for each replica.
    Placements,
    /// A row for each member.
    Nodes,
    /// A row for each retained task.
    Tasks,
    /// Events recorded in the cluster state.
    Events,
}

/// The output format of a table.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum TableFormat {
    /// An Arrow IPC stream.
    #[default]
    #[serde(alias = "arrows")]
    Arrow,
    /// A Parquet file.
    Parquet,
    /// CSV with a header; lists and maps are JSON.
    Csv,
    /// A JSON object on each line.
    #[serde(alias = "ndjson")]
    Jsonl,
    /// As CSV, with tabs between the values.
    Tsv,
    /// An Arrow IPC file, also known as Feather.
    Feather,
    /// One JSON array of objects.
    Json,
}

impl TableFormat {
    /// All of them, with their media types.
    pub const MEDIA_TYPES: [(Self, &str); 7] = [
        (Self::Arrow, "application/vnd.apache.arrow.stream"),
        (Self::Parquet, "application/vnd.apache.parquet"),
        (Self::Csv, "text/csv"),
        (Self::Jsonl, "application/x-ndjson"),
        (Self::Tsv, "text/tab-separated-values"),
        (Self::Feather, "application/vnd.apache.arrow.file"),
        (Self::Json, "application/json"),
    ];

    /// The format that other tools expect in a file of this name.
    pub fn of_file(path: &Path) -> Option<Self> {
        match &*path.extension()?.to_str()?.to_lowercase() {
            "arrow" | "ipc" => Some(Self::Feather),
            "pq" => Some(Self::Parquet),
            other => serde_json::from_value(other.into()).ok(),
        }
    }
}

/// How a table is written.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct TableOutput {
    /// The format.
    pub format: TableFormat,
    /// Whether CSV and TSV have text unchanged, also where a spreadsheet or a terminal would execute it.
    pub exact: bool,
}

/// Selects rows and columns of a table. The fields are the same in JSON and in a URL query string.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct TableQuery {
    /// Search words; each must occur in the name, path, title, description or a tag (case-insensitive).
    #[serde(alias = "name")]
    pub words: String,
    /// A filter, such as `size_bytes > 1MiB and tags contains raw`.
    #[serde(rename = "where")]
    pub filter: String,
    /// Comma-separated columns. Default: all.
    pub columns: String,
    /// Comma-separated sort columns; prefix one with `-` for descending order.
    pub sort: String,
    /// At most this many rows.
    pub limit: Option<usize>,
    /// Return only rows after this cursor, taken from the previous page.
    pub after: Option<String>,
    /// Only what this node holds, without asking a master.
    pub local: bool,
}

/// A page of the index.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct IndexPage {
    /// The records. Times are Unix time in milliseconds.
    pub items: Vec<Value>,
    /// The cursor of the next page; `None` at the end.
    pub next: Option<String>,
    /// Number of records in the whole index whose content is not indexed yet. They lack derived columns and entries.
    pub undescribed: u64,
}

/// Asks a master for a page of a table.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct TablePageRequest {
    /// The table to read.
    pub table: Table,
    /// The rows and columns to return.
    pub query: TableQuery,
}

/// A page of a table. It may be short, or empty, and still have a next one.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct TablePage {
    /// The rows, as an Arrow IPC stream.
    #[schemars(with = "Vec<u8>")]
    pub arrow: Bytes,
    /// The cursor of the next page; `None` at the end.
    pub next: Option<String>,
    /// Number of records in the whole index whose content is not indexed yet. They lack derived columns and entries.
    pub undescribed: u64,
}

/// What to flush.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct FlushRequest {
    /// Only this shard. Default: all.
    pub shard: Option<ShardId>,
    /// Merge each shard's segments into one.
    pub compact: bool,
}

/// All shards, or one.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct ShardsRequest {
    /// Only this shard. Default: all.
    pub shard: Option<ShardId>,
}

/// One step of the compactor.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ShardRequest {
    /// The shard.
    pub shard: ShardId,
    /// What to do with it.
    pub work: ShardWork,
}

/// What the leader does with a shard.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum ShardWork {
    /// Write its tail into a segment.
    #[default]
    Flush,
    /// The same, and merge all segments.
    Compact,
    /// Rebuild it from claims and content.
    Rebuild,
    /// Read its segments and compare them with the claims.
    Verify,
}

/// Index statistics.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct IndexStats {
    /// Its shards.
    pub items: Vec<ShardInfo>,
}

/// Statistics of one shard.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ShardInfo {
    /// The shard number.
    pub shard: ShardId,
    /// The shard's persisted state.
    pub head: Head,
    /// Records that queries see.
    pub records: u64,
    /// Number of those records whose content is not indexed yet.
    pub undescribed: u64,
    /// Rows that are in no segment yet, tombstones included.
    pub tail: u64,
    /// Parquet files.
    pub segments: u64,
    /// Total size of the Parquet files, in bytes.
    pub stored_bytes: u64,
    /// Memory used on the responding master, in bytes.
    pub memory_bytes: u64,
    /// Why its segments can't be read, or its last flush failed.
    pub problem: Option<String>,
}

/// How to pin the catalogue.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct PublishRequest {
    /// The pin's name. Default: "catalogue".
    pub name: Option<String>,
    /// TTL in milliseconds. Default: no expiry.
    pub expires_in_ms: Option<u64>,
}

/// A catalogue that is pinned.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Published {
    /// A directory with a manifest and a Parquet file for each shard.
    pub cid: Cid,
    /// Records in it.
    pub records: u64,
    /// Number of those records whose content is not indexed yet.
    pub undescribed: u64,
}

/// Roots that a holder is to describe.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct DescribeRequest {
    /// What is asked of each.
    pub questions: Vec<Question>,
}

/// Answers to the leading questions, as many as fit in the time and size limits of one call.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Descriptions {
    /// `None` where blocks are missing there.
    pub items: Vec<Option<Description>>,
}
