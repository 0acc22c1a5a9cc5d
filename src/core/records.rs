//! Key-value tables: reading them, and deciding what a write changes.

use std::collections::BTreeMap;
use std::ops::Bound;

use bytes::Bytes;

use crate::command::Refusal;
use crate::level::Feature;
use crate::limits;
pub use crate::setting::record::{Record, TableHead, TableId, Write};
use crate::setting::{self, Setting, SettingKey};
use crate::table::Rows;

pub mod deny;
pub mod offers;
#[cfg(test)]
mod tests;

/// What a row takes in a view beside its value and its key, which is encoded twice.
const OVERHEAD_BYTES: u64 = 24;

/// Rows to replace, or with `None` to remove.
pub type Edits = BTreeMap<SettingKey, Option<Setting>>;

/// All key-value tables of a state, a view or a standalone node.
#[derive(Clone, Copy)]
pub struct Records<'a>(pub &'a Rows<Setting>);

pub(crate) fn weight(record: &Record) -> u64 {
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

    pub fn heads(self) -> impl Iterator<Item = TableHead> + use<'a> {
        self.0.range(SettingKey::TableHead(TableId::DENY)..).map_while(|(_, setting)| match setting
        {
            Setting::TableHead(head) => Some(*head),
            _ => None,
        })
    }

    /// What all tables take together.
    pub fn bytes(self) -> u64 {
        self.heads().map(|head| head.bytes).sum()
    }

    /// What writes change if all of them take effect, in order.
    ///
    /// # Errors
    /// A row is not as expected, or a limit would be exceeded.
    pub fn plan(self, table: TableId, writes: &[Write]) -> Result<Edits, Refusal> {
        let mut draft = Draft::new(self, table);
        for Write { key, value, expected } in writes {
            if key.is_empty() || key.len() > limits::RECORD_KEY_BYTES_MAX {
                return Err(too_large("a key", limits::RECORD_KEY_BYTES_MAX));
            }
            if table != TableId::DENY_STAGED
                && value.as_ref().is_some_and(|value| value.len() > limits::RECORD_VALUE_BYTES_MAX)
            {
                return Err(too_large("a value", limits::RECORD_VALUE_BYTES_MAX));
            }
            if expected
                .is_some_and(|revision| revision != draft.get(key).map_or(0, |old| old.revision))
            {
                return Err(Refusal::StaleRecord);
            }
            draft.put(key.clone(), value.clone());
        }
        draft.finish()
    }
}

/// Changes of one table that have yet to pass its size limit.
struct Draft<'a> {
    records: Records<'a>,
    head: TableHead,
    edits: Edits,
}

impl<'a> Draft<'a> {
    fn new(records: Records<'a>, table: TableId) -> Self {
        Self { records, head: records.head(table), edits: Edits::new() }
    }

    fn get(&self, key: &str) -> Option<&Record> {
        let at = SettingKey::Record(self.head.table, key.to_owned());
        self.edits
            .get(&at)
            .map_or_else(|| self.records.0.get(&at), Option::as_ref)
            .and_then(record_of)
    }

    fn put(&mut self, key: String, value: Option<Bytes>) {
        self.head.revision += 1;
        let TableHead { table, revision, bytes } = self.head;
        let new = value.map(|value| Record { table, key: key.clone(), value, revision });
        self.head.bytes = bytes + new.as_ref().map_or(0, weight) - self.get(&key).map_or(0, weight);
        self.edits.insert(SettingKey::Record(table, key), new.map(Setting::Record));
    }

    fn finish(mut self) -> Result<Edits, Refusal> {
        let TableHead { table, bytes, .. } = self.head;
        let before = self.records.head(table).bytes;
        let ((name, max), others) = if setting::level(self.records.0).has(Feature::TableBudgets) {
            (table.budget(), 0)
        } else {
            let shared = ("denylist rules, names, follows and accounts", limits::RECORDS_BYTES_MAX);
            (shared, self.records.bytes() - before)
        };
        // These have limits of their own. Full tables must not keep an alert from being raised, or a run from stopping.
        let is_exempt = [TableId::ALERTS, TableId::REBALANCE, TableId::OFFERS].contains(&table);
        if bytes > before && !is_exempt && bytes + others > max as u64 {
            return Err(too_large(&format!("the size of all {name}"), max));
        }
        self.edits.insert(SettingKey::TableHead(table), Some(Setting::TableHead(self.head)));
        Ok(self.edits)
    }
}
