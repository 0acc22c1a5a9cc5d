//! Warnings about protections that this node's machine lacks.

use ipfs_kit_core::cluster::follow::View;
use ipfs_kit_core::machine::volatile_warning;
use ipfs_kit_core::member::Role;

use crate::Context;

/// Those that matter in the node's current role.
pub fn machine_warnings(ctx: &Context) -> Vec<String> {
    let role = ctx.role.read(|role| *role);
    let volatile = volatile_warning(role).filter(|_| ctx.machine.is_volatile());
    // Masters run jobs only in a cluster without workers.
    let has_workers = |view: &View| view.members().values().any(|m| m.spec.role == Role::Worker);
    let runs_jobs = match role {
        Role::Worker => true,
        Role::Master => !ctx.view().read(has_workers),
        Role::Leecher => false,
    };
    let jobs = &ctx.jobs;
    let denied = jobs.warnings().iter().map(ToString::to_string);
    let of_jobs = jobs.sandbox().warning().into_iter().chain(denied).filter(|_| runs_jobs);
    volatile.into_iter().chain(of_jobs).collect()
}
