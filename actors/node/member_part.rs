//! What a member of a cluster consists of besides.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use ipfs_kit_core::cluster::failure;
use ipfs_kit_core::id::{ClusterId, NodeId};
use ipfs_kit_core::replicas::pin_tracker;
use ipfs_kit_core::role::Taken;
use ipfs_kit_core::role::probe::Samples;
use tokio::time::Instant;

use crate::cluster::admission::Admissions;
use crate::cluster::guide::Guide;
use crate::cluster::outlook::Outlook;
use crate::cluster::probing::Probing;
use crate::cluster::request_ids::RequestIds;
use crate::cluster::rpc::Rpc;
use crate::cluster::seeds::Seeds;
use crate::cluster::state_sync::{self, Inbox};
use crate::cluster::{coordination, monitoring};
use crate::content::measure::Measurer;
use crate::content::members::Members;
use crate::content::pace::Pace;
use crate::content::transfer::Transfer;
use crate::node::discovery::Discovery;
use crate::node::ended::{End, Ended};
use crate::node::history::identity_of;
use crate::node::listeners::{listeners, on_applied, on_leadership, own_word};
use crate::node::no_peers::NoPeers;
use crate::node::parts::Cluster;
use crate::node::refs::Refs;
use crate::node::registry::Registrar;
use crate::node::service::NodeService;
use crate::node::settings::{Membership, NodeSettings};
use crate::node::stores::Stores;
use crate::node::world::World;
use crate::pins::auditor::{self, Auditor};
use crate::pins::outcomes::Outcomes;
use crate::pins::pin_news::PinNews;
use crate::pins::right_of_way::RightOfWay;
use crate::pins::{cluster_ctl, follow};
use crate::planted::PlantedBugs;
use crate::service::ServiceRef;
use crate::shared::Shared;
use crate::supervision::ChildSpec;
use crate::tasks::full_store::FullStore;
use crate::tasks::locating::Locating;
use crate::tasks::{runner, scheduler};
use crate::{consensus, index};

/// Everything of a node that belongs to a cluster.
pub(super) struct ClusterPart {
    pub cluster: Cluster,
    pub rpc: Rpc,
    pub coordination: coordination::Deps,
    pub state_sync: state_sync::Deps,
    pub monitoring: monitoring::Deps,
    pub consensus: consensus::Deps,
    pub cluster_ctl: cluster_ctl::Deps,
    pub follow: follow::Deps,
    pub registrar: Registrar,
    pub admissions: Admissions,
    /// The role that the node took on last, if it ever changed.
    pub taken: Shared<Option<Taken>>,
}

impl ClusterPart {
    #[expect(
        clippy::too_many_lines,
        reason = "the one place where everything that a member consists of meets"
    )]
    pub(super) fn new(
        settings: &NodeSettings,

        world: &World,
        stores: &Stores,

        refs: &Refs,
        (spec, usage): (
            &Shared<ipfs_kit_core::member::MemberSpec>,
            &Shared<ipfs_kit_core::proto::Usage>,
        ),
        end: End,
        bugs: &PlantedBugs,
    ) -> Self {
        let membership = settings.membership.clone().unwrap_or(Membership {
            cluster: ClusterId(identity_of(&settings.spec.key)),
            epoch: 1,
            node: NodeId::FIRST,
            founder: true,
            members: Vec::new(),
        });
        let no_peers =
            || Arc::new(NoPeers(stores.blocks.clone(), Arc::clone(&world.executor))) as _;
        let peers = world.network.as_ref().map_or_else(no_peers, |(_, peers)| Arc::clone(peers));
        let (node, view) = (membership.node, &stores.view);
        let rpc = Rpc::new(Arc::clone(&peers), Arc::clone(&world.executor));
        let handle = stores.consensus.clone();
        let guide = Guide::new(node, rpc.clone(), view.clone(), handle.clone());
        let requests = RequestIds::new(node, settings.incarnation);
        let arrivals = Shared::new(Default::default());
        let heard = Shared::new(BTreeMap::new());
        let (planner, late_plans) = (Shared::new(None), Shared::new(0));
        let rebalancing = Shared::new(Default::default());
        let making = Shared::new(pin_tracker::Status::default());
        let (unreachable, refused) = (Shared::new(None), Shared::new(None));
        let auditor = Auditor {
            executor: Arc::clone(&world.executor),
            blocks: stores.blocks.clone(),
            view: view.clone(),
            node,
            consensus: handle.clone(),
            coordination: refs.coordination.clone(),
            // `rpc` gets a reference to the auditor below, so a clone would form a cycle and never be freed.
            rpc: Rpc::new(Arc::clone(&peers), Arc::clone(&world.executor)),
            clock: Arc::clone(&world.clock),
            entropy: Arc::clone(&world.entropy),
            audits: Shared::new(Default::default()),
            asked_for: auditor::asked_for(),
        };
        let outcomes = Outcomes::new(handle.clone(), refs.coordination.clone(), auditor.clone());
        rpc.hear_oneself(own_word(&outcomes, refs.task_gossip(node)));
        let timing = settings.timing;
        let (log, checkpoints) = stores.log.clone();
        let outlook = Outlook {
            node,
            view: view.clone(),
            consensus: handle.clone(),
            guide: guide.clone(),
            peers: Arc::clone(&peers),
            session: Shared::new(None),
            away: Shared::new(BTreeSet::new()),
            start_index: Shared::new(None),
            has_dialled: Shared::new(false),
            interval: Duration::from_millis(timing.heartbeat_ms),
            lease: Duration::from_millis(timing.lease_ms),
            since: Instant::now(),
        };
        let coordination = coordination::Deps {
            node,
            consensus: handle.clone(),
            guide: guide.clone(),
            outlook: outlook.clone(),
            requests: requests.clone(),
        };
        let registrar = Registrar::new(node, view.clone(), handle.clone(), Arc::clone(&peers));
        let admissions = Admissions {
            cluster: membership.cluster,
            consensus: handle.clone(),
            coordination: refs.coordination.clone(),
            outlook: outlook.clone(),
            genesis: stores.genesis.clone().map(Arc::new),
            seeds: Seeds {
                addrs: settings.seed_addrs.clone(),
                key: settings.spec.key,
                peers: Arc::clone(&peers),
                secrets: Arc::clone(&world.secrets),
            },
        };
        let inbox = Inbox::default();
        let (pin_news, right_of_way) = (PinNews::default(), RightOfWay::default());
        let state_sync = state_sync::Deps {
            node,
            has_changed_role: stores.taken.is_some(),
            rpc: rpc.clone(),
            view: view.clone(),
            consensus: handle.clone(),
            beacon: Duration::from_millis(timing.beacon_ms),
            journal: stores.journal.clone(),
            membership: membership.clone(),
            listeners: Shared::new(listeners(refs, registrar.clone(), &pin_news)),
            arrivals: arrivals.clone(),
            guide: guide.clone(),
            inbox: inbox.clone(),
            bugs: bugs.clone(),
            right_of_way: right_of_way.clone(),
        };
        let rates = Shared::new(Samples::default());
        let probing = Probing {
            machine: Arc::clone(&world.machine),
            executor: Arc::clone(&world.executor),
            clock: Arc::clone(&world.clock),
            labels: settings.labels.clone(),
            runs: stores.runs.clone(),
            since: outlook.since,
            round_trips: Shared::new(Samples::default()),
            rates: rates.clone(),
            last: Shared::new(None),
        };
        let sink = outcomes.clone();
        let monitoring = monitoring::Deps {
            node,
            incarnation: settings.incarnation,
            spec: spec.clone(),
            heartbeat: Duration::from_millis(timing.heartbeat_ms),
            failure: failure::Config {
                interval_ms: timing.heartbeat_ms,
                lease_ms: timing.lease_ms,
                grace_ms: timing.repair_grace_ms,
                proposal_timeout_ms: 2_000,
            },
            first_config: settings.first_config(),
            rpc: rpc.clone(),
            clock: Arc::clone(&world.clock),
            view: view.clone(),
            consensus: handle.clone(),
            coordination: refs.coordination.clone(),
            state_sync: refs.state_sync.clone(),
            usage: usage.clone(),
            heard: heard.clone(),
            outcomes: Arc::new(move |node, reports| sink.heard_by_heartbeat(node, reports)),
            unreachable: unreachable.clone(),
            refused: refused.clone(),
            expelled: Arc::new(move |expelled| end(Ended::Expelled(expelled))),
            guide: guide.clone(),
            accepted: Shared::new(None),
            leaving: Shared::new(false),
            outlook: outlook.clone(),
            probing: probing.clone(),
            since: outlook.since,
        };
        let consensus = consensus::Deps {
            node,
            log_lock: Arc::default(),
            incarnation: settings.incarnation,
            seed: settings.seed,
            settings: settings.raft,
            log: Arc::clone(&log),
            checkpoints,
            handle: handle.clone(),
            rpc: rpc.clone(),
            view: view.clone(),
            clock: Arc::clone(&world.clock),
            executor: Arc::clone(&world.executor),
            requests: requests.clone(),
            right_of_way: right_of_way.clone(),
            on_entry: world.on_entry.clone(),
            on_applied: on_applied(refs, inbox),
            on_leadership: on_leadership(refs),
        };
        let measurer = Measurer::new(stores.blocks.clone(), Arc::clone(&world.executor));
        let cluster_ctl = cluster_ctl::Deps {
            measurer: measurer.clone(),
            consensus: handle.clone(),
            coordination: refs.coordination.clone(),
            clock: Arc::clone(&world.clock),
            config: settings.replication,
            status: planner.clone(),
            late_plans: late_plans.clone(),
            auditor: auditor.clone(),
            outlook: outlook.clone(),
            heard: heard.clone(),
            rebalancing: rebalancing.clone(),
            bugs: bugs.clone(),
        };
        let members = Members::new(node, rpc.clone(), outlook.clone(), rates);
        let transfer = Transfer {
            members: members.clone(),
            blocks: stores.blocks.clone(),
            guards: stores.guards.clone(),
            executor: Arc::clone(&world.executor),
            outside: world.outside.clone(),
            pace: Pace::new(settings.transfer_bytes_s, settings.repair_bytes_s),
        };
        let follow = follow::Deps {
            node,
            incarnation: settings.incarnation,
            seed: settings.seed,
            config: pin_tracker::Config::default(),
            view: view.clone(),
            transfer,
            store: refs.store.clone(),
            holdings: stores.holdings.clone(),
            rpc: rpc.clone(),
            monitoring: refs.monitoring.clone(),
            guide: guide.clone(),
            coordination: refs.coordination.clone(),
            session: outlook.session.clone(),
            status: making.clone(),
            right_of_way: right_of_way.clone(),
        };
        let cluster = Cluster {
            members,
            id: membership.cluster,
            node,
            view: view.clone(),
            journal: stores.journal.clone(),
            rpc: rpc.clone(),
            consensus: handle.clone(),
            log,
            coordination: refs.coordination.clone(),
            requests,
            outcomes,
            auditor,
            arrivals,
            pin_news,
            right_of_way,
            follow: refs.follow.clone(),
            pusher: refs.pusher.clone(),
            scheduler: refs.scheduler.clone(),
            locating: Locating::default(),
            runner: refs.runner.clone(),
            heard,
            planner,
            late_plans,
            rebalancing,
            measurer,
            making,
            guide,
            unreachable,
            refused,
            session: outlook.session.clone(),
            outlook,
            measured: probing.last,
            runs: probing.runs,
            lease: Duration::from_millis(timing.lease_ms),
        };
        Self {
            cluster,
            rpc,
            coordination,
            state_sync,
            monitoring,
            consensus,
            cluster_ctl,
            follow,
            registrar,
            admissions,
            taken: Shared::new(stores.taken),
        }
    }

    pub(super) fn discovery(&self, host: &str, service: &Arc<dyn NodeService>) -> ChildSpec {
        let discovery = Discovery {
            cluster: self.cluster.clone(),
            seeds: self.admissions.seeds.clone(),
            registrar: self.registrar.clone(),
            host: host.to_owned(),
            node: Arc::clone(service).handle(),
            expelled: Arc::clone(&self.monitoring.expelled),
        };
        ServiceRef::new(move || discovery.clone()).spec(&self.cluster.consensus)
    }

    pub(super) fn scheduler(&self, world: &World) -> scheduler::Deps {
        let Cluster { node, consensus, requests, rpc, runner, outlook, locating, .. } =
            self.cluster.clone();
        let (runner, clock) = (runner.recipient(), Arc::clone(&world.clock));
        scheduler::Deps { node, consensus, requests, rpc, runner, clock, outlook, locating }
    }

    pub(super) fn index(&self, flush_ms: u64, service: &Arc<dyn NodeService>) -> index::Deps {
        let (blocks, shards) =
            (service.parts().blocks.clone(), Arc::clone(&service.parts().shards));
        let service = Arc::clone(service);
        let flush = Arc::new(move |shard| Arc::clone(&service).flush_index(shard));
        index::Deps { consensus: self.cluster.consensus.clone(), blocks, shards, flush_ms, flush }
    }

    pub(super) fn runner(&self, world: &World, service: &Arc<dyn NodeService>) -> runner::Deps {
        let Cluster { node, requests, guide, rpc, scheduler, view, .. } = self.cluster.clone();
        let (jobs, one, many) = (Arc::clone(&world.jobs), Arc::clone(service), Arc::clone(service));
        let perform = Arc::new(move |job| Arc::clone(&one).perform(job));
        let perform_batch = Arc::new(move |batch| Arc::clone(&many).perform_batch(batch));
        let parts = service.parts();
        let full_store = FullStore::new(parts.blocks.clone(), Arc::clone(&parts.executor));
        runner::Deps {
            node,
            requests,
            guide,
            rpc,
            scheduler,
            jobs,
            perform,
            perform_batch,
            view,
            full_store,
        }
    }
}
