//! The remotes as rows of a record table, which is how members other than masters learn of them.

use super::Remote;
use crate::records::{Records, TableId};

/// The remotes as a view has them. A row that a newer version has written may be missing.
pub fn in_records(records: Records<'_>) -> impl Iterator<Item = Remote> {
    records.after(TableId::REMOTES, "").filter_map(|row| serde_json::from_slice(&row.value).ok())
}
