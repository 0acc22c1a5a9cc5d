//! Headers that all responses share, conditional requests, and streamed bodies.

use std::future::ready;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use axum::body::Body;
use axum::http::header::{
    CACHE_CONTROL, CONTENT_DISPOSITION, CONTENT_LENGTH, CONTENT_LOCATION, CONTENT_TYPE, ETAG,
    IF_MATCH, IF_MODIFIED_SINCE, IF_NONE_MATCH, IF_RANGE, IF_UNMODIFIED_SINCE, LAST_MODIFIED,
    LOCATION, VARY, X_CONTENT_TYPE_OPTIONS,
};
use axum::http::{HeaderMap, HeaderName, HeaderValue, StatusCode};
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use futures_util::{TryStreamExt, stream};
use ipfs_kit_content::cid::Cid;
use ipfs_kit_content::unixfs::Mtime;
use ipfs_kit_interface::CHUNK_BYTES;
use tokio::sync::oneshot;

use crate::asked::Asked;
use crate::escape;
use crate::names::Freshness;
use crate::refusal::Refusal;

const X_IPFS_PATH: HeaderName = HeaderName::from_static("x-ipfs-path");
const X_IPFS_ROOTS: HeaderName = HeaderName::from_static("x-ipfs-roots");
/// The start of the year 10000, which HTTP dates can't express.
const DATE_LIMIT_S: u64 = 253_402_300_800;
/// Small items of a stream are sent together, in pieces of about this size.
pub const PIECE_BYTES: usize = 32 << 10;
/// The most that is collected to learn its length.
const BUFFERED_BYTES_MAX: usize = 1 << 20;

/// A body that is made piece by piece.
pub trait Pieces: Send + 'static {
    /// The next piece, or `None` at the end.
    fn next(&mut self) -> impl Future<Output = Result<Option<Bytes>, Refusal>> + Send;
}

/// Makes the first piece now, so that an early failure still gets its status. A later one breaks the connection, and the
/// response never looks complete. Whoever reads the body must drop each piece before asking for the next.
pub async fn stream(mut pieces: impl Pieces) -> Result<Body, Refusal> {
    let first = pieces.next().await?;
    let sending = Box::new(Sending { pieces, first, sent: None });
    Ok(Body::from_stream(stream::try_unfold(sending, |mut sending| async move {
        Ok::<_, Refusal>(sending.next().await?.map(|piece| (piece, sending)))
    })))
}

struct Sending<P> {
    pieces: P,
    first: Option<Bytes>,
    /// Completes when the server has dropped the last piece.
    sent: Option<oneshot::Receiver<()>>,
}

struct Watched {
    piece: Bytes,
    _sent: oneshot::Sender<()>,
}

impl AsRef<[u8]> for Watched {
    fn as_ref(&self) -> &[u8] {
        &self.piece
    }
}

impl<P: Pieces> Sending<P> {
    async fn next(&mut self) -> Result<Option<Bytes>, Refusal> {
        // The server asks before it has written the last piece, and a slow client would then hold two.
        if let Some(sent) = self.sent.take() {
            let _dropped = sent.await;
        }
        let made = match self.first.take() {
            Some(first) => Ok(Some(first)),
            None => self.pieces.next().await,
        };
        match made {
            Ok(Some(piece)) if piece.len() >= CHUNK_BYTES => {
                let (sender, sent) = oneshot::channel();
                self.sent = Some(sent);
                Ok(Some(Bytes::from_owner(Watched { piece, _sent: sender })))
            }
            Ok(piece) => Ok(piece),
            Err(reason) => {
                tracing::debug!(%reason, "a response is aborted");
                // The server drops what it has buffered when a body fails; this lets it send that first.
                tokio::task::yield_now().await;
                Err(reason)
            }
        }
    }
}

/// HTTP/1.0 ends a body without a length by closing the connection, so an aborted one would look complete.
pub async fn with_length(response: Response) -> Result<Response, Refusal> {
    if response.headers().contains_key(CONTENT_LENGTH) {
        return Ok(response);
    }
    let (head, body) = response.into_parts();
    let append = |mut whole: Vec<u8>, piece: Bytes| {
        whole.extend_from_slice(&piece);
        ready(if whole.len() <= BUFFERED_BYTES_MAX { Ok(whole) } else { Err(()) })
    };
    let body =
        body.into_data_stream().map_err(drop).try_fold(Vec::new(), append).await.map_err(|()| {
            Refusal::new(
                StatusCode::HTTP_VERSION_NOT_SUPPORTED,
                "this response is too long for HTTP/1.0, or lacks a block; use HTTP/1.1",
            )
        })?;
    Ok(Response::from_parts(head, body.into()))
}

pub fn redirect(status: StatusCode, location: &str) -> Response {
    (status, [(LOCATION, escape::url(location))]).into_response()
}

/// A response whose headers are being collected.
pub struct Reply {
    headers: HeaderMap,
    pub freshness: Freshness,
    etag: String,
    modified: Option<SystemTime>,
}

impl Reply {
    /// For a content path as it was requested, and the URL of the negotiated format.
    pub fn new(content_path: &[u8], location: Option<String>) -> Self {
        let headers = HeaderMap::with_capacity(16);
        let mut reply = Self {
            headers,
            freshness: Freshness::Mutable(None),
            etag: String::new(),
            modified: None,
        };
        let is_plain = content_path.iter().all(|byte| (b' '..=b'~').contains(byte));
        match str::from_utf8(content_path) {
            Ok(path) if is_plain => reply.set(X_IPFS_PATH, path),
            _ => reply.set(X_IPFS_PATH, &escape::path(content_path)),
        }
        if let Some(location) = location {
            reply.set(CONTENT_LOCATION, &location);
        }
        // The same URL gives a page, a block or a CAR.
        reply.set_static(VARY, "Accept");
        reply
    }

    pub fn set(&mut self, name: HeaderName, value: &str) {
        match HeaderValue::from_str(value) {
            Ok(value) => drop(self.headers.insert(name, value)),
            Err(_) => tracing::error!(%name, "a header was not escaped and is left out"),
        }
    }

    pub fn set_static(&mut self, name: HeaderName, value: &'static str) {
        self.headers.insert(name, HeaderValue::from_static(value));
    }

    pub fn roots(&mut self, roots: &[Cid]) {
        self.set(X_IPFS_ROOTS, &roots.iter().map(Cid::to_string).collect::<Vec<_>>().join(","));
    }

    /// Sets the entity tag, with its quotes.
    pub fn tag(&mut self, etag: String) {
        self.set(ETAG, &etag);
        self.etag = etag;
    }

    /// Sets the entity tag, and lets the response be cached as long as its path allows.
    pub fn cacheable(&mut self, etag: String) {
        self.tag(etag);
        match self.freshness {
            Freshness::Immutable => {
                self.set_static(CACHE_CONTROL, "public, max-age=29030400, immutable")
            }
            Freshness::Mutable(Some(ttl_s @ 1..)) => {
                self.set(CACHE_CONTROL, &format!("public, max-age={ttl_s}"))
            }
            Freshness::Mutable(_) => {}
        }
    }

    pub fn modified(&mut self, mtime: Option<Mtime>) {
        let seconds = mtime.and_then(|mtime| u64::try_from(mtime.seconds).ok());
        if let Some(seconds @ 1..DATE_LIMIT_S) = seconds {
            let time = *self.modified.insert(UNIX_EPOCH + Duration::from_secs(seconds));
            self.set(LAST_MODIFIED, &httpdate::fmt_http_date(time));
        }
    }

    /// A response that is no web content: its type is exact, and it has a file name.
    pub fn typed(&mut self, asked: &Asked<'_>, media_type: &str, disposition: &str, name: &str) {
        self.set(CONTENT_TYPE, media_type);
        self.set(X_CONTENT_TYPE_OPTIONS, "nosniff");
        self.set(
            CONTENT_DISPOSITION,
            &escape::disposition(disposition, asked.file_name().unwrap_or(name)),
        );
    }

    /// Whether the client has this response already.
    ///
    /// # Errors
    /// It wants it only on a condition that does not hold.
    pub fn is_known(&self, asked: &Asked<'_>) -> Result<bool, Refusal> {
        let since =
            |name| Some((self.modified?, httpdate::parse_http_date(asked.header(name)?).ok()?));
        let holds = match asked.header(IF_MATCH) {
            Some(_) => asked.items(IF_MATCH).any(|tag| tag == "*" || self.is_strongly(tag)),
            None => since(IF_UNMODIFIED_SINCE).is_none_or(|(modified, since)| modified <= since),
        };
        if !holds {
            return Err(Refusal::new(StatusCode::PRECONDITION_FAILED, "the content has changed"));
        }
        let own = self.etag.trim_start_matches("W/");
        Ok(match asked.header(IF_NONE_MATCH) {
            Some(_) => asked
                .items(IF_NONE_MATCH)
                .any(|tag| tag == "*" || tag.trim_start_matches("W/") == own),
            // A name may point to other content with an older time.
            None => {
                self.freshness == Freshness::Immutable
                    && since(IF_MODIFIED_SINCE).is_some_and(|(modified, since)| modified <= since)
            }
        })
    }

    /// Whether a range may be sent: the client's other parts are of the same content.
    pub fn allows_range(&self, asked: &Asked<'_>) -> bool {
        let is_same_time = |date| {
            self.freshness == Freshness::Immutable
                && httpdate::parse_http_date(date).is_ok_and(|it| Some(it) == self.modified)
        };
        asked.header(IF_RANGE).is_none_or(|known| self.is_strongly(known) || is_same_time(known))
    }

    fn is_strongly(&self, tag: &str) -> bool {
        tag == self.etag && !tag.starts_with("W/")
    }

    pub fn not_modified(mut self) -> Response {
        self.headers.remove(CONTENT_TYPE);
        self.send(StatusCode::NOT_MODIFIED, Body::empty())
    }

    pub fn send(self, status: StatusCode, body: Body) -> Response {
        let mut response = Response::new(body);
        (*response.status_mut(), *response.headers_mut()) = (status, self.headers);
        response
    }
}
