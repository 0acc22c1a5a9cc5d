//! `pubsub/*`. Topics and data travel in multibase `base64url`.

use cid::multibase::{self, Base};
use data_encoding::BASE64;
use futures_util::TryStreamExt;
use ipfs_kit_interface as api;
use ipfs_kit_model::ops::{self, Nothing, TopicPublishRequest, TopicRequest};
use serde_json::json;

use crate::call::Call;
use crate::error::{Error, failed};
use crate::reply::{Outcome, Reply};

/// What the operation accepts.
const MESSAGE_BYTES_MAX: usize = 512 << 10;

fn encode(bytes: &[u8]) -> String {
    multibase::encode(Base::Base64Url, bytes)
}

fn topic(call: &Call) -> Result<String, Error> {
    let Ok((Base::Base64Url, bytes)) = multibase::decode(call.argument(0)) else {
        return Err(failed("URL arg must be base64url encoded"));
    };
    String::from_utf8(bytes).map_err(|_| failed("a topic must be UTF-8"))
}

pub(crate) async fn ls(call: Call) -> Outcome {
    let topics = call.run::<ops::PubsubLs>(Nothing {}).await?.items;
    let topics: Vec<String> = topics.iter().map(|topic| encode(topic.as_bytes())).collect();
    Ok(Reply::Value(json!({ "Strings": topics })))
}

pub(crate) async fn peers(call: Call) -> Outcome {
    let topics = match call.arguments.is_empty() {
        true => call.run::<ops::PubsubLs>(Nothing {}).await?.items,
        false => vec![topic(&call)?],
    };
    let mut peers: Vec<String> = Vec::new();
    for topic in topics {
        peers.extend(call.run::<ops::PubsubPeers>(TopicRequest { topic }).await?.items);
    }
    peers.sort();
    peers.dedup();
    Ok(Reply::Value(json!({ "Strings": peers })))
}

pub(crate) async fn publish(call: Call) -> Outcome {
    let topic = topic(&call)?;
    let data = call.upload()?.only_file("the message", MESSAGE_BYTES_MAX).await?;
    call.run::<ops::PubsubPub>(TopicPublishRequest { topic, data: BASE64.encode(&data) }).await?;
    Ok(Reply::Empty)
}

pub(crate) async fn subscribe(call: Call) -> Outcome {
    let topic = topic(&call)?;
    let mut messages = api::open::<ops::PubsubSub>(call.node(), topic).await?;
    Ok(Reply::lines(|out| async move {
        // The client takes the head as the sign that it is subscribed.
        out.begin().await;
        // The operation does not give the author's sequence number. Clients need one to take a message as signed.
        let mut count = 0u64;
        while let Some(message) = messages.try_next().await? {
            count += 1;
            let data = BASE64
                .decode(message.data.as_bytes())
                .map_err(|error| failed(error.to_string()))?;
            let line = json!({
                "from": message.from,
                "data": encode(&data),
                "seqno": encode(&count.to_be_bytes()),
                "topicIDs": [encode(message.topic.as_bytes())],
            });
            out.send(line).await;
        }
        Ok(())
    }))
}
