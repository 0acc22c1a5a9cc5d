//! On the leader: spreads mutable files that outgrow their holders, and compacts the layouts of spread ones.
//!
//! Both make a new layout for the root of the moment. The next commit is built on that, so writers need not pause.

use std::collections::BTreeMap;
use std::time::Duration;

use ipfs_kit_actors::pins::free_space;
use ipfs_kit_actors::service::backoff;
use ipfs_kit_core::files::read_namespace;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::layout::builders::Attempts;
use ipfs_kit_core::layout::{Code, LayoutOp};
use ipfs_kit_core::ops::{BuildFailure, LayoutReuse};
use ipfs_kit_core::state::{ClusterState, Upkeep};
use ipfs_kit_handlers::layouts::import::random_id;
use tokio::time::Instant;

use crate::Layouts;
use crate::delegate::{Method, NEEDED_PERCENT, commit, have_built};
use crate::memory::Retry;

const PAUSE: Duration = Duration::from_secs(2);
const RETRY_MAX: Duration = Duration::from_mins(5);
/// After a walk of a namespace, the next one waits so many times as long.
const REST: u32 = 4;

pub(crate) async fn run_upkeep(service: &Layouts) {
    let (ctx, mut retries) = (&*service.ctx, BTreeMap::<Result<String, Cid>, Retry>::new());
    let key = |it: &Upkeep| it.namespace.clone().ok_or_else(|| it.root.clone());
    loop {
        ctx.consensus().until(|| ctx.is_leader().then_some(())).await;
        let (usage, begun) = (free_space::usage(&ctx.cluster.heard), Instant::now());
        let now_ms = ctx.now_committed_ms();
        let due = ctx.consensus().state.read(|state| {
            service.prepared.write(|all| all.retain(|_, (id, _)| state.layout(*id).is_ok()));
            state.due_upkeep(&usage, now_ms)
        });
        retries.retain(|of, it| it.at > begun || due.iter().any(|it| key(it) == *of));
        // The one that has waited longest.
        let at = |it: &Upkeep| retries.get(&key(it)).map(|it| it.at);
        let Some(next) = due.iter().filter(|it| at(it) <= Some(begun)).min_by_key(|it| at(it))
        else {
            tokio::time::sleep(PAUSE.max(20 * begun.elapsed())).await;
            continue;
        };
        let mut attempts = retries.get(&key(next)).map(|it| it.attempts).unwrap_or_default();
        let (failures, was_full) = match prepare(service, next, &mut attempts).await {
            Ok(()) => (0, false),
            Err(stopped) => {
                tracing::warn!(root = %next.root, ?stopped, "mutable files have not got a new layout; retrying");
                (attempts.failures + 1, attempts.was_full || stopped.limit.is_some())
            }
        };
        let at = Instant::now() + backoff(failures, PAUSE, RETRY_MAX).max(REST * begun.elapsed());
        retries
            .insert(key(next), Retry { attempts: Attempts { failures, was_full, ..attempts }, at });
    }
}

async fn prepare(
    service: &Layouts,
    upkeep: &Upkeep,
    attempts: &mut Attempts,
) -> Result<(), BuildFailure> {
    let (ctx, Upkeep { root, scheme, namespace, replaces }) = (&*service.ctx, upkeep);
    let (state, was_full) = (&ctx.consensus().state, attempts.was_full);
    // Without room to move blocks, it frees only the parts that are not needed at all.
    let needed_percent = if was_full { 0 } else { NEEDED_PERCENT };
    let reuse = LayoutReuse { base: None, needed_percent, merges: !was_full, walks_all: true };
    let how =
        Method { reuse: Some(reuse), max_bytes: None, is_removal: was_full && replaces.is_some() };
    let is_wanted = |state: &ClusterState| replaces.is_none_or(|id| state.layout(id).is_ok());
    have_built(ctx, (random_id(ctx), scheme), root, how, attempts, is_wanted).await?;

    let Some(key) = namespace else { return Ok(()) };
    let (made, current) = state.read(|state| {
        let current = read_namespace(state.records(), key)
            .ok()
            .and_then(|it| Some(state.pins().get(it.root()?)?.read()));
        (state.newest_layout(root, scheme).filter(|id| Some(*id) != *replaces), current)
    });
    service.prepared.write(|all| all.extend(made.map(|id| (key.clone(), (id, root.clone())))));
    match current.filter(|_| replaces.is_none() && made.is_some()) {
        Some(pin) => commit(ctx, LayoutOp::Convert(pin.spec.cid, pin.revision, Code::NONE)).await,
        None => Ok(()),
    }
}
