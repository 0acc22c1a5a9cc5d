//! Subscriptions to pubsub topics.

use futures_util::{Stream, StreamExt, stream};
use hyper::Method;
use ipfs_kit_model::ops::{TopicLine, TopicMessage, TopicRequest};

use super::Client;
use crate::error::Error;
use crate::request::{Asking, parse};

impl Client {
    /// A topic's messages from now on. The stream ends only with an error.
    pub async fn subscribe(
        &self,
        request: &TopicRequest,
    ) -> Result<impl Stream<Item = Result<TopicMessage, Error>> + use<>, Error> {
        let answer = self.send(Asking::new(Method::GET, "/pubsub/sub").query(request)?).await?;
        let messages = answer.lines().map(|line| match parse(&line?)? {
            TopicLine::Message(message) => Ok(message),
            TopicLine::Failed { error } => Err(error.into()),
        });
        Ok(messages.chain(stream::iter([Err(Error::NoResult)])))
    }
}
