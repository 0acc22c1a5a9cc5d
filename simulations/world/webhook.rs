//! A server that receives alerts, and can be down.

use bytes::Bytes;
use futures_util::future::{self, BoxFuture};
use ipfs_kit_actors::ports::Webhook;
use ipfs_kit_actors::shared::Shared;

/// One webhook; clones are handles to the same one.
#[derive(Clone, Debug, Default)]
pub struct SimWebhook {
    /// The bodies that it has accepted, in order.
    pub received: Shared<Vec<String>>,
    /// While this is set, it accepts nothing.
    pub is_down: Shared<bool>,
}

impl Webhook for SimWebhook {
    fn id(&self) -> &str {
        "simulated"
    }

    fn name(&self) -> &str {
        self.id()
    }

    fn post(&self, json: Bytes) -> BoxFuture<'static, Result<(), String>> {
        if self.is_down.read(|is_down| *is_down) {
            return Box::pin(future::ready(Err("it is down".to_owned())));
        }
        self.received.write(|all| all.push(String::from_utf8_lossy(&json).into_owned()));
        Box::pin(future::ready(Ok(())))
    }
}
