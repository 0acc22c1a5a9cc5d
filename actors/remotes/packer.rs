//! Walks pins and puts their blocks into packs, one pack at a time. Blocks that the remote has are only counted.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use ipfs_kit_actors::causes::with_causes;
use ipfs_kit_actors::content::ipfs::read::{Access, Blocks, DagReader};
use ipfs_kit_actors::content::tiers::Purpose;
use ipfs_kit_actors::shared::Shared;
use ipfs_kit_content::cid::{Cid as BlockCid, Codec};
use ipfs_kit_content::pack::{Entry, PackWriter, Packed, section_bytes};
use ipfs_kit_content::read::{Extent, Lookahead};
use ipfs_kit_content::walk::{DagWalk, LeafMemory};
use ipfs_kit_core::cache::figures::Tier;
use ipfs_kit_core::id::{Cid, NodeId};
use ipfs_kit_core::remote::catalog::{COPY_PACKS_MAX, PackState, SizeClass};
use ipfs_kit_core::remote::locator::{BlockKey, Place};
use ipfs_kit_core::remote::objects::PackId;
use ipfs_kit_core::remote::{Remote, RemoteKind};

use crate::Remotes;
use crate::catalogs::{random_bytes, read_catalog};
use crate::memory::RemoteMemory;

/// Packs of one upload that are in memory: being built, sent or read back.
pub(crate) const PACKS_AT_ONCE: usize = 3;

/// Leaves that a walk remembers. A later one that repeats is counted twice, but not stored twice.
const LEAVES: LeafMemory = LeafMemory::First(65_536);

/// Pins that may fail before the others wait for the next round, since each failure can take seconds.
const FAILURES_MAX: usize = 16;

/// Small packs that the copy of a namespace may reuse. Each revision adds one, so the blocks of any more are rewritten.
const SMALL_PACKS_MAX: usize = 32;

/// A pin whose blocks are all in packs.
pub(crate) struct PackedPin {
    pub(crate) root: Cid,
    /// The bytes that its blocks take in each pack.
    pub(crate) packs: BTreeMap<PackId, u32>,
    /// Only for Storacha, whose index lists every block of a root.
    pub(crate) entries: BTreeMap<PackId, Vec<Entry>>,
    /// The extension of the pin that this upload records.
    pub(crate) extension: Option<u64>,
}

/// The next pack, and the pins that are complete once it and the earlier ones are stored.
pub(crate) struct Batch {
    pub(crate) pack: Option<(PackId, Packed)>,
    pub(crate) pins: Vec<PackedPin>,
    /// The packs of earlier rounds that this batch is the first to rely on.
    pub(crate) reused: Vec<PackId>,
    /// A pin that earlier batches began, and that is no longer due.
    pub(crate) abandoned: Option<PackedPin>,
    /// The packs that have the public form of a private block in this one.
    pub(crate) public_packs: Vec<PackId>,
}

/// The pin that is being walked.
struct Current {
    pin: PackedPin,
    walk: DagWalk,
    /// Whether the root block is written even if the remote has it.
    records_root: bool,
    blocks: DagReader,
}

/// See the module.
pub(crate) struct Packer<'a> {
    service: &'a Remotes,
    remote: &'a Remote,
    memory: Arc<RemoteMemory>,
    class: SizeClass,
    roots: VecDeque<Cid>,
    current: Option<Current>,
    /// The blocks of the packs that may not be stored yet; the open one is last.
    recent: VecDeque<BTreeMap<BlockKey, Place>>,
    failures: usize,
    /// The packs that this round has written or reused.
    seen: BTreeSet<PackId>,
    /// The small packs that the current root reuses, if it is one of mutable files.
    small: BTreeSet<PackId>,
    /// For [`Batch::public_packs`].
    public_packs: BTreeSet<PackId>,
}

impl<'a> Packer<'a> {
    pub(crate) fn new(
        service: &'a Remotes,
        remote: &'a Remote,
        class: SizeClass,
        mut roots: Vec<Cid>,
    ) -> Self {
        roots.sort_by_key(Cid::is_private);
        let (memory, roots, recent) = (service.of(remote), roots.into(), VecDeque::new());
        Self {
            service,
            remote,
            memory,
            class,
            roots,
            current: None,
            recent,
            failures: 0,
            seen: BTreeSet::new(),
            small: BTreeSet::new(),
            public_packs: BTreeSet::new(),
        }
    }

    /// `None` at the end. A pin that cannot be read is left for a later attempt.
    pub(crate) async fn next(&mut self) -> Option<Batch> {
        let id = PackId(u64::from_le_bytes(random_bytes(&self.service.ctx)));
        let mut writer = PackWriter::new(id.0, self.remote.policy.pack_bytes as usize);
        if self.recent.len() > PACKS_AT_ONCE {
            self.recent.pop_front();
        }
        self.recent.push_back(BTreeMap::new());
        let (mut pins, mut is_private) = (Vec::new(), false);
        let mut resumed = self.current.take();
        let abandoned = resumed.take_if(|it| !self.is_due(&it.pin.root)).map(|it| it.pin);
        while !writer.is_full() && self.failures < FAILURES_MAX {
            let Some(mut current) = resumed.take().or_else(|| self.begin()) else { break };
            // Other programs reject a whole CAR that has one private block.
            if !writer.is_empty() && current.pin.root.is_private() != is_private {
                self.current = Some(current);
                break;
            }
            is_private = current.pin.root.is_private();
            match self.fill(&mut current, id, &mut writer).await {
                Ok(()) if current.walk.is_done() => pins.push(current.pin),
                Ok(()) => self.current = Some(current),
                Err(reason) => self.fail(&current.pin.root, reason),
            }
        }
        let pack = (!writer.is_empty()).then(|| (id, writer.finish()));
        self.seen.insert(id);
        let used = pins.iter().flat_map(|pin| pin.packs.keys().copied());
        let reused = used.filter(|id| self.seen.insert(*id)).collect();
        let is_empty = pack.is_none() && pins.is_empty() && abandoned.is_none();
        let public_packs = Vec::from_iter(std::mem::take(&mut self.public_packs));
        (!is_empty).then_some(Batch { pack, pins, reused, abandoned, public_packs })
    }

    fn is_due(&self, root: &Cid) -> bool {
        read_catalog(&self.service.ctx, self.remote, |it| it.is_due(root)) == Some(true)
    }

    fn fail(&mut self, root: &Cid, reason: String) {
        tracing::warn!(remote = %self.remote.name, %root, %reason, "a pin was not copied; retrying");
        self.memory.retry_later(root, Some(reason));
        self.failures += 1;
    }

    fn begin(&mut self) -> Option<Current> {
        self.small.clear();
        while let Some(root) = self.roots.pop_front() {
            match DagWalk::new([root.to_cid()], LEAVES) {
                Ok(_) if !self.is_due(&root) => {}
                Ok(walk) => {
                    let extension =
                        read_catalog(&self.service.ctx, self.remote, |it| it.extension(&root))
                            .unwrap_or_default();
                    let (blocks, records_root) = (self.blocks_of(&root), self.records_root(&root));
                    let pin = PackedPin {
                        root,
                        packs: BTreeMap::new(),
                        entries: BTreeMap::new(),
                        extension,
                    };
                    return Some(Current { pin, walk, records_root, blocks });
                }
                Err(error) => self.fail(&root, with_causes(&error)),
            }
        }
        None
    }

    /// An adopted pack has recorded its roots already.
    fn records_root(&self, root: &Cid) -> bool {
        !self.memory.adopted.write(|adopted| adopted.remove(root))
            && read_catalog(&self.service.ctx, self.remote, |it| it.needs_record(root))
                == Some(true)
    }

    /// It neither fills the cache nor asks the IPFS network.
    fn blocks_of(&self, root: &Cid) -> DagReader {
        let parts = &self.service.ctx.parts;
        let holders = parts
            .consensus()
            .state
            .read(|state| Some(state.pins().get(root)?.read().pinned_on().collect()));
        let sources: Vec<NodeId> = holders.unwrap_or_default();
        let (ipfs, tiers) = (parts.ipfs.clone(), parts.tiers.clone());
        let blocks = Blocks {
            ipfs,
            sources: Shared::new(sources),
            tiers,
            purpose: Purpose::Warm,
            farthest: Tier::Members,
            access: Access::within(root.audience()),
        };
        let (ctx, remote, memory) =
            (Arc::clone(&self.service.ctx), self.remote.clone(), Arc::clone(&self.memory));
        let is_packed = move |cid: &BlockCid| {
            Codec::of(cid) == Some(Codec::Raw)
                && read_catalog(&ctx, &remote, |catalog| {
                    let is_stored = |at: Place| {
                        catalog
                            .packs()
                            .get(&at.pack)
                            .is_some_and(|it| it.state == PackState::Stored)
                    };
                    memory.locator.read(|it| it.find(BlockKey::of(cid)).any(is_stored))
                }) == Some(true)
        };
        DagReader::new(blocks, Lookahead::new(root.to_cid(), Extent::ALL).distinct(true))
            .without(Box::new(is_packed))
    }

    /// Walks until the pin is complete or the pack is full.
    async fn fill(
        &mut self,
        current: &mut Current,
        pack: PackId,
        writer: &mut PackWriter,
    ) -> Result<(), String> {
        while !writer.is_full()
            && let Some(cid) = current.walk.next(1).pop()
        {
            tokio::task::consume_budget().await;
            let is_root = cid == current.pin.root.to_cid();
            let known = self.find(&cid).filter(|_| !(is_root && current.records_root));
            let block = match known {
                Some(_) if Codec::of(&cid) == Some(Codec::Raw) => None,
                _ => Some(current.blocks.block(cid).await.map_err(|error| with_causes(&error))?),
            };
            let is_repeat = current.walk.is_repeat(&cid);
            current.walk.visited(&cid, block.as_deref()).map_err(|error| with_causes(&error))?;
            if is_repeat {
                continue;
            }
            if known.is_none() && current.pin.root.is_private() {
                self.note_public_packs(&current.pin.root, &cid);
            }
            let place = known.unwrap_or_else(|| {
                let Entry { offset, len, .. } =
                    writer.push(cid, &block.unwrap_or_default(), is_root);
                let place = Place { pack, offset, len };
                self.recent.back_mut().and_then(|open| open.insert(BlockKey::of(&cid), place));
                place
            });
            self.count(&mut current.pin, cid, place)?;
        }
        Ok(())
    }

    /// An earlier public pin may have left a private block in packs. Those of the same root's public copy are rewritten
    /// when that ends.
    fn note_public_packs(&mut self, root: &Cid, cid: &BlockCid) {
        let key = BlockKey::of(&ipfs_kit_content::private::public(cid));
        read_catalog(&self.service.ctx, self.remote, |catalog| {
            let is_left = |id: &PackId| {
                catalog.packs().get(id).is_some_and(|it| it.state == PackState::Stored)
                    && !catalog.packs_of(&root.public()).any(|it| it == *id)
            };
            self.memory.locator.read(|locator| {
                self.public_packs.extend(locator.find(key).map(|at| at.pack).filter(is_left));
            });
        });
    }

    fn count(&self, pin: &mut PackedPin, cid: BlockCid, place: Place) -> Result<(), String> {
        let Place { pack, offset, len } = place;
        let bytes = pin.packs.entry(pack).or_insert_with(|| {
            self.memory.in_use.write(|all| all.entry(self.class).or_default().insert(pack));
            0
        });
        *bytes = bytes.saturating_add(section_bytes(&cid, len) as u32);
        if self.remote.kind == RemoteKind::Storacha {
            pin.entries.entry(pack).or_default().push(Entry { cid, offset, len, is_root: false });
        }
        if pin.packs.len() > COPY_PACKS_MAX {
            return Err(format!(
                "it needs more than {COPY_PACKS_MAX} packs; raise the pack size, or pin its parts"
            ));
        }
        Ok(())
    }

    /// A block's place in a pack that is stored, or belongs to this upload.
    fn find(&mut self, cid: &BlockCid) -> Option<Place> {
        let key = BlockKey::of(cid);
        self.recent.iter().find_map(|pack| pack.get(&key).copied()).or_else(|| {
            read_catalog(&self.service.ctx, self.remote, |catalog| {
                let small_bytes = self.remote.policy.pack_bytes / 8;
                let is_usable = |place: &Place| {
                    catalog.packs().get(&place.pack).is_some_and(|pack| {
                        pack.state == PackState::Stored
                            && (self.class != SizeClass::Files
                                || pack.files.bytes >= small_bytes
                                || self.small.contains(&place.pack)
                                || (self.small.len() < SMALL_PACKS_MAX
                                    && self.small.insert(place.pack)))
                    })
                };
                self.memory.locator.read(|locator| locator.find(key).find(is_usable))
            })?
        })
    }
}
