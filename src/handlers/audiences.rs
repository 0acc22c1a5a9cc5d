//! Which private content a caller may read.

use ipfs_kit_actors::content::ipfs::read::Access;
use ipfs_kit_core::access::{Credential, Principal, Scope};
use ipfs_kit_core::id::{Audience, Cid};

use crate::callers::Privacy;
use crate::{Caller, Context};

/// The audience of a caller's own private content. On a leecher, the cluster's covers only what that node has stored.
pub fn own_audience(ctx: &Context, caller: Caller) -> Option<Audience> {
    match caller.principal.user() {
        Some(user) => ctx.known_accounts(|accounts| accounts.user(user)).map(|it| it.audience()),
        None if caller.principal == Principal::Anonymous => None,
        None => (!caller.is_elsewhere || ctx.is_trusted(caller)).then_some(Audience::CLUSTER),
    }
}

fn reads_all(ctx: &Context, caller: Caller) -> bool {
    caller.principal.has(Scope::Admin) && ctx.is_trusted(caller)
}

/// Whether a caller may read the private content of an audience.
pub fn may_read(ctx: &Context, caller: Caller, audience: Audience) -> bool {
    caller.privacy != Privacy::Public
        && (own_audience(ctx, caller) == Some(audience) || reads_all(ctx, caller))
}

/// The audiences with private content that a caller may read, its own first.
pub fn readable(ctx: &Context, caller: Caller) -> Vec<Audience> {
    match caller.privacy {
        Privacy::Within(audience) => return vec![audience],
        Privacy::Any if !ctx.privacy(|privacy| privacy.is_unused()) => {}
        Privacy::Any | Privacy::Public => return Vec::new(),
    }
    let (own, reads_all) = (own_audience(ctx, caller), reads_all(ctx, caller));
    ctx.privacy(|privacy| {
        let others = privacy.audiences().take_while(|_| reads_all).filter(|it| Some(*it) != own);
        own.filter(|own| privacy.has(*own)).into_iter().chain(others).collect()
    })
}

/// What a caller may read below a root. An internal CID says where to look, if the caller may look there.
pub fn access(ctx: &Context, root: &Cid, caller: Caller) -> Access {
    let named = root.audience().filter(|audience| may_read(ctx, caller, *audience));
    let audiences = named.map_or_else(|| readable(ctx, caller), |named| vec![named]);
    grant(ctx, audiences.first().copied(), caller);
    let access = match named {
        Some(_) => Access::within(named),
        None => Access::among(audiences, &ctx.outside.remotes),
    };
    access.look_here(&root.to_cid(), |cid| ctx.blocks.has(cid) || ctx.tiers.is_cached(cid));
    access
}

/// On a leecher: remembers the caller's token, without which other members send no blocks of its `own` audience.
pub fn grant(ctx: &Context, own: Option<Audience>, caller: Caller) {
    if let (Some(own), Some(Credential::Token(token))) = (own, caller.credential)
        && caller.principal.user().is_some()
        && !ctx.is_trusted(ctx.local_caller())
    {
        ctx.cluster.members.grants.write(|grants| grants.insert(own, token));
    }
}

/// This node, with the token that [`grant`] has remembered for an audience.
pub fn granted_caller(ctx: &Context, audience: Option<Audience>) -> Caller {
    let token = ctx.cluster.members.grants.read(|grants| grants.get(&audience?).copied());
    let node = ctx.local_caller();
    token.map_or(node, |token| node.presenting(Credential::Token(token)))
}
