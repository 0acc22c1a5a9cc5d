//! Single blocks as they are stored: raw, or with the type of their JSON or CBOR codec. Nothing is converted.

use axum::body::Body;
use axum::http::StatusCode;
use axum::http::header::X_CONTENT_TYPE_OPTIONS;
use axum::response::Response;
use ipfs_kit_content::cid::{Cid, Codec};
use ipfs_kit_content::ipld;
use ipfs_kit_content::read::Terminal;

use crate::asked::Asked;
use crate::escape::html;
use crate::format::Format;
use crate::page;
use crate::ranges::{self, Content};
use crate::refusal::Refusal;
use crate::reply::{Reply, redirect};
use crate::source::Source;

const JSON: u64 = 0x0200;
const CBOR: u64 = 0x51;

/// The format that a block is in already, if it is JSON or CBOR.
pub fn format_of(cid: &Cid) -> Option<Format> {
    match (Codec::of(cid), cid.codec()) {
        (Some(Codec::DagJson), _) => Some(Format::DagJson),
        (Some(Codec::DagCbor), _) => Some(Format::DagCbor),
        (_, JSON) => Some(Format::Json),
        (_, CBOR) => Some(Format::Cbor),
        _ => None,
    }
}

/// Sends bytes in a format; the reply has its entity tag already. `stem` begins the file name.
pub async fn send(
    asked: &Asked<'_>,
    mut reply: Reply,
    format: Format,
    stem: &str,
    content: Content,
) -> Result<Response, Refusal> {
    let extension = match format {
        Format::Json | Format::DagJson => "json",
        Format::Cbor | Format::DagCbor => "cbor",
        Format::IpnsRecord => format.name(),
        Format::Raw | Format::Car | Format::Tar => "bin",
    };
    let kind = if extension == "json" && !asked.wants_download() { "inline" } else { "attachment" };
    reply.typed(asked, format.media_type(), kind, &format!("{stem}.{extension}"));
    if reply.is_known(asked)? {
        return Ok(reply.not_modified());
    }
    let ranges = ranges::wanted(asked, &reply, content.size_bytes())?;
    ranges::send(reply, StatusCode::OK, (content, format.media_type()), &ranges).await
}

/// Sends the last block of a path in the wanted format, or in its own.
pub async fn send_typed(
    asked: &Asked<'_>,
    mut reply: Reply,
    source: Source,
    wanted: Option<Format>,
    end: Terminal,
) -> Result<Response, Refusal> {
    let cid = end.cid;
    if end.is_inside && wanted != Some(Format::Raw) {
        let message =
            format!("the path ends inside block {cid}; request the block, or a link in it");
        return Err(Refusal::new(StatusCode::NOT_IMPLEMENTED, message));
    }
    let format = match (wanted, format_of(&cid)) {
        (None, Some(Format::DagJson | Format::DagCbor))
            if asked.accepts_html() && !asked.wants_download() =>
        {
            return show(asked, reply, &end);
        }
        (None, Some(own)) => own,
        (Some(wanted), own) if Some(wanted) == own => wanted,
        (Some(wanted @ Format::Raw), _)
        | (Some(wanted @ Format::Json), Some(Format::DagJson))
        | (Some(wanted @ Format::Cbor), Some(Format::DagCbor)) => wanted,
        _ => {
            let message = format!(
                "{cid} has codec {:#x} and is not converted; request format=raw",
                cid.codec()
            );
            return Err(Refusal::new(StatusCode::NOT_ACCEPTABLE, message));
        }
    };
    reply.cacheable(format!("\"{cid}.{}\"", format.name()));
    let content = Content::Block { source: Box::new(source), cid, block: end.block };
    send(asked, reply, format, &cid.to_string(), content).await
}

/// A page for a person who opens a dag-json or dag-cbor block in a browser.
fn show(asked: &Asked<'_>, mut reply: Reply, end: &Terminal) -> Result<Response, Refusal> {
    if let Some(url) = asked.url_with_slash() {
        return Ok(redirect(StatusCode::MOVED_PERMANENTLY, &url));
    }
    let cid = end.cid;
    reply.set(X_CONTENT_TYPE_OPTIONS, "nosniff");
    reply.tag(format!("\"DagIndex-{}_CID-{cid}\"", page::VERSION));
    if reply.is_known(asked)? {
        return Ok(reply.not_modified());
    }
    let codec = Codec::of(&cid).unwrap_or(Codec::DagCbor);
    let value =
        ipld::decode(codec, &end.block).and_then(|value| ipld::encode(Codec::DagJson, &value));
    let shown = value
        .map_or_else(|reason| reason.to_string(), |json| String::from_utf8_lossy(&json).into());
    let text = format!(
        "{}<h1>{cid}</h1>\n<p>A {} block of {} bytes. Download <a href=\"?format=raw\">the block</a>, or \
         <a href=\"?format=car\">a CAR</a> with all that it links to.</p>\n<pre>{}</pre>\n{}",
        page::begin(&mut reply, &cid.to_string()),
        codec.name(),
        end.block.len(),
        html(&shown),
        page::END
    );
    Ok(reply.send(StatusCode::OK, Body::from(text)))
}
