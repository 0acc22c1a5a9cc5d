//! The shell of [`ipfs_kit_core::content::scrub`]: checks blocks when it says so, and remembers over restarts how far it is and
//! what it found.

use std::sync::Arc;
use std::time::Duration;

use actix::{AsyncContext, Handler, Message};
use ipfs_kit_core::codec::{self, Kind};
use ipfs_kit_core::content::scrub::{Effect, Findings, Input, Place, Progress, Scrub, Segment};
use ipfs_kit_core::ops::ScrubFigures;
use ipfs_kit_store::blocks::{self, BlockStore, Checked, Checker, Key};
use ipfs_kit_store::disk::{Disk, DiskError};
use ipfs_kit_store::files::{read_record, write_record};
use serde::{Deserialize, Serialize};

use super::StoreActor;
use crate::ports::{Clock, WorkLane, work};
use crate::shared::Shared;
use crate::supervision::{Answer, Ctx};

/// Where the progress is kept.
const FILE: &str = "scrub";
const MAGIC: [u8; 4] = *b"IKSC";
const VERSION: u16 = 1;
const BYTES_MAX: u64 = 1 << 20;
/// Damaged blocks that are remembered; others are found again.
const DAMAGED_MAX: usize = 1_000;

/// What the shell needs besides the store.
#[derive(Clone)]
pub struct Deps {
    /// The node's folder.
    pub disk: Arc<dyn Disk>,
    /// The wall clock: rounds outlast restarts.
    pub clock: Arc<dyn Clock>,
    /// How long a round may take, in milliseconds; 0: there are none.
    pub every_ms: u64,
    /// How far it is; shown to users.
    pub shown: Shared<Progress>,
}

/// What outlasts a restart.
#[derive(Default, Serialize, Deserialize)]
struct Remembered {
    progress: Progress,
    /// Keys of damaged blocks. The store itself forgets them, since they still stand in its listings.
    damaged: Vec<Vec<u8>>,
}

/// What the actor has of it, once the progress is known.
pub(super) struct Scrubbing {
    machine: Scrub,
    checker: Option<Checker>,
    /// Damaged blocks that are written down.
    damaged: usize,
}

/// A piece of work has ended.
#[derive(Message)]
#[rtype(result = "()")]
pub(super) enum Done {
    Recalled { progress: Progress, damaged: usize },
    Checked(Option<(Checker, Checked)>),
}

/// It is time to look.
#[derive(Message)]
#[rtype(result = "()")]
struct Look;

/// Saves the list of damaged blocks now, instead of within a second. A failure is only logged.
#[derive(Message, Debug, Clone, Copy)]
#[rtype(result = "()")]
pub struct SaveDamaged;

/// How far the checks are, for people; `None` before the first one.
pub fn figures(progress: Progress, blocks: &BlockStore) -> Option<ScrubFigures> {
    let round = progress.round?;
    Some(ScrubFigures {
        percent: round.percent(&segments(blocks)),
        blocks: round.found.blocks,
        bytes: round.found.bytes,
        damaged: round.found.damaged,
        finished_ms: progress.finished.map(|finished| finished.at_ms),
        late_ms: progress.late_ms,
    })
}

fn segments(blocks: &BlockStore) -> Vec<Segment> {
    let segment =
        |segment: blocks::SegmentLength| Segment { number: segment.number, bytes: segment.bytes };
    blocks.segments().into_iter().map(segment).collect()
}

/// Reads what is remembered, and looks at the damaged blocks again, so that they count as absent from the start.
fn recall(disk: &dyn Disk, blocks: &BlockStore) -> Done {
    let remembered = match read_record(disk, FILE, MAGIC, BYTES_MAX) {
        Ok(None) => Remembered::default(),
        Ok(Some(record)) => codec::open(Kind::Record, &record.payload, BYTES_MAX as usize)
            .unwrap_or_else(|reason| forgotten(&reason)),
        Err(reason) => forgotten(&reason),
    };
    for key in remembered.damaged.iter().filter_map(|key| Key::from_bytes(key)) {
        if let Err(reason) = blocks.get(key) {
            tracing::error!(%reason, "a stored block is still damaged");
        }
    }
    Done::Recalled { progress: remembered.progress, damaged: remembered.damaged.len() }
}

/// For a start, before anything can take a damaged block for stored and its replica for repaired.
pub(crate) fn recall_damaged(disk: &dyn Disk, blocks: &BlockStore) {
    recall(disk, blocks);
}

fn forgotten(reason: &dyn std::error::Error) -> Remembered {
    tracing::warn!(%reason, "how far the blocks were checked is forgotten; it begins anew");
    Remembered::default()
}

fn save(disk: &dyn Disk, progress: Progress, damaged: &[Key]) -> Result<(), DiskError> {
    let damaged = damaged.iter().take(DAMAGED_MAX).map(Key::to_bytes).collect();
    let bytes = codec::seal(Kind::Record, &Remembered { progress, damaged });
    write_record(disk, FILE, MAGIC, VERSION, &bytes)
}

impl StoreActor {
    /// Finds out how far the run before was, and goes on from there.
    pub(super) fn recall_scrub(&self, ctx: &mut Ctx<Self>) {
        let (disk, blocks) = (Arc::clone(&self.deps.scrub.disk), self.deps.blocks.clone());
        self.scrub_work(
            ctx,
            move || recall(&*disk, &blocks),
            || Done::Recalled { progress: Progress::default(), damaged: 0 },
        );
    }

    /// Works where nobody waits for it, and hears of the end, whatever that is.
    fn scrub_work(
        &self,
        ctx: &mut Ctx<Self>,
        job: impl FnOnce() -> Done + Send + 'static,
        lost: fn() -> Done,
    ) {
        let executor = Arc::clone(&self.deps.executor);
        // Its turn comes when nobody else wants the disk.
        ctx.task("scrub", None, async move {
            work(&*executor, WorkLane::Idle, job).await.unwrap_or_else(|_| lost())
        });
    }

    fn drive_scrub(&mut self, ctx: &mut Ctx<Self>, input: Input) {
        let Some(scrubbing) = &mut self.scrubbing else { return };
        let now_ms = self.deps.scrub.clock.wall_ms();
        let mut effects = Vec::new();
        scrubbing.machine.step(now_ms, input, &mut effects);
        let progress = scrubbing.machine.progress();
        self.deps.scrub.shown.write(|shown| *shown = progress);
        for effect in effects {
            match effect {
                Effect::Check(from) => self.check(ctx, from),
                Effect::Save => self.save_scrub(),
                Effect::WakeAt(at_ms) => {
                    let wait = Duration::from_millis(at_ms.saturating_sub(now_ms));
                    ctx.notify_later(Look, wait);
                }
            }
        }
    }

    fn check(&mut self, ctx: &mut Ctx<Self>, from: Place) {
        let Some(scrubbing) = &mut self.scrubbing else { return };
        let (checker, piece_bytes) = (scrubbing.checker.take(), scrubbing.machine.piece_bytes());
        let mut checker = checker.unwrap_or_else(|| self.deps.blocks.checker());
        let from = blocks::Place { segment: from.segment, offset: from.offset };
        let job = move || match checker.check(from, piece_bytes) {
            Ok(checked) => Done::Checked(Some((checker, checked))),
            Err(reason) => {
                tracing::warn!(%reason, "blocks can't be checked now");
                Done::Checked(None)
            }
        };
        self.scrub_work(ctx, job, || Done::Checked(None));
    }

    /// Writes down how far it is and what is damaged, later.
    fn save_scrub(&mut self) {
        if let Some(job) = self.save_job() {
            self.deps.executor.run(WorkLane::Files, Box::new(job));
        }
    }

    /// `None` until the progress has been read.
    fn save_job(&mut self) -> Option<impl FnOnce() + Send + use<>> {
        let scrubbing = self.scrubbing.as_mut()?;
        let progress = scrubbing.machine.progress();
        let damaged: Vec<Key> =
            self.deps.blocks.damaged().into_iter().map(|(key, _)| key).collect();
        scrubbing.damaged = damaged.len();
        let disk = Arc::clone(&self.deps.scrub.disk);
        Some(move || {
            if let Err(reason) = save(&*disk, progress, &damaged) {
                tracing::warn!(%reason, "how far the blocks are checked is not written down");
            }
        })
    }

    /// Readers find damage too, and it heals: what is remembered follows.
    pub(super) fn note_damaged(&mut self, damaged: usize) {
        if self.scrubbing.as_ref().is_some_and(|scrubbing| scrubbing.damaged != damaged) {
            self.save_scrub();
        }
    }
}

impl Handler<SaveDamaged> for StoreActor {
    type Result = Answer<()>;

    fn handle(&mut self, _: SaveDamaged, _: &mut Ctx<Self>) -> Self::Result {
        let (job, executor) = (self.save_job(), Arc::clone(&self.deps.executor));
        Answer::later("save-damaged", async move {
            if let Some(job) = job {
                // It fails only while the node stops.
                let _ = work(&*executor, WorkLane::Files, job).await;
            }
        })
    }
}

impl Handler<Look> for StoreActor {
    type Result = ();

    fn handle(&mut self, _: Look, ctx: &mut Ctx<Self>) {
        let segments = segments(&self.deps.blocks);
        self.drive_scrub(ctx, Input::Look(segments));
    }
}

impl Handler<Done> for StoreActor {
    type Result = ();

    fn handle(&mut self, done: Done, ctx: &mut Ctx<Self>) {
        match done {
            Done::Recalled { progress, damaged } => {
                let machine = Scrub::new(self.deps.scrub.every_ms, progress);
                self.scrubbing = Some(Scrubbing { machine, checker: None, damaged });
                ctx.notify(Look);
            }
            Done::Checked(None) => self.drive_scrub(ctx, Input::Failed),
            Done::Checked(Some((checker, checked))) => {
                for (key, place) in &checked.damaged {
                    tracing::error!(%key, ?place, "a stored block is damaged and counts as absent");
                }
                if let Some(scrubbing) = &mut self.scrubbing {
                    scrubbing.checker = Some(checker);
                }
                let Checked { next, blocks, bytes, damaged } = checked;
                let next = next.map(|at| Place { segment: at.segment, offset: at.offset });
                let found = Findings { blocks, bytes, damaged: damaged.len() as u64 };
                self.drive_scrub(ctx, Input::Checked { next, found });
            }
        }
    }
}
