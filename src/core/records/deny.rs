//! The denylist's tables. A rule that is added singly is a row. An import is staged in parts and takes effect in one
//! command, which packs the hashed rules into [`Pages`].

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::{Draft, Edits, Record, Records, TableId, Write};
use crate::codec::{self, Kind};
pub use crate::command::DenyOp;
use crate::command::Refusal;
use crate::limits;

mod handover;
mod pages;
#[cfg(test)]
mod tests;

pub use handover::{Comparison, Handover};
use pages::Packed;
pub use pages::{HashKey, Pages};

/// The value of an exception's row. That of other rules is empty.
const ALLOWS: &[u8] = b"!";
/// How long after its beginning an import can be completed.
const STAGED_MS: u64 = 15 * 60_000;

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct StoredRule {
    /// In its canonical form.
    pub pattern: String,
    pub allows: bool,
    /// Of the rules that match, the one with the highest decides.
    pub order: u64,
}

impl StoredRule {
    /// As a line of a denylist.
    pub fn text(&self) -> String {
        format!("{}{}", if self.allows { "!" } else { "" }, self.pattern)
    }
}

impl From<&Record> for StoredRule {
    fn from(row: &Record) -> Self {
        Self { pattern: row.key.clone(), allows: !row.value.is_empty(), order: row.revision }
    }
}

impl From<Packed> for StoredRule {
    fn from(Packed { key, order, allows }: Packed) -> Self {
        Self { pattern: key.pattern(), allows, order }
    }
}

#[derive(Serialize, Deserialize)]
pub(crate) enum Staged {
    Hashed(HashKey),
    Text(String),
}

/// The write to [`TableId::DENY`] that adds one rule.
pub fn add(pattern: String, allows: bool) -> Write {
    Write {
        key: pattern,
        value: Some(Bytes::from_static(if allows { ALLOWS } else { b"" })),
        expected: None,
    }
}

/// Ids sort by the time at which their imports began.
pub fn import_id(now_ms: u64, random: u64) -> String {
    format!("{now_ms:016x}{random:016x}")
}

fn part_key(id: &str, part: u32) -> String {
    format!("{id}/{part}")
}

/// The write to [`TableId::DENY_STAGED`] of patterns, each with whether it is an exception.
pub fn stage(id: &str, part: u32, rules: impl Iterator<Item = (String, bool)>) -> Write {
    let staged =
        |pattern: String| HashKey::parse(&pattern).map_or(Staged::Text(pattern), Staged::Hashed);
    let rules: Vec<_> = rules.map(|(pattern, allows)| (staged(pattern), allows)).collect();
    Write {
        key: part_key(id, part),
        value: Some(codec::seal(Kind::Item, &rules).into()),
        expected: None,
    }
}

fn removal(row: &Record) -> Write {
    Write { key: row.key.clone(), value: None, expected: None }
}

/// Removes the parts of an import.
pub fn discard(records: Records<'_>, id: &str) -> Vec<Write> {
    let prefix = format!("{id}/");
    records
        .after(TableId::DENY_STAGED, &prefix)
        .take_while(|row| row.key.starts_with(&prefix))
        .map(removal)
        .collect()
}

/// Removes the parts of abandoned imports.
pub(crate) fn discard_expired(records: Records<'_>, now_ms: u64) -> Vec<Write> {
    let is_expired = |row: &&Record| row.key < import_id(now_ms.saturating_sub(STAGED_MS), 0);
    records.after(TableId::DENY_STAGED, "").take_while(is_expired).map(removal).collect()
}

/// The rule with each of these patterns.
pub fn find(records: Records<'_>, patterns: &[String]) -> Vec<Option<StoredRule>> {
    let pages = Pages::of(records);
    let packed = |pattern| pages.get(&HashKey::parse(pattern)?).map(StoredRule::from);
    patterns
        .iter()
        .map(|it| records.get(TableId::DENY, it).map(StoredRule::from).or_else(|| packed(it)))
        .collect()
}

/// At most `limit` rules behind a pattern, sorted by pattern.
pub fn list(records: Records<'_>, after: &str, limit: usize) -> Vec<StoredRule> {
    let mut rules: Vec<StoredRule> =
        records.after(TableId::DENY, after).take(limit).map(Into::into).collect();
    rules.extend(Pages::of(records).after(after, limit).map(StoredRule::from));
    // A row is later than a packed rule with the same pattern, and stays first.
    rules.sort_by(|a, b| a.pattern.cmp(&b.pattern));
    rules.dedup_by(|a, b| a.pattern == b.pattern);
    rules.truncate(limit);
    rules
}

pub fn is_empty(records: Records<'_>) -> bool {
    [TableId::DENY, TableId::DENY_HASHES].iter().all(|table| records.head(*table).bytes == 0)
}

pub(crate) fn judge(records: Records<'_>, op: &DenyOp) -> Result<(), Refusal> {
    match op {
        DenyOp::ImportIfEmpty { .. } if !is_empty(records) => {
            Err(Refusal::Config { reason: "the cluster's denylist is not empty".to_owned() })
        }
        DenyOp::Import { id, parts } | DenyOp::ImportIfEmpty { id, parts }
            if *parts == 0 || discard(records, id).len() != *parts as usize =>
        {
            Err(incomplete())
        }
        _ => Ok(()),
    }
}

pub(crate) fn plan(records: Records<'_>, op: &DenyOp) -> Result<Edits, Refusal> {
    let (mut rows, mut edits) = (Draft::new(records, TableId::DENY), Edits::new());
    let mut packed = Vec::new();
    match op {
        DenyOp::Remove(patterns) => {
            for pattern in patterns {
                rows.put(pattern.clone(), None);
                packed.extend(HashKey::parse(pattern).map(Packed::removal));
            }
        }
        DenyOp::Import { id, parts } | DenyOp::ImportIfEmpty { id, parts } => {
            for row in records.after(TableId::DENY, "") {
                if let Some(key) = HashKey::parse(&row.key) {
                    rows.put(row.key.clone(), None);
                    packed.push(Packed { key, order: row.revision, allows: !row.value.is_empty() });
                }
            }

            for part in 0..*parts {
                let row = records
                    .get(TableId::DENY_STAGED, &part_key(id, part))
                    .ok_or_else(incomplete)?;
                take_part(&row.value, &mut rows, &mut packed)?;
            }
            edits = records.plan(TableId::DENY_STAGED, &discard(records, id))?;
        }
    }
    edits.extend(rows.finish()?);
    edits.extend(pages::merge(records, packed)?);
    Ok(edits)
}

fn take_part(part: &[u8], rows: &mut Draft<'_>, packed: &mut Vec<Packed>) -> Result<(), Refusal> {
    let rules: Vec<(Staged, bool)> =
        codec::open(Kind::Item, part, limits::ENTRY_BYTES_MAX).map_err(|_| incomplete())?;
    for (staged, allows) in rules {
        match staged {
            Staged::Text(pattern) => {
                let Write { key, value, .. } = add(pattern, allows);
                rows.put(key, value);
            }
            Staged::Hashed(key) => {
                // The revisions of the rows order all rules.
                rows.head.revision += 1;
                packed.push(Packed { key, order: rows.head.revision, allows });
            }
        }
    }
    Ok(())
}

fn incomplete() -> Refusal {
    Refusal::Config {
        reason: "the import does not have these parts, or began more than 15 minutes ago"
            .to_owned(),
    }
}
