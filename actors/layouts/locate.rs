//! Finds blocks in parts, on a master. It reads the lists of each group once, as soon as the group is added.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures_util::future::join_all;
use ipfs_kit_actors::api::Failure;
use ipfs_kit_content::cid::versions;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::{Cid, NodeId};
use ipfs_kit_core::layout::locator::Locator;
use ipfs_kit_core::limits::BLOCKS_PER_REQUEST_MAX;
use ipfs_kit_core::member::Role;
use ipfs_kit_core::ops::{
    self, Handles, PartHolders, PartLocateRequest, PartLocations, PartPlace, ReusablePart,
};
use ipfs_kit_core::pin::ReplicaState;
use ipfs_kit_core::remote::locator::BlockKey;
use ipfs_kit_core::state::ClusterState;
use ipfs_kit_handlers::private::may_read;
use ipfs_kit_handlers::{Caller, failure};
use tokio::time::Instant;

use crate::Layouts;
use crate::memory::FailedLists;
use crate::shards::read_group;

const READ_AT_ONCE: usize = 8;
/// Between two attempts to read the lists that were not available.
const RETRY_EVERY: Duration = Duration::from_secs(5);
/// How long a request waits for lists. It is less than its sender waits.
const READ_WITHIN: Duration = Duration::from_secs(8);
const POLL: Duration = Duration::from_millis(20);
/// Places of one block in a response.
const PLACES_MAX: usize = 3;
/// Places of one block that are compared.
const PLACES_SEEN_MAX: usize = 16;

/// An incomplete replica may have most blocks, so its holder comes after the others. One that is only not known
/// to be up is worth asking, but does not make a part readable.
pub(crate) fn holders_of(
    state: &ClusterState,
    (judged_away, away): &(BTreeSet<NodeId>, BTreeSet<NodeId>),
    lists: &[Cid],
) -> Vec<PartHolders> {
    let of_part = |list: &Cid| {
        let replicas = state.pins().get(list).map(|it| it.read().replicas).unwrap_or_default();
        let mut holders =
            Vec::from_iter(replicas.keys().copied().filter(|node| state.is_up(*node, judged_away)));
        holders.sort_by_key(|node| replicas[node].state != ReplicaState::Pinned);
        let is_held = !state.live_holders(list, away).is_empty();
        let is_readable = state.is_readable(list, away);
        PartHolders { list: list.clone(), holders, is_readable, is_held }
    };
    lists.iter().map(of_part).collect()
}

/// Keeps the locator up to date. On other members than masters, the state has no layouts.
pub(crate) async fn read_lists(service: &Layouts) {
    let consensus = service.ctx.consensus();
    loop {
        let revision = consensus.state.read(|state| {
            service
                .locator
                .write(|it| it.follow(state.layouts(), |list| state.pins().contains_key(list)));
            state.layouts().revision()
        });
        let next = service
            .locator
            .write(|it| Vec::from_iter(it.unread.drain(..it.unread.len().min(READ_AT_ONCE))));
        let (arrivals, mut retried) = (count_arrivals(service), 0);
        let next = if next.is_empty() {
            service.located_at.write(|at| *at = Some(revision));
            // Only a few lists that were not available are tried between new ones.
            let is_due =
                |it: &&FailedLists| it.retry_at <= Instant::now() || it.arrivals < arrivals;
            let due = service.failed_lists.read(|failed| {
                Vec::from_iter(
                    failed.iter().take(READ_AT_ONCE).take_while(is_due).map(|it| it.group),
                )
            });
            retried = due.len();
            due
        } else {
            next
        };
        if !next.is_empty() {
            let read = join_all(next.iter().map(|group| read_one(service, *group))).await;
            let retry_at = Instant::now() + RETRY_EVERY;
            let unread = next.into_iter().zip(read).filter(|(_, is_read)| !is_read);
            let unread = unread.map(|(group, _)| FailedLists { group, retry_at, arrivals });
            service.failed_lists.write(|failed| {
                failed.drain(..retried);
                failed.extend(unread);
            });
            continue;
        }
        if service.locator.write(Locator::purge) {
            tokio::task::yield_now().await;
            continue;
        }
        let changed = consensus
            .until(|| consensus.state.read(|it| it.layouts().revision() != revision).then_some(()));
        let retry_at = service.failed_lists.read(|failed| Some(failed.front()?.retry_at));
        tokio::select! {
            biased;
            () = tokio::time::sleep_until(retry_at.unwrap_or_else(Instant::now)), if retry_at.is_some() => {}
            () = changed => {}
            () = service.lists_wanted.notified() => {}
        }
    }
}

/// `false` if it has to be tried again.
async fn read_one(service: &Layouts, number: u32) -> bool {
    let Some(lists) = service.locator.read(|it| it.lists(number).map(<[_]>::to_vec)) else {
        return true;
    };
    let away = (service.ctx.judged_away(), service.ctx.away());
    let parts = service.ctx.consensus().state.read(|state| {
        // A layout may drop a group and go on, which the locator does not notice.
        state.pins().contains_key(&lists[0]).then(|| holders_of(state, &away, &lists))
    });
    let Some(parts) = parts else { return true };
    let Some(group) = read_group(&service.ctx, &parts).await else { return false };
    service.locator.write(|locator| locator.note_read(number));
    if group.parts()[0].is_manifest() {
        service.locator.write(|locator| locator.ignore(number));
        return true;
    }
    if group.parts()[0].has_only_leaves() {
        service.locator.write(|locator| locator.note_only_leaves(number));
    }
    for (shard, part) in (0..).zip(group.parts()) {
        let places = Vec::from_iter(
            part.entries()
                .iter()
                .map(|it| (BlockKey::of(&it.cid), PartPlace(number, shard, it.len))),
        );
        service.locator.write(|locator| locator.insert(places));
        tokio::task::yield_now().await;
    }
    true
}

/// How often a master or worker was found newly connected.
fn count_arrivals(service: &Layouts) -> u64 {
    let connected = service.ctx.cluster.outlook.peers.connected().into_iter();
    let now: BTreeSet<NodeId> = service.ctx.view().read(|view| {
        let may_hold = |node: &NodeId| {
            view.members().get(node).is_some_and(|it| it.spec.role != Role::Leecher)
        };
        connected.filter(may_hold).collect()
    });
    service.connected.write(|(before, count)| {
        *count += u64::from(!now.is_subset(before));
        *before = now;
        *count
    })
}

/// Whether a member has connected since some lists were not available, as when a master starts before the workers. Only
/// then do such lists hold up a request.
fn has_lists_to_retry(service: &Layouts) -> bool {
    let before = service.failed_lists.read(|failed| Some(failed.front()?.arrivals));
    before.is_some_and(|before| before < count_arrivals(service))
}

/// Another claim would take a part's other blocks out of the places that they are restricted to.
fn reusable(
    state: &ClusterState,
    parts: &[PartHolders],
    has_only_leaves: bool,
) -> Option<ReusablePart> {
    let [PartHolders { list, is_readable: true, .. }] = parts else { return None };
    let pin = state.pins().get(list)?.read();
    state
        .placements(&pin)
        .is_empty()
        .then_some(ReusablePart { size_bytes: pin.spec.size_bytes?, has_only_leaves })
}

fn locations(service: &Layouts, cids: &[Cid], for_reuse: bool) -> PartLocations {
    let away = (service.ctx.judged_away(), service.ctx.away());
    let (mut located, mut numbers) = (PartLocations::default(), BTreeMap::new());
    let mut groups = BTreeMap::new();
    service.ctx.consensus().state.read(|state| {
        service.locator.read(|locator| {
            for cid in cids {
                let mut places = Vec::from_iter(locator.find(&cid.to_cid()).take(PLACES_SEEN_MAX));
                for PartPlace(group, ..) in &places {
                    groups.entry(*group).or_insert_with(|| {
                        holders_of(state, &away, locator.lists(*group).unwrap_or_default())
                    });
                }
                places.sort_by_cached_key(|PartPlace(group, shard, _)| {
                    let parts = &groups[group];
                    let is_down = |part: &PartHolders| part.holders.is_empty();
                    (
                        parts.get(usize::from(*shard)).map(|it| (!it.is_readable, is_down(it))),
                        parts.iter().filter(|it| is_down(it)).count(),
                    )
                });
                places.truncate(PLACES_MAX);
                for PartPlace(group, ..) in &mut places {
                    *group = *numbers.entry(*group).or_insert_with(|| {
                        let parts = &groups[&*group];
                        let is_leaves = || locator.has_only_leaves(*group);
                        located
                            .reusable
                            .extend(for_reuse.then(|| reusable(state, parts, is_leaves())));
                        located.groups.push(parts.clone());
                        located.groups.len() as u32 - 1
                    });
                }
                located.blocks.push(places);
            }
            // Under the same lock as the places, so that a retry cannot leave a block with neither.
            if !for_reuse && located.blocks.first().is_some_and(Vec::is_empty) {
                let block = Vec::from_iter(versions(&cids[0].to_cid()).map(Cid::from));
                located.has_unread_lists = service.failed_lists.read(|failed| {
                    state.may_be_in(&block, failed.iter().filter_map(|it| locator.lists(it.group)))
                });
            }
        });
    });
    located
}

impl Handles<ops::LayoutLocate, Caller> for Layouts {
    async fn handle(
        &self,
        request: PartLocateRequest,
        caller: Caller,
    ) -> Result<PartLocations, Failure> {
        let PartLocateRequest { mut cids, waits, for_reuse } = request;
        if cids.len() > BLOCKS_PER_REQUEST_MAX {
            return Err(failure(
                Code::TooLarge,
                format!("a request has at most {BLOCKS_PER_REQUEST_MAX} CIDs"),
            ));
        }
        let is_hidden =
            |cid: &Cid| cid.audience().is_some_and(|it| !may_read(&self.ctx, caller, it));
        cids.truncate(cids.iter().position(is_hidden).unwrap_or(cids.len()));
        let until = Instant::now() + READ_WITHIN;
        if waits || for_reuse {
            self.ctx.cluster.outlook.dialled().await;
        }
        let revision = self.ctx.consensus().state.read(|state| state.layouts().revision());
        loop {
            // In this order, so that no list is missed that is read or fails meanwhile.
            let has_tried_all = self.located_at.read(|at| *at >= Some(revision));
            let may_retry = has_lists_to_retry(self);
            if may_retry {
                self.lists_wanted.notify_one();
            }
            let mut located = locations(self, &cids, for_reuse);
            let found = located.blocks.iter().take_while(|it| !it.is_empty()).count();
            let has_all = found == cids.len();
            if has_tried_all && (has_all || !may_retry) || !for_reuse && (has_all || !waits) {
                return Ok(located);
            }
            if Instant::now() >= until {
                // A block without a place would count as lost.
                located.blocks.truncate(found);
                return (found > 0 && !for_reuse).then_some(located).ok_or_else(|| {
                    failure(Code::Unavailable, "the lists of the parts are still being read".into())
                });
            }
            tokio::time::sleep(POLL).await;
        }
    }
}
