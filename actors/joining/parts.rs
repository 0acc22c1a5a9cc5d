//! The parts that a member held before a restore. Each stays its own pin until a layout keeps it, and the holders of a
//! manifest recover the layout if the backup lacks it.

use std::collections::BTreeSet;
use std::time::Duration;

use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::content::holdings::Label;
use ipfs_kit_core::claim::{RECOVERED, Source, joining};
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::layout::{LAYOUT_KEY, PART_KEY};
use ipfs_kit_core::limits::BLOCKS_PER_REQUEST_MAX;
use ipfs_kit_core::ops::{self, LayoutManifest, OfferedPart, PartOfferRequest, PinClaimsRequest};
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
        let parts = Vec::from_iter(own.extract_if(.., |(_, label)| label.part_index().is_some()));
        let mut result = Ok(());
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
