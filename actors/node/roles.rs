//! The role trees: the shells that a role has, as [`Part`] says; every role has the runner and the cache.

use std::time::Duration;

use ipfs_kit_core::member::Role;
use ipfs_kit_core::role::Part;

use crate::content::cache::{self, CacheActor};
use crate::index::{self, IndexActor};
use crate::node::refs::Refs;
use crate::pins::cluster_ctl::{self, ClusterCtlActor};
use crate::pins::follow::{self, FollowActor};
use crate::pins::pusher::Pusher;
use crate::supervision::{ChildSpec, Strategy, SupervisorSpec};
use crate::tasks::runner::{self, RunnerActor};
use crate::tasks::scheduler::{self, SchedulerActor};

/// What the role children are made of.
#[derive(Clone)]
pub(crate) struct RoleDeps {
    pub refs: Refs,
    pub cluster_ctl: Option<cluster_ctl::Deps>,
    pub follow: Option<follow::Deps>,
    pub scheduler: Option<scheduler::Deps>,
    pub runner: Option<runner::Deps>,
    pub index: Option<index::Deps>,
    pub cache: cache::Deps,
}

/// The role child's name; it is the same for every role, so that a swap takes its place.
pub const ROLE: &str = "role";

/// Messages that may wait for a shell that hears every change of the view.
const CHANGES_MAILBOX: usize = 4096;

/// The child that makes a node what it is.
pub(crate) fn role_spec(role: Role, deps: &RoleDeps) -> ChildSpec {
    let mut spec =
        SupervisorSpec::new(ROLE, Strategy::OneForOne).intensity(8, Duration::from_secs(30));
    if let Some(cluster_ctl) = deps.cluster_ctl.clone().filter(|_| Part::ClusterCtl.is_in(role)) {
        spec = spec.child(
            ChildSpec::actor("cluster-ctl", &deps.refs.cluster_ctl, move |_| {
                ClusterCtlActor::new(cluster_ctl.clone())
            })
            .capacity(CHANGES_MAILBOX),
        );
    }
    // A leecher is assigned nothing, but a former holder has to release its replicas.
    if let Some(follow) = deps.follow.clone() {
        spec = spec.child(
            ChildSpec::actor("follow", &deps.refs.follow, move |_| {
                FollowActor::new(follow.clone())
            })
            .capacity(CHANGES_MAILBOX),
        );
    }
    if let Some(follow::Deps { node, rpc, .. }) =
        deps.follow.clone().filter(|_| Part::ClusterCtl.is_in(role))
    {
        let follow = deps.refs.follow.clone();
        let new = move |_: &mut _| Pusher::new(node, rpc.clone(), follow.clone());
        spec = spec
            .child(ChildSpec::actor("pusher", &deps.refs.pusher, new).capacity(CHANGES_MAILBOX));
    }
    if let Some(scheduler) = deps.scheduler.clone().filter(|_| Part::Scheduler.is_in(role)) {
        spec = spec.child(
            ChildSpec::actor("scheduler", &deps.refs.scheduler, move |_| {
                SchedulerActor::new(scheduler.clone())
            })
            .capacity(CHANGES_MAILBOX),
        );
    }
    // A leecher is offered nothing, but a former worker has to say that its jobs are over.
    if let Some(runner) = deps.runner.clone() {
        spec = spec.child(ChildSpec::actor("runner", &deps.refs.runner, move |_| {
            RunnerActor::new(runner.clone())
        }));
    }
    if let Some(index) = deps.index.clone().filter(|_| Part::Index.is_in(role)) {
        spec = spec.child(ChildSpec::actor("index", &deps.refs.index, move |_| {
            IndexActor::new(index.clone())
        }));
    }
    let cache = deps.cache.clone();
    ChildSpec::supervisor(spec.child(ChildSpec::actor("cache", &deps.refs.cache, move |_| {
        CacheActor::new(cache.clone())
    })))
}
