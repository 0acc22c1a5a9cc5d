//! What each account has in the store that no pin counts: its open uploads, and its unpinned blocks until their deadline.
//!
//! Blocks count whether or not they were stored before. Otherwise each repetition of a refused upload would get further.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};

use super::key::fingerprint;
use super::{Key, PutError, lock};

/// Blocks of one upload that are remembered. A further one counts each time it is put.
const REMEMBERED_MAX: usize = 1 << 20;

/// The limit on one account's uploads.
#[derive(Clone, Copy, Debug)]
pub struct Quota {
    /// Any number that tells it from other accounts.
    pub account: u64,
    /// For all its uploads together.
    pub max_bytes: u64,
    /// The time, as in the deadlines of unpinned blocks.
    pub now_ms: u64,
}

#[derive(Debug, Default)]
struct Account {
    open_bytes: u64,
    /// By deadline.
    unpinned_bytes: BTreeMap<u64, u64>,
}

/// They are not saved, so a restart resets them.
#[derive(Clone, Debug, Default)]
pub(super) struct Accounts(Arc<Mutex<BTreeMap<u64, Account>>>);

impl Accounts {
    pub(super) fn open(&self, quota: Quota) -> Charge {
        self.expire(quota.now_ms);
        Charge { accounts: self.clone(), quota, counted: Mutex::default() }
    }

    /// Forgets the unpinned blocks with a deadline up to `now_ms`.
    pub(super) fn expire(&self, now_ms: u64) {
        lock(&self.0).retain(|_, account| {
            account.unpinned_bytes.retain(|until_ms, _| *until_ms > now_ms);
            account.open_bytes > 0 || !account.unpinned_bytes.is_empty()
        });
    }
}

/// One upload's part of its account.
#[derive(Debug)]
pub(super) struct Charge {
    accounts: Accounts,
    quota: Quota,
    /// The fingerprints of its blocks, and its part of [`Account::open_bytes`].
    counted: Mutex<(BTreeSet<u64>, u64)>,
}

impl Charge {
    fn edit<R>(&self, edit: impl FnOnce(&mut Account) -> R) -> R {
        edit(lock(&self.accounts.0).entry(self.quota.account).or_default())
    }

    /// Counts a block before it is written.
    pub(super) fn add(&self, key: &Key, len_bytes: u64) -> Result<(), PutError> {
        let ((seen, bytes), print) = (&mut *lock(&self.counted), key.with_bytes(fingerprint));
        if seen.contains(&print) {
            return Ok(());
        }
        self.edit(|account| {
            let used = account.open_bytes + account.unpinned_bytes.values().sum::<u64>();
            if used + len_bytes > self.quota.max_bytes {
                return Err(PutError::Quota {
                    max: self.quota.max_bytes,
                    elsewhere: used - *bytes,
                });
            }
            account.open_bytes += len_bytes;
            Ok(())
        })?;
        *bytes += len_bytes;
        seen.extend((seen.len() < REMEMBERED_MAX).then_some(print));
        Ok(())
    }

    /// Lets some of its bytes count until a deadline, and not only while it is open.
    pub(super) fn keep(&self, len_bytes: u64, until_ms: u64) {
        let (_, bytes) = &mut *lock(&self.counted);
        let kept = len_bytes.min(*bytes);
        *bytes -= kept;
        self.edit(|account| {
            account.open_bytes -= kept;
            *account.unpinned_bytes.entry(until_ms).or_default() += kept;
        });
    }
}

impl Drop for Charge {
    fn drop(&mut self) {
        let bytes = lock(&self.counted).1;
        self.edit(|account| account.open_bytes -= bytes);
    }
}
