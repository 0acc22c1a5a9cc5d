//! `files/*`: the mutable file system. Every change is durable when it returns, whatever `flush` says.

use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use ipfs_kit_content::cid::Hash;
use ipfs_kit_http::parts::Upload;
use ipfs_kit_interface::{self as api, ByteRange, Failure};
use ipfs_kit_model::error_code::{Code, Reason};
use ipfs_kit_model::ops::{
    self, FileStat, FilesChcidRequest, FilesChmodRequest, FilesCpRequest, FilesMkdirRequest,
    FilesMvRequest, FilesPathRequest, FilesRmRequest, FilesTouchRequest, FilesWriteOptions,
};
use ipfs_kit_model::pin::ContentKind;
use serde_json::{Value, json};

use super::{claims, read, store};
use crate::call::Call;
use crate::error::{Error, failed};
use crate::formats;
use crate::paths::{clean, unescaped};
use crate::reply::{Outcome, Reply, TEXT};

/// An absolute path without `.` and `..`. A slash at the end is kept, because it means "into this directory".
pub(super) fn checked_path(path: &str) -> Result<String, Error> {
    if path.is_empty() {
        return Err(failed("paths must not be empty"));
    }
    if !path.starts_with('/') {
        return Err(failed("paths must start with a leading slash"));
    }
    let names = clean(path);
    let end = if path.ends_with('/') && !names.is_empty() { "/" } else { "" };
    Ok(format!("/{}{end}", names.join("/")))
}

/// Whether an operation's message ends in this way. Codes do not tell all of Kubo's cases apart.
fn says(error: &Error, end: &str) -> bool {
    matches!(error, Error::Node(failure) if failure.message.ends_with(end))
}

/// Kubo's text for the failures that its commands share.
pub(super) fn in_kubo_words(error: Error) -> Error {
    let is_missing_block =
        matches!(&error, Error::Node(it) if it.reason == Some(Reason::MissingBlock));
    if says(&error, " is not a directory") || is_missing_block {
        error
    } else if error.is(Code::NotFound) {
        failed("file does not exist")
    } else if says(&error, " already exists") {
        failed("directory already has entry by that name")
    } else {
        error
    }
}

/// The same for a command that needs a file at `path`.
fn of_file(error: Error, path: &str) -> Error {
    match says(&error, " is a directory") || error.is(Code::NotAFile) {
        true => failed(format!("{path} was not a file")),
        false => in_kubo_words(error),
    }
}

pub(super) fn cid_version(call: &Call) -> Result<Option<u8>, Error> {
    match call.int("cid-version") {
        None => Ok(call.import.cid_version),
        Some(version @ 0..=1) => Ok(Some(version as u8)),
        Some(version) => Err(failed(format!("unknown CID version: {version}"))),
    }
}

pub(super) fn hash(call: &Call) -> Result<Option<String>, Error> {
    match call.text("hash").filter(|name| !name.is_empty()).map(str::to_ascii_lowercase) {
        Some(name) if Hash::from_name(&name).is_none() => {
            Err(failed(format!("unrecognized hash function: {name:?}")))
        }
        name => Ok(name.or_else(|| call.import.hash.clone())),
    }
}

pub(super) fn nanoseconds(call: &Call) -> Result<Option<u32>, Error> {
    match call.int("mtime-nsecs") {
        None | Some(0) => Ok(None),
        Some(count @ 1..=999_999_999) => Ok(Some(count as u32)),
        Some(_) => Err(failed("mtime nanoseconds must be in range [1, 999999999]")),
    }
}

async fn stat_of(call: &Call, path: &str) -> Result<FileStat, Error> {
    let found =
        api::run::<ops::FilesStat>(call.node(), FilesPathRequest { path: path.to_owned() }).await;
    found.map_err(|it| below_file(&it, path, false).unwrap_or_else(|| in_kubo_words(it.into())))
}

/// The first argument, or the root if there is none.
fn path_or_root(call: &Call) -> Result<String, Error> {
    checked_path(call.arguments.first().map_or("/", String::as_str))
}

pub(crate) async fn stat(call: Call) -> Outcome {
    let has_format =
        call.text("format").is_some_and(|format| !format.starts_with("<hash>\nSize: <size>\n"));
    if [call.flag("hash"), call.flag("size"), has_format].iter().filter(|it| **it).count() > 1 {
        return Err(failed(
            "invalid parameters: format was set by multiple options. Only one format option is allowed",
        ));
    }
    let entry = stat_of(&call, &checked_path(call.argument(0))?).await?;
    let kind = if entry.kind == ContentKind::Directory { "directory" } else { "file" };
    let mut value = json!({
        "Hash": call.cid_text(&entry.cid),
        "Size": entry.size_bytes,
        "CumulativeSize": entry.dag_size_bytes,
        "Blocks": entry.links,
        "Type": kind,
    });
    let mode = match formats::go_mode(entry.mode, entry.kind) {
        0 if entry.kind == ContentKind::Symlink => formats::GO_SYMLINK | 0o777,
        mode => mode,
    };
    if mode != 0 {
        value["Mode"] = json!(format!("{mode:04o}"));
    }
    if let Some(seconds) = entry.mtime_s.filter(|seconds| *seconds != 0) {
        value["Mtime"] = json!(seconds);
    }
    if let Some(nanoseconds) = entry.mtime_ns.filter(|count| *count != 0) {
        value["MtimeNsecs"] = json!(nanoseconds);
    }
    if call.flag("with-local") {
        let (is_complete, stored_bytes) = store::stored_part(&call, entry.cid.to_cid()).await?;
        value["WithLocality"] = json!(true);
        value["Local"] = json!(is_complete);
        value["SizeLocal"] = json!(stored_bytes);
    }
    Ok(Reply::Value(value))
}

pub(crate) async fn ls(call: Call) -> Outcome {
    let (path, is_long) = (path_or_root(&call)?, call.flag("long"));
    let line = |name: &str, kind: ContentKind, size_bytes: u64, hash: String| match is_long {
        true => {
            let kind = u8::from(kind == ContentKind::Directory);
            json!({ "Name": name, "Type": kind, "Size": size_bytes, "Hash": hash })
        }
        false => json!({ "Name": name, "Type": 0, "Size": 0, "Hash": "" }),
    };
    let found = stat_of(&call, &path).await?;
    let mut entries = Vec::new();
    if found.kind == ContentKind::Directory {
        // By CID, so that it is the directory that was just found.
        let mut listed = call.node().list(found.cid.to_string(), !is_long);
        while let Some(entry) = listed.try_next().await? {
            let (cid, entry) = read::described(&call, entry, is_long).await?;
            let size_bytes = entry.size_bytes.unwrap_or(0);
            entries.push(line(
                &unescaped(&entry.name),
                entry.kind,
                size_bytes,
                call.cid_text(&cid),
            ));
        }
    } else {
        let name = path.rsplit('/').next().unwrap_or_default();
        entries.push(line(name, found.kind, found.size_bytes, call.cid_text(&found.cid)));
    }
    let entries = if entries.is_empty() { Value::Null } else { Value::Array(entries) };
    Ok(Reply::Value(json!({ "Entries": entries })))
}

pub(crate) async fn read(call: Call) -> Outcome {
    let path = checked_path(call.argument(0))?;
    let offset: u64 = call.number("offset", "cannot specify negative offset")?.unwrap_or(0);
    let length: Option<u64> = call.number("count", "cannot specify negative 'count'")?;
    let opened =
        api::open::<ops::FilesRead>(call.node(), (path.clone(), ByteRange { offset, length }))
            .await;
    let file = opened.map_err(|failure| match failure.code == Code::NotFound {
        true => failed(format!("{path}: {}", in_kubo_words(failure.into()))),
        false => of_file(failure.into(), &path),
    })?;
    if offset > file.size_bytes {
        return Err(failed(format!(
            "offset was past end of file ({offset} > {})",
            file.size_bytes
        )));
    }
    Ok(Reply::stream(file.bytes, TEXT))
}

pub(crate) async fn write(call: Call) -> Outcome {
    let path = checked_path(call.argument(0))?;
    let options = FilesWriteOptions {
        path: path.clone(),
        offset: call.number("offset", "cannot have negative write offset")?.unwrap_or(0),
        count: call.number("count", "cannot have negative byte count")?,
        create: call.flag("create"),
        parents: call.flag("parents"),
        truncate: call.flag("truncate"),
        raw_leaves: call.choice("raw-leaves").or(call.import.raw_leaves),
        cid_version: cid_version(&call)?,
        hash: hash(&call)?,
    };
    let mut upload = call.upload()?;
    upload.first_file().await?;
    let content = stream::try_unfold(upload, next_content).boxed();
    let written = api::open::<ops::FilesWrite>(call.node(), (options, content)).await;
    written.map_err(|failure| {
        below_file(&failure, &path, call.flag("parents"))
            .unwrap_or_else(|| of_file(failure.into(), &path))
    })?;
    Ok(Reply::Empty)
}

/// Kubo's text if a write failed because `path` continues below a file.
fn below_file(failure: &Failure, path: &str, parents: bool) -> Option<Error> {
    let file = failure.message.strip_suffix(" is not a directory")?;
    let depth = file.matches('/').count();
    let names: Vec<&str> = path.split('/').filter(|name| !name.is_empty()).collect();
    let accessed = names.get(..=depth)?;
    Some(failed(if !parents {
        format!("cannot access {}: Not a directory", accessed.join("/"))
    } else if accessed.len() == names.len() {
        "file already exists".to_owned()
    } else {
        // Kubo names the directory that contains the file.
        format!("{} was not a directory", names.get(..depth.checked_sub(1)?)?.join("/"))
    }))
}

async fn next_content(mut upload: Upload) -> Result<Option<(Bytes, Upload)>, Failure> {
    let Some(data) = upload.data().await? else {
        upload.finish().await?;
        return Ok(None);
    };
    Ok(Some((data, upload)))
}

pub(crate) async fn mkdir(call: Call) -> Outcome {
    let request = FilesMkdirRequest {
        path: checked_path(call.argument(0))?,
        parents: call.flag("parents"),
        cid_version: cid_version(&call)?,
        hash: hash(&call)?,
    };
    match call.run::<ops::FilesMkdir>(request).await {
        Ok(_) => Ok(Reply::Empty),
        Err(error) if says(&error, " already exists") && call.argument(0) == "/" => {
            Err(failed("cannot create directory '/': Already exists"))
        }
        Err(error) if says(&error, " already exists") => Err(failed("file already exists")),
        Err(error) => Err(in_kubo_words(error)),
    }
}

pub(crate) async fn cp(call: Call) -> Outcome {
    let from = checked_path(call.argument(0))?.trim_end_matches('/').to_owned();
    let mut to = checked_path(call.argument(1))?;
    if to.ends_with('/') {
        to.push_str(from.rsplit('/').next().unwrap_or_default());
    }
    let from = if from.is_empty() { "/".to_owned() } else { from };
    if from.starts_with("/ipfs/") {
        let root = call.resolve_text(&from).await;
        let root =
            root.map_err(|error| failed(format!("cp: cannot get node from path {from}: {error}")))?;
        claims::prepare(&call, &root, false).await?;
    }
    let (parents, force) = (call.flag("parents"), call.flag("force"));
    let request = FilesCpRequest {
        from: from.clone(),
        to: to.clone(),
        parents,
        force,
        ..FilesCpRequest::default()
    };
    let Err(error) = call.run::<ops::FilesCp>(request).await else { return Ok(Reply::Empty) };
    Err(failed(if error.is(Code::NotUnixfs) {
        "cp: source must be a valid UnixFS (dag-pb or raw codec)".to_owned()
    } else if says(&error, " is a directory") {
        format!("cp: cannot unlink existing file: not a file: {to}")
    } else if error.is(Code::NotFound) && stat_of(&call, &from).await.is_err() {
        format!("cp: cannot get node from path {from}: {}", in_kubo_words(error))
    } else {
        format!("cp: cannot put node in path {to}: {}", in_kubo_words(error))
    }))
}

pub(crate) async fn mv(call: Call) -> Outcome {
    let request = FilesMvRequest {
        from: checked_path(call.argument(0))?,
        to: checked_path(call.argument(1))?,
    };
    call.run::<ops::FilesMv>(request).await.map_err(in_kubo_words)?;
    Ok(Reply::Empty)
}

pub(crate) async fn rm(call: Call) -> Outcome {
    if !call.flag("flush") {
        return Err(failed(
            "files rm always flushes for safety. The --flush flag cannot be set to false for this command",
        ));
    }
    // Like Kubo, it goes on after a failure.
    let mut failures = Vec::new();
    for argument in &call.arguments {
        failures.extend(match checked_path(argument) {
            Ok(path) => rm_one(&call, &path).await.err().map(|error| format!("{path}: {error}")),
            Err(error) => Some(format!("{argument} is not a valid path: {error}")),
        });
    }
    Ok(match failures.is_empty() {
        true => Reply::values([]),
        false => Reply::Failures(failures, "can't remove some files"),
    })
}

async fn rm_one(call: &Call, path: &str) -> Result<(), Error> {
    if path == "/" {
        return Err(failed("cannot delete root"));
    }
    let (recursive, force) = (call.flag("recursive"), call.flag("force"));
    let request = FilesRmRequest { path: path.to_owned(), recursive, force, expected: None };
    match call.run::<ops::FilesRm>(request).await {
        Ok(_) => Ok(()),
        Err(error) if says(&error, " is a directory") => {
            Err(failed("path is a directory, use -r to remove directories"))
        }
        Err(error) => Err(in_kubo_words(error)),
    }
}

pub(crate) async fn flush(call: Call) -> Outcome {
    let request = FilesPathRequest { path: path_or_root(&call)? };
    let flushed = call.run::<ops::FilesFlush>(request).await.map_err(in_kubo_words)?;
    Ok(Reply::Value(json!({ "Cid": call.cid_text(&flushed.cid) })))
}

pub(crate) async fn chcid(call: Call) -> Outcome {
    let (cid_version, hash) = (cid_version(&call)?, hash(&call)?);
    let path = path_or_root(&call)?;
    if cid_version.is_none() && hash.is_none() {
        return Ok(Reply::Empty);
    }
    match call.run::<ops::FilesChcid>(FilesChcidRequest { path, cid_version, hash }).await {
        Ok(_) => Ok(Reply::Empty),
        Err(error) if says(&error, " is not a directory") => {
            Err(failed("can only update directories"))
        }
        Err(error) => Err(in_kubo_words(error)),
    }
}

pub(crate) async fn chmod(call: Call) -> Outcome {
    let mode = u32::from_str_radix(call.argument(0), 8);
    let mode = mode
        .map_err(|_| failed(format!("invalid mode {:?}: not an octal number", call.argument(0))))?;
    let request =
        FilesChmodRequest { path: checked_path(call.argument(1))?, mode: formats::unix_mode(mode) };
    call.run::<ops::FilesChmod>(request).await.map_err(in_kubo_words)?;
    Ok(Reply::Empty)
}

pub(crate) async fn touch(call: Call) -> Outcome {
    let mtime_s = call.int("mtime").filter(|seconds| *seconds != 0);
    let mtime_ns = nanoseconds(&call)?.filter(|_| mtime_s.is_some());
    let request = FilesTouchRequest { path: checked_path(call.argument(0))?, mtime_s, mtime_ns };
    call.run::<ops::FilesTouch>(request).await.map_err(in_kubo_words)?;
    Ok(Reply::Empty)
}
