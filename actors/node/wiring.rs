//! The tree of a node, declared from top to bottom.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use crate::content::cache;
use crate::content::ipfs::{self, IpfsActor};
use crate::content::leases::Flights;
use crate::content::leases::LeaseJudge;
use crate::content::outside::remotes::RemoteReader;
use crate::content::store::{self, StoreActor};
use crate::content::tiers::revalidation::Revalidator;
use crate::content::tiers::{Tiers, sources};
use crate::index::shards::Shards;
use crate::node::ended::{End, Ended};
use crate::node::farewell::Farewell;
use crate::node::listeners::on_damaged;
use crate::node::member_part::ClusterPart;
use crate::node::parts::Cluster;
use crate::node::parts::Parts;
use crate::node::refs::Refs;
use crate::node::roles::{self, RoleDeps};
use crate::node::service::NodeService;
use crate::node::settings::NodeSettings;
use crate::node::specs::{BUSY_MAILBOX, consensus_spec};
use crate::node::stores::{Stores, first_role};
use crate::node::world::{StartError, World};
use crate::planted::{Bug, PlantedBugs};
use crate::shared::Shared;
use crate::supervision::{ChildSpec, Strategy, SupervisorRef, SupervisorSpec, Tree};

/// A node's tree, ready to be launched.
pub(super) struct Wired {
    pub spec: SupervisorSpec,
    pub service: Arc<dyn NodeService>,
    pub judge_lease: Shared<Option<LeaseJudge>>,
    pub farewell: Option<Farewell>,
}

#[expect(
    clippy::too_many_lines,
    reason = "the whole tree, declared from top to bottom in one place"
)]
pub(super) fn wire(
    settings: &NodeSettings,
    world: World,
    stores: Stores,
    tree: Tree,
    end: End,
) -> Result<Wired, StartError> {
    let refs = Refs::default();
    let spec = Shared::new(settings.spec.clone());
    let usage = Shared::new(Default::default());
    let scrub = store::scrub::Deps {
        disk: Arc::clone(&stores.disk),
        clock: Arc::clone(&world.clock),
        every_ms: settings.scrub_ms,
        shown: Shared::new(Default::default()),
    };
    let flights = Flights::default();
    let bugs = PlantedBugs::default();
    let guards = stores.guards.clone();
    let role = Shared::new(first_role(settings, &stores));
    let part = ClusterPart::new(
        settings,
        &world,
        &stores,
        &refs,
        (&spec, &usage),
        Arc::clone(&end),
        &bugs,
    );
    let (cluster, part) = (part.cluster.clone(), settings.membership.as_ref().map(|_| part));
    let cache_deps = open_cache(settings, &world, &stores, &refs, &cluster, bugs.clone());
    let (tiers, revalidator) = (Arc::clone(&cache_deps.tiers), cache_deps.revalidator.clone());
    let parts = Parts {
        cluster,
        role: role.clone(),
        disk: Arc::clone(&world.disk),
        announce: world.announce,
        webhooks: world.webhooks.clone(),
        blocks: stores.blocks.clone(),
        store: refs.store.clone(),
        gc_grace_ms: settings.timing.gc_grace_ms,
        scrub: scrub.shown.clone(),
        holdings: stores.holdings.clone(),
        standalone: stores.local.clone().filter(|_| part.is_none()),
        former: stores.local.clone().filter(|_| part.is_some()),
        remote_clients: Arc::clone(&world.remote_clients),
        flights: flights.clone(),
        guards: guards.clone(),
        ipfs: refs.ipfs.clone(),
        tiers: Arc::clone(&tiers),
        cache: refs.cache.clone(),
        outside: world.outside.clone(),
        naming: world.naming.clone(),
        entrance: world.entrance.clone(),
        machine: Arc::clone(&world.machine),
        jobs: Arc::clone(&world.jobs),
        index: refs.index.clone(),
        shards: Arc::new(Shards::new(Arc::clone(&world.executor), settings.index_bytes_max)),
        executor: Arc::clone(&world.executor),
        clock: Arc::clone(&world.clock),
        entropy: Arc::clone(&world.entropy),
        spec,
        usage: usage.clone(),
        tree,
        started: Instant::now(),
        replicas: (settings.replicas_min, settings.replicas_max),
        profile: settings.profile.clone(),
        hash_threads: settings.hash_threads,
        bugs: bugs.clone(),
    };
    let service = (world.service)(parts);
    let reader: Arc<dyn RemoteReader> = service.clone();
    world.outside.remotes.connect(Arc::downgrade(&reader));
    let role_deps = RoleDeps {
        refs: refs.clone(),
        cluster_ctl: part.as_ref().map(|part| part.cluster_ctl.clone()),
        follow: part.as_ref().map(|part| part.follow.clone()),
        scheduler: part.as_ref().map(|part| part.scheduler(&world)),
        runner: part.as_ref().map(|part| part.runner(&world, &service)),
        index: part.as_ref().map(|part| part.index(settings.index_flush_ms, &service)),
        cache: cache_deps,
    };
    let judge_lease = Shared::new(None);
    let store_deps = store::Deps {
        node: service.parts().cluster.node,
        blocks: stores.blocks.clone(),
        holdings: stores.holdings.clone(),
        view: stores.view.clone(),
        flights,
        guards,
        executor: Arc::clone(&world.executor),
        gc: Duration::from_millis(settings.timing.gc_ms),
        scrub,
        usage,
        judge_lease: judge_lease.clone(),
        log: Arc::clone(&stores.log.0),
        disk_failed: Arc::new(move |cause| end(Ended::DiskFailed { cause })),
        damaged: on_damaged(&refs),
        bugs,
    };
    let members = revalidator.members.clone();
    let sources = sources::all(&tiers, Arc::clone(&world.executor), members, world.outside.clone());
    let ipfs_deps = ipfs::Deps {
        blocks: stores.blocks,
        executor: Arc::clone(&world.executor),
        sources: sources.into(),
        revalidator,
        tiers,
    };
    let control = SupervisorRef::vacant();
    let mut root = SupervisorSpec::new("node", Strategy::RestForOne)
        .intensity(6, Duration::from_secs(60))
        .control(&control)
        .child(ChildSpec::actor("store", &refs.store, move |_| {
            StoreActor::new(store_deps.clone())
        }));
    if let Some(part) = &part {
        let (network, _) = world.network.as_ref().ok_or(StartError::NoNetwork)?;
        root = root.child(part.network_spec(network, &service, &refs));
    }
    root = root.child(
        ChildSpec::actor("ipfs", &refs.ipfs, move |_| IpfsActor::new(ipfs_deps.clone()))
            .capacity(BUSY_MAILBOX),
    );
    if let Some(part) = &part {
        let running = role.clone();
        let alerts = service.alerts();
        root = root
            .child(part.cluster_spec(&refs, &control, &role_deps, running, alerts))
            .child(consensus_spec(role.read(|role| *role), &part.consensus, &part.cluster.guide));
    }
    root = root.child(roles::role_spec(role.read(|role| *role), &role_deps));
    let discovery = part.as_ref().map(|part| part.discovery(&settings.host, &service));
    root = discovery.into_iter().chain(service.features()).fold(root, SupervisorSpec::child);
    let handle = Arc::clone(&service).handle();
    for interface in &world.interfaces {
        root = root.child(interface(Arc::clone(&handle)).isolated());
    }
    let farewell = part.map(|part| Farewell {
        node: part.cluster.node,
        incarnation: settings.incarnation,
        rpc: part.rpc,
        guide: part.cluster.guide,
        consensus: part.cluster.consensus,
        leaving: part.monitoring.leaving,
    });
    Ok(Wired { spec: root, service, judge_lease, farewell })
}

fn open_cache(
    settings: &NodeSettings,
    world: &World,
    stores: &Stores,
    refs: &Refs,
    cluster: &Cluster,
    bugs: PlantedBugs,
) -> cache::Deps {
    let actor = refs.cache.clone();
    let wake = Box::new(move || {
        if let Err(reason) = actor.tell(cache::WriteCache) {
            tracing::debug!(%reason, "blocks wait for the cache's next look at its disk");
        }
    });
    let (blocks, wall_ms) = (stores.blocks.clone(), world.clock.wall_ms());
    // Holders drop unpinned blocks no more often.
    let max_age_ms = settings.timing.gc_ms;
    let tiers = Tiers::open(&stores.disk, blocks, settings.cache, max_age_ms, wall_ms, wake);
    let (tiers, known) = (Arc::new(tiers), cluster.clone());
    cache::Deps {
        revalidator: Revalidator {
            tiers: Arc::clone(&tiers),
            members: settings.membership.as_ref().map(|_| cluster.members.clone()),
            remotes: world.outside.remotes.clone(),
            has_private: Arc::new(move || known.has_private() && !bugs.has(Bug::StaleCache)),
        },
        tiers,
        ipfs: refs.ipfs.clone(),
        executor: Arc::clone(&world.executor),
        prefetch_bytes: settings.cache.prefetch_bytes,
    }
}
