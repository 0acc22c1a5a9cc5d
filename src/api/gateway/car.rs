//! CARs with the blocks of a path and of what it leads to, for clients that verify them.

use axum::http::StatusCode;
use axum::http::header::ACCEPT_RANGES;
use axum::response::Response;
use bytes::Bytes;
use ipfs_kit_content::car;
use ipfs_kit_content::cid::Cid;
use ipfs_kit_content::hash::sha2_256;
use ipfs_kit_content::read::{BlockRange, ByteSpan, Extent, Scope, Selection, Terminal};

use crate::asked::Asked;
use crate::format::{Format, Negotiated};
use crate::names::Target;
use crate::refusal::Refusal;
use crate::reply::{self, PIECE_BYTES, Pieces, Reply};
use crate::source::Source;
use crate::spans::Span;

/// What a request wants in its CAR.
#[derive(Clone, Copy, Debug)]
pub struct Wanted {
    scope: Scope,
    has_duplicates: bool,
}

fn span_of(text: &str) -> Option<ByteSpan> {
    let (from, to) = text.split_once(':')?;
    let span =
        ByteSpan { from: from.parse().ok()?, to: if to == "*" { -1 } else { to.parse().ok()? } };
    (span.from <= span.to || (span.from < 0) != (span.to < 0)).then_some(span)
}

impl Wanted {
    pub fn of(asked: &Asked<'_>, negotiated: &Negotiated<'_>) -> Result<Self, Refusal> {
        let one_of = |key: &str, allowed: &[&str]| match negotiated.parameter(asked, key) {
            Some(value) if !allowed.contains(&value) => Err(Refusal::bad_request(format!(
                "the CAR's {key} must be {}",
                allowed.join(" or ")
            ))),
            value => Ok(value),
        };
        one_of("version", &["1"])?;
        one_of("order", &["dfs", "unk"])?;
        let has_duplicates = one_of("dups", &["y", "n"])? == Some("y");
        let malformed =
            || Refusal::bad_request("entity-bytes must be FROM:TO or FROM:*, with FROM before TO");
        let span = asked
            .parameter("entity-bytes")
            .map(|text| span_of(text).ok_or_else(malformed))
            .transpose()?;
        let scope = match (asked.parameter("dag-scope"), span) {
            (Some("block"), _) => Scope::Block,
            (Some("entity"), _) | (None, Some(_)) => Scope::Entity(span.unwrap_or(ByteSpan::WHOLE)),
            (Some("all") | None, _) => Scope::All,
            _ => return Err(Refusal::bad_request("dag-scope must be block, entity or all")),
        };
        Ok(Self { scope, has_duplicates })
    }
}

struct Sections {
    source: Source,
    selection: Selection,
    /// Where the path ends and what is selected there, until it is reached.
    end: Option<(Cid, Wanted)>,
    /// What is written and not sent yet.
    small: Vec<u8>,
    /// A block that follows it, and is too large to be copied.
    large: Span,
}

pub async fn send(
    asked: &Asked<'_>,
    mut reply: Reply,
    source: Source,
    (target, end): (&Target, &Terminal),
    wanted: Wanted,
) -> Result<Response, Refusal> {
    let root = target.root;
    let digest = sha2_256(format!("{:?} {wanted:?}", target.names).as_bytes());
    reply.cacheable(format!("W/\"{root}.car.{}\"", data_encoding::HEXLOWER.encode(&digest[..8])));
    let last = target
        .names
        .last()
        .map(|name| format!("_{}", String::from_utf8_lossy(name)))
        .unwrap_or_default();
    let dups = if wanted.has_duplicates { 'y' } else { 'n' };
    let media_type = format!("{}; version=1; order=dfs; dups={dups}", Format::Car.media_type());
    reply.typed(asked, &media_type, "attachment", &format!("{root}{last}.car"));
    reply.set(ACCEPT_RANGES, "none");
    if reply.is_known(asked)? {
        return Ok(reply.not_modified());
    }
    let small = car::header(&[end.cid]).map_err(|error| Refusal::unusable(error.to_string()))?;
    let selection =
        Selection::new(end, wanted.scope, wanted.has_duplicates, source.reader.new_visited());
    let sections =
        Sections { source, selection, end: Some((end.cid, wanted)), small, large: Span::EMPTY };
    Ok(reply.send(StatusCode::OK, reply::stream(sections).await?))
}

impl Sections {
    /// Writes the next block of the selection, unless it is a duplicate.
    async fn write(&mut self, cid: Cid) -> Result<(), Refusal> {
        if let Some((_, wanted)) = self.end.take_if(|it| it.0 == cid) {
            self.source.read_ahead(cid, Extent::Selected(wanted.scope), !wanted.has_duplicates);
        }
        let whole = |len| BlockRange { cid, range: 0..len };
        let leaf = self.source.large_leaf(&cid);
        // A leaf has no links, so the selection does not need its bytes.
        let block = if leaf.is_some() { Bytes::new() } else { self.source.block(cid).await? };
        if self.selection.visit(&block)? {
            let len = leaf.unwrap_or(block.len());
            self.small.extend(car::section_head(&cid, len));
            match leaf {
                Some(_) => self.large = Span::Stored(whole(len)),
                None if len < PIECE_BYTES => self.small.extend_from_slice(&block),
                None => self.large = Span::of(&self.source, whole(len), block),
            }
        }
        Ok(())
    }
}

impl Pieces for Sections {
    async fn next(&mut self) -> Result<Option<Bytes>, Refusal> {
        if let Some(piece) = self.large.next(&self.source).await? {
            return Ok(Some(piece));
        }
        while self.small.len() < PIECE_BYTES && self.large.len() == 0 {
            let Some(cid) = self.selection.needed() else { break };
            self.write(cid).await?;
        }
        self.source.last = None;
        Ok((!self.small.is_empty()).then(|| std::mem::take(&mut self.small).into()))
    }
}
