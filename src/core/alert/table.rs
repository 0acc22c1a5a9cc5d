//! The replicated table of alerts: active ones, the history, silences, and what each webhook has received.
//!
//! Every raise and clear takes the next number from one row, with a compare-and-swap. A decision that was made on an
//! older table, for example by a former leader, is therefore refused as a whole.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::{Alert, AlertKey, AlertKind, Silence};
use crate::records::{Records, TableId, Write};

/// Active alerts about members; further ones wait until some have cleared. Every member's view has all rows.
pub const ACTIVE_MAX: usize = 200;
/// Cleared alerts that are kept.
pub const HISTORY_MAX: usize = 200;
/// Silences that have not expired.
pub const SILENCES_MAX: usize = 100;
/// Bytes of a silence's comment.
pub const COMMENT_BYTES_MAX: usize = 200;
/// Webhooks whose progress is kept, including those that are no longer configured.
const RECEIVERS_MAX: usize = 32;

const SEQUENCE: &str = "sequence";
const ACTIVE: &str = "active/";
const CLEARED: &str = "cleared/";
const SILENCE: &str = "silence/";
const RECEIVER: &str = "webhook/";

/// What one webhook has received.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Progress {
    /// The number of the last clear that it has received or does not need.
    pub through: u64,
    /// The alerts that it has received as raised, and not yet as cleared.
    pub open: BTreeSet<u64>,
}

/// The decoded rows.
#[derive(Clone, Debug, Default)]
pub struct AlertTable {
    /// The alerts that have not cleared.
    pub active: BTreeMap<AlertKey, Alert>,
    /// Cleared alerts, by the number of their clear.
    pub cleared: BTreeMap<u64, Alert>,
    /// Including expired ones, until the next silence is set.
    pub silences: Vec<Silence>,
    /// By the webhook's id.
    pub receivers: BTreeMap<String, Progress>,
    /// The number of the last raise or clear.
    pub sequence: u64,
    revisions: BTreeMap<String, u64>,
}

fn encode(value: &impl Serialize) -> Bytes {
    // These types have no maps and no custom encodings, so this cannot fail.
    serde_json::to_vec(value).unwrap_or_default().into()
}

fn cleared_key(number: u64) -> String {
    format!("{CLEARED}{number:020}")
}

impl AlertTable {
    /// Decodes the table.
    ///
    /// # Errors
    /// A row cannot be decoded.
    pub fn read(records: Records<'_>) -> Result<Self, serde_json::Error> {
        let mut table = Self::default();
        for row in records.after(TableId::ALERTS, "") {
            table.revisions.insert(row.key.clone(), row.revision);
            if row.key == SEQUENCE {
                table.sequence = serde_json::from_slice(&row.value)?;
            } else if row.key.starts_with(ACTIVE) {
                let alert: Alert = serde_json::from_slice(&row.value)?;
                table.active.insert(alert.key(), alert);
            } else if let Some(number) = row.key.strip_prefix(CLEARED) {
                let number = number
                    .parse::<u64>()
                    .map_err(<serde_json::Error as serde::de::Error>::custom)?;
                table.cleared.insert(number, serde_json::from_slice(&row.value)?);
            } else if row.key.starts_with(SILENCE) {
                table.silences.push(serde_json::from_slice(&row.value)?);
            } else if let Some(id) = row.key.strip_prefix(RECEIVER) {
                table.receivers.insert(id.to_owned(), serde_json::from_slice(&row.value)?);
            }
        }
        Ok(table)
    }

    /// The alert, with whether a silence covers it now.
    pub fn marked(&self, alert: Alert, now_ms: u64) -> Alert {
        let silenced = self.silences.iter().any(|silence| silence.covers(alert.key(), now_ms));
        Alert { silenced, ..alert }
    }

    /// The silences that have not expired.
    pub fn current_silences(&self, now_ms: u64) -> impl Iterator<Item = &Silence> {
        self.silences.iter().filter(move |silence| now_ms < silence.until_ms)
    }

    /// The writes that set a silence, and remove the expired ones.
    pub fn set_silence(&self, silence: &Silence, now_ms: u64) -> Vec<Write> {
        let expired = self.silences.iter().filter(|it| it.until_ms <= now_ms);
        let mut writes: Vec<Write> =
            expired.map(|it| self.swap(format!("{SILENCE}{}", it.key()), None)).collect();
        let key = format!("{SILENCE}{}", silence.key());
        writes.push(Write { key, value: Some(encode(silence)), expected: None });
        writes
    }

    /// The write that ends a silence early.
    pub fn end_silence(key: AlertKey) -> Write {
        Write { key: format!("{SILENCE}{key}"), value: None, expected: None }
    }

    /// The writes that record a webhook's progress. A new one replaces the least recently used, if there are too many.
    pub fn set_progress(&self, id: &str, progress: &Progress) -> Vec<Write> {
        let mut writes = vec![self.swap(format!("{RECEIVER}{id}"), Some(encode(progress)))];
        if !self.receivers.contains_key(id) && self.receivers.len() >= RECEIVERS_MAX {
            let rows = self.revisions.iter().filter(|(key, _)| key.starts_with(RECEIVER));
            let oldest = rows.min_by_key(|(_, revision)| **revision);
            writes.extend(oldest.map(|(key, _)| self.swap(key.clone(), None)));
        }
        writes
    }

    /// A write that takes effect only if the row is as it was read.
    fn swap(&self, key: String, value: Option<Bytes>) -> Write {
        let expected = Some(self.revisions.get(&key).copied().unwrap_or(0));
        Write { key, value, expected }
    }
}

/// Raises and clears that are committed together.
#[derive(Debug)]
pub struct Batch<'a> {
    table: &'a AlertTable,
    sequence: u64,
    active: usize,
    /// The numbers of the cleared alerts, as they will be.
    history: BTreeSet<u64>,
    writes: Vec<Write>,
}

impl<'a> Batch<'a> {
    /// An empty one.
    pub fn on(table: &'a AlertTable) -> Self {
        let (sequence, active) = (table.sequence, table.active.len());
        let history = table.cleared.keys().copied().collect();
        Self { table, sequence, active, history, writes: Vec::new() }
    }

    /// Raises an alert and gives it its id, unless it is about a member and too many are active.
    pub fn raise(&mut self, alert: Alert) {
        if alert.node.is_none() || self.active < ACTIVE_MAX {
            self.active += 1;
            self.sequence += 1;
            self.update(&Alert { id: self.sequence, ..alert });
        }
    }

    /// Replaces an active alert.
    pub fn update(&mut self, alert: &Alert) {
        self.writes.push(self.table.swap(format!("{ACTIVE}{}", alert.key()), Some(encode(alert))));
    }

    /// Moves an active alert to the history.
    pub fn clear(&mut self, alert: &Alert) {
        self.active = self.active.saturating_sub(1);
        self.writes.push(self.table.swap(format!("{ACTIVE}{}", alert.key()), None));
        self.append(alert);
    }

    /// Adds an alert to the history that could not be committed while it was active.
    pub fn record(&mut self, alert: Alert) {
        self.sequence += 1;
        self.append(&Alert { id: self.sequence, ..alert });
    }

    fn append(&mut self, alert: &Alert) {
        self.sequence += 1;
        self.history.insert(self.sequence);
        self.writes.push(self.table.swap(cleared_key(self.sequence), Some(encode(alert))));
        if self.history.len() > HISTORY_MAX
            && let Some(oldest) = self.history.pop_first()
        {
            self.writes.push(Write { key: cleared_key(oldest), value: None, expected: None });
        }
    }

    /// The writes to commit; none if nothing has changed.
    pub fn finish(mut self) -> Vec<Write> {
        if self.sequence != self.table.sequence {
            self.writes.push(self.table.swap(SEQUENCE.to_owned(), Some(encode(&self.sequence))));
        }
        self.writes
    }
}

/// What a write means for the event stream.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Change {
    /// An alert was raised or cleared.
    Alert(Alert),
    /// A silence was set.
    Silenced(Silence),
    /// The silence with this key was ended early.
    Unsilenced(String),
}

impl Change {
    /// `None` for updates and housekeeping.
    pub fn of(write: &Write) -> Option<Self> {
        let Write { key, value, expected } = write;
        let Some(value) = value else {
            let ended = key.strip_prefix(SILENCE).filter(|_| expected.is_none());
            return ended.map(|key| Self::Unsilenced(key.to_owned()));
        };
        if key.starts_with(SILENCE) {
            return serde_json::from_slice(value).ok().map(Self::Silenced);
        }
        if *expected != Some(0) || !(key.starts_with(ACTIVE) || key.starts_with(CLEARED)) {
            return None;
        }
        let alert: Alert = serde_json::from_slice(value).ok()?;
        // Each member has reported a lost quorum by itself.
        (alert.kind != AlertKind::QuorumLost).then_some(Self::Alert(alert))
    }
}
