//! A multipart body in Kubo's format, read part by part as it arrives, and its import as a tree or as a CAR.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use axum::body::{Body, BodyDataStream, HttpBody};
use axum::http::header::CONTENT_TYPE;
use axum::http::{HeaderMap, HeaderValue};
use bytes::Bytes;
use futures_util::StreamExt;
use futures_util::future::try_join3;
use ipfs_kit_client::pipe::pipe;
use ipfs_kit_interface::{CarImported, CarOptions, Failure, Node};
use ipfs_kit_model::error_code::Code;
use tokio::sync::mpsc;

use crate::body::{self, Unread};
use crate::multipart::{Event, Multipart, MultipartError, Part, PartKind};

mod source;
pub mod tree;

/// How long the rest of an abandoned upload is read, so that its client gets the error and not a reset.
const DRAIN: Duration = Duration::from_secs(5);

/// The body of one request. If it is dropped early, the rest is read and discarded for a while.
pub struct Upload {
    /// `None` once the body has ended or failed.
    body: Option<BodyDataStream>,
    /// `None` if the body is not multipart.
    parser: Result<Option<Multipart>, MultipartError>,
    /// The part whose headers ended the previous one.
    next: Option<Part>,
    idle: Duration,
    is_read: Arc<AtomicBool>,
}

fn malformed(error: MultipartError) -> Failure {
    Failure::new(Code::Usage, format!("invalid multipart body: {error}"))
}

fn no_file() -> Failure {
    Failure::new(Code::Usage, "expected a file argument")
}

impl Upload {
    /// Reading fails once nothing has arrived for `idle`.
    pub fn new(headers: &HeaderMap, body: Body, idle: Duration) -> Self {
        let content_type = headers.get(CONTENT_TYPE).map_or(&[][..], HeaderValue::as_bytes);
        let is_empty = body.is_end_stream();
        Self {
            body: (!is_empty).then(|| body.into_data_stream()),
            parser: Multipart::new(content_type),
            next: None,
            idle,
            is_read: Arc::new(AtomicBool::new(is_empty)),
        }
    }

    /// A flag that is set once the whole body has been read.
    pub fn is_read(&self) -> Arc<AtomicBool> {
        Arc::clone(&self.is_read)
    }

    /// Whether the request declares a multipart body, valid or not.
    pub fn is_multipart(&self) -> bool {
        !matches!(self.parser, Ok(None))
    }

    /// The next part, without beginning it. The rest of the current one is skipped.
    pub async fn peek(&mut self) -> Result<Option<&Part>, Failure> {
        while self.data().await?.is_some() {}
        Ok(self.next.as_ref())
    }

    /// Begins the next part; `None` after the last.
    pub async fn part(&mut self) -> Result<Option<Part>, Failure> {
        self.peek().await?;
        Ok(self.next.take())
    }

    /// Begins the next part, which must be a file; `false` after the last.
    pub async fn next_file(&mut self) -> Result<bool, Failure> {
        match self.part().await? {
            Some(part) if part.kind != PartKind::File => Err(no_file()),
            part => Ok(part.is_some()),
        }
    }

    /// Begins the first file.
    pub async fn first_file(&mut self) -> Result<(), Failure> {
        if self.next_file().await? { Ok(()) } else { Err(no_file()) }
    }

    /// Checks that no part follows the current one.
    pub async fn finish(&mut self) -> Result<(), Failure> {
        match self.peek().await? {
            Some(_) => Err(Failure::new(Code::Usage, "the command takes only one file")),
            None => Ok(()),
        }
    }

    /// The next bytes of the current part; `None` at its end.
    pub async fn data(&mut self) -> Result<Option<Bytes>, Failure> {
        while self.next.is_none() {
            let event = self.parser()?.next_event().map_err(malformed)?;
            let is_end = match event {
                Some(Event::Data(data)) => return Ok(Some(data)),
                Some(Event::Part(part)) => {
                    self.next = Some(part);
                    break;
                }
                Some(Event::End) => true,
                None => false,
            };
            match self.receive().await? {
                Some(bytes) => self.parser()?.feed(bytes),
                None if is_end => break,
                None => return Err(malformed(MultipartError::Truncated)),
            }
        }
        Ok(None)
    }

    /// The rest of the current part, which `what` names in an error.
    pub async fn whole(&mut self, what: &str, max_bytes: usize) -> Result<Bytes, Failure> {
        let mut bytes = Vec::new();
        while let Some(data) = self.data().await? {
            if bytes.len() + data.len() > max_bytes {
                return Err(Unread::TooLarge.failure(what, max_bytes));
            }
            bytes.extend_from_slice(&data);
        }
        Ok(bytes.into())
    }

    /// The content of a body that has one file.
    pub async fn only_file(mut self, what: &str, max_bytes: usize) -> Result<Bytes, Failure> {
        self.first_file().await?;
        let bytes = self.whole(what, max_bytes).await?;
        self.finish().await?;
        Ok(bytes)
    }

    /// All of a body that is not multipart, which `what` names in an error.
    pub async fn raw(&mut self, what: &str, max_bytes: usize) -> Result<Vec<u8>, Failure> {
        let mut bytes = Vec::new();
        while let Some(data) = self.receive().await? {
            if bytes.len() + data.len() > max_bytes {
                return Err(Unread::TooLarge.failure(what, max_bytes));
            }
            bytes.extend_from_slice(&data);
        }
        Ok(bytes)
    }

    /// Imports the current part as a CAR.
    pub async fn import_car(
        &mut self,
        node: &dyn Node,
        options: CarOptions,
    ) -> Result<CarImported, Failure> {
        let (sender, receiver) = pipe();
        let (events, mut received) = mpsc::channel(1);
        let importing = node.import_car(Box::new(receiver.into_blocking()), options, events);
        let feeding = async move {
            while let Some(data) = self.data().await? {
                if sender.send(data).await.is_err() {
                    break;
                }
            }
            // An importer that has stopped reading reports why.
            let _ = sender.end().await;
            Ok::<(), Failure>(())
        };
        // The import is cancelled if nobody takes its events.
        let listening = async move {
            while received.recv().await.is_some() {}
            Ok::<(), Failure>(())
        };
        let ((), (), imported) = try_join3(feeding, listening, importing).await?;
        Ok(imported)
    }

    fn parser(&mut self) -> Result<&mut Multipart, Failure> {
        match &mut self.parser {
            Ok(parser) => parser.as_mut().ok_or_else(no_file),
            Err(error) => Err(malformed(*error)),
        }
    }

    async fn receive(&mut self) -> Result<Option<Bytes>, Failure> {
        let Some(body) = &mut self.body else { return Ok(None) };
        let received = tokio::time::timeout(self.idle, body.next()).await;
        let ended = match received {
            Ok(Some(Ok(bytes))) => return Ok(Some(bytes)),
            Ok(None) => Ok(None),
            Ok(Some(Err(_))) => Err(Unread::CutOff),
            Err(_) => Err(Unread::Idle(self.idle)),
        };
        self.body = None;
        self.is_read.store(ended.is_ok(), Ordering::Relaxed);
        ended.map_err(|unread| unread.failure("the upload", 0))
    }
}

impl Drop for Upload {
    fn drop(&mut self) {
        // An operation may drop its input on a thread that has no runtime.
        if let (Some(rest), Ok(runtime)) = (self.body.take(), tokio::runtime::Handle::try_current())
        {
            runtime.spawn(body::drain(rest, DRAIN));
        }
    }
}
