//! Users' quotas.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

pub mod log;

/// Unfinished pins of a user who has a limit on bytes and none on these. Their sizes are unknown, so without a limit
/// the user could exceed the one on bytes by any amount.
pub const UNFINISHED_DEFAULT: u64 = 64;

/// A user's limits; an omitted one means no limit.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Quota {
    /// Claims.
    pub pins: Option<u64>,
    /// Measured bytes of claims and mutable files, for one replica.
    pub bytes: Option<u64>,
    /// Claims whose content has not been fetched and measured yet; 64 if omitted while bytes are limited.
    pub unfinished_pins: Option<u64>,
    /// Items of unfinished tasks.
    pub tasks: Option<u64>,
}

/// What counts against a [`Quota`], in the same units.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct QuotaUsage {
    /// Claims.
    pub pins: u64,
    /// Measured bytes.
    pub bytes: u64,
    /// Claims that have not been measured.
    pub unfinished_pins: u64,
    /// Items of unfinished tasks.
    pub tasks: u64,
}

impl Quota {
    /// Whether enforcing it needs the sizes of the user's content.
    pub fn needs_sizes(&self) -> bool {
        self.bytes.is_some() || self.unfinished_pins.is_some()
    }

    /// Whether there is room for one more claim.
    ///
    /// # Errors
    /// Names the limit that it would exceed.
    pub fn admit_pin(
        &self,
        used: &QuotaUsage,
        size_bytes: u64,
        is_measured: bool,
    ) -> Result<(), String> {
        check("pins", self.pins, used.pins, 1)?;
        // Unknown content has at least one byte, so a full quota admits none.
        self.admit_bytes(used.bytes, size_bytes.max(1))?;
        let unfinished = self.unfinished_pins.or(self.bytes.map(|_| UNFINISHED_DEFAULT));
        check("unfinished pins", unfinished.filter(|_| !is_measured), used.unfinished_pins, 1)
    }

    /// Whether there is room for more bytes.
    ///
    /// # Errors
    /// Names the limit.
    pub fn admit_bytes(&self, used: u64, more: u64) -> Result<(), String> {
        check("bytes", self.bytes, used, more)
    }

    /// Whether there is room for more items of tasks.
    ///
    /// # Errors
    /// Names the limit.
    pub fn admit_tasks(&self, used: u64, more: u64) -> Result<(), String> {
        check("unfinished task items", self.tasks, used, more)
    }
}

fn check(what: &str, max: Option<u64>, used: u64, more: u64) -> Result<(), String> {
    match max.filter(|max| used.saturating_add(more) > *max) {
        Some(max) => Err(format!(
            "the user's quota of {max} {what} would be exceeded: {used} in use, {more} requested"
        )),
        None => Ok(()),
    }
}
