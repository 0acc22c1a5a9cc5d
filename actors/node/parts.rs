//! What operations reach of a node.

use std::collections::BTreeMap;
use std::sync::Arc;

use ipfs_kit_core::cluster::sync::Arrivals;
use ipfs_kit_core::content::scrub::Progress;
use ipfs_kit_core::id::{ClusterId, NodeId};
use ipfs_kit_core::member::{MemberSpec, RaftStanding, Role};
use ipfs_kit_core::pin::network::Announce;
use ipfs_kit_core::private::Privacy;
use ipfs_kit_core::proto::Usage;
use ipfs_kit_core::rebalance::driver::Progress as RebalanceProgress;
use ipfs_kit_core::records::Records;
use ipfs_kit_core::replicas::pin_tracker;
use ipfs_kit_core::replicas::replication::Status as PlannerStatus;
use ipfs_kit_core::role::probe::{Probe, Runs};
use ipfs_kit_core::state::ClusterState;
use ipfs_kit_store::blocks::BlockStore;
use ipfs_kit_store::disk::Disk;
use ipfs_kit_store::raft_log::RaftLog;
use tokio::time::Instant;

use crate::cluster::coordination::Coordination;
use crate::cluster::guide::Guide;
use crate::cluster::monitoring::HeardOf;
use crate::cluster::outlook::{Outlook, Session};
use crate::cluster::request_ids::RequestIds;
use crate::cluster::rpc::Rpc;
use crate::consensus::{ConsensusHandle, LocalLog};
use crate::content::cache::CacheActor;
use crate::content::guard::Guards;
use crate::content::holdings::Holdings;
use crate::content::ipfs::IpfsActor;
use crate::content::leases::Flights;
use crate::content::measure::Measurer;
use crate::content::members::Members;
use crate::content::outside::Outside;
use crate::content::store::StoreActor;
use crate::content::tiers::Tiers;
use crate::index::IndexActor;
use crate::index::shards::Shards;
use crate::naming::Naming;
use crate::node::journal::Journal;
use crate::pins::auditor::Auditor;
use crate::pins::follow::FollowActor;
use crate::pins::outcomes::Outcomes;
use crate::pins::pin_news::PinNews;
use crate::pins::pusher::Pusher;
use crate::pins::right_of_way::RightOfWay;
use crate::planted::PlantedBugs;
use crate::ports::jobs::Jobs;
use crate::ports::remote::RemoteClients;
use crate::ports::{Clock, Entrance, Entropy, Executor, Machine, Webhook};
use crate::shared::{Shared, SharedView};
use crate::supervision::{ActorRef, Tree};
use crate::tasks::locating::Locating;
use crate::tasks::runner::RunnerActor;
use crate::tasks::scheduler::SchedulerActor;

/// What operations reach of a node.
pub struct Parts {
    /// A standalone node is the leader and only member of its own, and runs none of the actors that it refers to.
    pub cluster: Cluster,
    /// The role whose actors run now.
    pub role: Shared<Role>,
    pub disk: Arc<dyn Disk>,
    pub announce: Announce,
    pub webhooks: Vec<Arc<dyn Webhook>>,
    /// The block store.
    pub blocks: BlockStore,
    /// Keeps it in order.
    pub store: ActorRef<StoreActor>,
    /// `storage.gc_grace`, in milliseconds.
    pub gc_grace_ms: u64,
    /// How far the checks of everything stored are.
    pub scrub: Shared<Progress>,
    /// Records of what is held.
    pub holdings: Holdings,
    /// Where a standalone node commits.
    pub standalone: Option<Arc<LocalLog>>,
    /// The same on a member whose cluster has not taken over all of it.
    pub former: Option<Arc<LocalLog>>,
    /// Clients for the remotes, with this node's credentials.
    pub remote_clients: Arc<dyn RemoteClients>,
    /// Imports under way.
    pub flights: Flights,
    /// What is about to be held.
    pub guards: Guards,
    /// The embedded IPFS node.
    pub ipfs: ActorRef<IpfsActor>,
    /// The cache of blocks that are not stored here.
    pub tiers: Arc<Tiers>,
    /// Prefetches into it.
    pub cache: ActorRef<CacheActor>,
    /// Who is asked for what no member has.
    pub outside: Outside,
    /// IPNS keys and DNSLink.
    pub naming: Naming,
    /// How the node joins a cluster while it runs, if it is alone.
    pub entrance: Option<Arc<dyn Entrance>>,
    /// What the node runs on.
    pub machine: Arc<dyn Machine>,
    /// Where jobs run.
    pub jobs: Arc<dyn Jobs>,
    /// The index.
    pub index: ActorRef<IndexActor>,
    /// What is loaded of it.
    pub shards: Arc<Shards>,
    /// Runs blocking work.
    pub executor: Arc<dyn Executor>,
    /// The wall clock.
    pub clock: Arc<dyn Clock>,
    /// Secrets.
    pub entropy: Arc<dyn Entropy>,
    /// What this node says of itself now.
    pub spec: Shared<MemberSpec>,
    /// What is used.
    pub usage: Shared<Usage>,
    /// The live tree.
    pub tree: Tree,
    /// When this run began.
    pub started: Instant,
    /// Fewest and most copies of a pin that does not say.
    pub replicas: (u16, u16),
    /// Import profile by name.
    pub profile: String,
    /// Threads that hash an import.
    pub hash_threads: usize,
    /// None outside the simulator.
    pub bugs: PlantedBugs,
}

/// A node's place in its cluster.
#[derive(Clone)]
pub struct Cluster {
    /// The cluster.
    pub id: ClusterId,
    /// This node.
    pub node: NodeId,
    /// This node's view.
    pub view: SharedView,
    pub journal: Journal,
    /// Asks the others for blocks.
    pub members: Members,
    /// Typed calls.
    pub rpc: Rpc,
    /// Consensus, where it runs here.
    pub consensus: ConsensusHandle,
    /// The Raft log, which only consensus writes; of a member that never was a master it is empty.
    pub log: Arc<RaftLog>,
    /// Commands go through it.
    pub coordination: ActorRef<Coordination>,
    /// Ids of commands.
    pub requests: RequestIds,
    /// Outcomes of holders.
    pub outcomes: Outcomes,
    /// Looks whether holders have what they report.
    pub auditor: Auditor,
    /// Counts of deltas.
    pub arrivals: Shared<Arrivals>,
    /// Who waits for a pin.
    pub pin_news: PinNews,
    /// The tasks whose inputs the scheduler wants located.
    pub locating: Locating,
    /// When bulks make way for them.
    pub right_of_way: RightOfWay,
    /// Makes what this node holds match what it is asked to hold; it runs on masters and workers.
    pub follow: ActorRef<FollowActor>,
    pub pusher: ActorRef<Pusher>,
    /// Hands out tasks while this node leads.
    pub scheduler: ActorRef<SchedulerActor>,
    /// Runs this node's jobs.
    pub runner: ActorRef<RunnerActor>,
    /// What the leader has heard.
    pub heard: Shared<BTreeMap<NodeId, HeardOf>>,
    /// What the leader's planner is at.
    pub planner: Shared<Option<PlannerStatus>>,
    /// Plans of the leader's planner that only a repetition brought.
    pub late_plans: Shared<u64>,
    /// What the leader's rebalancer is doing.
    pub rebalancing: Shared<RebalanceProgress>,
    /// Measures this member's replicas.
    pub measurer: Measurer,
    /// Copies that this node has still to make.
    pub making: Shared<pin_tracker::Status>,
    /// Whom to ask for what belongs elsewhere.
    pub guide: Guide,
    /// An address of this node at which others can't reach it.
    pub unreachable: Shared<Option<(String, String)>>,
    /// Why the cluster does not take what this node says of itself.
    pub refused: Shared<Option<String>>,
    /// The last answer of a leader to this node.
    pub session: Shared<Option<Session>>,
    /// Whether anything can be decided, and who is away.
    pub outlook: Outlook,
    /// What this node has measured of itself.
    pub measured: Shared<Option<Probe>>,
    /// Its restarts after an unclean shutdown, up to this start.
    pub runs: Runs,
    /// How long a session lives without an answer.
    pub lease: std::time::Duration,
}

impl Cluster {
    /// Looks at the newest tables that this node has, without asking any other.
    pub fn known_records<R>(&self, look: impl FnOnce(Records<'_>) -> R) -> R {
        let (consensus, seen) = (&self.consensus, self.view.read(|view| view.index()));
        // A master's view lags behind its state during a bulk, and the state of a new master behind its view.
        let is_master = consensus.status.read(|status| status.running);
        if is_master && consensus.state.read(|state| state.index()) >= seen {
            return consensus.state.read(|state| look(state.records()));
        }
        self.view.read(|view| look(view.records()))
    }

    /// Whether this node is a master whose state may answer for the cluster. That of a new master and of one that has left
    /// Raft is behind its view. A voter's counts regardless, since without a leader there is no better one.
    pub fn has_state(&self) -> bool {
        let (seen, is_voter) = self.view.read(|view| {
            let own = view.members().get(&self.node);
            (view.index(), own.is_some_and(|it| it.raft == RaftStanding::Voter))
        });
        self.consensus.status.read(|status| status.running)
            && (is_voter || self.consensus.state.read(|state| state.index()) >= seen)
    }

    /// Whether anybody has ever stored private content.
    pub fn has_private(&self) -> bool {
        self.known_records(|records| Privacy(records).audiences().next().is_some())
    }
}

impl Parts {
    pub fn consensus(&self) -> &ConsensusHandle {
        &self.cluster.consensus
    }

    pub fn view(&self) -> &SharedView {
        &self.cluster.view
    }

    /// Looks at the state of [`Parts::former`].
    pub fn former_state<R>(&self, look: impl FnOnce(&ClusterState) -> R) -> Option<R> {
        self.former.as_ref().map(|log| log.handle.state.read(look))
    }

    /// Cluster time on a master, in milliseconds: what a TTL is added to. Elsewhere, the wall clock.
    pub fn now_committed_ms(&self) -> u64 {
        let wall_ms = self.clock.wall_ms();
        let master = Some(&self.cluster).filter(|it| it.consensus.status.read(|now| now.running));
        master.map_or(wall_ms, |cluster| cluster.consensus.time(cluster.node, wall_ms).now_ms)
    }
}
