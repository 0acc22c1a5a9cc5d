//! The audit log: the latest administrative changes, as rows of a key-value table.

use bytes::Bytes;
pub use ipfs_kit_model::accounts::log::*;

use crate::records::{Records, TableId, Write};

/// Entries that are kept.
pub const ENTRIES_MAX: usize = 1000;
/// Bytes of a request that an entry keeps.
pub const REQUEST_BYTES_MAX: usize = 400;

/// The writes that add an entry, given as JSON, and drop the oldest ones beyond [`ENTRIES_MAX`].
pub fn append(records: Records<'_>, entry: Bytes) -> Vec<Write> {
    put(records, next_key(records, ""), entry, ENTRIES_MAX)
}

/// The table's revision only rises, so the order of the keys is that of the entries. Concurrent ones differ in `suffix`.
pub fn next_key(records: Records<'_>, suffix: &str) -> String {
    format!("{:020}{suffix}", records.head(TableId::AUDIT).revision)
}

/// The writes that add or replace an entry, and drop the oldest ones beyond `max`.
pub fn put(records: Records<'_>, key: String, entry: Bytes, max: usize) -> Vec<Write> {
    let others = || records.after(TableId::AUDIT, "").filter(|row| row.key != key);
    let oldest = others().take((others().count() + 1).saturating_sub(max));
    let dropped = oldest.map(|row| Write { key: row.key.clone(), value: None, expected: None });
    dropped.chain([Write { key: key.clone(), value: Some(entry), expected: None }]).collect()
}

/// All entries, oldest first.
///
/// # Errors
/// A row cannot be decoded.
pub fn entries(records: Records<'_>) -> Result<Vec<AuditEntry>, serde_json::Error> {
    records.after(TableId::AUDIT, "").map(|row| serde_json::from_slice(&row.value)).collect()
}
