//! What the scheduler and the service of layouts tell each other about the inputs of tasks.

use std::mem::take;

use ipfs_kit_core::task::TaskId;
use ipfs_kit_core::task::scheduler::locality::{ItemHolders, Locality};

use crate::news::News;
use crate::shared::Shared;

/// Clones share it.
#[derive(Clone, Default)]
pub struct Locating {
    wanted: Shared<Vec<TaskId>>,
    located: Shared<Vec<(TaskId, ItemHolders)>>,
    news: News,
}

impl Locating {
    pub(super) fn exchange(&self, locality: &mut Locality) {
        let wanted = locality.exchange(self.located.write(take));
        if !wanted.is_empty() {
            self.wanted.write(|all| all.extend(wanted));
            self.news.tell();
        }
    }

    /// Waits for tasks whose inputs are to be located.
    pub async fn wanted(&self) -> Vec<TaskId> {
        self.news.until(|| Some(self.wanted.write(take)).filter(|it| !it.is_empty())).await
    }

    /// The scheduler takes it with its next round.
    pub fn tell(&self, task: TaskId, holders: ItemHolders) {
        self.located.write(|all| all.push((task, holders)));
    }
}
