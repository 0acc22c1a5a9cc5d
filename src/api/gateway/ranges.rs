//! Byte ranges (RFC 9110, section 14): reading the header, and sending a whole file, a range or several.

use std::collections::VecDeque;
use std::fmt::Write;
use std::ops::Range;

use axum::body::Body;
use axum::http::StatusCode;
use axum::http::header::{ACCEPT_RANGES, CONTENT_LENGTH, CONTENT_RANGE, CONTENT_TYPE, RANGE};
use axum::response::Response;
use bytes::Bytes;
use ipfs_kit_content::cid::Cid;
use ipfs_kit_content::hash::sha2_256;
use ipfs_kit_content::read::BlockRange;

use crate::asked::Asked;
use crate::refusal::Refusal;
use crate::reply::{self, Pieces, Reply};
use crate::source::Source;
use crate::spans::{FileBytes, Span};

#[cfg(test)]
mod tests;

/// With more ranges than these the whole file is sent: each may cost the read of a block.
const RANGES_MAX: usize = 64;

/// The bytes of a response.
pub enum Content {
    /// Few bytes that are no block.
    Bytes(Bytes),
    Block {
        source: Box<Source>,
        cid: Cid,
        block: Bytes,
    },
    File {
        source: Box<Source>,
        cid: Cid,
        size_bytes: u64,
    },
}

impl Content {
    pub fn size_bytes(&self) -> u64 {
        match self {
            Self::Bytes(bytes) | Self::Block { block: bytes, .. } => bytes.len() as u64,
            Self::File { size_bytes, .. } => *size_bytes,
        }
    }

    fn part(&self, range: &Range<u64>) -> Part {
        let in_block = range.start as usize..range.end as usize;
        match self {
            Self::Bytes(bytes) => Part::Span(Span::Held(bytes.slice(in_block))),
            Self::Block { source, cid, block } => {
                let bytes = block.slice(in_block.clone());
                Part::Span(Span::of(source, BlockRange { cid: *cid, range: in_block }, bytes))
            }
            Self::File { cid, .. } => Part::File(*cid, range.clone()),
        }
    }

    /// A body of these parts, which does not keep the rest of the content in memory.
    async fn body(self, mut parts: VecDeque<Part>) -> Result<Body, Refusal> {
        if let [Part::Span(Span::Held(bytes))] = parts.make_contiguous() {
            return Ok(Body::from(std::mem::take(bytes)));
        }
        let source = match self {
            Self::Bytes(_) => {
                let held = parts.iter().filter_map(|part| match part {
                    Part::Span(Span::Held(bytes)) => Some(&bytes[..]),
                    _ => None,
                });
                return Ok(Body::from(held.collect::<Vec<_>>().concat()));
            }
            Self::Block { source, .. } => Source { last: None, ..*source },
            Self::File { source, .. } => *source,
        };
        Box::pin(reply::stream(Parts { source, parts, reading: None })).await
    }
}

/// The ranges of a header that lie in the content; none means all of it.
fn parse(header: &str, size_bytes: u64) -> Result<Vec<Range<u64>>, Refusal> {
    let malformed = || Refusal::bad_request("the Range header is malformed");
    let number =
        |text: &str| match !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit()) {
            true => Ok(text.parse().unwrap_or(u64::MAX)),
            false => Err(malformed()),
        };
    let (mut ranges, mut count) = (Vec::new(), 0);
    // Other units are ignored.
    let items = header.strip_prefix("bytes=").unwrap_or_default().split(',');
    for item in items.map(str::trim).filter(|item| !item.is_empty()) {
        let (first, last) = item.split_once('-').ok_or_else(malformed)?;
        let range = match (first.trim(), last.trim()) {
            ("", last) => size_bytes.saturating_sub(number(last)?)..size_bytes,
            (first, "") => number(first)?..size_bytes,
            (first, last) if number(first)? > number(last)? => return Err(malformed()),
            (first, last) => number(first)?..number(last)?.saturating_add(1).min(size_bytes),
        };
        count += 1;
        ranges.extend((!range.is_empty()).then_some(range));
    }
    if ranges.is_empty() && count > 0 && size_bytes > 0 {
        return Err(Refusal::outside(size_bytes));
    }
    let all_bytes =
        ranges.iter().fold(0, |sum: u64, range| sum.saturating_add(range.end - range.start));
    Ok(if all_bytes > size_bytes || count > RANGES_MAX { Vec::new() } else { ranges })
}

/// The ranges that a request gets; none means all of the content.
pub fn wanted(
    asked: &Asked<'_>,
    reply: &Reply,
    size_bytes: u64,
) -> Result<Vec<Range<u64>>, Refusal> {
    asked
        .header(RANGE)
        .filter(|_| reply.allows_range(asked))
        .map_or(Ok(Vec::new()), |it| parse(it, size_bytes))
}

/// Sends the ranges, or all of the content with `status`.
pub async fn send(
    mut reply: Reply,
    status: StatusCode,
    (content, media_type): (Content, &str),
    ranges: &[Range<u64>],
) -> Result<Response, Refusal> {
    let size_bytes = content.size_bytes();
    let described =
        |range: &Range<u64>| format!("bytes {}-{}/{size_bytes}", range.start, range.end - 1);
    reply.set(CONTENT_TYPE, media_type);
    if status == StatusCode::OK {
        reply.set_static(ACCEPT_RANGES, "bytes");
    }
    let parts: VecDeque<Part> = match ranges {
        [] => [content.part(&(0..size_bytes))].into(),
        [range] => {
            reply.set(CONTENT_RANGE, &described(range));
            [content.part(range)].into()
        }
        several => {
            let boundary = boundary_of(&content);
            reply.set(CONTENT_TYPE, &format!("multipart/byteranges; boundary={boundary}"));
            let mut parts = VecDeque::new();
            for range in several {
                let mut head = if parts.is_empty() { String::new() } else { "\r\n".to_owned() };
                let _ = write!(head, "--{boundary}\r\nContent-Range: {}\r\n", described(range));
                let _ = write!(head, "Content-Type: {media_type}\r\n\r\n");
                parts.extend([Part::text(head), content.part(range)]);
            }
            parts.push_back(Part::text(format!("\r\n--{boundary}--\r\n")));
            parts
        }
    };
    let len_bytes = parts.iter().fold(0, |sum: u64, part| sum.saturating_add(part.len_bytes()));
    reply.set(CONTENT_LENGTH, &len_bytes.to_string());
    let body = content.body(parts).await?;
    Ok(reply.send(if ranges.is_empty() { status } else { StatusCode::PARTIAL_CONTENT }, body))
}

/// Content can't contain its own hash.
fn boundary_of(content: &Content) -> String {
    let digest = match content {
        Content::Bytes(bytes) => sha2_256(bytes),
        Content::Block { cid, .. } | Content::File { cid, .. } => sha2_256(&cid.to_bytes()),
    };
    data_encoding::HEXLOWER.encode(&digest[..24])
}

enum Part {
    Span(Span),
    File(Cid, Range<u64>),
}

impl Part {
    fn text(text: String) -> Self {
        Self::Span(Span::Held(text.into()))
    }

    fn len_bytes(&self) -> u64 {
        match self {
            Self::Span(span) => span.len() as u64,
            Self::File(_, range) => range.end - range.start,
        }
    }
}

struct Parts {
    source: Source,
    parts: VecDeque<Part>,
    /// The first part, if it is a file's and has begun.
    reading: Option<FileBytes>,
}

impl Pieces for Parts {
    async fn next(&mut self) -> Result<Option<Bytes>, Refusal> {
        while let Some(part) = self.parts.front_mut() {
            let piece = match part {
                Part::Span(span) => span.next(&self.source).await?,
                Part::File(cid, range) => {
                    let begin = || FileBytes::new(*cid, range.clone());
                    self.reading.get_or_insert_with(begin).next(&mut self.source).await?
                }
            };
            if piece.is_some() {
                return Ok(piece);
            }
            self.parts.pop_front();
            (self.reading, self.source.ahead) = (None, None);
        }
        Ok(None)
    }
}
