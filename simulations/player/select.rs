//! Looks up which machines a selector stands for at the moment.

use ipfs_kit_core::member::Role;

use crate::cluster::{Cluster, Machine, Part};
use crate::spec::members::{Members, Selector};
use crate::world::HostId;

/// The machines that match, in the order of the selectors; `None` while one of them needs a leader and there is none.
pub(super) fn hosts(cluster: &Cluster, members: &Members) -> Option<Vec<HostId>> {
    let mut found = Vec::new();
    for selector in &members.0 {
        let leader = match selector {
            Selector::Leader | Selector::Followers => Some(cluster.leader()?.0),
            _ => None,
        };
        let matches = |machine: &Machine| {
            let (host, is_member) = (machine.host, machine.part == Part::Member);
            match selector {
                Selector::Name(name) => cluster.world.host(host).name == *name,
                Selector::Zone(zone) => is_member && cluster.zone(host) == *zone,
                Selector::All => is_member,
                Selector::Masters => is_member && machine.role == Role::Master,
                Selector::Workers => is_member && machine.role == Role::Worker,
                Selector::Leechers => is_member && machine.role == Role::Leecher,
                Selector::Spares => machine.part == Part::Spare,
                Selector::Leader => Some(host) == leader,
                Selector::Followers => {
                    is_member && machine.role == Role::Master && Some(host) != leader
                }
            }
        };
        for machine in cluster.machines().iter().filter(|machine| matches(machine)) {
            if !found.contains(&machine.host) {
                found.push(machine.host);
            }
        }
    }
    Some(found)
}

/// Their names, as a list.
pub(super) fn names(cluster: &Cluster, hosts: &[HostId]) -> Members {
    Members::named(hosts.iter().map(|host| cluster.world.host(*host).name.clone()))
}
