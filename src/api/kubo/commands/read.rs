//! Reading UnixFS content by path: `cat`, `get`, `ls`, `refs` and `resolve`.

use std::io::{self, Write};
use std::sync::Arc;

use bytes::Bytes;
use cid::multibase::Base;
use flate2::Compression;
use flate2::write::GzEncoder;
use futures_util::{StreamExt, TryStreamExt, future, stream};
use ipfs_kit_client::pipe::pipe;
use ipfs_kit_client::tarball::DirectoryNames;
use ipfs_kit_content::cid::Codec;
use ipfs_kit_content::walk::Visited;
use ipfs_kit_http::tar_writer;
use ipfs_kit_interface::{self as api, ByteRange, Items, OpenFile};
use ipfs_kit_model::error_code::Code;
use ipfs_kit_model::id::Cid;
use ipfs_kit_model::ops::{self, ContentInfo, PathRequest, RefsOptions};
use ipfs_kit_model::pin::ContentKind;
use serde_json::{Value, json};

use crate::call::Call;
use crate::error::{Error, failed};
use crate::formats::{self, CidStyle};
use crate::paths::{ContentPath, unescaped};
use crate::reply::{self, Chunks, Lines, Outcome, Reply, TEXT};

async fn stat(call: &Call, path: &ContentPath) -> Result<ContentInfo, Error> {
    match call.run::<ops::ContentStat>(PathRequest { path: call.unixfs_path(path).await? }).await {
        Ok(info) => Ok(info),
        Err(error) => Err(call.explain(path, error).await),
    }
}

async fn open(call: &Call, path: &ContentPath, range: ByteRange) -> Result<OpenFile, Error> {
    let failure = match call.node().cat(call.unixfs_path(path).await?, range).await {
        Ok(file) => return Ok(file),
        Err(failure) => failure,
    };
    if failure.code != Code::NotAFile {
        return Err(call.explain(path, failure.into()).await);
    }
    Err(failed(match stat(call, path).await?.kind {
        ContentKind::Directory => "this dag node is a directory",
        _ => "operation not supported",
    }))
}

pub(crate) async fn cat(call: Call) -> Outcome {
    let mut offset: u64 = call.number("offset", "cannot specify negative offset")?.unwrap_or(0);
    let mut length: Option<u64> = call.number("length", "cannot specify negative length")?;
    // The range applies to the files as if they were one.
    let (mut first, mut others) = (None, Vec::new());
    let mut total_bytes = 0u64;
    for text in &call.arguments {
        if length == Some(0) {
            break;
        }
        let path = ContentPath::parse(text)?;
        let range = ByteRange { offset, length };
        let file = open(&call, &path, range).await?;
        let taken_bytes = file.size_bytes.saturating_sub(offset).min(length.unwrap_or(u64::MAX));
        offset = offset.saturating_sub(file.size_bytes);
        length = length.map(|length| length - taken_bytes);
        total_bytes = total_bytes.saturating_add(taken_bytes);
        // An open file holds a block, so all but the first are opened again when their turn comes.
        match first {
            None => first = Some(file.bytes),
            // The name may have another target by then.
            Some(_) if path.namespace == "ipns" => others.push((file.cid.to_string(), range)),
            Some(_) => others.push((call.unixfs_path(&path).await?, range)),
        }
    }
    let node = call.node;
    let others = stream::iter(others).then(move |(path, range)| node.cat(path, range));
    let others = others.map_ok(|file| file.bytes).try_flatten();
    let chunks = stream::iter(first).flatten().chain(others).map_err(Error::Node).boxed();
    Ok(Reply::Bytes { chunks, media_type: TEXT, length_bytes: Some(total_bytes) })
}

pub(crate) async fn get(call: Call) -> Outcome {
    let level = match (call.flag("compress"), call.int("compression-level")) {
        (false, _) => None,
        (true, None) => Some(Compression::default()),
        (true, Some(level @ 1..=9)) => Some(Compression::new(level as u32)),
        (true, Some(_)) => return Err(failed("compression level must be between 1 and 9")),
    };
    let path = ContentPath::parse(call.argument(0))?;
    let root = stat(&call, &path).await?;
    let chunks = if level.is_none() || call.flag("archive") {
        tar(&call, &path, call.unixfs_path(&path).await?)
    } else if root.kind == ContentKind::File {
        open(&call, &path, ByteRange::default()).await?.bytes.map_err(Error::Node).boxed()
    } else {
        return Err(failed("file is not regular"));
    };
    let length_bytes = root.size_bytes.or(root.dag_size_bytes);
    Ok(match level {
        Some(level) => Reply::Bytes {
            chunks: gzip(chunks, level),
            media_type: "application/gzip",
            length_bytes,
        },
        None => Reply::Bytes { chunks, media_type: "application/x-tar", length_bytes },
    })
}

fn tar(call: &Call, path: &ContentPath, resolved: String) -> Chunks {
    let root_name = path.names.last().unwrap_or(&path.root).clone().into_bytes();
    let (node, entries) = (Arc::clone(&call.node), call.node().walk(resolved));
    let (sender, receiver) = pipe();
    let writing = async move {
        let left_out =
            tar_writer::write(&*node, entries, Some(root_name), DirectoryNames::Plain, &sender)
                .await?;
        if left_out.is_empty() { Ok(()) } else { Err(Error::Node(left_out.to_failure())) }
    };
    // The pipe's only error is that the writer has gone, whose result says why.
    reply::driven(writing, receiver.into_stream().filter_map(|chunk| future::ready(chunk.ok())))
}

fn gzip(chunks: Chunks, level: Compression) -> Chunks {
    let encoder = GzEncoder::new(Vec::new(), level);
    stream::try_unfold(Some((chunks, encoder)), gzip_next).boxed()
}

type Gzipping = Option<(Chunks, GzEncoder<Vec<u8>>)>;

async fn gzip_next(state: Gzipping) -> Result<Option<(Bytes, Gzipping)>, Error> {
    let broken = |error: io::Error| failed(format!("cannot compress: {error}"));
    let Some((mut chunks, mut encoder)) = state else { return Ok(None) };
    let Some(chunk) = chunks.try_next().await? else {
        return Ok(Some((encoder.finish().map_err(broken)?.into(), None)));
    };
    encoder.write_all(&chunk).map_err(broken)?;
    let compressed = std::mem::take(encoder.get_mut());
    Ok(Some((compressed.into(), Some((chunks, encoder)))))
}

pub(crate) async fn ls(call: Call) -> Outcome {
    let streams = call.flag("stream");
    // Without `stream` the response is one value, which is written path by path.
    let reply = Reply::lines(|out| async move {
        for (index, text) in call.arguments.iter().enumerate() {
            let links = ls_one(&call, text, &out).await?;
            if !streams {
                let before = if index == 0 { r#"{"Objects":["# } else { "," };
                let after = if index + 1 == call.arguments.len() { "]}\n" } else { "" };
                let part = format!("{before}{}{after}", json!({ "Hash": text, "Links": links }));
                // The queue's limit counts pieces, not bytes.
                for piece in part.as_bytes().chunks(4096) {
                    out.write(piece).await;
                }
            }
        }
        Ok(())
    });
    Ok(if streams { reply } else { reply.buffered() })
}

/// The links of one path, sorted by name; with `stream`, they are sent as they are found instead.
async fn ls_one(call: &Call, text: &str, out: &Lines) -> Result<Vec<Value>, Error> {
    let path = ContentPath::parse(text)?;
    let resolves = call.flag("resolve-type") || call.flag("size");
    let root = stat(call, &path).await?;
    let mut entries = match root.kind {
        ContentKind::Directory => call.node().list(call.unixfs_path(&path).await?, !resolves),
        _ => chunks_of(call, &path, root).await?,
    };
    let mut links = Vec::new();
    while let Some(entry) = entries.try_next().await? {
        let link = link_of(call, entry, resolves).await?;
        if call.flag("stream") {
            out.send(json!({ "Objects": [{ "Hash": text, "Links": [link] }] })).await;
        } else {
            links.push(link);
        }
    }
    links.sort_by(|a: &Value, b: &Value| a["Name"].as_str().cmp(&b["Name"].as_str()));
    Ok(links)
}

/// The children of a file, which Kubo lists like the entries of a directory.
async fn chunks_of(
    call: &Call,
    path: &ContentPath,
    file: ContentInfo,
) -> Result<Items<ContentInfo>, Error> {
    let options = RefsOptions { path: call.unixfs_path(path).await?, ..RefsOptions::default() };
    let links = api::open::<ops::Refs>(call.node(), options).await?;
    let unknown = ContentInfo {
        kind: ContentKind::Unknown,
        size_bytes: None,
        dag_size_bytes: None,
        mode: None,
        mtime_s: None,
        mtime_ns: None,
        ..file
    };
    Ok(links.map_ok(move |link| ContentInfo { cid: Some(link.cid), ..unknown.clone() }).boxed())
}

/// An entry's CID, and the entry with its type and size if `resolves` is set and it can have them.
pub(super) async fn described(
    call: &Call,
    entry: ContentInfo,
    resolves: bool,
) -> Result<(Cid, ContentInfo), Error> {
    let Some(cid) = entry.cid.clone() else {
        let problem = entry.problem.unwrap_or_default();
        return Err(failed(format!("the entry {} has an invalid CID: {problem}", entry.name)));
    };
    let is_unixfs = matches!(Codec::of(&cid.to_cid()), Some(Codec::DagPb | Codec::Raw));
    if !resolves || !is_unixfs || entry.kind != ContentKind::Unknown {
        return Ok((cid, entry));
    }
    // A listing gives up on entries that take long to fetch; Kubo waits for them.
    let info = stat(call, &ContentPath::parse(&cid.to_string())?).await?;
    Ok((cid, ContentInfo { name: entry.name, ..info }))
}

async fn link_of(call: &Call, entry: ContentInfo, resolves: bool) -> Result<Value, Error> {
    let (cid, entry) = described(call, entry, resolves).await?;
    let kind = match entry.kind {
        ContentKind::Unknown => 0,
        ContentKind::Directory => 1,
        ContentKind::File => 2,
        ContentKind::Symlink => 4,
    };
    let mode = entry.mode.as_deref().and_then(|mode| u32::from_str_radix(mode, 8).ok());
    let size_bytes = entry.size_bytes.or(entry.dag_size_bytes.filter(|_| cid.is_raw()));
    Ok(json!({
        "Name": unescaped(&entry.name),
        "Hash": call.cid_text(&cid),
        "Size": size_bytes.unwrap_or(0),
        "Type": kind,
        "Target": unescaped(entry.target.as_deref().unwrap_or_default()),
        "Mode": formats::go_mode(mode, entry.kind),
        "ModTime": formats::time(entry.mtime_s, entry.mtime_ns),
    }))
}

pub(crate) async fn refs(call: Call) -> Outcome {
    let format = match (call.flag("edges"), call.text("format").unwrap_or_default()) {
        (true, "<dst>") => "<src> -> <dst>".to_owned(),
        (true, _) => return Err(failed("using format argument with edges is not allowed")),
        (false, "") => "<dst>".to_owned(),
        (false, format) => format.to_owned(),
    };
    // A link's name can fill a block, and each placeholder copies it.
    if format.len() > 1024 || format.matches("<linkname>").count() > 4 {
        return Err(failed("a format has at most 1024 bytes and 4 <linkname> placeholders"));
    }
    let mut roots = Vec::new();
    for path in &call.arguments {
        roots.push(call.resolve_text(path).await?);
    }
    Ok(Reply::lines(|out| async move {
        // The node removes duplicates below one root only.
        let mut seen =
            (call.flag("unique") && roots.len() > 1).then_some(call.node().reader()?.new_visited());
        for root in &roots {
            if let Err(error) = refs_of(&call, root, &format, &mut seen, &out).await {
                out.send(json!({ "Ref": "", "Err": error.to_string() })).await;
            }
        }
        Ok(())
    }))
}

async fn refs_of(
    call: &Call,
    root: &Cid,
    format: &str,
    seen: &mut Option<Visited>,
    out: &Lines,
) -> Result<(), Error> {
    call.block(root).await?;
    let (recursive, unique) = (call.flag("recursive"), call.flag("unique"));
    let max_depth = call.int("max-depth").and_then(|depth| u32::try_from(depth).ok());
    let max_depth = max_depth.filter(|_| recursive);
    if max_depth == Some(0) {
        return Ok(());
    }
    let options = RefsOptions { path: root.to_string(), recursive, unique, max_depth };
    let mut links = api::open::<ops::Refs>(call.node(), options).await?;
    while let Some(link) = links.try_next().await? {
        if seen.as_mut().map_or(Ok(true), |seen| seen.insert(&link.cid.to_cid()))? {
            let text = format
                .replace("<src>", &call.cid_text(&link.from))
                .replace("<dst>", &call.cid_text(&link.cid))
                .replace("<linkname>", &link.name);
            out.send(json!({ "Ref": text, "Err": "" })).await;
        }
    }
    Ok(())
}

pub(crate) async fn resolve(call: Call) -> Outcome {
    let path = ContentPath::parse(call.argument(0))?;
    let is_name = path.namespace == "ipns";
    if is_name && !call.flag("recursive") {
        return Ok(Reply::Value(json!({ "Path": call.resolve_name(&path, false).await? })));
    }
    let (cid, names) = call.resolve(&path).await?;
    // Unless the caller chooses, the result is written like the root.
    let text = if is_name || call.text("cid-base").is_some() {
        call.cid_text(&cid)
    } else if path.root.starts_with("Qm") {
        CidStyle { base: Some(Base::Base58Btc), upgrades: false }.text(&cid)
    } else {
        let base = path.root.chars().next().and_then(|code| Base::from_code(code).ok());
        CidStyle { base, upgrades: true }.text(&cid)
    };
    let root = format!("/{}/{text}", if is_name { "ipfs" } else { path.namespace });
    let resolved = names.iter().fold(root, |path, name| path + "/" + name);
    Ok(Reply::Value(json!({ "Path": resolved })))
}
