//! The description of the cluster for capacity planning. The leader reads the pins in slices, so commits go on meanwhile.

use std::collections::BTreeMap;
use std::time::Duration;

use ipfs_kit_actors::api::Failure;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::{Cid, NodeId};
use ipfs_kit_core::layout;
use ipfs_kit_core::member::{HoldChoice, Liveness, Member, Role};
use ipfs_kit_core::ops::{
    self, ClusterDescription, DescribedMember, DescribedPins, Handles, Nothing,
};
use ipfs_kit_core::rebalance::search::{ASSUMED_BYTES, SLICE};
use ipfs_kit_core::setting::config::Key;
use ipfs_kit_core::state::ClusterState;
use tokio::time::Instant;

use crate::{Caller, Context, failure};

/// How long counting may take, which leaves time to forward the response.
const COUNT_WITHIN: Duration = Duration::from_secs(12);

type Bucket = (Option<layout::Code>, u16, Option<u32>);

/// The pins that were counted so far.
#[derive(Default)]
struct Histogram {
    /// The number of pins and their bytes, by erasure code, replicas and the binary logarithm of the size.
    buckets: BTreeMap<Bucket, (u64, u128)>,
    unsized_pins: u64,
    constrained_pins: u64,
    shards: u64,
    after: Option<Cid>,
}

impl Histogram {
    /// Counts the next [`SLICE`] pins. Returns whether they were the last ones.
    fn step(&mut self, state: &ClusterState) -> bool {
        let (after, mut seen) = (self.after.clone(), 0);
        for pin in state.pins_after(after.as_ref()).take(SLICE) {
            let pin = pin.read();
            (self.after, seen) = (Some(pin.spec.cid.clone()), seen + 1);
            // The first shard stands for its group.
            let group = state.layouts().coded_group(&pin.spec.cid).filter(|it| it.len() > 1);
            self.shards += u64::from(group.is_some());
            if group.is_some_and(|it| it[0] != pin.spec.cid) {
                continue;
            }
            let code = group.map(|_| state.layouts().code_of(&pin.spec.cid));
            let known = state.replica_bytes(&pin.spec);
            let size_bytes = known
                .unwrap_or(ASSUMED_BYTES)
                .saturating_mul(code.map_or(1, |it| it.data() as u64));
            let key = (code, pin.spec.replicas_max, size_bytes.checked_ilog2());
            let (count, bytes) = self.buckets.entry(key).or_default();
            *count += 1;
            *bytes += u128::from(size_bytes);
            self.unsized_pins += u64::from(known.is_none());
            self.constrained_pins += u64::from(!state.placements(&pin).is_empty());
        }
        seen < SLICE
    }

    fn groups(&self) -> Vec<DescribedPins> {
        // Archived pins take no space on the members, and a scenario cannot have 0 replicas.
        let held = self.buckets.iter().filter(|((_, replicas, _), _)| *replicas > 0);
        let groups = held.map(|((erasure, replicas, _), (count, bytes))| DescribedPins {
            erasure: *erasure,
            count: *count,
            size_bytes: u64::try_from(bytes / u128::from(*count)).unwrap_or(u64::MAX),
            replicas: *replicas,
        });
        groups.collect()
    }
}

/// Empty unless another member is on the same host.
fn shared_host(hosts: &BTreeMap<NodeId, &[u8]>, node: NodeId) -> String {
    let host = hosts.get(&node).filter(|own| hosts.values().filter(|it| it == own).count() > 1);
    host.map(|it| String::from_utf8_lossy(it).into()).unwrap_or_default()
}

fn described(member: &Member, host: String, capacity_bytes: Option<u64>) -> DescribedMember {
    DescribedMember {
        name: member.spec.name.clone(),
        role: member.spec.role,
        zone: member.spec.zone.clone(),
        weight: member.spec.weight,
        capacity_bytes,
        holds: if member.may_hold() { member.spec.hold.own() } else { HoldChoice::Never },
        cordoned: member.cordon().is_some(),
        host,
    }
}

impl Handles<ops::ClusterDescribe, Caller> for Context {
    async fn handle(&self, _: Nothing, _: Caller) -> Result<ClusterDescription, Failure> {
        let cluster = &self.cluster;
        let until = Instant::now() + COUNT_WITHIN;
        let look = |state: &ClusterState| {
            let members = state.members().values().filter(|it| it.spec.role != Role::Leecher);
            let hosts = state.hosts();
            let members =
                Vec::from_iter(members.map(|it| (it.clone(), shared_host(&hosts, it.id))));
            (members, state.config().cloned().unwrap_or_default())
        };
        let (all, config) = self.linearizable(look).await?;
        let mut histogram = Histogram::default();
        while !cluster.consensus.state.read(|state| histogram.step(state)) {
            if Instant::now() >= until {
                let message = "the leader could not count all pins in time".to_owned();
                return Err(failure(Code::Busy, message).hint("try again when it is less busy"));
            }
            tokio::task::yield_now().await;
        }
        let members: Vec<DescribedMember> = cluster.heard.read(|heard| {
            let alive = all.iter().filter(|(member, _)| member.liveness == Liveness::Alive);
            let members = alive.map(|(member, host)| {
                // A member reports no limit until it has measured its store.
                let max_bytes = heard.get(&member.id).map(|of| of.usage.max_bytes);
                described(member, host.clone(), max_bytes.filter(|bytes| *bytes > 0))
            });
            members.collect()
        });
        Ok(ClusterDescription {
            omitted_members: (all.len() - members.len()) as u64,
            members,
            lease_ms: cluster.lease.as_millis() as u64,
            repair_grace_ms: config.number(Key::RepairGrace),
            rebalance_bytes_s: config.get(Key::RebalanceBandwidth),
            pins: histogram.groups(),
            unsized_pins: histogram.unsized_pins,
            constrained_pins: histogram.constrained_pins,
            shards: histogram.shards,
        })
    }
}
