//! What comes in: the network's events, in the words of the shells.

use std::sync::Arc;

use bytes::Bytes;
use ipfs_kit_actors::ports::{Inbound, Verdict};
use ipfs_kit_core::id::PeerKey;
use ipfs_kit_core::proto::Topic;
use ipfs_kit_net as net;
use tokio::runtime::Handle;
use tokio::sync::{mpsc, oneshot};

use super::members::Members;

/// Turns events into the router's inbox.
pub(super) struct Translator {
    pub(super) members: Arc<Members>,
    /// Where answers are waited for.
    pub(super) runtime: Handle,
}

impl Translator {
    /// Ends when either side is gone.
    pub(super) async fn run(self, mut events: net::NetEvents, inbox: mpsc::Sender<Inbound>) {
        while let Some(event) = events.recv().await {
            if let Some(inbound) = self.translate(event)
                && inbox.send(inbound).await.is_err()
            {
                return;
            }
        }
    }

    fn translate(&self, event: net::Event) -> Option<Inbound> {
        match event {
            net::Event::PeerUp { peer, .. } => {
                self.members.node_of(&peer).map(|node| Inbound::Connected { node })
            }
            net::Event::PeerDown { peer, reason } => {
                let node = self.members.node_of(&peer)?;
                Some(Inbound::Disconnected { node, reason: reason.to_string() })
            }
            net::Event::HelloRefused {
                peer,
                error: net::HelloError::WrongEpoch { ours, theirs },
                ..
            } if theirs > ours && self.members.node_of(&peer).is_some() => {
                let by = self.members.node_of(&peer)?;
                Some(Inbound::NewerHistory { by, epoch: theirs })
            }
            net::Event::HelloRefused { peer, addr, by, error } => {
                let addr = addr.map(|addr| format!(" at {addr}")).unwrap_or_default();
                Some(match by {
                    net::RefusedBy::Us => {
                        let reason = format!("this node refused it: {error}");
                        Inbound::Mismatch { peer: format!("{peer}{addr}"), reason }
                    }
                    net::RefusedBy::Them => self.refused_by(peer, &addr, &error),
                })
            }
            net::Event::DialFailed { peer, failures, errors } => {
                let errors: Vec<String> = errors.iter().map(ToString::to_string).collect();
                tracing::debug!(%peer, failures, errors = %errors.join("; "), "dial failed");
                None
            }
            net::Event::FramesLost { peer, frames } => {
                tracing::debug!(%peer, frames, "frames were lost when a connection closed");
                None
            }
            net::Event::Call(call) => {
                let (from, reply) = (self.members.node_of(&call.from)?, self.reply(call.reply));
                Some(Inbound::Call { from, request: call.request, reply })
            }
            net::Event::Join(join) => {
                let (from, reply) = (PeerKey(join.from.into()), self.reply(join.reply));
                Some(Inbound::Join { from, request: join.request, reply })
            }
            net::Event::Gossip(message) => self.gossip(message),
        }
    }

    /// Where the shells put the answer. It is closed when nobody waits for that any more; dropped, it tells the other
    /// side that this node is busy.
    fn reply(&self, mut to: net::Reply) -> oneshot::Sender<Bytes> {
        let (reply, answer) = oneshot::channel();
        self.runtime.spawn(async move {
            tokio::select! {
                biased;
                answer = answer => {
                    if let Ok(answer) = answer
                        && let Err(reason) = to.send(answer)
                    {
                        tracing::trace!(%reason, "a response arrived too late");
                    }
                }
                () = to.cancelled() => {}
            }
        });
        reply
    }

    /// What it means that a peer has refused this node.
    fn refused_by(&self, peer: net::PeerKey, addr: &str, error: &net::HelloError) -> Inbound {
        let name = format!("{peer}{addr}");
        match (error, self.members.node_of(&peer)) {
            (
                net::HelloError::StaleIncarnation { .. } | net::HelloError::IdentityInUse { .. },
                _,
            ) => Inbound::IdentityTaken { by: name, reason: error.to_string() },
            (net::HelloError::Removed, Some(by)) => Inbound::Removed { by },
            _ => {
                let reason = format!("it refused this node: {error}");
                Inbound::Mismatch { peer: name, reason }
            }
        }
    }

    fn gossip(&self, message: net::GossipMessage) -> Option<Inbound> {
        let topic = match message.topic {
            net::Topic::Pins => Topic::Pins,
            net::Topic::Status => Topic::Status,
            net::Topic::Discovery => Topic::Discovery,
            net::Topic::Tasks => Topic::Tasks,
        };
        let Some(author) = self.members.node_of(&message.author) else {
            message.validate.judge(net::Verdict::Ignore);
            return None;
        };
        let (verdict, judged) = oneshot::channel();
        let validate = message.validate;
        self.runtime.spawn(async move {
            // No verdict counts as ignored: nobody here could use it, and nobody is to blame.
            validate.judge(match judged.await {
                Ok(Verdict::Accept) => net::Verdict::Accept,
                Ok(Verdict::Reject) => net::Verdict::Reject,
                Ok(Verdict::Ignore) | Err(_) => net::Verdict::Ignore,
            });
        });
        Some(Inbound::Gossip { author, topic, message: message.bytes, verdict })
    }
}
