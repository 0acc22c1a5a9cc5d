//! What a node knows of layouts besides the state. None of it is stored.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use ipfs_kit_actors::service::ServiceRef;
use ipfs_kit_actors::shared::Shared;
use ipfs_kit_core::id::{Cid, NodeId};
use ipfs_kit_core::layout::builders::Attempts;
use ipfs_kit_core::layout::locator::Locator;
use ipfs_kit_core::layout::{LayoutId, Scheme};
use ipfs_kit_core::ops::{LayoutBuildRequest, LayoutBuilt};
use ipfs_kit_handlers::Context;
use ipfs_kit_parts::Group;
use tokio::sync::{Notify, OnceCell, Semaphore};
use tokio::time::Instant;

const REBUILDS_MAX: usize = 2;

/// A build on this node.
pub(crate) struct Build {
    /// Until it has begun.
    pub(crate) request: Option<LayoutBuildRequest>,
    pub(crate) state: LayoutBuilt,
    /// When the leader last asked for it.
    pub(crate) asked: Instant,
}

#[derive(Clone, Copy)]
pub(crate) struct Retry {
    pub(crate) attempts: Attempts,
    pub(crate) at: Instant,
}

/// A group whose lists were not available.
pub(crate) struct FailedLists {
    pub(crate) group: u32,
    pub(crate) retry_at: Instant,
    /// How often holders had connected when the attempt began.
    pub(crate) arrivals: u64,
}

pub struct Layouts {
    pub(crate) ctx: Arc<Context>,
    /// Where both are needed, the state is locked first.
    pub(crate) locator: Shared<Locator>,
    /// The revision of the layouts at which every list has been read, or tried.
    pub(crate) located_at: Shared<Option<u64>>,
    /// In the order of their last attempt.
    pub(crate) failed_lists: Shared<VecDeque<FailedLists>>,
    /// The masters and workers that were last seen connected, and how often there were new ones among them.
    pub(crate) connected: Shared<(BTreeSet<NodeId>, u64)>,
    /// A request waits for another attempt at them.
    pub(crate) lists_wanted: Notify,
    /// Until when readers that can ask all members do so, because no master has answered.
    pub(crate) unlocated_until: Shared<Option<Instant>>,
    /// The groups that blocks were last rebuilt from, by their first list.
    pub(crate) groups: Shared<VecDeque<(Cid, Arc<OnceCell<Group>>)>>,
    /// A rebuild keeps K times its bytes in memory.
    pub(crate) rebuilds: Semaphore,
    pub(crate) builds: Shared<BTreeMap<LayoutId, Build>>,
    pub(crate) build_added: Notify,
    /// On the leader: the failed work on a root's layouts, by their scheme.
    pub(crate) retries: Shared<BTreeMap<(Cid, Scheme), Retry>>,
    /// On the leader: the layout that was last made for a namespace in the background, and its root.
    pub(crate) prepared: Shared<BTreeMap<String, (LayoutId, Cid)>>,
}

impl Layouts {
    pub fn service(ctx: Arc<Context>) -> ServiceRef<Self> {
        ServiceRef::new(move || Self {
            ctx: Arc::clone(&ctx),
            locator: Shared::default(),
            located_at: Shared::default(),
            failed_lists: Shared::default(),
            connected: Shared::default(),
            lists_wanted: Notify::new(),
            unlocated_until: Shared::default(),
            groups: Shared::default(),
            rebuilds: Semaphore::new(REBUILDS_MAX),
            builds: Shared::default(),
            build_added: Notify::new(),
            retries: Shared::default(),
            prepared: Shared::default(),
        })
    }
}
