//! How a fault is done to a cluster.

use ipfs_kit_actors::api;
use ipfs_kit_actors::ports::WorkLane;
use ipfs_kit_core::ops::StoreGc;
use ipfs_kit_supervision::{Injection, SeenTask, TaskInjection};

use super::{Child, ChildFailure, Cut, Fault};
use crate::cluster::Cluster;
use crate::world::HostId;

/// Carries out a fault that is no crash and no restart.
pub fn inject(cluster: &Cluster, fault: &Fault) {
    let world = &cluster.world;
    match fault {
        Fault::Crash { .. } | Fault::Restart { .. } => {}
        Fault::Partition { side, cut } => {
            let (ins, outs): (Vec<HostId>, Vec<HostId>) =
                world.hosts().iter().map(|host| host.id).partition(|host| side.contains(host));
            for &inside in &ins {
                for &outside in &outs {
                    if *cut != Cut::ToSide {
                        world.net.block(inside, outside);
                    }
                    if *cut != Cut::FromSide {
                        world.net.block(outside, inside);
                    }
                }
            }
        }
        Fault::Sever { one, other } => {
            world.net.block(*one, *other);
            world.net.block(*other, *one);
        }
        Fault::Heal => world.net.heal(),
        Fault::Freeze { host } => cluster.freeze(*host),
        Fault::Thaw { host } => cluster.thaw(*host),
        Fault::Conditions(conditions) => world.net.set_conditions(conditions.clone()),
        Fault::Remote(failures) => world.remote.set_failures(failures.clone()),
        Fault::Disconnect { host } => world.net.cut(*host),
        Fault::NetworkFails { host } => world.net.fail_run(*host),
        Fault::ChildFails { host, which, how } => fail_child(cluster, *host, which, *how),
        Fault::TaskFails { host, nth, how } => fail_task(cluster, *host, *nth, *how),
        Fault::SyncFails { host } => world.host(*host).disk.sim().fail_sync_after(0),
        Fault::DiskFails { host, fault } => world.host(*host).disk.fail_dir(*fault),
        Fault::FullDisk { host, is_full } => {
            world.host(*host).disk.sim().set_capacity(if *is_full { 0 } else { 1 << 50 });
        }
        Fault::SlowHost { host, factor } => world.net.set_slowness(*host, *factor),
        Fault::SlowLog { host, longest_ms } => {
            world.host(*host).executor.set_longest_ms(WorkLane::Log, *longest_ms);
        }
        Fault::SlowDisk { host, longest_ms } => {
            for lane in [WorkLane::Log, WorkLane::Files, WorkLane::Bulk] {
                world.host(*host).executor.set_longest_ms(lane, *longest_ms);
            }
        }
        Fault::Collect { host } => collect(cluster, *host),
        Fault::ClockOffset { host, offset_ms } => {
            world.host(*host).clock.set_offset_ms(*offset_ms);
        }
        Fault::ClockJump { host, jump_ms } => world.host(*host).clock.set_jump_ms(*jump_ms),
        Fault::TimePasses { skipped_ms } => {
            world.hosts().iter().for_each(|host| host.clock.skip_ms(*skipped_ms));
        }
        Fault::ClockDrift { host, drift_ppm } => world.host(*host).clock.set_drift_ppm(*drift_ppm),
    }
}

fn collect(cluster: &Cluster, host: HostId) {
    let machine = cluster.machine(host);
    let Some(node) = machine.handle().map(|handle| handle.api()) else { return };
    let trace = cluster.world.trace.clone();
    // Nobody waits for it, as for a timer's.
    let asked = machine.run().and_then(|run| {
        run.spawn(async move {
            let collected = api::run::<StoreGc>(&*node, Default::default()).await;
            let outcome = collected.as_ref().map_or_else(|error| error.code.name(), |_| "done");
            trace.event(format_args!("{host} was asked to collect: {outcome}"));
            collected
        })
    });
    drop(asked);
}

fn fail_child(cluster: &Cluster, host: HostId, which: &Child, how: ChildFailure) {
    let Some(handle) = cluster.machine(host).handle() else { return };
    let alive = handle.tree().alive();
    let path = match which {
        Child::Nth(nth) => alive.get(nth % alive.len().max(1)),
        Child::At(path) => alive.iter().find(|alive| alive.as_str() == path),
    };
    let Some(path) = path else { return };
    cluster.world.trace.event(format_args!("fault {host}{path}: {how:?}"));
    let injection = match how {
        ChildFailure::Panic => Injection::Panic,
        ChildFailure::Kill => Injection::Kill,
    };
    // One that ends at this moment can't be hit; the plan goes on.
    let _ = handle.tree().inject(path, injection);
}

fn fail_task(cluster: &Cluster, host: HostId, nth: usize, how: TaskInjection) {
    let Some(handle) = cluster.machine(host).handle() else { return };
    let tasks = handle.tree().tasks_seen();
    let Some(SeenTask { path, name, .. }) = tasks.get(nth % tasks.len().max(1)) else { return };
    cluster.world.trace.event(format_args!("fault {host}{path} {name}: {how:?}"));
    handle.tree().inject_task(path, name, how);
}
