//! The audit log: the latest administrative changes, as rows of a key-value table.

use bytes::Bytes;
pub use ipfs_kit_model::accounts::log::*;

use crate::records::{Records, TableId, Write};

/// Entries that are kept. Every member's view has all of them.
pub const ENTRIES_MAX: usize = 1000;
/// Bytes of a request that an entry keeps.
pub const REQUEST_BYTES_MAX: usize = 400;

/// The writes that add an entry, given as JSON, and drop the oldest ones beyond [`ENTRIES_MAX`].
pub fn append(records: Records<'_>, entry: Bytes) -> Vec<Write> {
    let surplus = (records.after(TableId::AUDIT, "").count() + 1).saturating_sub(ENTRIES_MAX);
    let oldest = records.after(TableId::AUDIT, "").take(surplus);
    let dropped = oldest.map(|row| Write { key: row.key.clone(), value: None, expected: None });
    // The table's revision only rises, so the order of the keys is that of the entries.
    let key = format!("{:020}", records.head(TableId::AUDIT).revision);
    dropped.chain([Write { key, value: Some(entry), expected: None }]).collect()
}

/// All entries, oldest first.
///
/// # Errors
/// A row cannot be decoded.
pub fn entries(records: Records<'_>) -> Result<Vec<AuditEntry>, serde_json::Error> {
    records.after(TableId::AUDIT, "").map(|row| serde_json::from_slice(&row.value)).collect()
}
