//! A node as the harness sees it: what it offers to users, and what checkers may look into.

use std::cell::RefCell;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use ipfs_kit_actors::api::{self, Failure};
use ipfs_kit_actors::causes::with_causes;
use ipfs_kit_actors::consensus::RaftStatus;
use ipfs_kit_actors::node::settings::NodeSettings;
use ipfs_kit_actors::node::{self, Cluster, Ended, RunningNode};
use ipfs_kit_actors::tasks::scheduler::IgnoreTokens;
use ipfs_kit_core::cluster::follow::View;
use ipfs_kit_core::id::{Cid, NodeId};
use ipfs_kit_core::ops::Operation;
use ipfs_kit_core::replicas::pin_tracker;
use ipfs_kit_core::state::ClusterState;
use ipfs_kit_store::blocks::BlockStore;
use ipfs_kit_supervision::{ActorPath, TaskInjection, Tree};
use tokio::sync::oneshot;
use tokio::task::JoinHandle;

use super::process::Process;
use super::profile::Profile;
use crate::world::disk::LateSync;

/// Longer than any run.
const FOR_EVER: Duration = Duration::from_secs(86_400);

/// What became of a run of a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Phase {
    /// Its tree is being launched.
    Starting,
    /// Every child is ready.
    Running,
    /// It ended by itself, or never became ready.
    Ended {
        /// Why.
        reason: String,
    },
}

/// One run of a node.
#[derive(Debug)]
pub struct Run {
    process: Process,
    phase: Rc<RefCell<Phase>>,
    handle: Rc<RefCell<Option<Handle>>>,
    stop: RefCell<Option<oneshot::Sender<()>>>,
}

/// What is known of a run whose tree was launched.
#[derive(Clone)]
pub struct Handle(Rc<Parts>);

/// Behind one pointer, because the checkers take every node's handle many times a step.
struct Parts {
    api: Arc<dyn api::Node>,
    cluster: Option<Cluster>,
    blocks: BlockStore,
    scopes: Box<dyn Fn() -> Vec<(Cid, bool)>>,
    tree: Tree,
}

impl std::fmt::Debug for Handle {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Handle").finish_non_exhaustive()
    }
}

impl Run {
    /// Launches a node in a process of its own, with the profile's planted bugs.
    #[must_use]
    pub fn launch(settings: NodeSettings, mut world: node::World, profile: &Profile) -> Self {
        if profile.syncs_late {
            world.disk = Arc::new(LateSync(Arc::clone(&world.disk)));
        }
        let (is_fenced, bugs) = (profile.is_fenced, profile.bugs.clone());
        let process = Process::start();
        let phase = Rc::new(RefCell::new(Phase::Starting));
        let handle = Rc::new(RefCell::new(None));
        let (stop, stopped) = oneshot::channel();
        let (at, shown) = (Rc::clone(&phase), Rc::clone(&handle));
        let life = async move {
            let reason = match node::start(settings, world).await {
                Err(error) => format!("it did not start: {}", with_causes(&error)),
                Ok(running) => {
                    if !is_fenced {
                        running.tree().lift_fence();
                    }
                    for bug in bugs {
                        running.parts().bugs.plant(bug);
                    }
                    *shown.borrow_mut() = Some(Handle::of(&running));
                    *at.borrow_mut() = Phase::Running;
                    live(running, stopped).await
                }
            };
            *at.borrow_mut() = Phase::Ended { reason };
        };
        // A process that was just started takes tasks.
        process.spawn(life);
        Self { process, phase, handle, stop: RefCell::new(Some(stop)) }
    }

    /// How far it is.
    #[must_use]
    pub fn phase(&self) -> Phase {
        self.phase.borrow().clone()
    }

    /// Whether every child has become ready, and it has not ended.
    #[must_use]
    pub fn is_running(&self) -> bool {
        *self.phase.borrow() == Phase::Running
    }

    /// Its handle, while it runs.
    #[must_use]
    pub fn handle(&self) -> Option<Handle> {
        if self.is_running() { self.handle.borrow().clone() } else { None }
    }

    /// Its tree, also of a run that has ended: what was left running after a stop.
    #[must_use]
    pub fn tree(&self) -> Option<Tree> {
        self.handle.borrow().as_ref().map(|handle| handle.tree().clone())
    }

    /// Asks it to stop in order; its phase says when it has.
    pub fn stop(&self) {
        if let Some(stop) = self.stop.borrow_mut().take() {
            // A run that has ended needs no telling.
            let _ = stop.send(());
        }
    }

    /// Stops every task of it where it is, until [`Run::thaw`].
    pub fn freeze(&self) {
        self.process.freeze();
    }

    /// Whether it is frozen.
    #[must_use]
    pub fn is_frozen(&self) -> bool {
        self.process.is_frozen()
    }

    /// Lets it go on.
    pub fn thaw(&self) {
        self.process.thaw();
    }

    /// Ends every task of it where it is.
    pub fn kill(&self) {
        self.process.kill();
        *self.phase.borrow_mut() = Phase::Ended { reason: "killed".to_owned() };
        *self.handle.borrow_mut() = None;
    }

    /// Runs a user's request inside the process, with which it dies; `None` if that is gone already.
    pub fn spawn<T: 'static>(
        &self,
        request: impl Future<Output = T> + 'static,
    ) -> Option<JoinHandle<T>> {
        self.process.spawn(request)
    }
}

async fn live(mut running: RunningNode, stopped: oneshot::Receiver<()>) -> String {
    tokio::select! {
        biased;
        Ok(()) = stopped => format!("stopped in order: {:?}", running.stop().await),
        ended = running.wait() => match ended {
            Ended::Exit(exit) => format!("its tree ended: {exit:?}"),
            Ended::Expelled(expelled) => format!("expelled: {expelled}"),
            Ended::DiskFailed { cause } => format!("its disk failed: {cause}"),
        },
    }
}

impl Handle {
    fn of(running: &RunningNode) -> Self {
        let parts = running.parts();
        let holdings = parts.holdings.clone();
        Self(Rc::new(Parts {
            api: running.api(),
            cluster: parts.standalone.is_none().then(|| parts.cluster.clone()),
            blocks: parts.blocks.clone(),
            scopes: Box::new(move || holdings.root_scopes()),
            tree: running.tree().clone(),
        }))
    }

    /// What it offers to users.
    #[must_use]
    pub fn api(&self) -> Arc<dyn api::Node> {
        Arc::clone(&self.0.api)
    }

    /// Runs a unary operation of the registry.
    pub async fn operate<O: Operation>(&self, request: O::Request) -> Result<O::Response, Failure> {
        api::run::<O>(&*self.0.api, request).await
    }

    /// Its number in the cluster.
    #[must_use]
    pub fn node(&self) -> Option<NodeId> {
        self.0.cluster.as_ref().map(|cluster| cluster.node)
    }

    /// Looks at its view.
    pub fn view<R>(&self, look: impl FnOnce(&View) -> R) -> Option<R> {
        self.0.cluster.as_ref().map(|cluster| cluster.view.read(look))
    }

    /// Looks at the replicated state, where consensus runs on it.
    pub fn state<R>(&self, look: impl FnOnce(&ClusterState) -> R) -> Option<R> {
        let cluster = self.0.cluster.as_ref()?;
        let is_running = cluster.consensus.status.read(|status| status.running);
        (is_running && cluster.consensus.state.read(|state| state.cluster().is_some()))
            .then(|| cluster.consensus.state.read(look))
    }

    /// The index of the state that requests would read, even if consensus has stopped.
    pub(crate) fn state_index(&self) -> u64 {
        self.0.cluster.as_ref().map_or(0, |it| it.consensus.state.read(ClusterState::index))
    }

    /// Raft at a glance, where it runs on it.
    #[must_use]
    pub fn raft(&self) -> Option<RaftStatus> {
        self.0.cluster.as_ref()?.consensus.status.read(|it| it.running.then(|| it.clone()))
    }

    /// The term that it leads, by its own word.
    #[must_use]
    pub fn led_term(&self) -> Option<u64> {
        let status = &self.0.cluster.as_ref()?.consensus.status;
        status.read(|it| (it.running && it.leading).then_some(it.term))
    }

    /// Whether it leads, and can write its log.
    #[must_use]
    pub fn is_leading(&self) -> bool {
        self.0.cluster.as_ref().is_some_and(|cluster| cluster.consensus.leading())
    }

    /// Whether, as the leader, it would offer a new pin to every member: none is away or has ever failed an audit.
    #[must_use]
    pub fn passes_over_nobody(&self) -> bool {
        self.0.cluster.as_ref().is_some_and(|cluster| {
            // At time 0, no distrust has expired.
            let trusts_all =
                cluster.auditor.audits.read(|audits| audits.distrusted(0).count() == 0);
            trusts_all && cluster.outlook.judged_away().is_empty()
        })
    }

    /// Hands consensus a Raft message, as if the network had let it through; `false` where none runs.
    pub fn hear_raft(&self, from: NodeId, frame: Bytes) -> bool {
        self.0.cluster.as_ref().is_some_and(|cluster| cluster.consensus.raft(from, frame).is_ok())
    }

    /// Copies that it has still to make.
    #[must_use]
    pub fn making(&self) -> pin_tracker::Status {
        self.0.cluster.as_ref().map_or_else(Default::default, |c| c.making.read(|status| *status))
    }

    /// Hands the leadership over, if it leads.
    pub fn hand_over(&self, to: NodeId) {
        if let Some(cluster) = &self.0.cluster {
            // Whoever does not lead has nothing to hand over.
            let _ = cluster.consensus.transfer(to);
        }
    }

    /// Lets it go on as a master, if it is one, whatever is committed.
    pub fn stay_master(&self) {
        if self.raft().is_some()
            && let Ok(path) = ActorPath::parse("/node/cluster/dynamic-role")
        {
            self.0.tree.inject_task(&path, "swap", TaskInjection::Stall(FOR_EVER));
        }
    }

    /// Lets its scheduler, if it has one, ignore fencing tokens.
    pub fn ignore_tokens(&self) {
        if let Some(cluster) = &self.0.cluster {
            // Only masters have one.
            let _ = cluster.scheduler.tell(IgnoreTokens);
        }
    }

    /// Its block store.
    #[must_use]
    pub fn blocks(&self) -> &BlockStore {
        &self.0.blocks
    }

    /// The roots that its journal says are complete.
    #[must_use]
    pub fn held(&self) -> Vec<Cid> {
        self.scopes().into_iter().map(|(root, _)| root).collect()
    }

    /// Those roots, each with whether only its own block is held.
    #[must_use]
    pub fn scopes(&self) -> Vec<(Cid, bool)> {
        (self.0.scopes)()
    }

    /// Its live tree.
    #[must_use]
    pub fn tree(&self) -> &Tree {
        &self.0.tree
    }
}
