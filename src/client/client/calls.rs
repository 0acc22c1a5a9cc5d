//! Every operation as one JSON request with one JSON answer, those among them whose own routes carry bytes or lines.

use std::fs::File;
use std::io::{Read, Write};
use std::path::{Path, PathBuf};
use std::pin::pin;

use futures_util::StreamExt;
use ipfs_kit_model::event::EventPage;
use ipfs_kit_model::ops::{
    self, AddOptions, ByteRange, CarImported, CidRequest, EventsFollowRequest, FilesChanged,
    Nothing, PathRequest, Put, PutOptions, RefsOptions, Schemas, TableFormat, TableOutput,
    TopicMessage, TopicRequest, VerifyLine,
};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::{Client, Download};
use crate::calls::{
    AddCall, AddReport, BackupCall, BlockPutCall, CALL_BYTES_MAX, CatCall, Content, DagPutCall,
    ExportCall, Exported, FilesWriteCall, GetCall, Got, ImportCall, RefList, SkippedCounts,
    TableCall, Verified, Written,
};
use crate::error::{Error, Unsent};
use crate::pipe::BlockingWriter;
use crate::staging::Staging;
use crate::walk::{Hidden, Preserve, Walk, WalkError};

/// Hears how many bytes there are so far.
type OnBytes = Box<dyn FnMut(u64) + Send>;

/// Most damaged blocks that are named.
const DAMAGED_MAX: usize = 1_000;
/// Most links in one answer.
const REFS_MAX: usize = 100_000;
/// Bytes that are read of a file at once.
const READ_LEN_BYTES: usize = 256 * 1024;

macro_rules! own_routes {
    ($($name:literal: $request:ty => $answer:ty = $run:path;)*) => {
        /// Operations that have routes of their own.
        #[cfg(test)]
        const NAMES: &[&str] = &[$($name),*];

        /// What an operation takes and answers when it is [called](Client::call).
        pub fn schemas(operation: &str) -> Option<Schemas> {
            match operation {
                $($name => Some(Schemas::of::<$request, $answer>()),)*
                _ => ops::schemas(operation),
            }
        }

        impl Client {
            /// Runs an operation by name, whatever it carries: see [`calls`](crate::calls) for the requests and answers of
            /// those that are no JSON by themselves.
            pub async fn call(&self, operation: &str, request: &Value) -> Result<Value, Error> {
                self.call_telling(operation, request, |_| {}).await
            }

            /// The same; where files are moved, `on_bytes` hears how many bytes there are so far.
            pub async fn call_telling(
                &self,
                operation: &str,
                request: &Value,
                on_bytes: impl FnMut(u64) + Send + 'static,
            ) -> Result<Value, Error> {
                let to = Call { client: self.clone(), on_bytes: Box::new(on_bytes) };
                match operation {
                    $($name => to.run($name, request, $run).await,)*
                    _ => self.call_unary(operation, request).await,
                }
            }
        }
    };
}

own_routes! {
    "add": AddCall => AddReport = add;
    "block.get": CidRequest => Content = block;
    "block.put": BlockPutCall => Put = put_block;
    "cat": CatCall => Content = cat;
    "cluster.backup": BackupCall => Written = back_up;
    "dag.export": ExportCall => Exported = export;
    "dag.get": PathRequest => Value = value;
    "dag.import": ImportCall => CarImported = import;
    "dag.put": DagPutCall => Put = put_value;
    "events.follow": EventsFollowRequest => EventPage = next_event;
    "files.read": CatCall => Content = read_file;
    "files.write": FilesWriteCall => FilesChanged = write_file;
    "get": GetCall => Got = get;
    "index.export": TableCall => Written = export_table;
    "pubsub.sub": TopicRequest => TopicMessage = next_message;
    "refs": RefsOptions => RefList = refs;
    "store.verify": Nothing => Verified = verify;
}

/// One call on its way.
struct Call {
    client: Client,
    on_bytes: OnBytes,
}

impl Call {
    /// Writes a download into the new file `to`; how many bytes it has.
    async fn keep(&mut self, mut download: Download, to: &Path) -> Result<u64, Error> {
        let mut file = Staging::file(to)?;
        let mut bytes = 0;
        while let Some(chunk) = download.next().await? {
            file.write(&chunk)?;
            bytes += chunk.len() as u64;
            (self.on_bytes)(bytes);
        }
        file.place()?;
        Ok(bytes)
    }

    /// Gives request and answer their types.
    async fn run<Q: DeserializeOwned, A: Serialize, R: Future<Output = Result<A, Error>>>(
        self,
        operation: &'static str,
        request: &Value,
        run: impl FnOnce(Self, Q) -> R,
    ) -> Result<Value, Error> {
        let request = Q::deserialize(request)
            .map_err(|error| Error::BadRequest { operation, problem: error.to_string() })?;
        let answer = run(self, request).await?;
        serde_json::to_value(answer).map_err(|error| Error::defect("write the response", error))
    }
}

async fn add(call: Call, request: AddCall) -> Result<AddReport, Error> {
    let AddCall { path, bytes, hidden, wrap, options } = request;
    match (path, bytes) {
        (Some(path), None) => add_path(call, path, hidden, wrap, options).await,
        (None, Some(bytes)) => {
            let added = call.client.add_bytes(&options, bytes.0).await?;
            Ok(AddReport { added, skipped: SkippedCounts::default() })
        }
        _ => Err(bad("add", "it takes either a path or bytes")),
    }
}

async fn add_path(
    mut call: Call,
    path: PathBuf,
    hidden: bool,
    wrap: bool,
    mut options: AddOptions,
) -> Result<AddReport, Error> {
    let hidden = if hidden { Hidden::Take } else { Hidden::Skip };
    let preserve = Preserve { mode: options.preserve_mode, mtime: options.preserve_mtime };
    let look = move || {
        let paths = [path];
        let walk = if wrap { Walk::wrapped(&paths, hidden) } else { Walk::new(&paths, hidden) }?;
        let walk = walk.preserving(preserve);
        // Says what can't be read before anything is sent.
        let skipped = SkippedCounts::from(&walk.survey()?);
        let name = walk.default_name();
        Ok::<_, WalkError>((walk, name, skipped))
    };
    let (walk, name, skipped) = apart(look).await??;
    if options.name.is_empty() {
        options.name = name;
    }
    let on_bytes = move |bytes| (call.on_bytes)(bytes);
    let added = call.client.add_walk(&options, walk, on_bytes, |_| {}).await?.0;
    Ok(AddReport { added, skipped })
}

async fn block(call: Call, request: CidRequest) -> Result<Content, Error> {
    Ok(call.client.block(&request.cid).await?.into())
}

async fn put_block(call: Call, request: BlockPutCall) -> Result<Put, Error> {
    call.client.put(request.bytes.0, &request.options).await
}

async fn cat(call: Call, request: CatCall) -> Result<Content, Error> {
    let range = ByteRange { offset: request.offset, length: request.length };
    let download = call.client.cat(&request.path, range).await?;
    Ok(bounded("cat", download).await?.into())
}

async fn read_file(call: Call, request: CatCall) -> Result<Content, Error> {
    let range = ByteRange { offset: request.offset, length: request.length };
    let download = call.client.read_file(&request.path, range).await?;
    Ok(bounded("files.read", download).await?.into())
}

async fn write_file(call: Call, request: FilesWriteCall) -> Result<FilesChanged, Error> {
    let FilesWriteCall { bytes, options } = request;
    let produce = move |writer: &mut BlockingWriter| Ok(writer.write_all(&bytes.0)?);
    call.client.write_file::<Error>(&options, produce).await
}

async fn refs(call: Call, request: RefsOptions) -> Result<RefList, Error> {
    let mut links = pin!(call.client.refs(&request).await?);
    let mut list = RefList::default();
    while let Some(link) = links.next().await {
        if list.items.len() == REFS_MAX {
            return Err(bad("refs", "a response is limited to 100,000 links: set max_depth"));
        }
        list.items.push(link?);
    }
    Ok(list)
}

async fn value(call: Call, request: PathRequest) -> Result<Value, Error> {
    let value = call.client.value(&request.path, "dag-json").await?;
    serde_json::from_slice(&value).map_err(|source| Error::Odd { source })
}

async fn put_value(call: Call, request: DagPutCall) -> Result<Put, Error> {
    let DagPutCall { value, codec, pin } = request;
    let options = PutOptions {
        input_codec: Some("dag-json".to_owned()),
        codec,
        pin,
        ..PutOptions::default()
    };
    call.client.put(value.to_string().into_bytes(), &options).await
}

async fn get(mut call: Call, request: GetCall) -> Result<Got, Error> {
    let GetCall { path, to } = request;
    let (unpacked, left_out) =
        call.client.get_to(&path, &to, |bytes| (call.on_bytes)(bytes)).await?;
    Ok(Got { to, unpacked, left_out })
}

async fn export(mut call: Call, request: ExportCall) -> Result<Exported, Error> {
    let ExportCall { cid, to } = request;
    let car = call.client.export_car(&cid).await?;
    let bytes = call.keep(car, &to).await?;
    Ok(Exported { cid, to, bytes })
}

async fn back_up(mut call: Call, request: BackupCall) -> Result<Written, Error> {
    let to = request.to;
    let backup = call.client.backup().await?;
    let bytes = call.keep(backup, &to).await?;
    Ok(Written { to, bytes })
}

async fn export_table(mut call: Call, request: TableCall) -> Result<Written, Error> {
    let TableCall { table, query, format, exact, to } = request;
    let format = format.or_else(|| TableFormat::of_file(&to)).unwrap_or_default();
    let rows = call.client.table(table, &query, TableOutput { format, exact }).await?;
    Ok(Written { bytes: call.keep(rows, &to).await?, to })
}

async fn import(mut call: Call, request: ImportCall) -> Result<CarImported, Error> {
    let path = request.path;
    let produce = move |writer: &mut BlockingWriter| {
        let unreadable = |source| Unsent::Source(unreadable(&path, source));
        let mut file = File::open(&path).map_err(unreadable)?;
        let (mut buffer, mut sent) = (vec![0; READ_LEN_BYTES], 0);
        loop {
            let read = file.read(&mut buffer).map_err(unreadable)?;
            if read == 0 {
                return Ok(());
            }
            writer.write_all(&buffer[..read])?;
            sent += read as u64;
            (call.on_bytes)(sent);
        }
    };
    call.client.import_car::<Error>(&request.options, produce, |_| {}).await
}

async fn verify(mut call: Call, _: Nothing) -> Result<Verified, Error> {
    let mut lines = pin!(call.client.verify().await?);
    let mut verified = Verified::default();
    while let Some(line) = lines.next().await {
        match line? {
            VerifyLine::Progress { bytes, .. } => (call.on_bytes)(bytes),
            VerifyLine::Damaged { cid, .. } if verified.damaged.len() < DAMAGED_MAX => {
                verified.damaged.push(cid);
            }
            VerifyLine::Damaged { .. } => {}
            VerifyLine::Done { blocks, bytes, bad, incomplete } => {
                return Ok(Verified { blocks, bytes, bad, incomplete, ..verified });
            }
            VerifyLine::Failed { error } => return Err(error.into()),
        }
    }
    Err(Error::NoResult)
}

/// The next event or gap.
async fn next_event(call: Call, request: EventsFollowRequest) -> Result<EventPage, Error> {
    let mut pages = pin!(call.client.follow_events(&request).await?);
    loop {
        let page = pages.next().await.unwrap_or(Err(Error::NoResult))?;
        if page.missed || !page.items.is_empty() {
            return Ok(page);
        }
    }
}

async fn next_message(call: Call, request: TopicRequest) -> Result<TopicMessage, Error> {
    pin!(call.client.subscribe(&request).await?).next().await.unwrap_or(Err(Error::NoResult))
}

/// What has room in an answer.
async fn bounded(operation: &'static str, mut download: Download) -> Result<Vec<u8>, Error> {
    let mut bytes = Vec::new();
    while let Some(chunk) = download.next().await? {
        if bytes.len() + chunk.len() > CALL_BYTES_MAX {
            return Err(bad(
                operation,
                "a response is limited to 8 MiB: request a range with offset and length",
            ));
        }
        bytes.extend_from_slice(&chunk);
    }
    Ok(bytes)
}

fn bad(operation: &'static str, problem: &str) -> Error {
    Error::BadRequest { operation, problem: problem.to_owned() }
}

fn unreadable(path: &Path, source: std::io::Error) -> Error {
    WalkError::Unreadable { path: path.to_owned(), source }.into()
}

/// Runs file system work where it may block.
async fn apart<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Result<T, Error> {
    let done = tokio::task::spawn_blocking(work).await;
    done.map_err(|error| Error::defect("read the files", error))
}

#[cfg(test)]
mod tests;
