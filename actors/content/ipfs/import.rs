//! Importing: a tree from any source becomes durable blocks of this node's store.

use std::cell::{Cell, RefCell};
use std::io::Read;
use std::num::NonZero;

use ipfs_kit_content::cid::Block;
use ipfs_kit_content::import::{
    BlockSink, FileImporter, Hashing, ImportError as ContentError, ImportedTree, SinkError,
    TreeBuilder,
};
use ipfs_kit_content::private::{self, Audience};
use ipfs_kit_content::profile::ImportParams;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::pin::ContentKind;
use ipfs_kit_store::blocks::{BlockStore, PutError, VerifiedBlock};
use tokio::sync::mpsc;
use tokio::sync::mpsc::error::TrySendError;

use crate::api::{AddEvent, Attributes, ImportError, ImportSink, ImportSource};
use crate::causes::with_causes;
use crate::content::fetched::{checked_block, put_code};
use crate::content::scratch::StoreScratch;

/// Bytes between two words of progress.
const PROGRESS_BYTES: u64 = 8 * 1024 * 1024;
/// Files between two words of progress.
const PROGRESS_FILES: u64 = 500;

/// How to import.
#[derive(Clone, Copy, Debug)]
pub struct ImportPlan {
    /// What decides the CIDs.
    pub params: ImportParams,
    /// Threads that hash; 0: inline.
    pub hash_threads: usize,
    /// What becomes of the blocks.
    pub blocks: ImportedBlocks,
    /// Until when the blocks are kept without a pin, in milliseconds since 1970.
    pub keep_until_ms: Option<u64>,
    /// Whether every entry gets an event. The import then waits for the receiver, so it needs a thread of its own.
    pub reports_entries: bool,
    /// Whose the blocks are, if they are private. Only [`Imported::root`] shows that.
    pub audience: Option<Audience>,
}

/// What becomes of the blocks of an import.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ImportedBlocks {
    /// They are stored.
    Stored,
    /// They are stored, and the caller syncs the store.
    Unsynced,
    /// Nobody keeps them: only the root is wanted.
    Forgotten,
}

/// What an import led to; every block is durable, if blocks were to be stored.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Imported {
    /// The root.
    pub root: Cid,
    /// What the root is.
    pub kind: ContentKind,
    /// Files.
    pub files: u64,
    /// Directories, the root included.
    pub directories: u64,
    /// Symbolic links.
    pub symlinks: u64,
    /// Bytes of the files.
    pub bytes: u64,
    /// Blocks, repetitions included.
    pub blocks: u64,
    /// The size that a link to the root states.
    pub dag_size_bytes: u64,
}

impl Imported {
    fn of_tree(tree: &ImportedTree) -> Self {
        Self {
            root: Cid::from(&tree.cid),
            kind: ContentKind::Directory,
            files: tree.totals.files,
            directories: tree.totals.directories,
            symlinks: tree.totals.symlinks,
            bytes: tree.totals.file_bytes,
            blocks: tree.totals.blocks,
            dag_size_bytes: tree.dag_size_bytes,
        }
    }
}

/// The importer has just computed the CIDs from these bytes.
pub fn verified(audience: Option<Audience>, blocks: Vec<Block>) -> Vec<VerifiedBlock> {
    let verified = |Block { cid, data }| checked_block(private::key(audience, &cid), data);
    blocks.into_iter().map(verified).collect()
}

struct StoreSink<'a> {
    /// None keeps nothing.
    blocks: Option<&'a BlockStore>,
    forward: Option<&'a mpsc::Sender<Vec<Block>>>,
    events: &'a mpsc::Sender<AddEvent>,
    /// The code of the last failure.
    code: Cell<Code>,
    plan: &'a ImportPlan,
    scratch: StoreScratch,
}

impl StoreSink<'_> {
    fn code(&self) -> Code {
        if self.scratch.is_full.get() { Code::Full } else { self.code.get() }
    }

    fn failed(&self, error: PutError) -> SinkError {
        self.code.set(put_code(&error));
        SinkError::new(error)
    }
}

impl BlockSink for StoreSink<'_> {
    fn put(&self, block: Block) -> Result<(), SinkError> {
        self.put_many(vec![block])
    }

    fn put_many(&self, mut blocks: Vec<Block>) -> Result<(), SinkError> {
        if self.events.is_closed() {
            return Err(SinkError::new("cancelled"));
        }
        if let Some(forward) = self.forward {
            blocks.iter_mut().for_each(|it| it.cid = private::key(self.plan.audience, &it.cid));
            // The simulator runs jobs on the thread of its runtime, which must not wait.
            return match forward.try_send(blocks) {
                Err(TrySendError::Full(blocks)) => forward.blocking_send(blocks).is_ok(),
                sent => sent.is_ok(),
            }
            .then_some(())
            .ok_or_else(|| SinkError::new("cancelled"));
        }
        let Some(store) = self.blocks else { return Ok(()) };
        let put = store.put_until(&verified(self.plan.audience, blocks), self.plan.keep_until_ms);
        put.map(drop).map_err(|error| self.failed(error))
    }
}

/// Imports a tree and makes it durable, if it is to be stored. Runs on a thread for blocking work.
pub fn import_blocking(
    source: Box<dyn ImportSource>,
    plan: &ImportPlan,
    blocks: &BlockStore,
    events: &mpsc::Sender<AddEvent>,
) -> Result<Imported, ImportError> {
    import_to(source, plan, blocks, events, None)
}

/// The same with [`super::Import::forward`].
pub(super) fn import_to(
    source: Box<dyn ImportSource>,
    plan: &ImportPlan,
    blocks: &BlockStore,
    events: &mpsc::Sender<AddEvent>,
    forward: Option<&mpsc::Sender<Vec<Block>>>,
) -> Result<Imported, ImportError> {
    let kept = (plan.blocks != ImportedBlocks::Forgotten).then_some(blocks);
    let scratch = StoreScratch::new(blocks);
    let sink =
        StoreSink { blocks: kept, forward, events, code: Cell::new(Code::Store), plan, scratch };
    let hashing = NonZero::new(plan.hash_threads).map_or(Hashing::Inline, Hashing::Threads);
    let progress = RefCell::new(Progress { files: 0, bytes: 0, told: (0, 0), events });
    let mut intake = Intake {
        params: plan.params,
        hashing,
        sink: &sink,
        tree: None,
        single: None,
        progress: &progress,
        entries: plan.reports_entries.then_some(events),
    };
    let imported = source.drive(&mut intake).and_then(|()| intake.finish());
    let imported = imported.map_err(|error| refine(error, &sink))?;
    if plan.blocks == ImportedBlocks::Stored && forward.is_none() {
        sync_import(blocks)?;
    }
    let event = AddEvent::Imported {
        root: imported.root.clone(),
        files: imported.files,
        bytes: imported.bytes,
    };
    // Nobody may be listening any more; then whoever waits for the result decides.
    let _ = events.try_send(event);
    Ok(Imported { root: imported.root.for_audience(plan.audience), ..imported })
}

/// Makes what was imported durable. Blocks.
pub fn sync_import(blocks: &BlockStore) -> Result<(), ImportError> {
    blocks.sync().map_err(|error| store_error(&error))
}

/// Stores the blocks of a tree of links, and makes them and all earlier blocks durable. Blocks.
pub fn store_tree(
    tree: &ImportedTree,
    blocks: Vec<Block>,
    audience: Option<Audience>,
    store: &BlockStore,
) -> Result<Imported, ImportError> {
    store.put_verified(&verified(audience, blocks)).map_err(|error| store_error(&error))?;
    sync_import(store)?;
    let root = private::key(audience, &tree.cid).into();
    Ok(Imported { root, bytes: tree.dag_size_bytes, ..Imported::of_tree(tree) })
}

/// The sink's own reason, where it was the cause.
fn refine(error: ImportError, sink: &StoreSink<'_>) -> ImportError {
    match error {
        _ if sink.events.is_closed() => ImportError::Cancelled,
        ImportError::Store { reason, .. } => ImportError::Store { code: sink.code(), reason },
        other => other,
    }
}

fn store_error(error: &PutError) -> ImportError {
    ImportError::Store { code: put_code(error), reason: error.to_string() }
}

struct Progress<'a> {
    files: u64,
    bytes: u64,
    told: (u64, u64),
    events: &'a mpsc::Sender<AddEvent>,
}

impl Progress<'_> {
    fn advance(&mut self, files: u64, bytes: u64) {
        self.files += files;
        self.bytes += bytes;
        let (told_files, told_bytes) = self.told;
        if self.bytes - told_bytes >= PROGRESS_BYTES || self.files - told_files >= PROGRESS_FILES {
            self.told = (self.files, self.bytes);
            let event = AddEvent::Progress { files: self.files, bytes: self.bytes };
            // A slow listener misses a step, not the result.
            let _ = self.events.try_send(event);
        }
    }
}

/// Counts bytes on their way in.
struct Counted<'a, 'p> {
    inner: &'a mut dyn Read,
    progress: &'a RefCell<Progress<'p>>,
}

impl Read for Counted<'_, '_> {
    fn read(&mut self, buffer: &mut [u8]) -> std::io::Result<usize> {
        let read = self.inner.read(buffer)?;
        self.progress.borrow_mut().advance(0, read as u64);
        Ok(read)
    }
}

struct Intake<'a, 'p> {
    params: ImportParams,
    hashing: Hashing,
    sink: &'a StoreSink<'a>,
    tree: Option<TreeBuilder<'a>>,
    single: Option<Imported>,
    /// Receives an event for every entry.
    entries: Option<&'a mpsc::Sender<AddEvent>>,
    progress: &'a RefCell<Progress<'p>>,
}

impl<'a> Intake<'a, '_> {
    fn tree(&mut self) -> Result<&mut TreeBuilder<'a>, ImportError> {
        if self.single.is_some() {
            return Err(ImportError::Invalid {
                path: String::new(),
                reason: "unexpected entry after a single file".into(),
            });
        }
        if self.tree.is_none() {
            let builder = TreeBuilder::new(self.params, self.hashing, self.sink);
            let builder = builder.map_err(import_error)?.with_scratch(&self.sink.scratch);
            self.tree = Some(match self.entries {
                None => builder,
                Some(events) => builder.with_observer(move |entry| {
                    report_entry(events, entry.path, entry.cid.into(), entry.dag_size_bytes);
                }),
            });
        }
        Ok(self.tree.as_mut().expect("made just above"))
    }

    fn finish(self) -> Result<Imported, ImportError> {
        if let Some(single) = self.single {
            return Ok(single);
        }
        let Some(tree) = self.tree else {
            return Err(ImportError::Invalid {
                path: String::new(),
                reason: "the upload is empty".into(),
            });
        };
        Ok(Imported::of_tree(&tree.finish().map_err(import_error)?))
    }
}

impl ImportSink for Intake<'_, '_> {
    fn directory(&mut self, path: &[u8], attributes: Attributes) -> Result<(), ImportError> {
        let tree = self.tree()?;
        let added = match path {
            [] => tree.describe_root(attributes),
            path => tree.add_directory_with(path, attributes),
        };
        added.map_err(import_error)
    }

    fn file(
        &mut self,
        path: &[u8],
        attributes: Attributes,
        bytes: &mut dyn Read,
    ) -> Result<(), ImportError> {
        let mut counted = Counted { inner: bytes, progress: self.progress };
        if path.is_empty() && self.tree.is_some() {
            self.tree()?.add_unnamed_file(attributes, &mut counted).map_err(import_error)?;
        } else if path.is_empty() {
            let importer = FileImporter::new(self.params, self.hashing);
            let file = importer.import_with(&mut counted, attributes, self.sink);
            let file = file.map_err(import_error)?;
            if let Some(events) = self.entries {
                report_entry(events, "", file.cid.into(), file.dag_size_bytes);
            }
            self.single = Some(Imported {
                root: Cid::from(&file.cid),
                kind: ContentKind::File,
                files: 1,
                directories: 0,
                symlinks: 0,
                bytes: file.size_bytes,
                blocks: file.blocks,
                dag_size_bytes: file.dag_size_bytes,
            });
        } else {
            let tree = self.tree()?;
            tree.add_file_with(path, attributes, &mut counted).map_err(import_error)?;
        }
        self.progress.borrow_mut().advance(1, 0);
        Ok(())
    }

    fn symlink(
        &mut self,
        path: &[u8],
        attributes: Attributes,
        target: &[u8],
    ) -> Result<(), ImportError> {
        let is_root = path.is_empty() && self.tree.is_none() && self.single.is_none();
        if !is_root {
            return self.tree()?.add_symlink_with(path, attributes, target).map_err(import_error);
        }
        let importer = FileImporter::new(self.params, self.hashing);
        let link = importer.import_symlink(target, attributes, self.sink).map_err(import_error)?;
        if let Some(events) = self.entries {
            report_entry(events, "", link.cid.into(), link.dag_size_bytes);
        }
        self.single = Some(Imported {
            root: Cid::from(&link.cid),
            kind: ContentKind::Symlink,
            files: 0,
            directories: 0,
            symlinks: 1,
            bytes: 0,
            blocks: link.blocks,
            dag_size_bytes: link.dag_size_bytes,
        });
        Ok(())
    }
}

fn report_entry(events: &mpsc::Sender<AddEvent>, path: &str, cid: Cid, dag_size_bytes: u64) {
    // Without a receiver, the import is cancelled at its next block.
    let _ = events.blocking_send(AddEvent::Entry { path: path.to_owned(), cid, dag_size_bytes });
}

fn import_error(error: ContentError) -> ImportError {
    match error {
        ContentError::Read { path, source } => ImportError::Read { path: path.to_string(), source },
        // The outer errors only say that storing failed, as `ImportError::Store` does.
        ContentError::Sink { source } => {
            ImportError::Store { code: Code::Store, reason: with_causes(&*source.source) }
        }
        other => ImportError::Invalid { path: String::new(), reason: with_causes(&other) },
    }
}
