//! Requests as they are put together, and answers as they come.

use std::io;

use bytes::{Buf, Bytes, BytesMut};
use futures_util::{Stream, TryStreamExt};
use http_body_util::{BodyExt, StreamBody};
use hyper::body::{Body as _, Frame, Incoming};
use hyper::header::{CONTENT_TYPE, HeaderValue};
use hyper::http::request::Builder;
use hyper::{Method, Request, Response, StatusCode};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::error::{Error, Innermost};
use crate::link::{self, Body};
use crate::wire::{ANSWER_BYTES_MAX, PREFIX};

/// A request to one of the API's own routes.
pub(crate) struct Asking {
    builder: Builder,
    route: String,
    query: String,
    body: Body,
}

impl Asking {
    /// What a user has typed is in `route` as a [`segment`](crate::wire::segment), or not at all.
    pub fn new(method: Method, route: &str) -> Self {
        let builder = Request::builder().method(method);
        let body = link::whole(Bytes::new());
        Self { builder, route: route.to_owned(), query: String::new(), body }
    }

    /// With some more of what stands behind the `?`.
    pub fn query(mut self, pairs: &impl Serialize) -> Result<Self, Error> {
        let pairs = serde_urlencoded::to_string(pairs).map_err(unwritable)?;
        if !pairs.is_empty() {
            self.query.push(if self.query.is_empty() { '?' } else { '&' });
            self.query.push_str(&pairs);
        }
        Ok(self)
    }

    pub fn header(self, name: &str, value: &str) -> Self {
        Self { builder: self.builder.header(name, value), ..self }
    }

    pub fn json(self, value: &impl Serialize) -> Result<Self, Error> {
        let text = serde_json::to_vec(value).map_err(unwritable)?;
        Ok(self.header(CONTENT_TYPE.as_str(), "application/json").bytes(text))
    }

    pub fn bytes(self, bytes: impl Into<Bytes>) -> Self {
        Self { body: link::whole(bytes), ..self }
    }

    /// With a body that is sent as it comes.
    pub fn stream(self, bytes: impl Stream<Item = io::Result<Bytes>> + Send + 'static) -> Self {
        Self { body: StreamBody::new(bytes.map_ok(Frame::data)).boxed_unsync(), ..self }
    }

    pub fn build(self) -> Result<Request<Body>, Error> {
        // The link knows where to; a request needs some host.
        let url = format!("http://localhost{PREFIX}{}{}", self.route, self.query);
        self.builder.uri(url).body(self.body).map_err(unwritable)
    }
}

fn unwritable(error: impl std::error::Error + Send + Sync + 'static) -> Error {
    Error::defect("write the request", error)
}

/// An answer whose head is there.
#[derive(Debug)]
pub(crate) struct Answer(Response<Incoming>);

impl From<Response<Incoming>> for Answer {
    fn from(response: Response<Incoming>) -> Self {
        Self(response)
    }
}

impl Answer {
    pub fn status(&self) -> StatusCode {
        self.0.status()
    }

    pub fn header(&self, name: &str) -> Option<&HeaderValue> {
        self.0.headers().get(name)
    }

    /// How many bytes come, if the node has said so.
    pub fn len_bytes(&self) -> Option<u64> {
        self.0.body().size_hint().exact()
    }

    /// The next bytes; `None` at the end.
    pub async fn chunk(&mut self) -> Result<Option<Bytes>, hyper::Error> {
        while let Some(frame) = self.0.body_mut().frame().await {
            // What else there may be says nothing here.
            if let Ok(data) = frame?.into_data() {
                return Ok(Some(data));
            }
        }
        Ok(None)
    }

    /// All of it.
    pub async fn whole(mut self) -> Result<Bytes, Error> {
        let mut body = BytesMut::new();
        while let Some(chunk) = self.chunk().await.map_err(cut_off)? {
            if body.len() + chunk.len() > ANSWER_BYTES_MAX {
                return Err(Error::TooLarge { what: "the node's response" });
            }
            body.extend_from_slice(&chunk);
        }
        Ok(body.freeze())
    }

    /// All of it, as a value.
    pub async fn json<T: DeserializeOwned>(self) -> Result<T, Error> {
        parse(&self.whole().await?)
    }

    /// Its lines, each bounded.
    pub fn lines(self) -> impl Stream<Item = Result<Bytes, Error>> + Send {
        futures_util::stream::unfold(Some((self, BytesMut::new())), |state| async {
            let (mut answer, mut buffer) = state?;
            // What was searched before holds no line end; searching it again would be quadratic.
            let mut searched = 0;
            loop {
                if let Some(at) = buffer[searched..].iter().position(|byte| *byte == b'\n') {
                    let line = buffer.split_to(searched + at).freeze();
                    buffer.advance(1);
                    return Some((Ok(line), Some((answer, buffer))));
                }
                searched = buffer.len();
                if searched > ANSWER_BYTES_MAX {
                    let what = "a line of the node's response";
                    return Some((Err(Error::TooLarge { what }), None));
                }
                match answer.chunk().await {
                    Ok(Some(chunk)) => buffer.extend_from_slice(&chunk),
                    Ok(None) if buffer.is_empty() => return None,
                    Ok(None) => {
                        return Some((Ok(buffer.freeze()), Some((answer, BytesMut::new()))));
                    }
                    Err(error) => return Some((Err(cut_off(error)), None)),
                }
            }
        })
    }
}

fn cut_off(error: hyper::Error) -> Error {
    Error::CutOff { source: Innermost::of(error) }
}

/// What a line or an answer says.
pub(crate) fn parse<T: DeserializeOwned>(text: &[u8]) -> Result<T, Error> {
    serde_json::from_slice(text).map_err(|source| Error::Odd { source })
}
