//! Keys are not replicated, so the names that a member publishes expire once it is gone.

use ipfs_kit_actors::api::Failure;
use ipfs_kit_core::ops::{self, Handles, IpnsKey, KeyList, Nothing};
use ipfs_kit_handlers::{Caller, Context};

use crate::Names;
use crate::keys::keystore;
use crate::records::visible_name;

fn renewed_names(ctx: &Context) -> KeyList {
    let Ok(keystore) = keystore(ctx) else { return KeyList { items: Vec::new() } };
    let published = keystore.list().into_iter().filter(|(_, id)| keystore.published(id).is_some());
    let keys = published.map(|(name, id)| IpnsKey { name, id: id.to_string() });
    KeyList { items: keys.filter(|key| visible_name(ctx, &key.id).is_some()).collect() }
}

impl Handles<ops::NameRenewed, Caller> for Names {
    async fn handle(&self, _: Nothing, _: Caller) -> Result<KeyList, Failure> {
        Ok(renewed_names(&self.ctx))
    }
}
