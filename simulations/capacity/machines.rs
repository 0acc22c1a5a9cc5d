//! Single members, from the groups of a description.

use std::collections::{BTreeMap, BTreeSet};

use ipfs_kit_core::id::{NodeId, PeerKey};
use ipfs_kit_core::limits::MEMBERS_MAX;
use ipfs_kit_core::member::{HoldPolicy, MemberSpec, Role};
use ipfs_kit_core::state::check_spec;

use super::description::MemberGroup;
use crate::input::Mistake;
use crate::input::units::Lined;

/// A member with its hardware.
#[derive(Clone, Debug)]
pub(super) struct Machine {
    /// Its position among all members, from 1, which is also the number that the state gives it.
    pub(super) node: NodeId,
    /// Of its group.
    pub(super) line: u64,
    pub(super) spec: MemberSpec,
    pub(super) host: Option<String>,
    pub(super) is_cordoned: bool,
    /// `u64::MAX` if it is unlimited.
    pub(super) capacity_bytes: u64,
    /// The speed of its link; at least 1.
    pub(super) send_bytes_s: u64,
    /// The lowest of that and its transfer limits; at least 1.
    pub(super) receive_bytes_s: u64,
}

impl Machine {
    /// A worker with this member's hardware and zone, to join `members`.
    pub(super) fn new_worker_like(&self, members: &[Self]) -> Self {
        let node = NodeId(members.len() as u64 + 1);
        let spec = MemberSpec {
            key: key_of(node),
            name: format!("worker like {}", self.spec.name),
            role: Role::Worker,
            hold: HoldPolicy::Auto,
            ..self.spec.clone()
        };
        Self { node, spec, host: None, is_cordoned: false, ..*self }
    }
}

fn key_of(node: NodeId) -> PeerKey {
    let mut key = [0; 32];
    key[..8].copy_from_slice(&node.0.to_le_bytes());
    PeerKey(key)
}

/// The members of `groups`, numbered and named so that they can join `existing`.
pub(super) fn expand(
    groups: &[Lined<MemberGroup>],
    existing: &[Machine],
) -> Result<Vec<Machine>, Mistake> {
    let mut names: BTreeSet<String> = existing.iter().map(|it| it.spec.name.clone()).collect();
    let mut last_numbers: BTreeMap<&str, u64> = BTreeMap::new();
    let mut machines = Vec::new();
    for group in groups {
        let mistake = |message: String| Mistake::at(group.line, message);
        let count = group.count.unwrap_or(1);
        if count == 0 {
            return Err(mistake("count must be at least 1".to_owned()));
        }
        if count.saturating_add(names.len() as u64) > MEMBERS_MAX as u64 {
            return Err(mistake(format!("there are more than {MEMBERS_MAX} members")));
        }
        if group.bandwidth.0 == 0 {
            return Err(mistake("bandwidth must be above 0, such as 125MB".to_owned()));
        }
        let role = group.role.unwrap_or(Role::Worker);
        let prefix = group.name.as_ref().map_or(role.as_str(), |name| name.0.as_str());
        for _ in 0..count {
            let mut name = prefix.to_owned();
            if count > 1 || group.name.is_none() {
                let number = last_numbers.entry(prefix).or_default();
                loop {
                    *number += 1;
                    name = format!("{prefix}-{number}");
                    if !names.contains(&name) {
                        break;
                    }
                }
            }
            if !names.insert(name.clone()) {
                return Err(mistake(format!("two members are named {name:?}")));
            }
            let machine = machine_of(group, NodeId(names.len() as u64), name, role);
            check_spec(&machine.spec).map_err(|refusal| mistake(refusal.to_string()))?;
            machines.push(machine);
        }
    }
    Ok(machines)
}

fn machine_of(group: &Lined<MemberGroup>, node: NodeId, name: String, role: Role) -> Machine {
    let gib = group.capacity.map_or(1, |size| u32::try_from(size.0 >> 30).unwrap_or(u32::MAX));
    let limits = [group.transfer_max, group.repair_max].into_iter().flatten();
    let limits = limits.map(|size| size.0).filter(|bytes_s| *bytes_s > 0);
    Machine {
        node,
        line: group.line,
        spec: MemberSpec {
            key: key_of(node),
            name,
            role,
            addrs: Vec::new(),
            zone: group.zone.clone().unwrap_or_default().0,
            weight: group.weight.unwrap_or(gib).max(1),
            hold: group.holds.unwrap_or_default().into(),
        },
        host: group.host.clone().map(|it| it.0).filter(|it| !it.is_empty()),
        is_cordoned: group.cordoned,
        capacity_bytes: group.capacity.map_or(u64::MAX, |size| size.0),
        send_bytes_s: group.bandwidth.0,
        receive_bytes_s: limits.fold(group.bandwidth.0, u64::min),
    }
}
