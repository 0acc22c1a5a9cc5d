//! Slots for requests in progress, of which one named token gets at most half.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError, Weak};

use axum::http::HeaderMap;
use ipfs_kit_model::access::Secret;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::credentials::token_of;

/// The hash of a request's named token. It is not verified: a request with a wrong one ends at once.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Bearer([u8; 32]);

impl Bearer {
    /// `None` for the operator and for callers without a token.
    pub fn of(headers: &HeaderMap) -> Option<Self> {
        Secret::parse(&token_of(headers)?).map(|secret| Self(secret.hash()))
    }
}

/// See the module.
pub struct Slots {
    all: Arc<Semaphore>,
    share: usize,
    /// A token's permits keep its semaphore alive.
    tokens: Mutex<BTreeMap<Bearer, Weak<Semaphore>>>,
}

/// Frees its slot when it is dropped.
pub struct Slot {
    _of_token: Option<OwnedSemaphorePermit>,
    _of_all: OwnedSemaphorePermit,
}

impl Slots {
    /// All are free.
    pub fn new(count: usize) -> Self {
        let all = Arc::new(Semaphore::new(count));
        Self { all, share: (count / 2).max(1), tokens: Mutex::default() }
    }

    fn share_of(&self, bearer: Bearer) -> Arc<Semaphore> {
        let mut tokens = self.tokens.lock().unwrap_or_else(PoisonError::into_inner);
        tokens.get(&bearer).and_then(Weak::upgrade).unwrap_or_else(|| {
            tokens.retain(|_, share| share.strong_count() > 0);
            let share = Arc::new(Semaphore::new(self.share));
            tokens.insert(bearer, Arc::downgrade(&share));
            share
        })
    }

    /// `None` if all are taken, or the token has its share.
    pub fn try_take(&self, bearer: Option<Bearer>) -> Option<Slot> {
        let _of_token = bearer.map(|it| self.share_of(it).try_acquire_owned()).transpose().ok()?;
        Some(Slot { _of_token, _of_all: Arc::clone(&self.all).try_acquire_owned().ok()? })
    }

    /// Waits for a slot. The semaphores are never closed, so it always returns one.
    pub async fn take(&self, bearer: Option<Bearer>) -> Option<Slot> {
        let _of_token = match bearer {
            Some(bearer) => Some(self.share_of(bearer).acquire_owned().await.ok()?),
            None => None,
        };
        Some(Slot { _of_token, _of_all: Arc::clone(&self.all).acquire_owned().await.ok()? })
    }
}
