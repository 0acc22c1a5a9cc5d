//! The parts that a member held before a restore. Each stays its own pin until a layout keeps it, and the holders of a
//! manifest recover the layout if the backup lacks it.

use std::collections::BTreeSet;
use std::time::Duration;

use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::content::holdings::Label;
use ipfs_kit_content::cid::Codec;
use ipfs_kit_core::claim::{RECOVERED, Source, joining};
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::layout::{LAYOUT_KEY, PART_KEY};
use ipfs_kit_core::limits::BLOCKS_PER_REQUEST_MAX;
use ipfs_kit_core::ops::{
    self, CidRequest, LayoutManifest, Line, OfferedPart, PartOfferRequest, PinClaimsRequest,
    PinsStatusRequest,
};
use ipfs_kit_handlers::layouts::recovery::{read_manifest, recover, recovered_scheme};
use ipfs_kit_handlers::{Context, failure};
use tokio::time::Instant;

use crate::claims::add_pins;
use crate::request::{caller_of, recovered_user, request_of};

/// How long a part waits for a manifest after the last sign that one may come.
const UNCLAIMED_FOR: Duration = Duration::from_mins(5);

pub(crate) struct FormerParts {
    /// Those that are no manifests.
    content: BTreeSet<Cid>,
    recovering_at: Instant,
}

impl FormerParts {
    pub(crate) fn new() -> Self {
        Self { content: BTreeSet::new(), recovering_at: Instant::now() }
    }

    /// Takes the parts out of some own pins. It leaves those that no layout wants, as ordinary roots.
    pub(crate) async fn offer(
        &mut self,
        ctx: &Context,
        own: &mut Vec<(Cid, Label)>,
    ) -> Result<(), Failure> {
        self.mark_lists(ctx, own).await;
        let parts = Vec::from_iter(own.extract_if(.., |(_, label)| label.part_index().is_some()));
        let mut result = self.hold_back_roots(ctx, own).await;
        for page in parts.chunks(BLOCKS_PER_REQUEST_MAX) {
            let parts = page
                .iter()
                .filter_map(|(list, it)| Some((list.clone(), it.part_index()?)))
                .collect();
            let offered = match ctx.ask::<ops::LayoutOffer>(PartOfferRequest { parts }).await {
                // It has returned as a leecher.
                Err(error) if error.code == Code::NotPermitted => {
                    own.extend(page.iter().map(unmarked));
                    continue;
                }
                offered => offered?,
            };
            if offered.is_recovering {
                self.recovering_at = Instant::now();
            }
            let mut disowned = Vec::new();
            for (part, offered) in page.iter().zip(offered.parts) {
                match offered {
                    OfferedPart::Kept => disowned.push(ctx.holdings.disown(&part.0)),
                    OfferedPart::Pending => {}
                    OfferedPart::Unclaimed if !self.content.contains(&part.0) => {
                        result = result.and(self.look_into(ctx, &part.0).await);
                    }
                    OfferedPart::Unclaimed if self.recovering_at.elapsed() < UNCLAIMED_FOR => {}
                    OfferedPart::Unclaimed => own.push(unmarked(part)),
                }
            }
            for written in disowned {
                written.await.map_err(|reason| failure(Code::Store, reason))?;
            }
        }
        result
    }

    /// A damaged replica, or one that was being released, has lost its mark. As an ordinary pin a shard would get several
    /// replicas, and take the failure domains of its group. Users can forge a list, so it is never read as a manifest.
    async fn mark_lists(&mut self, ctx: &Context, own: &mut [(Cid, Label)]) {
        for (root, label) in own {
            let may_be_list = label.source() == Source::Recovered
                && label.metadata.is_empty()
                && Codec::of(&root.to_cid()) == Some(Codec::DagCbor);
            if may_be_list
                && (self.content.contains(root) || read_manifest(ctx, root).await.is_ok())
            {
                self.content.insert(root.clone());
                label.metadata.insert(PART_KEY.to_owned(), u64::MAX.to_string());
            }
        }
    }

    /// A split root that the cluster lacks waits for its manifest, because its claim would begin a second layout.
    async fn hold_back_roots(
        &self,
        ctx: &Context,
        own: &mut Vec<(Cid, Label)>,
    ) -> Result<(), Failure> {
        let is_split = |it: &&(Cid, Label)| {
            it.1.source() == Source::Recovered && it.1.metadata.contains_key(LAYOUT_KEY)
        };
        let pins =
            Vec::from_iter(own.iter().filter(is_split).map(|it| CidRequest { cid: it.0.clone() }));
        if pins.is_empty() || self.recovering_at.elapsed() >= UNCLAIMED_FOR {
            return Ok(());
        }
        let known = ctx.ask::<ops::PinsStatus>(PinsStatusRequest { pins: pins.clone() }).await;
        let is_known = |at: usize| {
            known.as_ref().is_ok_and(|it| matches!(it.items.get(at), Some(Line::Done(_))))
        };
        let lacking = pins.into_iter().enumerate().filter(|it| !is_known(it.0));
        let lacking = BTreeSet::from_iter(lacking.map(|it| it.1.cid));
        own.retain(|(root, _)| !lacking.contains(root));
        known.map(drop)
    }

    async fn look_into(&mut self, ctx: &Context, list: &Cid) -> Result<(), Failure> {
        let Some(manifest) = read_manifest(ctx, list).await? else {
            self.content.insert(list.clone());
            return Ok(());
        };
        self.recovering_at = Instant::now();
        recover(ctx, list, &manifest).await?;
        claim_root(ctx, &manifest).await
    }
}

fn unmarked(part: &(Cid, Label)) -> (Cid, Label) {
    let mut part = part.clone();
    part.1.metadata.remove(PART_KEY);
    part
}

/// Its claim replaces one that the holders of the root block have made.
async fn claim_root(ctx: &Context, manifest: &LayoutManifest) -> Result<(), Failure> {
    let LayoutManifest { root, code, .. } = manifest;
    let metadata = [(LAYOUT_KEY.to_owned(), code.to_string())].into();
    let label = Label { name: RECOVERED.to_owned(), metadata, created_ms: 0 };
    let caller = caller_of(ctx, recovered_user(ctx, root, &label)?);
    let mut pin = Some(request_of(ctx, &ctx.cluster, root.clone(), (label, None)).await);
    let request = PinClaimsRequest { cid: root.clone(), prefix: String::new() };
    match ctx.ask_for::<ops::PinClaims>(request, caller).await {
        Ok(mut claims) => {
            let before = claims.items.len();
            claims.items.retain(|it| {
                it.claim.source() != Source::Recovered
                    || !it.claim.direct && it.claim.layout != Some(*code)
            });
            claims.count -= (before - claims.items.len()) as u64;
            pin = pin.and_then(|pin| joining::beside(pin, 0, &claims, ctx.cluster.node));
        }
        Err(error) if error.code == Code::NotFound => {}
        Err(error) => return Err(error),
    }
    let Some(mut pin) = pin else { return Ok(()) };
    if !code.is_erasure() {
        let (min, max) = recovered_scheme(manifest).replicas;
        (pin.replicas_min, pin.replicas_max) = (Some(min), Some(max));
    }
    add_pins(ctx, vec![(None, pin)], caller).await?.into_iter().collect()
}
