//! Recovers the layouts that a backup lacks, from the parts that members bring back.

use futures_util::future::try_join_all;
use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::causes::with_causes;
use ipfs_kit_actors::content::ipfs::stored;
use ipfs_kit_actors::ports::{WorkLane, work};
use ipfs_kit_content::cid::Block;
use ipfs_kit_core::codec::{self, Kind};
use ipfs_kit_core::constraint::Constraint;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::layout::{Layout, LayoutId, LayoutOp, NewGroup, PARTS_MAX, PlacedPart, Scheme};
use ipfs_kit_core::limits::BLOCKS_PER_REQUEST_MAX;
use ipfs_kit_core::ops::{
    self, Handles, LayoutContent, LayoutManifest, LayoutRecoverRequest, Nothing, PartOfferRequest,
    PartsOffered,
};
use ipfs_kit_parts::Part;
use ipfs_kit_store::blocks::BlockStore;

use super::writer::list_of;
use crate::refusals::stopping;
use crate::{Caller, Context, failure};

const GROUPS_PER_REQUEST: usize = 64;
const MANIFEST_BYTES_MAX: u64 = 128 * PARTS_MAX;
/// How long a layout waits for its next groups, and then for its claim.
const TTL_MS: u64 = 600_000;

fn read(blocks: &BlockStore, list: &Cid) -> Result<Option<LayoutManifest>, String> {
    let block = |cid| match stored(blocks, cid) {
        Ok(data) => data.ok_or_else(|| format!("{cid} is missing")),
        Err(error) => Err(with_causes(&error)),
    };
    let part = Part::read(&Block { cid: list.to_cid(), data: block(list.to_cid())? });
    let part = part.map_err(|error| with_causes(&error))?;
    if !part.is_manifest() || part.len_bytes() > MANIFEST_BYTES_MAX {
        return Ok(None);
    }
    let bytes =
        part.entries().iter().map(|it| block(it.cid)).collect::<Result<Vec<_>, _>>()?.concat();
    let mut manifest: LayoutManifest =
        codec::open(Kind::Record, &bytes, bytes.len()).map_err(|error| error.to_string())?;
    manifest.groups.push(vec![list_of(&part).map_err(|error| with_causes(&error))?]);
    Ok(Some(manifest))
}

/// What a part of this node says if it is a manifest, with that part as the last group.
pub async fn read_manifest(ctx: &Context, list: &Cid) -> Result<Option<LayoutManifest>, Failure> {
    let (blocks, part) = (ctx.blocks.clone(), list.clone());
    let read = work(&*ctx.executor, WorkLane::Bulk, move || read(&blocks, &part))
        .await
        .map_err(|_| stopping())?;
    read.map_err(|reason| failure(Code::Store, format!("the part {list} cannot be read: {reason}")))
}

/// The minimum is one replica, because any number of members may be missing.
pub fn recovered_scheme(manifest: &LayoutManifest) -> Scheme {
    Scheme::new(manifest.code, (1, manifest.replicas), Constraint::default())
}

/// Makes the layout that the part `list` describes. It lasts if a claim wants its [`recovered_scheme`] soon.
pub async fn recover(ctx: &Context, list: &Cid, manifest: &LayoutManifest) -> Result<(), Failure> {
    // The same on all its holders, which may do this concurrently.
    let hash = list.as_bytes().last_chunk().map_or(0, |it| u64::from_le_bytes(*it));
    let id = LayoutId::random((hash ^ ctx.view().read(|view| view.epoch())).to_le_bytes());
    let mut pages = manifest.groups.chunks(GROUPS_PER_REQUEST).peekable();
    while let Some(page) = pages.next() {
        let groups = pages.peek().is_none().then_some(manifest.groups.len() as u64);
        let manifest =
            LayoutManifest { groups: page.to_vec(), root: manifest.root.clone(), ..*manifest };
        ctx.ask::<ops::LayoutRecover>(LayoutRecoverRequest { id, manifest, groups }).await?;
    }
    Ok(())
}

fn check_count(count: usize, max: usize) -> Result<(), Failure> {
    if count > max {
        Err(failure(Code::TooLarge, format!("a request has at most {max} items")))
    } else {
        Ok(())
    }
}

impl Handles<ops::LayoutRecover, Caller> for Context {
    async fn handle(
        &self,
        request: LayoutRecoverRequest,
        caller: Caller,
    ) -> Result<Nothing, Failure> {
        let LayoutRecoverRequest { id, manifest, groups } = request;
        check_count(manifest.groups.len(), GROUPS_PER_REQUEST)?;
        let is_complete = || {
            self.consensus().state.read(|state| state.layouts().get(id).map(Layout::is_complete))
        };
        // Another holder of the manifest may be ahead.
        let submit = async |op: LayoutOp| {
            let is_first = matches!(op, LayoutOp::Begin(..));
            let submitted = self.submit_to_see(op.into(), Caller { request: None, ..caller }).await;
            submitted
                .or_else(|error| is_complete().filter(|it| *it || is_first).map(drop).ok_or(error))
        };
        submit(match is_complete() {
            None => LayoutOp::Begin(id, recovered_scheme(&manifest), TTL_MS),
            Some(_) => LayoutOp::Renew(id, TTL_MS),
        })
        .await?;
        if is_complete() == Some(true) {
            return Ok(Nothing {});
        }

        let LayoutManifest { root, size, part_bytes_max, .. } = manifest;
        let last = manifest.groups.last().and_then(|it| it.first()).map(|it| it.0.clone());
        let unplaced = |(list, size_bytes)| PlacedPart { list, size_bytes, holders: Vec::new() };
        let add = |parts: Vec<_>| {
            let parts = parts.into_iter().map(unplaced).collect();
            submit(LayoutOp::Add(
                id,
                NewGroup { origin: caller.member, part_bytes_max, parts, is_removal: false },
            ))
        };
        try_join_all(manifest.groups.into_iter().map(add)).await?;
        if let Some((groups, manifest)) = groups.zip(last) {
            let content = LayoutContent { root, size, groups, manifest, base: None };
            submit(LayoutOp::Recover(id, content)).await?;
        }
        Ok(Nothing {})
    }
}

impl Handles<ops::LayoutOffer, Caller> for Context {
    async fn handle(
        &self,
        PartOfferRequest { parts }: PartOfferRequest,
        caller: Caller,
    ) -> Result<PartsOffered, Failure> {
        check_count(parts.len(), BLOCKS_PER_REQUEST_MAX)?;
        let lacking = self.consensus().state.read(|state| {
            let lists = parts.iter().map(|(list, _)| list);
            Vec::from_iter(
                lists.filter(|it| state.displaced_by(caller.member, it).is_some()).cloned(),
            )
        });
        if !lacking.is_empty() {
            self.submit_to_see(LayoutOp::Hold(caller.member, lacking).into(), caller).await?;
        }
        self.linearizable(|state| PartsOffered {
            parts: parts.iter().map(|(list, known)| state.offered_part(list, *known)).collect(),
            is_recovering: state.awaits_workers() || state.layouts().next_deadline().is_some(),
        })
        .await
    }
}
