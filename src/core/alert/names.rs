//! Which stored IPNS records are not being renewed.
//!
//! A record states neither its lifetime nor who has its key. Its publisher renews it halfway through its lifetime, so it
//! is overdue once three quarters of the time that it had left when it was first seen have passed.

use std::collections::BTreeMap;

use crate::records::{Records, TableId};

/// The earliest warning before a record expires, in milliseconds.
const NOTICE_MS_MAX: u64 = 7 * 86_400_000;
/// Time for publishers to renew what expired while the cluster was stopped, in milliseconds.
const GRACE_MS: u64 = 5_000;

#[derive(Clone, Copy, Debug)]
struct Seen {
    revision: u64,
    expires_ms: u64,
    overdue_ms: u64,
}

/// The records that one master has seen since it started.
#[derive(Debug, Default)]
pub struct Renewals {
    revision: u64,
    names: BTreeMap<String, Seen>,
}

impl Renewals {
    /// Notes the records that have changed; `expiry` decodes one. `reported` is the cause of the active alert, whose
    /// names stay overdue when this master restarts.
    pub fn observe(
        &mut self,
        now_ms: u64,
        records: Records<'_>,
        reported: &str,
        expiry: impl Fn(&[u8]) -> u64,
    ) {
        let revision = records.head(TableId::NAMES).revision;
        if std::mem::replace(&mut self.revision, revision) == revision {
            return;
        }
        let before = std::mem::take(&mut self.names);
        for row in records.after(TableId::NAMES, "") {
            let old = before.get(&row.key).copied();
            let seen = old.filter(|old| old.revision == row.revision).unwrap_or_else(|| {
                let expires_ms = expiry(&row.value);
                let notice_ms = (expires_ms.saturating_sub(now_ms) / 4).min(NOTICE_MS_MAX);
                let overdue_ms = match old {
                    Some(old) if old.expires_ms == expires_ms => old.overdue_ms,
                    None if reported.contains(&row.key) => now_ms,
                    _ => (expires_ms - notice_ms).max(now_ms.saturating_add(GRACE_MS)),
                };
                Seen { revision: row.revision, expires_ms, overdue_ms }
            });
            self.names.insert(row.key.clone(), seen);
        }
    }

    /// The milliseconds that each overdue name has left, and the name. Those that can still be saved come first.
    pub fn overdue(&self, now_ms: u64) -> Vec<(u64, &str)> {
        let overdue = self.names.iter().filter(|(_, seen)| seen.overdue_ms <= now_ms);
        let mut all: Vec<_> = overdue
            .map(|(name, it)| (it.expires_ms.saturating_sub(now_ms), name.as_str()))
            .collect();
        all.sort_by_key(|(left_ms, _)| (*left_ms == 0, *left_ms));
        all
    }
}
