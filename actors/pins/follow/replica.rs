//! How much has to be fetched for a replica: the root block, the changes since an earlier root, or the whole DAG.

use std::convert::Infallible;
use std::time::Duration;

use ipfs_kit_content::{cid, dag_pb};
use ipfs_kit_core::claim::Owner;
use ipfs_kit_core::cluster::follow::View;
use ipfs_kit_core::content::fetch::Config;
use ipfs_kit_core::files::read_namespace;
use ipfs_kit_core::files::{self, NAMESPACE_KEY};
use ipfs_kit_core::id::{Cid, NodeId};
use ipfs_kit_core::layout::REMOVAL_KEY;
use ipfs_kit_core::pin::{ReplicaState, SharedPin, direct};
use ipfs_kit_core::quantity::display_size;
use ipfs_kit_core::replicas::pin_tracker::FailureClass;
use tokio::time::Instant;

use crate::content::fetched::{TransferError, Transferred};
use crate::content::guard::{Guard, Whole};
use crate::content::holdings::Holdings;
use crate::content::pace::Purpose;
use crate::content::tiers::sources::from_members;
use crate::content::transfer::Transfer;
use crate::ports::{WorkLane, work};
use crate::shared::SharedView;

/// Also how long a fetch that has received nothing keeps its slot.
const WATCH_INTERVAL: Duration = Duration::from_millis(125);
/// How long one keeps its slot after a block. On a slow link they are far apart.
const SILENCE_MAX: Duration = Duration::from_secs(10);
const VIEW_POLLS: u32 = 40;
const VIEW_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// A replica to make.
pub(super) struct Replica {
    pub(super) root: Cid,
    pub(super) is_direct: bool,
    /// Roots that probably share most of their blocks with it, the best first.
    pub(super) earlier: Vec<Cid>,
    pub(super) sources: Vec<NodeId>,
    pub(super) purpose: Purpose,
}

impl Replica {
    /// Fetches it, unless it is known not to fit. `on_stall` hears when it begins and ceases to wait for a source.
    pub(super) async fn make(
        self,
        transfer: &Transfer,
        holdings: &Holdings,
        view: &SharedView,
        on_stall: impl Fn(bool) -> bool,
    ) -> Result<(Transferred, Whole), TransferError> {
        let scope = direct::scope(&self.root, self.is_direct);
        let (blocks, fetches) = (&transfer.blocks, &transfer.outside.fetches);
        if let Some(needed) = fetches.needed_bytes(&scope).filter(|_| !blocks.has(scope))
            && let Ok(stat) = blocks.stat()
            && stat.free_bytes < needed
        {
            let (needed, free) = (display_size(needed), display_size(stat.free_bytes));
            let reason = format!("they did not fit; a retry needs {needed} free, and {free} are");
            return Err(TransferError::Store { full: true, reason });
        }
        let fetched = tokio::select! {
            biased;
            fetched = self.fetch(transfer, holdings, view) => fetched,
            never = watch(transfer, scope, on_stall) => match never {},
        };
        if let Err(TransferError::Store { full: true, .. }) = fetched {
            fetches.run_out_of_space(scope);
        }
        fetched
    }

    async fn fetch(
        self,
        transfer: &Transfer,
        holdings: &Holdings,
        view: &SharedView,
    ) -> Result<(Transferred, Whole), TransferError> {
        let Self { root, is_direct, earlier, sources, purpose } = self;
        let guard = transfer.guards.guard(root.to_cid());
        // Before the lookup, so that the base cannot be released and collected after it.
        let _guards: Vec<Guard> =
            earlier.iter().map(|root| transfer.guards.guard(root.to_cid())).collect();
        let complete = if earlier.is_empty() {
            None
        } else {
            holdings.first_complete(earlier).await.map_err(|_| TransferError::Stopping)?
        };
        let (scope, complete) = (direct::scope(&root, is_direct), complete.map(|it| it.to_cid()));
        // A damaged or lost block may be below any held root.
        let base = complete.filter(|_| transfer.blocks.is_intact());
        let mut fetched = transfer.fetch(&scope, base, &sources, purpose).await;
        // A full holder must still take a root from which files were removed.
        if let Err(TransferError::Store { full: true, .. }) = &fetched
            && frees_space(transfer, view, &root, complete, &sources).await
        {
            let removal = Transfer { blocks: transfer.blocks.for_removal(), ..transfer.clone() };
            fetched = Box::pin(removal.fetch(&scope, base, &sources, purpose)).await;
        }
        Ok((fetched?.0, guard.whole()))
    }
}

/// Follows the progress of a fetch. `on_stall` is repeated until it returns `true`.
async fn watch(
    transfer: &Transfer,
    scope: cid::Cid,
    on_stall: impl Fn(bool) -> bool,
) -> Infallible {
    let fetches = &transfer.outside.fetches;
    let (mut seen, mut stalls_at) = (fetches.of(&scope).1, Instant::now());
    let mut was_stalled = false;
    loop {
        tokio::time::sleep(WATCH_INTERVAL).await;
        let bytes = fetches.of(&scope).1;
        if std::mem::replace(&mut seen, bytes) != bytes {
            stalls_at = Instant::now() + SILENCE_MAX;
        }
        let is_stalled = fetches.lacks_member(&scope) && Instant::now() >= stalls_at;
        if is_stalled != was_stalled && on_stall(is_stalled) {
            was_stalled = is_stalled;
        }
    }
}

/// Whether a root belongs to a removal from mutable files. It waits a little if the assignment has overtaken the view.
async fn frees_space(
    transfer: &Transfer,
    view: &SharedView,
    root: &Cid,
    earlier: Option<cid::Cid>,
    sources: &[NodeId],
) -> bool {
    for _ in 0..VIEW_POLLS {
        let Some(pin) = view.read(|view| view.pins().get(root).map(SharedPin::read)) else {
            tokio::time::sleep(VIEW_POLL_INTERVAL).await;
            continue;
        };
        if let Some(earlier) = earlier.filter(|_| pin.spec.metadata.contains_key(NAMESPACE_KEY))
            && let Some(before) = stated_bytes(transfer, earlier, sources).await
            && stated_bytes(transfer, root.to_cid(), sources).await.is_some_and(|now| now < before)
        {
            return true;
        }
        return pin.spec.metadata.contains_key(REMOVAL_KEY);
    }
    false
}

/// The size of a directory's DAG, according to its links. It stores nothing.
async fn stated_bytes(transfer: &Transfer, directory: cid::Cid, holders: &[NodeId]) -> Option<u64> {
    let blocks = transfer.blocks.clone();
    let block = match work(&*transfer.executor, WorkLane::Bulk, move || blocks.get(directory)).await
    {
        Ok(Ok(Some(block))) => block,
        _ => {
            from_members(
                &transfer.members,
                &*transfer.executor,
                holders,
                &[directory],
                Config::COPY,
            )
            .await
            .pop()?
            .1
        }
    };
    let sizes = dag_pb::decode(&block).ok()?.links.into_iter().filter_map(|link| link.tsize);
    Some(sizes.fold(block.len() as u64, u64::saturating_add))
}

/// The latest roots of the namespace that `root` is staged for. A replica that is made again after damage gets none,
/// because they may lack the same block.
pub(super) fn earlier_roots(view: &View, me: NodeId, root: &Cid) -> Vec<Cid> {
    let key = match view.pins().get(root).map(SharedPin::read) {
        Some(pin) if pin.pinned_on().any(|node| node == me) => None,
        Some(pin) => pin.spec.metadata.get(NAMESPACE_KEY).cloned(),
        // The assignment has overtaken the view. A wrong guess costs one block read.
        None => Some(files::key(Owner::Cluster)),
    };
    let namespace = key.and_then(|key| read_namespace(view.records(), &key).ok());
    namespace.unwrap_or_default().retained().cloned().collect()
}

/// What a failed fetch means, and the reason to report.
pub(super) fn classify(
    transfer: &Transfer,
    cid: &Cid,
    error: &TransferError,
) -> (FailureClass, String) {
    let class = match error {
        TransferError::NotFound { .. } => FailureClass::NotFound,
        TransferError::Store { full: true, .. } => FailureClass::Full,
        TransferError::Store { full: false, .. } | TransferError::Stopping => {
            FailureClass::Transient
        }
        TransferError::Invalid { .. } => FailureClass::Permanent,
    };
    let (blocks, mut reason) = (&transfer.blocks, error.reason(&cid.to_cid()));
    // A replica that lacks only a damaged block is worth keeping.
    if class == FailureClass::Full && blocks.has(cid.to_cid()) && blocks.is_intact() {
        reason.insert_str(0, ReplicaState::NO_SPACE);
    }
    (class, reason)
}
