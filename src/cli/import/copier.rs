//! Uploads the DAGs of pins to the node, and pins them.
//!
//! Blocks travel in CARs without roots, each holding many small pins or a part of a large one. A finished pin is then
//! created by a CAR that has only roots, for which the node checks that the DAG is complete. If garbage collection ran
//! in between, the pin is sent again in a single CAR with its root, which the node protects until it is pinned.

use std::collections::BTreeMap;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use futures_util::{StreamExt, stream};
use ipfs_kit_client::pipe::BlockingWriter;
use ipfs_kit_client::{Client, Unsent};
use ipfs_kit_content::car;
use ipfs_kit_content::cid::Cid as ParsedCid;
use ipfs_kit_core::claim;
use ipfs_kit_core::claim::Owner;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::NodeId;
use ipfs_kit_core::ops::{
    self, Ack, AddEvent, CarOptions, Nothing, PinAddRequest, PinStatusKind, PinWaitRequest,
};

use super::checkpoint::{self, Checkpoint};
use super::report::refusal;
use super::source::{Pin, Source};
use super::walk::{Limit, Walked, Walker};
use crate::error::CliError;
use crate::progress::Progress;
use crate::session::apart;

/// The size of one CAR, and so the most that is sent again after an interruption. Each CAR ends with an fsync.
const SEGMENT: Limit = Limit { blocks: 8192, bytes: 256 << 20 };
/// Most roots that the node pins for one CAR.
const ROOTS_MAX: usize = 256;
/// Requests in progress at once, so that the node can commit them together.
pub const CONCURRENCY: usize = 16;
/// How often to wait for the replicas of a direct pin, for up to 10 seconds each time.
const WAITS_MAX: usize = 12;

/// A pin, and why it was not created.
pub type Outcome = (Pin, Result<(), String>);

/// A pin, and the node's refusal of it.
type Pinned = (Pin, Result<(), CliError>);

/// See the module.
pub struct Copier {
    /// The node.
    pub client: Client,
    /// Its member number; `None` on a standalone node.
    pub member: Option<NodeId>,
    /// The owner of the claims that the import makes; `None` on a standalone node.
    pub owner: Option<Owner>,
    /// Whether blocks are only read and verified.
    pub dry_run: bool,
    /// Shows the bytes sent.
    pub progress: Progress,
    walker: Arc<Mutex<Walker>>,
    checkpoint: PathBuf,
}

fn locked(walker: &Mutex<Walker>) -> MutexGuard<'_, Walker> {
    walker.lock().unwrap_or_else(PoisonError::into_inner)
}

fn source_error(unsent: Unsent<CliError>) -> CliError {
    match unsent {
        Unsent::Source(error) => error,
        Unsent::Stopped(error) => CliError::new(Code::Internal, "the walk stopped").because(&error),
    }
}

/// The options and the header of a CAR that pins `roots`, which all have the same name.
fn car_start(roots: &[Pin]) -> Result<(CarOptions, Vec<u8>), CliError> {
    let options = CarOptions {
        private: None,
        pin_roots: !roots.is_empty(),
        name: roots.first().map(|pin| pin.name.clone()).unwrap_or_default(),
        replicas_min: None,
        replicas_max: None,
        expires_in_ms: None,
        metadata: BTreeMap::new(),
        constraint: Default::default(),
        ack: Ack::Replicated,
        source: claim::Source::Kubo,
    };
    let cids: Vec<ParsedCid> = roots.iter().map(|pin| pin.cid.to_cid()).collect();
    let header = car::header(&cids)
        .map_err(|error| CliError::new(Code::Internal, "cannot write a CAR").because(&error))?;
    Ok((options, header))
}

/// Whether garbage collection may have caused the refusal. For a direct pin, the node searches for the missing block.
fn may_be_collected(pin: &Pin, error: &CliError) -> bool {
    error.code() == Code::Incomplete
        || (pin.direct && matches!(error.code().known(), Some(Code::NotFound | Code::Replication)))
}

/// Groups the pins that one request can create.
fn batches(pins: Vec<Pin>) -> Vec<Vec<Pin>> {
    let mut batches = Vec::new();
    let mut by_name: BTreeMap<String, Vec<Pin>> = BTreeMap::new();
    for pin in pins {
        if pin.direct {
            batches.push(vec![pin]);
        } else {
            by_name.entry(pin.name.clone()).or_default().push(pin);
        }
    }
    for named in by_name.values() {
        batches.extend(named.chunks(ROOTS_MAX).map(<[Pin]>::to_vec));
    }
    batches
}

impl Copier {
    /// Contacts the node, and loads the checkpoint from its data directory.
    pub async fn new(
        client: Client,
        source: Box<dyn Source>,
        progress: Progress,
        folder: &Path,
        dry_run: bool,
    ) -> Result<Self, CliError> {
        let status = client.run::<ops::Status>(&Nothing {}).await?;
        let member = status.node;
        let caller = client.run::<ops::Whoami>(&Nothing {}).await?;
        let owner = member.map(|_| caller.owner);
        let checkpoint = folder.join(checkpoint::FILE);
        let resume = Checkpoint::load(&checkpoint).filter(|_| !dry_run);
        let walker = Arc::new(Mutex::new(Walker::new(source, dry_run, resume)));
        Ok(Self { client, member, owner, dry_run, progress, walker, checkpoint })
    }

    /// Runs `work` on a thread that may block.
    pub async fn with_walker<T: Send + 'static>(
        &self,
        work: impl FnOnce(&mut Walker) -> T + Send + 'static,
    ) -> Result<T, CliError> {
        let walker = Arc::clone(&self.walker);
        apart(move || work(&mut locked(&walker))).await
    }

    /// Copies and pins each of `pins`. `what` names them in the progress display.
    pub async fn copy(&mut self, pins: Vec<Pin>, what: &str) -> Result<Vec<Outcome>, CliError> {
        let (total, mut outcomes, mut collected) = (pins.len(), Vec::new(), Vec::new());
        locked(&self.walker).push(pins);
        while !locked(&self.walker).is_idle() {
            self.progress.stage(format!("{what}: {} of {total}", outcomes.len()));
            match self.send(&[], SEGMENT).await {
                // The node has found a corrupt leaf. Verifying here shows which pins it belongs to.
                Err(error) if error.code() == Code::Car && locked(&self.walker).start_over() => {
                    continue;
                }
                sent => sent?,
            }
            let mut complete = Vec::new();
            let finished = locked(&self.walker).take_finished();
            for Walked { pin, fault } in finished {
                match fault {
                    Some(fault) => outcomes.push((pin, Err(fault))),
                    None if self.dry_run => outcomes.push((pin, Ok(()))),
                    None => complete.push(pin),
                }
            }
            for (pin, result) in self.pin_all(complete).await? {
                match result {
                    Err(error) if may_be_collected(&pin, &error) => collected.push(pin),
                    result => outcomes.push((pin, result.map_err(|error| error.summary()))),
                }
            }
            self.save_checkpoint();
        }
        for pin in collected {
            self.progress.stage(format!("sending {} again", pin.cid));
            let result = self.send_whole(&pin).await?;
            outcomes.push((pin, result));
        }
        Ok(outcomes)
    }

    /// The number of blocks in the source that neither `present` nor a copied pin needs.
    pub async fn count_unpinned(&mut self, present: Vec<Pin>) -> Result<u64, CliError> {
        self.progress.stage("counting unpinned blocks");
        self.with_walker(|walker| walker.count_unreferenced(present).map_err(source_error)).await?
    }

    /// Removes the checkpoint, and returns the number of blocks sent and their size in bytes.
    pub fn finish(self) -> (u64, u64) {
        if !self.dry_run {
            // It is absent after a small import, and a stale one is harmless.
            let _ = std::fs::remove_file(&self.checkpoint);
        }
        self.progress.finish();
        locked(&self.walker).sent
    }

    fn save_checkpoint(&self) {
        let position = locked(&self.walker).checkpoint();
        if let Some(position) = position.filter(|_| !self.dry_run) {
            // Without a writable data directory, an interrupted pin is sent from its start.
            let _ = position.save(&self.checkpoint);
        }
    }

    /// Uploads one CAR with the next blocks of the queue.
    async fn send(&mut self, roots: &[Pin], limit: Limit) -> Result<(), CliError> {
        let before = locked(&self.walker).sent.1;
        if self.dry_run {
            let read = move |walker: &mut Walker| {
                walker.write(&mut io::sink(), limit).map_err(source_error)
            };
            self.with_walker(read).await??;
        } else {
            let (options, header) = car_start(roots)?;
            let walker = Arc::clone(&self.walker);
            let produce = move |out: &mut BlockingWriter| -> Result<(), Unsent<CliError>> {
                out.write_all(&header)?;
                locked(&walker).write(out, limit)
            };
            let progress = &mut self.progress;
            let on_event = |event: AddEvent| {
                if let AddEvent::Blocks { bytes, .. } = event {
                    progress.set(before + bytes);
                }
            };
            self.client.import_car(&options, produce, on_event).await?;
        }
        let after = locked(&self.walker).sent.1;
        self.progress.set(after);
        Ok(())
    }

    async fn send_whole(&mut self, pin: &Pin) -> Result<Result<(), String>, CliError> {
        locked(&self.walker).start_over();
        locked(&self.walker).push(vec![pin.clone()]);
        let roots = std::slice::from_ref(pin);
        let mut result = self.send(if pin.direct { &[] } else { roots }, Limit::NONE).await;
        if pin.direct && result.is_ok() {
            result = self.pin_direct(pin).await;
        }
        let result = refusal(result)?.map_err(|error| error.summary());
        let mut walker = locked(&self.walker);
        let fault = walker.take_finished().pop().and_then(|walked| walked.fault);
        walker.abandon();
        Ok(fault.map_or(result, Err))
    }

    /// The node refuses a batch as a whole, so the pins of a refused batch are tried one by one.
    async fn pin_all(&self, pins: Vec<Pin>) -> Result<Vec<Pinned>, CliError> {
        let (mut outcomes, mut waiting) = (Vec::new(), batches(pins));
        while !waiting.is_empty() {
            let requests = std::mem::take(&mut waiting).into_iter().map(|batch| async move {
                let result = self.pin_batch(&batch).await;
                (batch, result)
            });
            let mut results = stream::iter(requests).buffer_unordered(CONCURRENCY);
            while let Some((batch, result)) = results.next().await {
                let result = refusal(result)?;
                if result.is_err() && batch.len() > 1 {
                    waiting.extend(batch.into_iter().map(|pin| vec![pin]));
                } else {
                    outcomes.extend(batch.into_iter().map(|pin| (pin, result.clone())));
                }
            }
        }
        Ok(outcomes)
    }

    async fn pin_batch(&self, batch: &[Pin]) -> Result<(), CliError> {
        if let [pin] = batch
            && pin.direct
        {
            return self.pin_direct(pin).await;
        }
        let (options, header) = car_start(batch)?;
        let produce = move |out: &mut BlockingWriter| -> Result<(), Unsent<CliError>> {
            Ok(out.write_all(&header)?)
        };
        self.client.import_car(&options, produce, |_| {}).await.map(drop)
    }

    async fn pin_direct(&self, pin: &Pin) -> Result<(), CliError> {
        let request = PinAddRequest {
            name: pin.name.clone(),
            origin: self.member,
            direct: true,
            source: claim::Source::Kubo,
            ..PinAddRequest::of(pin.cid.clone())
        };
        let mut info = self.client.run::<ops::PinAdd>(&request).await?;
        for _ in 0..WAITS_MAX {
            if info.status != PinStatusKind::Pinning {
                break;
            }
            info = self.client.run::<ops::PinWait>(&PinWaitRequest::after(&info)).await?;
        }
        if matches!(info.status, PinStatusKind::Pinning | PinStatusKind::Failed) {
            return Err(CliError::new(Code::Replication, "it is pinned, but has too few replicas"));
        }
        Ok(())
    }
}
