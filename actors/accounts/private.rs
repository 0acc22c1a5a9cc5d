//! The defaults for private content, and shares.

use ipfs_kit_actors::api::Failure;
use ipfs_kit_core::access::{SHARE_PREFIX, Scope, Secret};
use ipfs_kit_core::accounts::{Accounts, User, token_id};
use ipfs_kit_core::command::Op;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::ops::{
    self, FilesPathRequest, Handles, Nothing, PrivateDefaultRequest, PrivateDefaults,
    ShareCreateRequest, ShareCreated, ShareInfo, ShareList, ShareRequest, ShareStoreRequest,
};
use ipfs_kit_core::private::{Privacy, Share, put_default, put_share, remove_share};
use ipfs_kit_core::records::{Records, TableId, Write};
use ipfs_kit_handlers::private::{check_claimable, locate, register, until_received, writable};
use ipfs_kit_handlers::records::{read_records, write_records};
use ipfs_kit_handlers::{Caller, Context, failure};

use crate::Users;
use crate::users::{check_administrator, user_named};

const EXPIRY_DEFAULT_MS: u64 = 7 * 24 * 3600 * 1000;
/// Valid shares of one owner.
const SHARES_MAX: usize = 256;
const PATH_BYTES_MAX: usize = 1024;

fn defaults(records: Records<'_>) -> PrivateDefaults {
    let own = |user: User| {
        let is_private = Privacy(records).own_default(Some(user.audience()))?;
        Some((user.name, is_private))
    };
    let users = Accounts(records).users().into_iter().filter_map(own).collect();
    PrivateDefaults { cluster: Privacy(records).is_default(None), users }
}

impl Handles<ops::PrivateDefault, Caller> for Users {
    async fn handle(&self, _: Nothing, _: Caller) -> Result<PrivateDefaults, Failure> {
        read_records(&self.ctx, defaults).await
    }
}

impl Handles<ops::PrivateDefaultSet, Caller> for Users {
    async fn handle(
        &self,
        PrivateDefaultRequest { user, private }: PrivateDefaultRequest,
        caller: Caller,
    ) -> Result<PrivateDefaults, Failure> {
        check_administrator(&self.ctx, caller)?;
        let find =
            |records: Records<'_>| user.map(|it| user_named(Accounts(records), &it)).transpose();
        let audience = read_records(&self.ctx, find).await??.map(|user| user.audience());
        let writes = vec![put_default(audience, private)];
        write_records(&self.ctx, TableId::PRIVATE, writes, caller.anew()).await?;
        Ok(self.ctx.consensus().state.read(|state| defaults(state.records())))
    }
}

impl Handles<ops::PrivateEnable, Caller> for Users {
    async fn handle(&self, _: Nothing, caller: Caller) -> Result<Nothing, Failure> {
        register(&self.ctx, [writable(&self.ctx, caller)?], caller).await.map(|()| Nothing {})
    }
}

impl Handles<ops::ShareCreate, Caller> for Users {
    async fn handle(
        &self,
        share: ShareCreateRequest,
        caller: Caller,
    ) -> Result<ShareCreated, Failure> {
        let ctx = &*self.ctx;
        let prefix = if share.path.starts_with('/') { "" } else { "/ipfs/" };
        let request = FilesPathRequest { path: format!("{prefix}{}", share.path) };
        let mut offline = caller.anew();
        offline.options.is_offline = true;
        let stat = ctx.ask_for::<ops::FilesStat>(request, offline).await?;
        let mut root = locate(ctx, &stat.cid, caller).await?;
        if stat.private && !root.is_private() {
            // Its first block is public too, but the rest need not be.
            root = root.for_audience(Some(writable(ctx, caller)?));
        }
        let mut secret = Secret([0; 32]);
        ctx.entropy.fill(&mut secret.0);
        let request = ShareStoreRequest { share, root, hash: hex::encode(secret.hash()) };
        let info = ctx.ask_for::<ops::ShareStore>(request, caller).await?;
        until_received(|| ctx.privacy(|privacy| privacy.share(info.id).is_some())).await;
        Ok(ShareCreated { link: format!("{SHARE_PREFIX}{}", hex::encode(secret.0)), info })
    }
}

/// Unlike other tables, a named user may change this one through a leecher.
async fn commit(ctx: &Context, writes: Vec<Write>, caller: Caller) -> Result<(), Failure> {
    ctx.submit_to_see(Op::WriteRecords { table: TableId::PRIVATE, writes }, caller).await
}

fn shown(info: ShareInfo) -> ShareInfo {
    ShareInfo { cid: info.cid.public(), ..info }
}

impl Handles<ops::ShareStore, Caller> for Users {
    async fn handle(
        &self,
        request: ShareStoreRequest,
        caller: Caller,
    ) -> Result<ShareInfo, Failure> {
        let (ctx, ShareStoreRequest { share, root, hash: text }) = (&*self.ctx, request);
        writable(ctx, caller)?;
        check_claimable(ctx, &root, caller)?;
        let mut hash = [0; 32];
        if hex::decode_to_slice(text, &mut hash).is_err() || share.path.len() > PATH_BYTES_MAX {
            let message =
                format!("a share needs a valid hash, and a path of at most {PATH_BYTES_MAX} bytes");
            return Err(failure(Code::Usage, message).hint("share the CID that `files.stat` shows"));
        }
        let (owner, created_ms) = (ctx.owner(caller)?, ctx.clock.wall_ms());
        let expires_ms =
            created_ms.saturating_add(share.expires_in_ms.unwrap_or(EXPIRY_DEFAULT_MS));
        let info = ShareInfo {
            id: token_id(&hash),
            owner,
            path: share.path,
            cid: root,
            created_ms,
            expires_ms,
        };
        let _exclusive = self.lock.lock().await;
        let (valid, ended): (Vec<_>, Vec<_>) = read_records(ctx, |records| {
            let all = Privacy(records).shares().map(|share| share.info);
            all.partition(|it| Privacy(records).is_valid(it, created_ms))
        })
        .await?;
        let others = valid.iter().filter(|it| it.id == info.id && it.owner != owner).count();
        if others > 0 || valid.iter().filter(|it| it.owner == owner).count() >= SHARES_MAX {
            return Err(failure(
                Code::TooLarge,
                format!("an owner has at most {SHARES_MAX} shares"),
            )
            .hint("revoke some with `share.rm`"));
        }
        let mut writes =
            Vec::from_iter(ended.iter().take(SHARES_MAX).map(|it| remove_share(it.id)));
        writes.push(put_share(&Share { info: info.clone(), hash }));
        commit(ctx, writes, caller).await.map(|()| shown(info))
    }
}

/// The valid shares that a caller manages.
async fn shares_of(ctx: &Context, caller: Caller) -> Result<Vec<ShareInfo>, Failure> {
    writable(ctx, caller)?;
    let (owner, now_ms) = (ctx.owner(caller)?, ctx.clock.wall_ms());
    let is_admin = caller.principal.has(Scope::Admin) && ctx.is_trusted(caller);
    read_records(ctx, |records| {
        let all = Privacy(records).shares().map(|share| share.info);
        let own = all.filter(|it| is_admin || it.owner == owner);
        own.filter(|it| Privacy(records).is_valid(it, now_ms)).map(shown).collect()
    })
    .await
}

impl Handles<ops::ShareLs, Caller> for Users {
    async fn handle(&self, _: Nothing, caller: Caller) -> Result<ShareList, Failure> {
        let mut items = shares_of(&self.ctx, caller).await?;
        items.sort_by_key(|share| share.created_ms);
        Ok(ShareList { items })
    }
}

impl Handles<ops::ShareRm, Caller> for Users {
    async fn handle(
        &self,
        ShareRequest { id }: ShareRequest,
        caller: Caller,
    ) -> Result<ShareInfo, Failure> {
        let found = shares_of(&self.ctx, caller).await?.into_iter().find(|share| share.id == id);
        let share = found.ok_or_else(|| {
            failure(Code::NotFound, format!("there is no share {id}"))
                .hint("`share.ls` lists the shares")
        })?;
        commit(&self.ctx, vec![remove_share(id)], caller).await.map(|()| share)
    }
}
