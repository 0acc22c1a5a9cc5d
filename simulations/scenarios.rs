//! What happens in a run: a story that every seed tells, in some a crowd, then churn drawn from the seed, then convergence.

pub mod churn;
pub mod client;
pub mod convergence;
pub mod crowd;
pub mod faultless;
pub mod files;
pub mod idle;
pub mod jumps;
pub mod librarian;
pub mod operator;
pub mod rebalancing;
pub mod registers;
pub mod story;
pub mod tasks;

use std::collections::BTreeSet;

use ipfs_kit_core::member::Role;

use crate::cluster::{Cluster, Machine, Part, Profile, Sabotage};
use crate::faults::{FaultPlan, Shape};
use crate::layout::Layout;
use crate::rng::Rng;
use crate::stage::{Broken, Stage};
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

/// The machines of a run as faults see them, those that may join later included.
#[must_use]
pub fn shape_of(cluster: &Cluster) -> Shape {
    let (masters, others) = cluster.machines().iter().partition::<Vec<&Machine>, _>(|machine| {
        machine.role == Role::Master && machine.part == Part::Member
    });
    let hosts = |machines: Vec<&Machine>| machines.into_iter().map(|m| m.host).collect();
    Shape { masters: hosts(masters), others: hosts(others) }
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

/// Sets up the machines that a layout has.
#[must_use]
pub fn stage_of(seed: u64, layout: &Layout, sabotage: &BTreeSet<Sabotage>, trace: Trace) -> Stage {
    let spares = (1..=layout.spares).map(|number| (format!("s{number}"), Role::Worker));
    let machines: Vec<(String, Role)> = layout.members().into_iter().chain(spares).collect();
    let named: Vec<(&str, Role)> = machines.iter().map(|(name, role)| (&**name, *role)).collect();
    let stage = stage(seed, &named, sabotage, trace);
    {
        let mut cluster = stage.cluster.borrow_mut();
        cluster.zones = layout.zones;
        cluster.profile.index_flush_ms = Rng::new(seed, "flush").within(5_000..=30_000);
        for number in layout.members().len()..machines.len() {
            cluster.machine_mut(HostId(number)).part = Part::Spare;
        }
    }
    stage
}

/// The whole run: story, in some runs a crowd, `churn_ms` of faults and workload, convergence and the final scan. The plan of the faults is
/// handed out as soon as it is drawn, since a run may break at any step.
pub async fn run(
    stage: &mut Stage,
    sabotage: &BTreeSet<Sabotage>,
    churn_ms: u64,
    has_jump: bool,
    plan: &mut FaultPlan,
) -> Result<(), Broken> {
    story::run(stage, sabotage).await?;
    crowd::run(stage).await?;
    let jump = jumps::prepare(stage, has_jump).await?;
    let operator = churn::run(stage, churn_ms, jump, plan).await?;
    convergence::run(stage, operator).await?;
    match jump {
        Some(case) => jumps::check(stage, case).await,
        None => Ok(()),
    }
}
