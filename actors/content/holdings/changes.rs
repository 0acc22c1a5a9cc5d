//! Tells one watcher which roots may have changed.

use std::collections::BTreeSet;
use std::sync::Arc;

use ipfs_kit_core::id::Cid;
use tokio::sync::Notify;

use crate::shared::Shared;

/// See the module. Nothing is collected until somebody watches.
#[derive(Clone, Default)]
pub struct Changes {
    roots: Shared<Option<BTreeSet<Cid>>>,
    marked: Arc<Notify>,
}

impl Changes {
    /// Begins to collect.
    pub fn watch(&self) {
        self.roots.write(|roots| *roots = Some(BTreeSet::new()));
    }

    /// Notes a root.
    pub fn mark(&self, root: &Cid) {
        if self.roots.write(|roots| roots.as_mut().is_some_and(|it| it.insert(root.clone()))) {
            self.marked.notify_one();
        }
    }

    /// Waits for roots and takes them. Dropping the future loses none.
    pub async fn take(&self) -> Vec<Cid> {
        loop {
            let roots = self.roots.write(|roots| roots.as_mut().map(std::mem::take));
            if let Some(roots) = roots.filter(|roots| !roots.is_empty()) {
                return roots.into_iter().collect();
            }
            self.marked.notified().await;
        }
    }
}
