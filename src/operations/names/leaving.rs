//! Keys are not replicated, so the names that a member publishes expire once it is gone.

use std::time::Duration;

use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::names::keystore::SELF;
use ipfs_kit_core::id::NodeId;
use ipfs_kit_core::level::Feature;
use ipfs_kit_core::member::Role;
use ipfs_kit_core::ops::{self, Handles, IpnsKey, KeyList, Nothing};
use ipfs_kit_core::records::TableId;

use crate::reach::ask;
use crate::{Caller, Operations};

const ANSWER_WITHIN: Duration = Duration::from_secs(2);

impl Operations {
    fn renewed_names(&self) -> KeyList {
        let Ok(keystore) = self.keystore() else { return KeyList { items: Vec::new() } };
        let published =
            keystore.list().into_iter().filter(|(_, id)| keystore.published(id).is_some());
        let keys = published.map(|(name, id)| IpnsKey { name, id: id.to_string() });
        KeyList { items: keys.filter(|key| self.visible_name(&key.id).is_some()).collect() }
    }

    /// A warning for each stored name that a member renews, or one that it could not be asked.
    pub(crate) async fn name_warnings(&self, node: NodeId) -> Vec<String> {
        let Some(cluster) = &self.parts.cluster else { return Vec::new() };
        let (may_renew, can_ask) = cluster.consensus.state.read(|state| {
            let stores = state.members().get(&node).is_some_and(|it| it.spec.role != Role::Leecher);
            let has_names = state.records().after(TableId::NAMES, "").next().is_some();
            (stores && has_names, state.level().has(Feature::FullHealth))
        });
        if !may_renew {
            return Vec::new();
        }
        let keys = match (node == cluster.node, can_ask) {
            (true, _) => Some(self.renewed_names()),
            (_, true) => {
                ask::<ops::NameRenewed>(cluster, node, &Nothing {}, ANSWER_WITHIN).await.ok()
            }
            _ => None,
        };
        let Some(keys) = keys else {
            return vec![format!(
                "{node} could not be asked for its IPNS keys; names that only it publishes will expire, see `name.ls`"
            )];
        };
        let warning = |IpnsKey { name, id }| {
            let remedy = match name.as_str() {
                SELF => {
                    "that key is its identity, so publish the content under another name".to_owned()
                }
                _ => format!(
                    "import keys/{name}.key from its data directory on another member, and run `name.publish` there"
                ),
            };
            format!(
                "the IPNS name {id} will expire, because {node} renews it with its key {name}; {remedy}"
            )
        };
        keys.items.into_iter().map(warning).collect()
    }
}

impl Handles<ops::NameRenewed, Caller> for Operations {
    async fn handle(&self, _: Nothing, _: Caller) -> Result<KeyList, Failure> {
        Ok(self.renewed_names())
    }
}
