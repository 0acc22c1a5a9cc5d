//! Whose turn it is: the namespace that has least, and within it the task that ranks first.
//!
//! Tasks with equal needs stand in one queue, so that any number of them that no worker can take cost one look.

use std::collections::{BTreeMap, btree_set};

use super::batch_sizes::BatchSizes;
use super::fleet::Fleet;
use super::locality::Locality;
use crate::id::NodeId;
use crate::task::messages::{Choice, Grant};
use crate::task::table::Entry;
use crate::task::{ItemId, TaskId};

/// Ranges of items that are searched for one whose holder has room.
const RANGES_SEEN_MAX: usize = 64;

/// A queue, as far as this round has got in it.
struct Cursor<'a> {
    /// The tasks behind the present one.
    rest: btree_set::Iter<'a, (u64, TaskId)>,
    /// For each range of the present one's items, by its first: those before this are granted.
    from: BTreeMap<u32, u32>,
    holders: Option<BTreeMap<NodeId, u64>>,
}

impl Cursor<'_> {
    /// The first ready item that a holder of its input can take, or else the first of all.
    fn next_item(
        &self,
        fleet: &Fleet,
        locality: &Locality,
        task: TaskId,
        entry: &Entry,
    ) -> Option<u32> {
        let (mut from, mut ready) = (0, Vec::new());
        while ready.len() < RANGES_SEEN_MAX
            && let Some(number) = entry.next_ready(from)
        {
            let (first, end, holders) = locality.range_of(task, number);
            from = self.from.get(&first).copied().unwrap_or(0);
            if number >= from {
                if holders.is_empty() || holders.iter().any(|node| fleet.fits(task, entry, *node)) {
                    return Some(number);
                }
                ready.push(number);
                from = end;
            }
        }
        ready.first().copied()
    }
}

/// A namespace's queues, by their first tasks.
#[derive(Default)]
struct Heads<'a>(BTreeMap<(u64, TaskId), Cursor<'a>>);

impl<'a> Heads<'a> {
    fn push(&mut self, mut rest: btree_set::Iter<'a, (u64, TaskId)>) {
        if let Some(head) = rest.next() {
            self.0.insert(*head, Cursor { rest, from: BTreeMap::new(), holders: None });
        }
    }

    /// Adds the namespace's next grant or batch; `None` if there is no more in this round.
    fn grant(
        &mut self,
        fleet: &mut Fleet<'a>,
        (sizes, locality): (&BatchSizes, &mut Locality),
        grants: &mut Vec<Grant>,
    ) -> Option<()> {
        loop {
            let mut head = self.0.first_entry()?;
            let (task, cursor) = (head.key().1, head.get_mut());
            let entry = fleet.state.tasks().get(task).ok()?;
            if !locality.waits(fleet.state, task, &entry.task.spec)
                && let Some(number) = cursor.next_item(fleet, locality, task, entry)
            {
                let (item, (first, end, near)) =
                    (ItemId { task, number }, locality.range_of(task, number));
                let near = BTreeMap::from_iter(near.iter().map(|node| (*node, 1)));
                let holders = match near.is_empty() || entry.is_reducing() {
                    false => &near,
                    true => cursor.holders.get_or_insert_with(|| match entry.is_reducing() {
                        true => BTreeMap::new(),
                        false => fleet.holders(&entry.task.spec),
                    }),
                };
                if let Some((node, choice)) = fleet.place(item, entry, holders) {
                    grants.push(Grant { item, node, choice });
                    let room =
                        (sizes.of(task, entry) - 1).min(fleet.batch_room(node, &entry.needs));
                    for next in followers(entry, number).take(room).take_while(|next| *next < end) {
                        if fleet.excluded(entry, next) == Some(node) {
                            break;
                        }
                        fleet.count_batched(node);
                        let item = ItemId { task, number: next };
                        grants.push(Grant { item, node, choice: Choice::InBatch(number) });
                    }
                    cursor.from.insert(first, grants.last()?.item.number + 1);
                    return Some(());
                }
                if !fleet.has_room(&entry.needs) {
                    fleet.reserve(&entry.needs);
                    head.remove();
                    continue;
                }
                if fleet.excluded(entry, number).is_some() {
                    fleet.reserve(&entry.needs);
                }
            }
            let rest = head.remove().rest;
            self.push(rest);
        }
    }
}

/// The items that may follow one in its batch. One that has lost two workers may be the cause, and so runs alone.
fn followers(entry: &Entry, first: u32) -> impl Iterator<Item = u32> {
    let ready = std::iter::successors(Some(first), |last| entry.next_ready(last + 1));
    ready.take_while(|number| entry.task.items[*number as usize].losses < 2).skip(1)
}

/// At most `max` grants, and the rest of the last batch. `served` says when each namespace had its last one, which
/// decides between equal shares.
pub(super) fn grants(
    fleet: &mut Fleet,
    served: &mut BTreeMap<String, u64>,
    (sizes, locality): (&BatchSizes, &mut Locality),
    max: usize,
) -> Vec<Grant> {
    let mut namespaces = BTreeMap::<&str, Heads>::new();
    for (needs, queue) in fleet.state.tasks().queues() {
        namespaces.entry(&needs.namespace).or_default().push(queue.iter());
    }
    served.retain(|name, _| namespaces.contains_key(name.as_str()));
    let mut turns: BTreeMap<_, _> = namespaces
        .into_iter()
        .map(|(name, heads)| ((fleet.share(name), served.get(name).copied(), name), heads))
        .collect();
    let mut grants = Vec::new();
    while grants.len() < max
        && let Some(((.., name), mut heads)) = turns.pop_first()
    {
        if heads.grant(fleet, (sizes, locality), &mut grants).is_some() {
            served.insert(name.to_owned(), fleet.turns);
            turns.insert((fleet.share(name), Some(fleet.turns), name), heads);
        }
    }
    grants
}
