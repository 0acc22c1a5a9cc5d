//! Private content: where it is, and for which audience a caller writes.

pub mod copying;
pub mod pins;
pub mod roots;

use std::collections::BTreeSet;
use std::time::Duration;

use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::content::ipfs::read::{Access, Blocks};
use ipfs_kit_actors::content::outside::remotes::FromRemotes;
use ipfs_kit_actors::content::tiers::Purpose;
use ipfs_kit_core::cache::figures::Tier;
use ipfs_kit_core::command::Op;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::{Audience, Cid, ParsedCid};
use ipfs_kit_core::level::Feature;
use ipfs_kit_core::ops::{self, Nothing};
use ipfs_kit_core::private::put_audience;
use ipfs_kit_core::records::TableId;

pub use crate::audiences::{access, grant, granted_caller, may_read, own_audience, readable};
use crate::callers::Privacy;
use crate::content::{blocks_of, read_failure};
use crate::{Caller, Context, failure};

/// How often, and at what interval, a node looks whether it has received a row that it has just asked for.
const ARRIVAL_LOOKS: u32 = 100;
const ARRIVAL_PAUSE: Duration = Duration::from_millis(20);

/// The internal CID of a block if the caller finds it among private content, and otherwise the public one.
pub async fn locate(ctx: &Context, cid: &Cid, caller: Caller) -> Result<Cid, Failure> {
    if cid.is_private() || !readable(ctx, caller).is_empty() {
        let blocks =
            Blocks { farthest: Tier::Members, ..blocks_of(ctx, cid.clone(), caller).await };
        match blocks.find(vec![cid.public().to_cid()]).await.map_err(|it| read_failure(&it)) {
            Ok(_) => return Ok(cid.for_audience(blocks.access.audience())),
            Err(error) if error.code == Code::NotFound => {}
            Err(error) => return Err(error),
        }
    }
    Ok(cid.public())
}

/// Whether a member has this very block, and not only a public one with its bytes.
pub async fn is_stored(ctx: &Context, cid: &Cid, caller: Caller) -> bool {
    let Some(audience) = cid.audience() else { return false };
    let blocks = blocks_of(ctx, cid.clone(), caller).await;
    let blocks = Blocks { access: Access::only(audience), ..blocks };
    blocks.find(vec![cid.public().to_cid()]).await.is_ok()
}

/// Whether a caller's new content is private unless it says otherwise.
pub fn is_default(ctx: &Context, caller: Caller) -> bool {
    if ctx.privacy(|privacy| privacy.is_unused()) {
        return false;
    }
    let audience = own_audience(ctx, caller);
    ctx.privacy(|privacy| privacy.is_default(audience))
}

/// The audience for which a caller writes private content.
pub fn writable(ctx: &Context, caller: Caller) -> Result<Audience, Failure> {
    let may_write = caller.principal.user().is_some() || ctx.is_trusted(caller);
    own_audience(ctx, caller).filter(|_| may_write).ok_or_else(|| {
        failure(Code::NotPermitted, "private content needs a token, and on a leecher a user's".into())
            .hint("use such a token; if the content is private only by default, set the private option to false")
    })
}

/// The caller as one that writes private content if it asks for that, or has that default.
pub async fn writing(
    ctx: &Context,
    caller: Caller,
    is_private: Option<bool>,
) -> Result<Caller, Failure> {
    if !is_private.unwrap_or_else(|| is_default(ctx, caller)) {
        return Ok(caller);
    }
    let audience = writable(ctx, caller)?;
    let is_known = || ctx.privacy(|privacy| privacy.has(audience));
    if !is_known() {
        ctx.ask_for::<ops::PrivateEnable>(Nothing {}, caller.anew()).await?;
        until_received(is_known).await;
    }
    Ok(Caller { privacy: Privacy::Within(audience), ..caller })
}

/// Waits a moment for a committed change, so that it is in force on this node when the caller hears of it.
pub async fn until_received(is_received: impl Fn() -> bool) {
    for _ in 0..ARRIVAL_LOOKS {
        if is_received() {
            break;
        }
        tokio::time::sleep(ARRIVAL_PAUSE).await;
    }
}

/// On the leader: lets readers know that these audiences have content. Those that the caller may not read are skipped.
pub async fn register(
    ctx: &Context,
    audiences: impl IntoIterator<Item = Audience>,
    caller: Caller,
) -> Result<(), Failure> {
    let mut new = BTreeSet::from_iter(audiences);
    new.retain(|it| !ctx.privacy(|privacy| privacy.has(*it)) && may_read(ctx, caller, *it));
    if new.is_empty() {
        return Ok(());
    }
    Box::pin(async {
        crate::waiting::check_level(ctx, Feature::Private, "private content").await?;
        let writes = new.into_iter().map(put_audience).collect();
        ctx.submit_to_see(Op::WriteRecords { table: TableId::PRIVATE, writes }, ctx.leader_caller())
            .await
    })
    .await
}

/// On the leader: refuses a claim on the private content of others.
pub fn check_claimable(ctx: &Context, root: &Cid, caller: Caller) -> Result<(), Failure> {
    match root.audience() {
        Some(audience) if !may_read(ctx, caller, audience) => {
            let message =
                format!("the caller may not keep {} privately for this owner", root.public());
            Err(failure(Code::NotPermitted, message).hint("use a token of its user"))
        }
        _ => Ok(()),
    }
}

pub fn stays_private(cid: &Cid) -> Failure {
    failure(Code::Conflict, format!("{} is private, and this would publish it", cid.public()))
        .hint("publish it first, with `pin.add` and the private option set to false")
}

/// For a holder of a private pin: its blocks from the cluster and its remotes, where they may be public too.
pub async fn blocks_of_pin(ctx: &Context, cids: &[ParsedCid]) -> FromRemotes {
    let Some(first) = cids.first() else { return FromRemotes::default() };
    let blocks = blocks_of(ctx, first.into(), ctx.local_caller()).await;
    match (Blocks { purpose: Purpose::Warm, ..blocks }).find(cids.to_vec()).await {
        Ok(blocks) => FromRemotes { blocks, ..FromRemotes::default() },
        // The members have just been asked, and the transfer reports on them.
        Err(error) => {
            FromRemotes { has_failed: error.has_remote_failed(), ..FromRemotes::default() }
        }
    }
}
