//! A server that receives alerts, and can be down.

use futures_util::future::{self, BoxFuture};
use ipfs_kit_actors::ports::Webhook;
use ipfs_kit_actors::shared::Shared;
use ipfs_kit_core::alert::webhook::Notification;

/// One webhook; clones are handles to the same one.
#[derive(Clone, Debug, Default)]
pub struct SimWebhook {
    /// The bodies that it has accepted, in order.
    pub received: Shared<Vec<String>>,
    /// While this is set, it accepts nothing.
    pub is_down: Shared<bool>,
    /// See [`Webhook::needs_repeats`].
    pub needs_repeats: Shared<bool>,
}

impl Webhook for SimWebhook {
    fn id(&self) -> &str {
        "simulated"
    }

    fn name(&self) -> &str {
        self.id()
    }

    fn needs_repeats(&self) -> bool {
        self.needs_repeats.read(|it| *it)
    }

    fn post(&self, notification: &Notification) -> BoxFuture<'static, Result<(), String>> {
        if self.is_down.read(|is_down| *is_down) {
            return Box::pin(future::ready(Err("it is down".to_owned())));
        }
        self.received.write(|all| all.push(notification.json().to_string()));
        Box::pin(future::ready(Ok(())))
    }
}
