//! References to every shell, made before any of them: so each can know all others.

use ipfs_kit_core::id::NodeId;

use crate::cluster::coordination::Coordination;
use crate::cluster::dynamic_role::DynamicRole;
use crate::cluster::monitoring::Monitoring;
use crate::cluster::state_sync::StateSync;
use crate::content::cache::CacheActor;
use crate::content::ipfs::IpfsActor;
use crate::content::store::StoreActor;
use crate::index::IndexActor;
use crate::pins::cluster_ctl::ClusterCtlActor;
use crate::pins::follow::FollowActor;
use crate::pins::pusher::Pusher;
use crate::supervision::ActorRef;
use crate::tasks::messages::TaskGossip;
use crate::tasks::runner::RunnerActor;
use crate::tasks::scheduler::SchedulerActor;

/// References to all actors of a node.
#[derive(Clone, Default)]
pub(crate) struct Refs {
    pub store: ActorRef<StoreActor>,
    pub ipfs: ActorRef<IpfsActor>,
    pub coordination: ActorRef<Coordination>,
    pub state_sync: ActorRef<StateSync>,
    pub monitoring: ActorRef<Monitoring>,
    pub dynamic_role: ActorRef<DynamicRole>,
    pub cluster_ctl: ActorRef<ClusterCtlActor>,
    pub follow: ActorRef<FollowActor>,
    pub pusher: ActorRef<Pusher>,
    pub scheduler: ActorRef<SchedulerActor>,
    pub runner: ActorRef<RunnerActor>,
    pub index: ActorRef<IndexActor>,
    pub cache: ActorRef<CacheActor>,
}

impl Refs {
    pub fn task_gossip(&self, node: NodeId) -> TaskGossip {
        TaskGossip { node, scheduler: self.scheduler.recipient(), runner: self.runner.recipient() }
    }
}
