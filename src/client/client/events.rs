//! Following the cluster's events.

use futures_util::{Stream, StreamExt, future, stream};
use hyper::Method;
use ipfs_kit_model::event::EventPage;
use ipfs_kit_model::ops::EventsFollowRequest;

use super::Client;
use crate::error::Error;
use crate::request::Asking;
use crate::sse::Decoder;

impl Client {
    /// Events as they happen, in pages of at most one. The stream ends only with an error; the last page's `next`
    /// resumes it.
    pub async fn follow_events(
        &self,
        request: &EventsFollowRequest,
    ) -> Result<impl Stream<Item = Result<EventPage, Error>> + use<>, Error> {
        let answer = self.send(Asking::new(Method::GET, "/events").query(request)?).await?;
        let mut decoder = Decoder::after(request.after);
        let pages = answer.lines().filter_map(move |line| {
            future::ready(line.and_then(|line| decoder.take(&line)).transpose())
        });
        Ok(pages.chain(stream::iter([Err(Error::NoResult)])))
    }
}
