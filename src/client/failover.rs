//! Chooses among a cluster's endpoints. A request moves to another one only if nothing of it was sent.

use std::io;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use http_body_util::BodyExt;
use hyper::body::{Frame, Incoming, SizeHint};
use hyper::{Request, Response};
use hyper_util::client::legacy;

use crate::address::ApiAddress;
use crate::link::{Body, ConnectError, Link, whole};

/// The head start of each endpoint over the next.
const STAGGER: Duration = Duration::from_millis(250);
const PROBE_WITHIN: Duration = Duration::from_secs(5);

/// One or more links, of which one is in use until it fails.
#[derive(Debug)]
pub(crate) struct Failover {
    links: Vec<Link>,
    current: AtomicUsize,
    is_chosen: AtomicBool,
}

impl Failover {
    pub(crate) fn new(first: Link, others: impl IntoIterator<Item = Link>) -> Arc<Self> {
        let links = [first].into_iter().chain(others).collect();
        Arc::new(Self { links, current: AtomicUsize::new(0), is_chosen: AtomicBool::new(false) })
    }

    fn link(&self) -> &Link {
        &self.links[self.current.load(Ordering::Relaxed)]
    }

    pub(crate) fn address(&self) -> &ApiAddress {
        self.link().address()
    }

    pub(crate) async fn send(
        &self,
        request: Request<Body>,
    ) -> Result<Response<Incoming>, legacy::Error> {
        if self.links.len() == 1 {
            return self.link().send(request).await;
        }
        let (request, mut attempts) =
            (request.map(|body| SharedBody(Arc::new(Mutex::new(body)))), 0);
        loop {
            let may_move = self.is_chosen.load(Ordering::Relaxed) || self.choose().await;
            let sent = self.link().send(request.clone().map(BodyExt::boxed_unsync)).await;
            let is_sound = sent.as_ref().is_ok_and(|it| !it.status().is_server_error());
            self.is_chosen.store(is_sound, Ordering::Relaxed);
            attempts += 1;
            let is_unsent = sent.as_ref().is_err_and(|it| ConnectError::of(it).is_some());
            if !(is_unsent && may_move && attempts < self.links.len()) {
                return sent;
            }
        }
    }

    /// Takes the first endpoint that is ready, or else one that answers at all; false if none does.
    async fn choose(&self) -> bool {
        let probe = |at: usize| async move {
            tokio::time::sleep(STAGGER * at as u32).await;
            let request = Request::get("http://localhost/readyz").body(whole("")).ok()?;
            let answer = tokio::time::timeout(PROBE_WITHIN, self.links[at].send(request)).await;
            Some((at, answer.ok()?.ok()?.status().is_success()))
        };
        let (mut probes, mut best) =
            (FuturesUnordered::from_iter((0..self.links.len()).map(probe)), None);
        while let Some(answer) = probes.next().await {
            if let Some((_, true)) = answer {
                best = answer;
                break;
            }
            best = best.or(answer);
        }
        best.inspect(|(at, _)| self.current.store(*at, Ordering::Relaxed)).is_some()
    }
}

/// A body that outlives an attempt which never read it.
#[derive(Clone)]
struct SharedBody(Arc<Mutex<Body>>);

impl SharedBody {
    fn lock(&self) -> MutexGuard<'_, Body> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl hyper::body::Body for SharedBody {
    type Data = Bytes;
    type Error = io::Error;

    fn poll_frame(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<io::Result<Frame<Bytes>>>> {
        Pin::new(&mut *self.lock()).poll_frame(context)
    }

    fn is_end_stream(&self) -> bool {
        self.lock().is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.lock().size_hint()
    }
}
