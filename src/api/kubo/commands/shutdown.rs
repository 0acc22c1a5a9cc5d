//! `shutdown`. It is not an operation, so that no other member and no other interface can ask for it.

use std::task::Poll;

use bytes::Bytes;
use futures_util::{StreamExt, stream};

use crate::call::Call;
use crate::error::Error;
use crate::reply::{Outcome, Reply};

/// The stop begins when the server reaches the end of the response, or when the client leaves.
pub(crate) async fn shutdown(call: Call) -> Outcome {
    let mut stop = Some(call.shared.shutdown.clone().drop_guard());
    let end = stream::poll_fn(move |_| {
        drop(stop.take());
        Poll::Ready(None::<Result<Bytes, Error>>)
    });
    Ok(Reply::Lines(stream::iter([Ok(Bytes::new())]).chain(end).boxed()))
}
