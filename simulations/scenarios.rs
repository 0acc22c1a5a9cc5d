//! The parts that runs are made of: the demo's story, users, an operator and the final checks.

pub mod client;
pub mod convergence;
pub mod conversion;
pub mod crowd;
pub mod disks;
pub mod faultless;
pub mod files;
pub mod idle;
pub mod jumps;
pub mod librarian;
pub mod operator;
pub mod rebalancing;
pub mod registers;
pub mod remotes;
pub mod story;
pub mod tasks;
pub mod unattended;

use std::collections::BTreeSet;

use ipfs_kit_core::member::Role;

use crate::cluster::{Cluster, Profile, Sabotage};
use crate::stage::Stage;
use crate::trace::Trace;
use crate::world::HostId;

/// The machines of a scene that needs no others: three masters, three workers, a leecher.
pub const MEMBERS: [(&str, Role); 7] = [
    ("m1", Role::Master),
    ("m2", Role::Master),
    ("m3", Role::Master),
    ("w1", Role::Worker),
    ("w2", Role::Worker),
    ("w3", Role::Worker),
    ("l1", Role::Leecher),
];

/// The machines with the workers.
pub const WORKERS: [HostId; 3] = [HostId(3), HostId(4), HostId(5)];

/// The machine with the leecher.
pub const LEECHER: HostId = HostId(6);

/// The machines as faults see them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Shape {
    /// Those whose majority decides.
    pub masters: Vec<HostId>,
    /// All others.
    pub others: Vec<HostId>,
}

/// The machines of [`MEMBERS`] as faults see them.
#[must_use]
pub fn shape() -> Shape {
    let of = |wanted: fn(Role) -> bool| {
        let members = MEMBERS.iter().enumerate().filter(|(_, (_, role))| wanted(*role));
        members.map(|(number, _)| HostId(number)).collect()
    };
    Shape { masters: of(|role| role == Role::Master), others: of(|role| role != Role::Master) }
}

/// Sets up the machines of a run.
#[must_use]
pub fn stage(
    seed: u64,
    members: &[(&str, Role)],
    sabotage: &BTreeSet<Sabotage>,
    trace: Trace,
) -> Stage {
    let profile = Profile::draw(seed, sabotage);
    Stage::new(Cluster::new(seed, members, profile, trace))
}
