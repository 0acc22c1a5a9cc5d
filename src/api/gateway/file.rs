//! Files and symbolic links.

use axum::http::StatusCode;
use axum::http::header::CONTENT_DISPOSITION;
use axum::response::Response;
use ipfs_kit_content::cid::Codec;
use ipfs_kit_content::read::Resolved;
use ipfs_kit_interface::Reach;

use crate::asked::Asked;
use crate::escape;
use crate::media_type::{self, SNIFFED_BYTES, UNKNOWN};
use crate::ranges::{self, Content};
use crate::refusal::Refusal;
use crate::reply::Reply;
use crate::source::Source;

/// The bytes of what a source's path has led to.
pub fn content_of(source: Source, file: &Resolved) -> Content {
    match (&file.symlink_target, &source.last) {
        (Some(target), _) => Content::Bytes(target.clone()),
        (None, Some((_, block))) if Codec::of(&file.cid) == Some(Codec::Raw) => {
            Content::Block { block: block.clone(), source: Box::new(source), cid: file.cid }
        }
        _ => Content::File { source: Box::new(source), cid: file.cid, size_bytes: file.size_bytes },
    }
}

/// Sends a file that is called `name`; the reply has its entity tag already.
pub async fn send(
    asked: &Asked<'_>,
    mut reply: Reply,
    source: Source,
    file: &Resolved,
    name: &str,
) -> Result<Response, Refusal> {
    if reply.is_known(asked)? {
        return Ok(reply.not_modified());
    }
    let ranges = ranges::wanted(asked, &reply, file.size_bytes)?;
    let kind = if asked.wants_download() { "attachment" } else { "inline" };
    match asked.file_name() {
        Some(name) => reply.set(CONTENT_DISPOSITION, &escape::disposition(kind, name)),
        None if asked.wants_download() => reply.set(CONTENT_DISPOSITION, kind),
        None => {}
    }
    let media_type = match media_type::by_name(asked.file_name().unwrap_or(name)) {
        _ if file.symlink_target.is_some() => "inode/symlink".to_owned(),
        Some(media_type) => media_type,
        None => sniff(&source, file, ranges.first().is_none_or(|range| range.start == 0))
            .await
            .to_owned(),
    };
    ranges::send(reply, StatusCode::OK, (content_of(source, file), &media_type), &ranges).await
}

/// A range never fails for blocks outside of it, and waits for none.
async fn sniff(source: &Source, file: &Resolved, is_start_wanted: bool) -> &'static str {
    if let Some(known) = source.sniffed.get(&file.cid) {
        return known;
    }
    let source = Source {
        reach: if is_start_wanted { source.reach } else { Reach::Node },
        ..source.clone()
    };
    let Ok(start) = Box::pin(source.start_of(file.cid, SNIFFED_BYTES)).await else {
        return UNKNOWN;
    };
    let found = media_type::by_content(&start, file.size_bytes <= SNIFFED_BYTES);
    source.sniffed.put(file.cid, found);
    found
}
