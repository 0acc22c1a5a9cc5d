//! What the cluster does by itself so that there are masters enough, as a leader sees it: the committed state, and who is
//! heard of now.

use std::collections::BTreeMap;
use std::time::Duration;

use ipfs_kit_core::id::NodeId;
use ipfs_kit_core::member::{Member, Role};
use ipfs_kit_core::role::decision::Decisions;
use ipfs_kit_core::role::floors::Floors;
use ipfs_kit_core::role::policy::Facts;
use ipfs_kit_core::setting::config::Config;

use crate::cluster::monitoring::HeardOf;
use crate::consensus::ConsensusHandle;
use crate::shared::Shared;

/// Heartbeats that a worker may miss and still become a master.
const MISSED_MAX: u32 = 3;

/// How fit a member is to be a master; `None` if it is not.
pub type Suitability<'a> = &'a dyn Fn(&Member) -> Option<u32>;

/// Asks the policy; `interval` is the time between two heartbeats.
pub fn consult<T>(
    consensus: &ConsensusHandle,
    heard: &Shared<BTreeMap<NodeId, HeardOf>>,
    interval: Duration,
    now_ms: u64,
    ask: impl FnOnce(Facts<'_>, Suitability<'_>) -> T,
) -> T {
    consensus.state.read(|state| {
        let (no_config, no_decisions) = (Config::default(), Decisions::default());
        let floors = Floors::of(state.config().unwrap_or(&no_config));
        let suitability = |member: &Member| {
            let (at, probe) =
                heard.read(|heard| heard.get(&member.id).map(|of| (of.at, of.probe())))?;
            match probe {
                _ if at.elapsed() > interval * MISSED_MAX => None,
                Some(probe) => floors.suitability(&probe, Role::Master).ok(),
                // What is unknown keeps nobody from a role, and gains nothing.
                None => Some(0),
            }
        };
        let facts = Facts {
            members: state.members(),
            config: state.config().unwrap_or(&no_config),
            decisions: state.decisions().unwrap_or(&no_decisions),
            now_ms,
        };
        ask(facts, &suitability)
    })
}
