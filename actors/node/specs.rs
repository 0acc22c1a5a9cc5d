//! The subtrees of a member: its network, its ClusterManager, its consensus.

use std::cell::RefCell;
use std::pin::pin;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use ipfs_kit_core::cluster::follow::{Scope, View};
use ipfs_kit_core::member::Role;
use ipfs_kit_core::role::Part;
use tokio::sync::oneshot;

use crate::cluster::block_answers::BlockAnswers;
use crate::cluster::coordination::Coordination;
use crate::cluster::dynamic_role::{self, DynamicRole};
use crate::cluster::guide::Guide;
use crate::cluster::monitoring::Monitoring;
use crate::cluster::state_sync::{self, StateSync};
use crate::consensus::{self, erase};
use crate::node::listeners::frame_sink;
use crate::node::member_part::ClusterPart;
use crate::node::refs::Refs;
use crate::node::roles::{self, RoleDeps};
use crate::node::router::Router;
use crate::node::service::NodeService;
use crate::ports::{Inbound, Network, apart};
use crate::shared::Shared;
use crate::supervision::{ActorRef, ChildSpec, Fault, Strategy, SupervisorRef, SupervisorSpec};

/// Messages that may wait for a shell on a hot path.
pub(super) const BUSY_MAILBOX: usize = 4096;
/// The name of consensus' place; it is the same for every role.
const CONSENSUS: &str = "consensus";

impl ClusterPart {
    /// The network: its driver, and the router that takes what comes in. They fall together.
    pub(super) fn network_spec(
        &self,
        network: &Arc<dyn Network>,
        service: &Arc<dyn NodeService>,
        refs: &Refs,
    ) -> ChildSpec {
        let inbox: Rc<RefCell<Option<tokio::sync::mpsc::Receiver<Inbound>>>> = Rc::default();
        let (network, peers) = (Arc::clone(network), Arc::clone(self.rpc.peers()));
        let (registrar, node, slot) =
            (self.registrar.clone(), self.cluster.node, Rc::clone(&inbox));
        let (spec, consensus) = (self.monitoring.spec.clone(), self.cluster.consensus.clone());
        // Nobody said where this node is reached: where it listens, known once it does.
        let advertise_bound = spec.read(|spec| spec.addrs.is_empty());
        let swarm = ChildSpec::task("swarm", move |ctx| {
            let (network, peers, slot) =
                (Arc::clone(&network), Arc::clone(&peers), Rc::clone(&slot));
            let (registrar, spec, consensus) = (registrar.clone(), spec.clone(), consensus.clone());
            let frames = frame_sink(&consensus);
            async move {
                peers.hand_frames_to(frames);
                let run = network.start().await?;
                if advertise_bound {
                    spec.write(|spec| spec.addrs = peers.listening());
                }
                *slot.borrow_mut() = Some(run.inbound);
                registrar.reset();
                ctx.ready();
                tokio::select! {
                    biased;
                    () = ctx.stopped() => Ok(()),
                    ended = run.driver => match ended {
                        Ok(()) => Err(Fault::new("network", "the network stopped unexpectedly")),
                        Err(error) => Err(error.into()),
                    },
                }
            }
        });
        let router = Router {
            block_answers: BlockAnswers::default(),
            node,
            view: self.cluster.view.clone(),
            consensus: self.cluster.consensus.clone(),
            ipfs: refs.ipfs.clone(),
            follow: refs.follow.clone(),
            state_sync: refs.state_sync.clone(),
            monitoring: refs.monitoring.clone(),
            admissions: self.admissions.clone(),
            service: Arc::clone(service),
            outcomes: self.cluster.outcomes.clone(),
            scheduler: refs.scheduler.clone(),
            runner: refs.runner.clone(),
            task_gossip: refs.task_gossip(node),
        };
        let routing = ChildSpec::task("router", move |ctx| {
            let (router, inbox) = (router.clone(), inbox.borrow_mut().take());
            async move {
                let mine = ctx.clone();
                let inbox =
                    inbox.ok_or_else(|| Fault::new("router", "the network has no inbox"))?;
                ctx.ready();
                tokio::select! {
                    biased;
                    () = ctx.stopped() => Ok(()),
                    () = router.run(inbox, &mine) => Err(Fault::new("router", "the network closed its inbox")),
                }
            }
        });
        ChildSpec::supervisor(
            SupervisorSpec::new("network", Strategy::OneForAll)
                .intensity(5, Duration::from_secs(30))
                .child(swarm)
                .child(routing),
        )
    }

    /// The ClusterManager: everything by which the node takes part in its cluster.
    pub(super) fn cluster_spec(
        &self,
        refs: &Refs,
        control: &SupervisorRef,
        role_deps: &RoleDeps,
        running: Shared<Role>,
        alerts: ChildSpec,
    ) -> ChildSpec {
        let coordination = self.coordination.clone();
        let state_sync = self.state_sync.clone();
        let monitoring = self.monitoring.clone();
        let dynamic_role = dynamic_role::Deps {
            node: self.cluster.node,
            view: self.cluster.view.clone(),
            running,
            taken: self.taken.clone(),
            journal: self.state_sync.journal.clone(),
            spec: self.monitoring.spec.clone(),
            swap: self.swap(control, role_deps),
        };
        ChildSpec::supervisor(
            SupervisorSpec::new("cluster", Strategy::OneForOne)
                .intensity(8, Duration::from_secs(30))
                .child(
                    ChildSpec::actor("coordination", &refs.coordination, move |_| {
                        Coordination::new(coordination.clone())
                    })
                    .capacity(BUSY_MAILBOX),
                )
                .child(
                    ChildSpec::actor("state-sync", &refs.state_sync, move |_| {
                        StateSync::new(state_sync.clone())
                    })
                    .capacity(BUSY_MAILBOX),
                )
                .child(
                    ChildSpec::actor("monitoring", &refs.monitoring, move |_| {
                        Monitoring::new(monitoring.clone())
                    })
                    .capacity(BUSY_MAILBOX),
                )
                .child(ChildSpec::actor("dynamic-role", &refs.dynamic_role, move |_| {
                    DynamicRole::new(dynamic_role.clone())
                }))
                .child(alerts),
        )
    }

    /// The ordered swap of the role child. A new master starts consensus first; a former one stops it
    /// last. Both places are filled whole: what a group was given at run time would not outlive its
    /// supervisor's restart. A swap that stopped half-way can be done again.
    fn swap(&self, control: &SupervisorRef, role_deps: &RoleDeps) -> dynamic_role::Swap {
        let (control, role_deps) = (control.clone(), role_deps.clone());
        let (consensus, view, node) =
            (self.consensus.clone(), self.cluster.view.clone(), self.cluster.node);
        let (state_sync, guide) = (role_deps.refs.state_sync.clone(), self.cluster.guide.clone());
        Rc::new(move |to| {
            let (control, view, state_sync) = (control.clone(), view.clone(), state_sync.clone());
            let (role_spec, consensus_spec) =
                (roles::role_spec(to, &role_deps), consensus_spec(to, &consensus, &guide));
            let mut places = [(CONSENSUS, consensus_spec), (roles::ROLE, role_spec)];
            if to != Role::Master {
                places.reverse();
            }
            Box::pin(async move {
                for (place, spec) in places {
                    let replaced = control.replace(place, spec).await;
                    replaced.map_err(|error| error.to_string())?;
                }
                let scope = Scope::Holder(node);
                if view.read(View::scope) != scope {
                    rescope(&state_sync, scope).await?;
                }
                Ok(())
            })
        })
    }
}

/// Another role keeps another part of the pins: the view is asked for anew.
async fn rescope(state_sync: &ActorRef<StateSync>, scope: Scope) -> Result<(), String> {
    state_sync.ask(state_sync::Rescope(scope)).await.map_err(|error| error.to_string())
}

/// Consensus: Raft on a master, and the erasure of its log on a former one.
pub(super) fn consensus_spec(role: Role, deps: &consensus::Deps, guide: &Guide) -> ChildSpec {
    let spec =
        SupervisorSpec::new(CONSENSUS, Strategy::OneForOne).intensity(4, Duration::from_secs(60));
    ChildSpec::supervisor(match Part::Consensus.is_in(role) {
        true => spec.child(raft_spec(deps)),
        false if erase::has_run(deps) => spec.child(erase_spec(deps.clone(), guide.clone())),
        false => spec,
    })
}

fn erase_spec(deps: consensus::Deps, guide: Guide) -> ChildSpec {
    ChildSpec::task("erase-log", move |ctx| {
        let (deps, guide) = (deps.clone(), guide.clone());
        async move {
            ctx.ready();
            tokio::select! {
                biased;
                () = ctx.stopped() => {}
                () = erase::erase(&deps, &guide) => ctx.stopped().await,
            }
            Ok(())
        }
    })
}

fn raft_spec(deps: &consensus::Deps) -> ChildSpec {
    let deps = deps.clone();
    ChildSpec::task("raft", move |ctx| {
        let deps = deps.clone();
        async move {
            ctx.ready();
            let executor = Arc::clone(&deps.executor);
            let (stop, stopped) = oneshot::channel::<()>();
            let mine = ctx.clone();
            let mut run = pin!(apart(&*executor, move || async move {
                tokio::select! {
                    biased;
                    _ = stopped => Ok(()),
                    ended = consensus::run(deps, mine) => ended,
                }
            }));
            let ended = tokio::select! {
                biased;
                () = ctx.stopped() => {
                    drop(stop);
                    // Whoever opens the log next must find it at rest.
                    run.await
                }
                ended = &mut run => ended,
            };
            ended.map_err(Fault::from)?.map_err(Fault::from)
        }
    })
}
