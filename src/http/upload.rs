//! Uploads that are imported while they come, with lines about it as the answer.

use std::time::Duration;

use axum::body::Body;
use axum::http::HeaderMap;
use axum::response::Response;
use futures_util::StreamExt;
use futures_util::future::BoxFuture;
use ipfs_kit_client::pipe::{BlockingReader, PipeSender, pipe};
use ipfs_kit_client::wire::{AddEnd, AddLine};
use ipfs_kit_interface::{AddEvent, Failure};
use serde::Serialize;
use tokio::sync::mpsc;

use super::body;
use super::ndjson::{self, LINES_MAX, Lines, line};

/// How long the rest of an upload that failed is taken in.
const DRAIN: Duration = Duration::from_secs(5);

/// An import under way.
pub type Importing<T> = BoxFuture<'static, Result<T, Failure>>;

/// Runs an import of `body` and answers with its events, the last of which says how it ended. An import that
/// has waited for `patience` for the next byte fails.
pub async fn answer<T: Serialize + Send + 'static>(
    headers: &HeaderMap,
    body: Body,
    patience: Duration,
    start: impl FnOnce(BlockingReader, mpsc::Sender<AddEvent>) -> Importing<T>,
) -> Result<Response, Failure> {
    let body = body::invited(headers, body, patience).await?;
    let (sender, receiver) = pipe();
    let upload = AbortOnDrop(tokio::spawn(take_in(body, sender)));
    let (events, heard) = mpsc::channel(LINES_MAX);
    let importing = start(receiver.into_blocking_for(patience), events);
    let (lines, answer) = mpsc::channel(LINES_MAX);
    tokio::spawn(follow(importing, heard, upload, lines));
    Ok(ndjson::response(answer))
}

/// Passes events on. The import ends early, and unpinned, when the client goes away.
async fn follow<T: Serialize>(
    mut importing: Importing<T>,
    mut heard: mpsc::Receiver<AddEvent>,
    upload: AbortOnDrop,
    lines: mpsc::Sender<Lines>,
) {
    let result = loop {
        tokio::select! {
            biased;
            () = lines.closed() => return,
            Some(event) = heard.recv() => {
                if lines.send(line(&AddLine::<T>::Event(event))).await.is_err() {
                    return;
                }
            }
            result = &mut importing => break result,
        }
    };
    drop(importing);
    while let Ok(event) = heard.try_recv() {
        if lines.send(line(&AddLine::<T>::Event(event))).await.is_err() {
            return;
        }
    }
    let end = match result {
        Ok(added) => AddEnd::Added(added),
        Err(error) => AddEnd::Failed { error },
    };
    // A client that is gone by now has no use for the answer, nor has anybody else.
    let _ = lines.send(line(&AddLine::End(end))).await;
    tokio::select! {
        biased;
        () = lines.closed() => {}
        () = upload.finished() => {}
    }
}

struct AbortOnDrop(tokio::task::JoinHandle<()>);

impl AbortOnDrop {
    async fn finished(mut self) {
        // It is never aborted before this, and a panic in it has been reported by the hook.
        let _ = (&mut self.0).await;
    }
}

impl Drop for AbortOnDrop {
    fn drop(&mut self) {
        self.0.abort();
    }
}

/// Moves an upload into the importer's pipe. One that breaks off leaves the pipe without its end mark.
async fn take_in(body: Body, sender: PipeSender) {
    let mut data = body.into_data_stream();
    loop {
        let chunk = tokio::select! {
            biased;
            // It has failed, and says so itself.
            () = sender.gone() => break,
            chunk = data.next() => chunk,
        };
        match chunk {
            Some(Ok(bytes)) => {
                if sender.send(bytes).await.is_err() {
                    break;
                }
            }
            Some(Err(_)) => return,
            None => {
                // As above.
                let _ = sender.end().await;
                return;
            }
        }
    }
    body::drain(data, DRAIN).await;
}
