//! What the row of a batched fan-out says about its outputs and its merge.

use serde::{Deserialize, Serialize};

use super::{Item, Stage, Task};
use crate::id::Cid;
use crate::task::batch::{BatchAction, Batching, ItemOutput, Storage};

/// The fields that a task's row has no place for, as a checkpoint has them.
#[derive(Serialize, Deserialize)]
pub(crate) struct SavedBatching {
    batching: Batching,
    items: Vec<Option<Storage>>,
}

impl Item {
    /// Where the outputs of its last attempt are, unless they are pins themselves.
    pub fn storage(&self) -> Option<&Storage> {
        self.last.as_ref()?.storage.as_deref()
    }

    /// Whether another item may take its outcome. Logs are not reused, so a log must not be its only output.
    pub(crate) fn is_reusable(&self) -> bool {
        let ending = self.last.as_ref().map(|last| &last.ending);
        self.stage == Stage::Succeeded
            && ending.is_some_and(|it| it.result.is_some() || it.log.is_none())
    }

    /// The pin of its last attempt's batch, or else its result.
    pub(crate) fn output_pin(&self) -> Option<&Cid> {
        self.storage().map(|storage| &storage.pin).or(self.result())
    }

    /// The pin that keeps its result.
    pub fn result_pin(&self) -> Option<&Cid> {
        self.result().map(|result| self.storage().map_or(result, |storage| &storage.pin))
    }
}

impl Task {
    /// The merge, once it is due.
    pub fn merge(&self) -> Option<&Item> {
        self.items.get(self.spec.item_count() as usize)
    }

    /// The items without the merge.
    pub fn visible_items(&self) -> &[Item] {
        self.items.get(..self.spec.item_count() as usize).unwrap_or(&self.items)
    }

    /// The directory with the results of a fan-out without a reduce step.
    pub fn directory(&self) -> Option<&Cid> {
        self.merge().filter(|_| self.has_succeeded())?.result()
    }

    /// Whether it has succeeded, and a pin that kept its result is gone.
    pub(crate) fn is_result_expired(&self, is_pinned: impl Fn(&Cid) -> bool) -> bool {
        let is_expired = |item| self.is_item_expired(item, &is_pinned);
        self.has_succeeded()
            && match self.spec.last_item() {
                Some(last) => self.items.get(last as usize).is_some_and(is_expired),
                // The first test saves looking at every item.
                None => {
                    !self.directory().is_some_and(&is_pinned) && self.items.iter().any(is_expired)
                }
            }
    }

    /// Whether an item has a result that none of the task's pins keeps.
    pub(crate) fn is_item_expired(&self, item: &Item, is_pinned: impl Fn(&Cid) -> bool) -> bool {
        let pins = [item.result(), item.result_pin(), self.directory(), self.merged_pin()];
        item.result().is_some() && !pins.into_iter().flatten().any(is_pinned)
    }

    pub(crate) fn wants_directory(&self) -> bool {
        let items = self.visible_items();
        self.spec.reduce.is_none()
            && items.iter().all(|item| item.stage == Stage::Succeeded)
            && items.iter().any(|item| item.result().is_some())
    }

    /// Whether a merge has anything to do, once the items have ended.
    pub(crate) fn wants_merge(&self) -> bool {
        self.batching.as_ref().is_some_and(|it| it.pins.len() > 1 || self.wants_directory())
    }

    pub(crate) fn merge_action(&self) -> BatchAction {
        let output = |(number, item): (u32, &Item)| {
            let (storage, log) = (item.storage()?, item.last.as_ref()?.ending.log.clone());
            let result = item.result().map(|cid| (cid.clone(), storage.result_bytes));
            Some(ItemOutput { number, result, log: log.map(|cid| (cid, storage.log_bytes)) })
        };
        let outputs = (0..).zip(self.visible_items()).filter_map(output).collect();
        match self.wants_directory() {
            true => BatchAction::BuildDirectory(outputs),
            false => BatchAction::Compact(outputs),
        }
    }

    /// The pin that makes those of the batches unnecessary.
    pub(crate) fn merged_pin(&self) -> Option<&Cid> {
        let merge = self.merge().filter(|merge| merge.stage == Stage::Succeeded)?;
        match merge.storage() {
            None => self.directory(),
            Some(storage) => merge.result().is_none().then_some(&storage.pin),
        }
    }

    pub(crate) fn saved_batching(&self) -> Option<SavedBatching> {
        let batching = self.batching.as_deref()?.clone();
        let items = self.items.iter().map(|item| item.storage().cloned()).collect();
        Some(SavedBatching { batching, items })
    }

    pub(crate) fn with_batching(mut self, saved: SavedBatching) -> Self {
        self.batching = Some(Box::new(saved.batching));
        for (item, storage) in self.items.iter_mut().zip(saved.items) {
            if let Some(last) = &mut item.last {
                last.storage = storage.map(Box::new);
            }
        }
        self
    }
}
