//! The request of who waits for a pin.

use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{PinInfo, PinStatusKind};
use crate::id::Cid;

/// A pin and its last seen state.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PinWaitRequest {
    /// The root CID of the DAG.
    pub cid: Cid,
    /// Its last seen status; if omitted, the call returns immediately.
    #[serde(default)]
    pub status: Option<PinStatusKind>,
    /// Its last seen number of live replicas.
    #[serde(default)]
    pub replicas_live: u16,
    /// How long to wait for a change, in milliseconds; at most [`PinWaitRequest::WITHIN_MAX_MS`].
    #[serde(default)]
    pub within_ms: u32,
    /// Whether the private pin is meant, where the CID has a public one too.
    #[serde(default, skip_serializing_if = "super::later::is_default")]
    pub private: bool,
}

impl PinWaitRequest {
    /// Longest wait of one request.
    pub const WITHIN_MAX_MS: u32 = 10_000;

    /// Waits as long as one request may for a change of what is known.
    pub fn after(known: &PinInfo) -> Self {
        Self {
            cid: known.cid.clone(),
            status: Some(known.status),
            replicas_live: known.replicas_live,
            within_ms: Self::WITHIN_MAX_MS,
            private: known.private,
        }
    }

    /// How long to wait.
    pub fn within(&self) -> Duration {
        Duration::from_millis(self.within_ms.min(Self::WITHIN_MAX_MS).into())
    }

    /// Whether a pin is as it was last seen.
    pub fn knows(&self, pin: &PinInfo) -> bool {
        self.status == Some(pin.status) && self.replicas_live == pin.replicas_live
    }
}
