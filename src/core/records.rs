//! Key-value tables that every member has in full: reading them, and deciding what a write changes.
//!
//! A standalone node keeps the same rows in a file, so both use these functions.

use std::collections::BTreeMap;
use std::ops::Bound;

use crate::command::Refusal;
use crate::limits;
pub use crate::setting::record::{Record, TableHead, TableId, Write};
use crate::setting::{Setting, SettingKey};
use crate::table::Rows;

#[cfg(test)]
mod tests;

/// What a row takes in a view beside its value and its key, which is encoded twice.
const OVERHEAD_BYTES: u64 = 24;

/// Rows to replace, or with `None` to remove.
pub type Edits = BTreeMap<SettingKey, Option<Setting>>;

/// All key-value tables of a state, a view or a standalone node.
#[derive(Clone, Copy)]
pub struct Records<'a>(pub &'a Rows<Setting>);

fn weight(record: &Record) -> u64 {
    (2 * record.key.len() + record.value.len()) as u64 + OVERHEAD_BYTES
}

fn record_of(setting: &Setting) -> Option<&Record> {
    match setting {
        Setting::Record(record) => Some(record),
        _ => None,
    }
}

fn too_large(what: &str, max: usize) -> Refusal {
    Refusal::OutOfBounds { what: what.into(), rule: format!("at most {max} bytes") }
}

impl<'a> Records<'a> {
    /// One row.
    pub fn get(self, table: TableId, key: &str) -> Option<&'a Record> {
        self.0.get(&SettingKey::Record(table, key.to_owned())).and_then(record_of)
    }

    /// The rows of a table behind a key, in the order of their keys.
    pub fn after(self, table: TableId, key: &str) -> impl Iterator<Item = &'a Record> + use<'a> {
        let from = Bound::Excluded(SettingKey::Record(table, key.to_owned()));
        let rows = self.0.range((from, Bound::Unbounded)).map_while(|(_, row)| record_of(row));
        rows.take_while(move |record| record.table == table)
    }

    /// A table's revision and size; both are 0 before its first write.
    pub fn head(self, table: TableId) -> TableHead {
        match self.0.get(&SettingKey::TableHead(table)) {
            Some(Setting::TableHead(head)) => *head,
            _ => TableHead { table, revision: 0, bytes: 0 },
        }
    }

    /// What all tables take together.
    pub fn bytes(self) -> u64 {
        let from = SettingKey::TableHead(TableId::DENY);
        let heads = self.0.range(from..).map_while(|(_, setting)| match setting {
            Setting::TableHead(head) => Some(head.bytes),
            _ => None,
        });
        heads.sum()
    }

    /// What writes change if all of them take effect, in order.
    ///
    /// # Errors
    /// A row is not as expected, or a limit would be exceeded.
    pub fn plan(self, table: TableId, writes: &[Write]) -> Result<Edits, Refusal> {
        let (mut edits, before) = (Edits::new(), self.head(table));
        let mut head = before;
        for Write { key, value, expected } in writes {
            if key.is_empty() || key.len() > limits::RECORD_KEY_BYTES_MAX {
                return Err(too_large("a key", limits::RECORD_KEY_BYTES_MAX));
            }
            if value.as_ref().is_some_and(|value| value.len() > limits::RECORD_VALUE_BYTES_MAX) {
                return Err(too_large("a value", limits::RECORD_VALUE_BYTES_MAX));
            }
            let at = SettingKey::Record(table, key.clone());
            let old = edits.get(&at).map_or_else(|| self.0.get(&at), Option::as_ref);
            let old = old.and_then(record_of);
            if expected.is_some_and(|revision| revision != old.map_or(0, |old| old.revision)) {
                return Err(Refusal::StaleRecord);
            }
            head.revision += 1;
            let revision = head.revision;
            let new =
                value.clone().map(|value| Record { table, key: key.clone(), value, revision });
            head.bytes = head.bytes + new.as_ref().map_or(0, weight) - old.map_or(0, weight);
            edits.insert(at, new.map(Setting::Record));
        }
        let all_bytes = self.bytes() - before.bytes + head.bytes;
        // These have limits of their own. Full tables must not keep an alert from being raised, or a run from stopping.
        let is_exempt = table == TableId::ALERTS || table == TableId::REBALANCE;
        let grows = head.bytes > before.bytes && !is_exempt;
        if grows && all_bytes > limits::RECORDS_BYTES_MAX as u64 {
            return Err(too_large(
                "the size of all denylist rules, names, follows and accounts",
                limits::RECORDS_BYTES_MAX,
            ));
        }
        edits.insert(SettingKey::TableHead(table), Some(Setting::TableHead(head)));
        Ok(edits)
    }
}
