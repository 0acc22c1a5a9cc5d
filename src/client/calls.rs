//! Requests and answers, as JSON, of the operations whose own routes carry bytes or lines: see
//! [`Client::call`](crate::Client::call).
//!
//! Paths of files are those of the client's machine. Bytes are base64, and bounded: more of them go through the
//! client's own methods.

use std::borrow::Cow;
use std::path::PathBuf;

use data_encoding::BASE64;
use ipfs_kit_model::id::Cid;
use ipfs_kit_model::ops::{
    AddOptions, Added, BlockRef, CarOptions, FilesWriteOptions, PutOptions, Table, TableFormat,
    TableQuery,
};
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::Value;

use crate::unpack::Unpacked;
use crate::walk::Survey;

/// Most bytes in a request or an answer.
pub const CALL_BYTES_MAX: usize = 8 << 20;

/// Bytes as base64.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Bytes(pub Vec<u8>);

impl JsonSchema for Bytes {
    fn inline_schema() -> bool {
        true
    }

    fn schema_name() -> Cow<'static, str> {
        "Bytes".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({ "type": "string", "contentEncoding": "base64" })
    }
}

impl Serialize for Bytes {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&BASE64.encode(&self.0))
    }
}

impl<'de> Deserialize<'de> for Bytes {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        if text.len() > BASE64.encode_len(CALL_BYTES_MAX) {
            return Err(D::Error::custom(
                "more than 8 MiB of inline bytes: pass a path, or send them as a stream",
            ));
        }
        let bytes = BASE64.decode(text.as_bytes());
        bytes.map(Self).map_err(|error| D::Error::custom(format!("invalid base64: {error}")))
    }
}

/// `add`: a path, or the bytes of one file.
#[derive(Clone, Debug, Default, Deserialize, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct AddCall {
    /// A file or folder.
    #[serde(default)]
    pub path: Option<PathBuf>,
    /// The bytes of a file, in its place.
    #[serde(default)]
    pub bytes: Option<Bytes>,
    /// Take files whose name begins with a dot too.
    #[serde(default)]
    pub hidden: bool,
    /// Put the path into a new folder, so that its name is kept.
    #[serde(default)]
    pub wrap: bool,
    /// How to add it. Without a name the pin is called like the path.
    #[serde(flatten)]
    pub options: AddOptions,
}

/// The result of an add.
#[derive(Clone, Debug, Deserialize, Serialize, JsonSchema)]
pub struct AddReport {
    /// What the node has imported.
    #[serde(flatten)]
    pub added: Added,
    /// Entries below the path that were not added.
    #[serde(default)]
    pub skipped: SkippedCounts,
}

/// Numbers of local entries that were not added, by reason. A skipped directory counts once.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
pub struct SkippedCounts {
    /// Entries whose name begins with a dot.
    pub hidden: u64,
    /// Sockets, pipes and devices.
    pub special: u64,
    /// Entries that match an ignore rule.
    pub ignored: u64,
}

impl From<&Survey> for SkippedCounts {
    fn from(survey: &Survey) -> Self {
        let Survey { hidden, special, ignored, .. } = survey;
        Self { hidden: hidden.count, special: special.count, ignored: ignored.count }
    }
}

/// `cat` and `files.read`: a file's bytes, or some of them.
#[derive(Clone, Debug, Deserialize, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct CatCall {
    /// The path in IPFS.
    pub path: String,
    /// First byte.
    #[serde(default)]
    pub offset: u64,
    /// At most this many bytes; to the end without it.
    #[serde(default)]
    pub length: Option<u64>,
}

/// Bytes that were asked for.
#[derive(Clone, Debug, Deserialize, Serialize, JsonSchema)]
pub struct Content {
    /// The bytes.
    pub bytes: Bytes,
    /// How many.
    pub size_bytes: u64,
}

impl From<Vec<u8>> for Content {
    fn from(bytes: Vec<u8>) -> Self {
        Self { size_bytes: bytes.len() as u64, bytes: Bytes(bytes) }
    }
}

/// `files.write`: bytes to write to a mutable file.
#[derive(Clone, Debug, Deserialize, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct FilesWriteCall {
    /// The bytes.
    pub bytes: Bytes,
    /// Where and how to write them.
    #[serde(flatten)]
    pub options: FilesWriteOptions,
}

/// `refs`: the links that were found.
#[derive(Clone, Debug, Default, Deserialize, Serialize, JsonSchema)]
pub struct RefList {
    /// Depth first.
    pub items: Vec<BlockRef>,
}

/// `get`: everything at and below a path, as files.
#[derive(Clone, Debug, Deserialize, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct GetCall {
    /// The path in IPFS.
    pub path: String,
    /// The file or folder that it becomes. Nothing may be there yet.
    pub to: PathBuf,
}

/// What was written.
#[derive(Clone, Debug, Deserialize, Serialize, JsonSchema)]
pub struct Got {
    /// Where.
    pub to: PathBuf,
    /// How much.
    #[serde(flatten)]
    pub unpacked: Unpacked,
    /// What this file system has no names for, and what could not be read, a line each.
    pub left_out: Vec<String>,
}

/// `block.put`: bytes to store as one block.
#[derive(Clone, Debug, Deserialize, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct BlockPutCall {
    /// The bytes.
    pub bytes: Bytes,
    /// How to store them.
    #[serde(flatten)]
    pub options: PutOptions,
}

/// `dag.put`: a value to store as one block.
#[derive(Clone, Debug, Deserialize, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct DagPutCall {
    /// The value, as dag-json: `{"/": "bafy…"}` is a link.
    pub value: Value,
    /// The block's codec.
    #[serde(default = "dag_cbor")]
    pub codec: String,
    /// Whether it is pinned; otherwise it is kept for `storage.gc_grace`, or while it is referenced.
    #[serde(default)]
    pub pin: bool,
}

fn dag_cbor() -> String {
    "dag-cbor".to_owned()
}

/// `dag.export`: a DAG as CAR.
#[derive(Clone, Debug, Deserialize, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ExportCall {
    /// The root.
    pub cid: Cid,
    /// The file that it becomes. Nothing may be there yet.
    pub to: PathBuf,
}

/// A CAR that was written.
#[derive(Clone, Debug, Deserialize, Serialize, JsonSchema)]
pub struct Exported {
    /// The root.
    pub cid: Cid,
    /// The file.
    pub to: PathBuf,
    /// Its bytes.
    pub bytes: u64,
}

/// `cluster.backup`: the cluster's state as a file.
#[derive(Clone, Debug, Deserialize, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct BackupCall {
    /// The file that it becomes. Nothing may be there yet.
    pub to: PathBuf,
}

/// `index.export`: a table as a file.
#[derive(Clone, Debug, Deserialize, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct TableCall {
    /// Which table.
    #[serde(default)]
    pub table: Table,
    /// What of it.
    #[serde(default)]
    pub query: TableQuery,
    /// How it is written. Default: what the file's extension names, or an Arrow stream.
    #[serde(default)]
    pub format: Option<TableFormat>,
    /// Write text in CSV and TSV unchanged, also where a spreadsheet or a terminal would execute it.
    #[serde(default)]
    pub exact: bool,
    /// The file that it becomes. Nothing may be there yet.
    pub to: PathBuf,
}

/// A file that was written.
#[derive(Clone, Debug, Deserialize, Serialize, JsonSchema)]
pub struct Written {
    /// The file.
    pub to: PathBuf,
    /// Its bytes.
    pub bytes: u64,
}

/// `dag.import`: a CAR to take in.
#[derive(Clone, Debug, Deserialize, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ImportCall {
    /// The CAR, a file.
    pub path: PathBuf,
    /// What becomes of its roots.
    #[serde(flatten)]
    pub options: CarOptions,
}

/// `store.verify`: what was found.
#[derive(Clone, Debug, Default, Deserialize, Serialize, JsonSchema)]
pub struct Verified {
    /// Blocks that are fine.
    pub blocks: u64,
    /// Their bytes.
    pub bytes: u64,
    /// Number of findings: corrupt blocks, and held roots with missing blocks.
    pub bad: u64,
    /// How many of the findings are roots with missing blocks.
    #[serde(default)]
    pub incomplete: u64,
    /// The blocks of the first findings. Corrupt ones are raw CIDv1: the store knows blocks by their hashes alone.
    pub damaged: Vec<Cid>,
}

#[cfg(test)]
mod tests;
