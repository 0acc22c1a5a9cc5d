//! Pubsub: gossipsub as Kubo configures it, and the local subscribers of each topic.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use libp2p::PeerId;
use libp2p::gossipsub::{self, IdentTopic, MessageAuthenticity, MessageId, PublishError};
use libp2p::identity::Keypair;
use tokio::sync::mpsc;

use crate::error::{Error, StartError};

/// The limit of go-libp2p-pubsub for a message with its envelope.
const MAX_RPC_BYTES: usize = 1 << 20;
/// The largest payload, which leaves space for the topic, the key and the signature.
pub const MAX_MESSAGE_BYTES: usize = MAX_RPC_BYTES - 4096;
const MAX_TOPIC_BYTES: usize = 1024;
/// Peers that run libp2p-gossipsub accept 100 topics from us.
const MAX_TOPICS: usize = 100;
const MAX_SUBSCRIBERS_PER_TOPIC: usize = 64;
/// Messages that may wait for one peer.
const PEER_QUEUE: usize = 128;
const SEEN_TTL: Duration = Duration::from_secs(120);

/// A pubsub message whose signature is verified.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Message {
    /// The author, which need not be the peer that forwarded it.
    pub from: PeerId,
    /// The author's sequence number; 0 for a local message that was sent to no peer.
    pub sequence: u64,
    /// The topic that it was published to.
    pub topic: String,
    /// The payload.
    pub data: Bytes,
}

pub(crate) fn behaviour(key: &Keypair) -> Result<gossipsub::Behaviour, StartError> {
    let config = gossipsub::ConfigBuilder::default()
        .validation_mode(gossipsub::ValidationMode::Strict)
        .message_id_fn(message_id)
        .max_transmit_size(MAX_RPC_BYTES)
        .duplicate_cache_time(SEEN_TTL)
        .connection_handler_queue_len(PEER_QUEUE)
        .flood_publish(true)
        .support_floodsub()
        .build()
        .map_err(|error| StartError::setup("pubsub", error))?;
    gossipsub::Behaviour::new(MessageAuthenticity::Signed(key.clone()), config)
        .map_err(|error| StartError::setup("pubsub", error))
}

/// Kubo's ID: the author and the sequence number in binary. The default is text, so gossip about it would never match.
fn message_id(message: &gossipsub::Message) -> MessageId {
    let mut id = message.source.map(PeerId::to_bytes).unwrap_or_default();
    id.extend(message.sequence_number.unwrap_or_default().to_be_bytes());
    MessageId::new(&id)
}

fn check(len: usize, limit: usize, unit: &'static str) -> Result<(), Error> {
    if len > limit { Err(Error::Limit { limit, unit }) } else { Ok(()) }
}

#[derive(Default)]
pub(crate) struct Topics {
    subscribers: BTreeMap<String, Vec<mpsc::Sender<Message>>>,
}

impl Topics {
    pub(crate) fn names(&self) -> Vec<String> {
        self.subscribers.keys().cloned().collect()
    }

    pub(crate) fn subscribe(
        &mut self,
        gossip: &mut gossipsub::Behaviour,
        topic: String,
        subscriber: mpsc::Sender<Message>,
    ) -> Result<(), Error> {
        check(topic.len(), MAX_TOPIC_BYTES, "bytes per topic name")?;
        match self.subscribers.get(&topic) {
            Some(all) => check(all.len() + 1, MAX_SUBSCRIBERS_PER_TOPIC, "subscribers per topic")?,
            None => check(self.subscribers.len() + 1, MAX_TOPICS, "topics")?,
        }
        let subscribed = gossip.subscribe(&IdentTopic::new(topic.as_str()));
        subscribed.map_err(|error| Error::Pubsub(error.to_string()))?;
        self.subscribers.entry(topic).or_default().push(subscriber);
        Ok(())
    }

    /// Leaves the topics whose subscribers are all gone.
    pub(crate) fn remove_abandoned(&mut self, gossip: &mut gossipsub::Behaviour) {
        self.subscribers.retain(|topic, subscribers| {
            subscribers.retain(|subscriber| !subscriber.is_closed());
            if subscribers.is_empty() {
                gossip.unsubscribe(&IdentTopic::new(topic.as_str()));
            }
            !subscribers.is_empty()
        });
    }

    /// As in Kubo, local subscribers get the message too, and a topic without peers is not an error.
    pub(crate) fn publish(
        &self,
        gossip: &mut gossipsub::Behaviour,
        from: PeerId,
        topic: String,
        data: Bytes,
    ) -> Result<(), Error> {
        check(topic.len(), MAX_TOPIC_BYTES, "bytes per topic name")?;
        check(data.len(), MAX_MESSAGE_BYTES, "bytes per message")?;
        let sequence = match gossip.publish(IdentTopic::new(topic.as_str()), data.to_vec()) {
            Ok(id) => id.0.last_chunk::<8>().map_or(0, |bytes| u64::from_be_bytes(*bytes)),
            Err(PublishError::NoPeersSubscribedToTopic) => 0,
            Err(error) => return Err(Error::Pubsub(error.to_string())),
        };
        self.deliver(&Message { from, sequence, topic, data });
        Ok(())
    }

    pub(crate) fn received(&self, message: gossipsub::Message) {
        // Strict validation has already rejected messages without these.
        let (Some(from), Some(sequence)) = (message.source, message.sequence_number) else {
            return;
        };
        let (topic, data) = (message.topic.into_string(), Bytes::from(message.data));
        self.deliver(&Message { from, sequence, topic, data });
    }

    fn deliver(&self, message: &Message) {
        for subscriber in self.subscribers.get(&message.topic).into_iter().flatten() {
            if subscriber.try_send(message.clone()).is_err() {
                tracing::debug!(topic = %message.topic, "a slow subscriber missed a message");
            }
        }
    }
}
