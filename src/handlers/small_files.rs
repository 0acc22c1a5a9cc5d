//! Files that the node itself stores and reads whole: logs, modules, the lists of tasks, and the index.

use std::sync::Arc;

use bytes::Bytes;
use futures_util::{TryFutureExt, TryStreamExt};
use ipfs_kit_actors::api::{
    AddEvent, AddOptions, Attributes, ByteRange, Failure, ImportError, ImportSink, ImportSource,
    OpenFile,
};
use ipfs_kit_actors::ports::{WorkLane, work};
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::limits;
use tokio::sync::mpsc;

use crate::adding::add;
use crate::content::open_file;
use crate::private::may_read;
use crate::refusals::stopping;
use crate::{Caller, Context, Privacy, failure};

/// Lists that are kept in memory.
const LISTS_MAX: usize = 4;

/// Two around each text of a list, and some within.
const QUOTES_MAX: usize = 8 * limits::TASK_ITEMS_MAX as usize;

/// One file to import.
pub(crate) struct OneFile {
    /// Its name in a folder of its own; empty: it is the root itself.
    pub name: &'static str,
    pub bytes: Bytes,
}

impl ImportSource for OneFile {
    fn drive(self: Box<Self>, sink: &mut dyn ImportSink) -> Result<(), ImportError> {
        if !self.name.is_empty() {
            sink.directory(&[], Attributes::default())?;
        }
        sink.file(self.name.as_bytes(), Attributes::default(), &mut &self.bytes[..])
    }
}

/// A folder of files to import, by their paths. Those of one subdirectory stand together.
pub(crate) struct Folder(pub Vec<(String, Bytes)>);

impl ImportSource for Folder {
    fn drive(self: Box<Self>, sink: &mut dyn ImportSink) -> Result<(), ImportError> {
        sink.directory(&[], Attributes::default())?;
        let mut open = "";
        for (path, bytes) in &self.0 {
            if let Some((directory, _)) = path.split_once('/').filter(|(it, _)| *it != open) {
                sink.directory(directory.as_bytes(), Attributes::default())?;
                open = directory;
            }
            sink.file(path.as_bytes(), Attributes::default(), &mut &bytes[..])?;
        }
        Ok(())
    }
}

/// The bytes of a range that is known to be small.
pub(crate) async fn bytes_of(file: OpenFile) -> Result<Bytes, Failure> {
    Ok(file.bytes.try_collect::<Vec<Bytes>>().await?.concat().into())
}

/// What comes of an add whose progress nobody watches.
pub(crate) async fn unwatched<F: Future>(
    add: impl FnOnce(mpsc::Sender<AddEvent>) -> F,
) -> F::Output {
    let (events, mut told) = mpsc::channel(8);
    let listen = async move { while told.recv().await.is_some() {} };
    futures_util::future::join(add(events), listen).await.0
}

/// Adds something that the node has made.
pub(crate) async fn store(
    ctx: &Context,
    source: Box<dyn ImportSource>,
    options: AddOptions,
    caller: Caller,
) -> Result<Cid, Failure> {
    Ok(unwatched(|events| add(ctx, source, options, events, caller)).await?.root)
}

/// A whole file of at most so many bytes.
pub(crate) async fn read_small(
    ctx: &Context,
    path: &str,
    max: usize,
    caller: Caller,
) -> Result<(Cid, Bytes), Failure> {
    let file = open_file(ctx, path, ByteRange::default(), caller).await?;
    if file.size_bytes > max as u64 {
        return Err(failure(Code::TooLarge, format!("{path} has more than {max} bytes")));
    }
    // Not joined at the end, which would hold a large segment of the index twice.
    let (mut pieces, mut bytes) = (file.bytes, Vec::with_capacity(file.size_bytes as usize));
    while let Some(piece) = pieces.try_next().await? {
        bytes.extend_from_slice(&piece);
    }
    Ok((file.cid, bytes.into()))
}

/// A fan-out's list or manifest, which is read once for all items that start here.
pub(crate) async fn cached_list(
    ctx: &Context,
    cid: &Cid,
    caller: Caller,
) -> Result<Arc<[String]>, Failure> {
    // All users share the cache, so its keys say who may read a list.
    let audience = cid.audience().filter(|audience| may_read(ctx, caller, *audience));
    let privacy = audience.map_or(Privacy::Public, Privacy::Within);
    let (cid, caller) = (&cid.for_audience(audience), Caller { privacy, ..caller });
    let list = ctx.lists.write(|lists| {
        let known = lists.iter().position(|(of, _)| of == cid).and_then(|at| lists.remove(at));
        let list = known.map(|(_, list)| list).unwrap_or_default();
        lists.truncate(LISTS_MAX - 1);
        lists.push_front((cid.clone(), Arc::clone(&list)));
        list
    });
    let load = || load_list(ctx, cid, limits::TASK_MANIFEST_BYTES_MAX, caller).map_ok(Arc::from);
    list.get_or_try_init(load).await.cloned()
}

/// A file of at most so many bytes with a JSON list of texts.
pub async fn load_list(
    ctx: &Context,
    cid: &Cid,
    max: usize,
    caller: Caller,
) -> Result<Vec<String>, Failure> {
    let (_, bytes) = read_small(ctx, &cid.to_string(), max, caller).await?;
    let parse = move || {
        // Very many short texts would take many times their bytes.
        if bytes.iter().filter(|byte| **byte == b'"').count() > QUOTES_MAX {
            return Err("it is too long".to_owned());
        }
        serde_json::from_slice(&bytes).map_err(|error| error.to_string())
    };
    let parsed = work(&*ctx.executor, WorkLane::Bulk, parse).await.map_err(|_| stopping())?;
    parsed
        .map_err(|reason| failure(Code::Usage, format!("{cid} is not a list of strings: {reason}")))
}
