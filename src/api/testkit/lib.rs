//! A node for the tests of both ends of the API: content in memory, scripted answers.

#![expect(clippy::unwrap_used, reason = "only tests use this crate")]

use std::any::Any;
use std::collections::{BTreeMap, VecDeque};
use std::io::Read;
use std::sync::{Arc, Mutex};

use axum::body::Bytes;
use futures_util::future::{self, BoxFuture};
use futures_util::stream::{self, BoxStream};
use futures_util::{FutureExt, StreamExt};
use ipfs_kit_interface::{
    AddEvent, AddOptions, Added, Attributes, ByteRange, CarImported, CarOptions, CarRoot, Failure,
    ImportError, ImportSink, ImportSource, Io, Node, OpenFile, Put, PutOptions, VerifyLine,
    WalkEntry, WalkKind, Walked,
};
use ipfs_kit_model::access::Credential;
use ipfs_kit_model::error_code::Code;
use ipfs_kit_model::id::Cid;
use ipfs_kit_model::ops::{
    self, ContentInfo, Handles, LsPage, LsRequest, Operation, PathRequest, Streamed, Visitor,
};
use ipfs_kit_model::pin::ContentKind;
use serde_json::Value;
use tokio::sync::mpsc;

mod metrics;
mod response;
mod served;
#[cfg(test)]
mod tests;

pub use ipfs_kit_http::MetricsAccess;
pub use metrics::a_master;
pub use response::Response;
pub use served::{PATIENCE, Served, http_client, serve, serve_on, serve_with};

/// Bytes in one chunk of a file: small, so that streams really have several.
const CHUNK_LEN_BYTES: usize = 1000;

/// One entry of the content.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Item {
    File(Vec<u8>),
    Directory,
    Symlink(String),
}

/// A node that keeps what is added below the name `root`.
#[derive(Default)]
pub struct FakeNode {
    items: Mutex<BTreeMap<String, Item>>,
    answers: Mutex<BTreeMap<String, VecDeque<Result<Value, Failure>>>>,
    /// Every unary request, in order.
    pub calls: Mutex<Vec<(String, Value)>>,
    /// The options of the last add.
    pub added_with: Mutex<Option<AddOptions>>,
    /// Reading fails after so many bytes.
    pub cat_fails_after: Mutex<Option<usize>>,
    /// Importing fails at this path.
    pub add_fails_at: Mutex<Option<String>>,
}

/// A distinct CID for each path.
pub fn cid(path: &str) -> Cid {
    let hash = path.bytes().fold(7u32, |sum, byte| sum.wrapping_mul(31).wrapping_add(byte.into()));
    let mut bytes = vec![1, 0x55, 0, 4];
    bytes.extend(hash.to_be_bytes());
    Cid::from_bytes(&bytes).unwrap()
}

pub fn failure(code: Code) -> Failure {
    Failure::new(code, format!("a test says {code}"))
}

impl FakeNode {
    pub fn put(&self, path: &str, item: Item) {
        self.items.lock().unwrap().insert(path.to_owned(), item);
    }

    pub fn items(&self) -> BTreeMap<String, Item> {
        self.items.lock().unwrap().clone()
    }

    /// Scripts the next answer of an operation; the last one is repeated.
    pub fn answer(&self, name: &str, answer: Result<Value, Failure>) {
        self.answers.lock().unwrap().entry(name.to_owned()).or_default().push_back(answer);
    }

    /// Forgets what was scripted.
    pub fn forget_answers(&self) {
        self.answers.lock().unwrap().clear();
    }

    fn find(&self, path: &str) -> Result<(String, Item), Failure> {
        let items = self.items.lock().unwrap();
        items
            .iter()
            .find(|(name, _)| *name == path || cid(name).to_string() == path)
            .map(|(name, item)| (name.clone(), item.clone()))
            .ok_or_else(|| failure(Code::NotFound))
    }

    fn info(name: &str, path: &str, item: &Item) -> ContentInfo {
        let (kind, size_bytes, target) = match item {
            Item::File(bytes) => (ContentKind::File, Some(bytes.len() as u64), None),
            Item::Directory => (ContentKind::Directory, None, None),
            Item::Symlink(target) => (ContentKind::Symlink, None, Some(target.clone())),
        };
        ContentInfo {
            name: name.to_owned(),
            name_hex: None,
            cid: Some(cid(path)),
            problem: None,
            kind,
            size_bytes,
            dag_size_bytes: None,
            mode: None,
            mtime_s: None,
            mtime_ns: None,
            target,
        }
    }

    fn ls(&self, request: LsRequest) -> Result<LsPage, Failure> {
        let (root, _) = self.find(&request.path)?;
        let prefix = format!("{root}/");
        let all: Vec<ContentInfo> = self
            .items()
            .iter()
            .filter_map(|(path, item)| {
                let name = path.strip_prefix(&prefix).filter(|name| !name.contains('/'))?;
                Some(Self::info(name, path, item))
            })
            .collect();
        let (skip, limit) = (request.skip.unwrap_or(0), request.limit.unwrap_or(usize::MAX));
        let next = skip.saturating_add(limit);
        let next = (next < all.len()).then_some(next);
        Ok(LsPage { items: all.into_iter().skip(skip).take(limit).collect(), next })
    }

    fn unary(&self, name: &str, request: Value) -> Result<Value, Failure> {
        self.calls.lock().unwrap().push((name.to_owned(), request.clone()));
        if let Some(answers) = self.answers.lock().unwrap().get_mut(name) {
            let last = answers.len() == 1;
            return if last { answers[0].clone() } else { answers.pop_front().unwrap() };
        }
        match name {
            "ls" => {
                Ok(serde_json::to_value(self.ls(serde_json::from_value(request).unwrap())?)
                    .unwrap())
            }
            "stat" => {
                let PathRequest { path } = serde_json::from_value(request).unwrap();
                let (path, item) = self.find(&path)?;
                Ok(serde_json::to_value(Self::info("", &path, &item)).unwrap())
            }
            _ => Err(failure(Code::UnknownOperation)),
        }
    }
}

/// A fake that others hold too.
#[derive(Clone, Default)]
pub struct Shared(pub Arc<FakeNode>);

impl<O: Operation> Handles<O, ()> for FakeNode {
    async fn handle(&self, request: O::Request, (): ()) -> Result<O::Response, Failure> {
        let answer = self.unary(O::NAME, serde_json::to_value(request).unwrap())?;
        Ok(serde_json::from_value(answer).unwrap())
    }
}

/// Runs an operation with the types that it turns out to have.
struct Erased(Arc<FakeNode>, Box<dyn Any + Send>);

impl Visitor<FakeNode, ()> for Erased {
    type Output = BoxFuture<'static, Result<Box<dyn Any + Send>, Failure>>;

    fn visit<O: Operation>(self) -> Self::Output {
        let Self(node, request) = self;
        let request = *request.downcast::<O::Request>().unwrap();
        async move {
            let answer = Handles::<O, ()>::handle(&*node, request, ()).await?;
            Ok(Box::new(answer) as Box<dyn Any + Send>)
        }
        .boxed()
    }
}

impl Node for Shared {
    /// It has no named tokens, and does not restrict the anonymous caller.
    fn with_options(self: Arc<Self>, _: ipfs_kit_interface::CallOptions) -> Arc<dyn Node> {
        self
    }

    fn acting_as(self: Arc<Self>, credential: Credential) -> Result<Arc<dyn Node>, Failure> {
        match credential {
            Credential::Anonymous => Ok(self),
            Credential::Token(_) | Credential::Delegated(_) => {
                Err(Failure::new(Code::Unauthorised, "the token is not valid"))
            }
        }
    }

    fn call(&self, name: String, json: Bytes) -> BoxFuture<'static, Result<Bytes, Failure>> {
        // Like a node: no body at all is the empty request.
        let json: &[u8] = if json.is_empty() { b"{}" } else { &json };
        let request = serde_json::from_slice(json).map_err(|error| {
            Failure::new(Code::Usage, format!("the request of {name} is not valid: {error}"))
        });
        let answer = request.and_then(|request| self.0.unary(&name, request));
        async move { answer.map(|answer| answer.to_string().into()) }.boxed()
    }

    fn ask(
        &self,
        name: &'static str,
        request: Box<dyn Any + Send>,
    ) -> BoxFuture<'static, Result<Box<dyn Any + Send>, Failure>> {
        ops::visit(name, Erased(Arc::clone(&self.0), request)).unwrap()
    }

    fn open(
        &self,
        name: &'static str,
        input: Box<dyn Any + Send>,
    ) -> BoxFuture<'static, Result<Box<dyn Any + Send>, Failure>> {
        match name {
            "add" => fake::<ops::Add>(input, |(source, options, events)| {
                self.add(source, options, events)
            }),
            "block.get" => fake::<ops::BlockGet>(input, |cid| self.block(cid)),
            "cat" => fake::<ops::Cat>(input, |(path, range)| self.cat(path, range)),
            "cluster.backup" => fake::<ops::ClusterBackup>(input, |()| ready(self.backup())),
            "dag.export" => fake::<ops::DagExport>(input, |root| ready(self.export_car(root))),
            "dag.get" => fake::<ops::DagGet>(input, |(path, codec)| self.value(path, codec)),
            "dag.import" => fake::<ops::DagImport>(input, |(car, options, events)| {
                self.import_car(car, options, events)
            }),
            "block.put" | "dag.put" => {
                fake::<ops::DagPut>(input, |(data, options)| self.put(data, options))
            }
            "get" => fake::<ops::Get>(input, |path| ready(self.walk(path))),
            "index.export" => fake::<ops::IndexExport>(input, |(request, output)| {
                ready(self.table(request, output))
            }),
            "ls" => fake::<ops::ContentLs>(input, |(path, names_only)| {
                ready(self.list(path, names_only))
            }),
            "store.verify" => fake::<ops::StoreVerify>(input, |()| ready(self.verify())),
            _ => future::err(failure(Code::UnknownOperation)).boxed(),
        }
    }
}

/// Runs the fake of a streamed operation with that operation's types.
fn fake<O: Streamed<Io>>(
    input: Box<dyn Any + Send>,
    open: impl FnOnce(O::Input) -> BoxFuture<'static, Result<O::Output, Failure>>,
) -> BoxFuture<'static, Result<Box<dyn Any + Send>, Failure>> {
    let opening = open(*input.downcast::<O::Input>().unwrap());
    async move { Ok(Box::new(opening.await?) as Box<dyn Any + Send>) }.boxed()
}

fn ready<T: Send + 'static>(output: T) -> BoxFuture<'static, Result<T, Failure>> {
    future::ok(output).boxed()
}

impl Shared {
    fn add(
        &self,
        source: Box<dyn ImportSource>,
        options: AddOptions,
        events: mpsc::Sender<AddEvent>,
    ) -> BoxFuture<'static, Result<Added, Failure>> {
        let node = Arc::clone(&self.0);
        *node.added_with.lock().unwrap() = Some(options);
        async move {
            let importer = Importer { node, events, bytes: 0, files: 0 };
            tokio::task::spawn_blocking(move || importer.run(source)).await.unwrap()
        }
        .boxed()
    }

    fn cat(&self, path: String, range: ByteRange) -> BoxFuture<'static, Result<OpenFile, Failure>> {
        let found = self.0.find(&path);
        let fails_after = *self.0.cat_fails_after.lock().unwrap();
        async move {
            let (path, Item::File(bytes)) = found? else { return Err(failure(Code::Usage)) };
            let start = usize::try_from(range.offset).unwrap().min(bytes.len());
            let length = range.length.map_or(usize::MAX, |length| usize::try_from(length).unwrap());
            let end = start.saturating_add(length).min(bytes.len());
            let part = &bytes[start..end];
            let sent = fails_after.map_or(part.len(), |after| after.min(part.len()));
            let mut chunks: Vec<Result<Bytes, Failure>> = part[..sent]
                .chunks(CHUNK_LEN_BYTES)
                .map(|chunk| Ok(Bytes::copy_from_slice(chunk)))
                .collect();
            if sent < part.len() {
                chunks.push(Err(failure(Code::NotFound)));
            }
            let size_bytes = bytes.len() as u64;
            Ok(OpenFile {
                cid: cid(&path),
                size_bytes,
                bytes: stream::iter(chunks).boxed(),
                figures: Default::default(),
            })
        }
        .boxed()
    }

    fn list(
        &self,
        path: String,
        names_only: bool,
    ) -> BoxStream<'static, Result<ContentInfo, Failure>> {
        let page = self.0.ls(LsRequest { path, skip: None, limit: None, names_only });
        match page {
            Ok(page) => stream::iter(page.items.into_iter().map(Ok)).boxed(),
            Err(failure) => stream::iter([Err(failure)]).boxed(),
        }
    }

    fn table(
        &self,
        request: ipfs_kit_model::ops::TablePageRequest,
        output: ipfs_kit_model::ops::TableOutput,
    ) -> BoxStream<'static, Result<Bytes, Failure>> {
        stream::iter([Ok(format!("{:?} as {:?}", request.table, output.format).into())]).boxed()
    }

    fn backup(&self) -> BoxStream<'static, Result<Bytes, Failure>> {
        stream::iter([Ok(Bytes::from_static(b"a backup"))]).boxed()
    }

    fn walk(&self, path: String) -> BoxStream<'static, Result<Walked, Failure>> {
        let root = match self.0.find(&path) {
            Ok((root, _)) => root,
            Err(failure) => return stream::iter([Err(failure)]).boxed(),
        };
        let prefix = format!("{root}/");
        let entries: Vec<_> = self
            .0
            .items()
            .into_iter()
            .filter(|(path, _)| *path == root || path.starts_with(&prefix))
            .map(|(path, item)| {
                let names = path.strip_prefix(&prefix).unwrap_or_default();
                let kind = match item {
                    Item::File(bytes) => {
                        WalkKind::File { size_bytes: bytes.len() as u64, bytes: None }
                    }
                    Item::Directory => WalkKind::Directory,
                    Item::Symlink(target) => WalkKind::Symlink { target: target.into() },
                };
                let names = names.split('/').filter(|name| !name.is_empty());
                let names = names.map(|name| name.as_bytes().to_vec()).collect();
                let (cid, attributes) = (cid(&path), Attributes::default());
                Ok(Walked::Entry(WalkEntry { path: names, kind, cid, attributes }))
            })
            .collect();
        stream::iter(entries).boxed()
    }

    fn export_car(&self, root: Cid) -> BoxStream<'static, Result<Bytes, Failure>> {
        let found = self.0.find(&root.to_string());
        let fails_after = *self.0.cat_fails_after.lock().unwrap();
        let mut chunks = match found {
            Ok((_, Item::File(bytes))) => {
                let sent = fails_after.unwrap_or(bytes.len()).min(bytes.len());
                vec![Ok(Bytes::copy_from_slice(&bytes[..sent]))]
            }
            Ok(_) => vec![Err(failure(Code::Codec))],
            Err(failure) => vec![Err(failure)],
        };
        if fails_after.is_some() {
            chunks.push(Err(failure(Code::NotFound)));
        }
        stream::iter(chunks).boxed()
    }

    fn import_car(
        &self,
        mut car: Box<dyn Read + Send>,
        options: CarOptions,
        events: mpsc::Sender<AddEvent>,
    ) -> BoxFuture<'static, Result<CarImported, Failure>> {
        let node = Arc::clone(&self.0);
        async move {
            let import = move || {
                let mut bytes = Vec::new();
                car.read_to_end(&mut bytes).map_err(|_| failure(Code::Read))?;
                let event = AddEvent::Blocks { blocks: 1, bytes: bytes.len() as u64 };
                events.blocking_send(event).map_err(|_| failure(Code::Cancelled))?;
                let len_bytes = bytes.len() as u64;
                node.put("root", Item::File(bytes));
                let pinned = options.pin_roots;
                let root = CarRoot {
                    layout: None,
                    cid: cid("root"),
                    pinned,
                    copies: 2,
                    unverified: 0,
                    index: Some(7),
                    dropped: Vec::new(),
                };
                Ok(CarImported { roots: vec![root], blocks: 1, bytes: len_bytes, stored_blocks: 1 })
            };
            tokio::task::spawn_blocking(import).await.unwrap()
        }
        .boxed()
    }

    fn block(&self, cid: Cid) -> BoxFuture<'static, Result<Bytes, Failure>> {
        let found = self.file(&cid.to_string());
        async move { found }.boxed()
    }

    fn value(&self, path: String, codec: String) -> BoxFuture<'static, Result<Bytes, Failure>> {
        let found = self.file(&path).map(|bytes| [codec.as_bytes(), &bytes].concat().into());
        async move { found }.boxed()
    }

    fn put(&self, data: Bytes, options: PutOptions) -> BoxFuture<'static, Result<Put, Failure>> {
        let size_bytes = data.len() as u64;
        self.0.put(&options.codec, Item::File(data.to_vec()));
        let put = Put { cid: cid(&options.codec), size_bytes, pinned: options.pin };
        async move { Ok(put) }.boxed()
    }

    fn verify(&self) -> BoxStream<'static, Result<VerifyLine, Failure>> {
        let damaged =
            VerifyLine::Damaged { cid: cid("root"), segment: 3, offset: 4096, missing_from: None };
        stream::iter([Ok(damaged), Err(failure(Code::Store))]).boxed()
    }

    fn file(&self, path: &str) -> Result<Bytes, Failure> {
        match self.0.find(path)? {
            (_, Item::File(bytes)) => Ok(bytes.into()),
            _ => Err(failure(Code::Codec)),
        }
    }
}

struct Importer {
    node: Arc<FakeNode>,
    events: mpsc::Sender<AddEvent>,
    bytes: u64,
    files: u64,
}

impl Importer {
    fn run(mut self, source: Box<dyn ImportSource>) -> Result<Added, Failure> {
        source.drive(&mut self).map_err(|error| Failure::new(Code::Source, error.to_string()))?;
        let (files, bytes) = (self.files, self.bytes);
        let _ = self.events.blocking_send(AddEvent::Imported { root: cid("root"), files, bytes });
        Ok(Added {
            layout: None,
            root: cid("root"),
            private: false,
            files,
            directories: 0,
            symlinks: 0,
            bytes,
            blocks: 1,
            copies: 2,
            unverified: 0,
            needed: 2,
            index: Some(7),
            claims_beside: 0,
            dropped: Vec::new(),
        })
    }

    fn put(&self, path: &[u8], item: Item) -> Result<(), ImportError> {
        let path = String::from_utf8(path.to_vec()).unwrap();
        if self.node.add_fails_at.lock().unwrap().as_ref() == Some(&path) {
            return Err(ImportError::Invalid { path, reason: "a test says so".into() });
        }
        let path = if path.is_empty() { "root".into() } else { format!("root/{path}") };
        self.node.put(&path, item);
        Ok(())
    }
}

impl ImportSink for Importer {
    fn directory(&mut self, path: &[u8], _: Attributes) -> Result<(), ImportError> {
        self.put(path, Item::Directory)
    }

    fn file(
        &mut self,
        path: &[u8],
        _: Attributes,
        bytes: &mut dyn Read,
    ) -> Result<(), ImportError> {
        let mut content = Vec::new();
        bytes
            .read_to_end(&mut content)
            .map_err(|source| ImportError::Read { path: "upload".into(), source })?;
        self.files += 1;
        self.bytes += content.len() as u64;
        let event = AddEvent::Progress { files: self.files, bytes: self.bytes };
        self.events.blocking_send(event).map_err(|_| ImportError::Cancelled)?;
        self.put(path, Item::File(content))
    }

    fn symlink(&mut self, path: &[u8], _: Attributes, target: &[u8]) -> Result<(), ImportError> {
        self.put(path, Item::Symlink(String::from_utf8(target.to_vec()).unwrap()))
    }
}
