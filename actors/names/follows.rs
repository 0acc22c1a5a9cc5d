//! Pins that follow a name: the operations, and the rows that they change.
//!
//! `core::following` decides, `steps` pins and releases, `resolve` finds what a path leads to, and `driver` is the task
//! that keeps both going. A row is read, acted on and written under `Follows::follow_lock`.

mod driver;
mod resolve;

pub(crate) mod state;
mod steps;

use std::ops::RangeInclusive;

use bytes::Bytes;
use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::cluster::coordination::refusal_failure;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::following::row::{Follow, RowError};
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::limits;
use ipfs_kit_core::ops::{
    self, CidRequest, FollowImportRequest, FollowInfo, FollowPage, FollowStartRequest, Handles,
    KeyPageRequest, Nothing, PinFollowRequest, PinInfo, PinUnfollowRequest, PinUnfollowed,
};
use ipfs_kit_core::records::{Record, TableId, Write};
use ipfs_kit_core::state::check_texts;
use ipfs_kit_handlers::here::protect_root;
use ipfs_kit_handlers::offers::offer_once;
use ipfs_kit_handlers::paths::below_ipns;
use ipfs_kit_handlers::pins::pin_status;
use ipfs_kit_handlers::records::{page_of, read_records, write_records};
use ipfs_kit_handlers::{Caller, Context, failure};

use crate::Follows;
use crate::follows::resolve::root_of_path;
use crate::follows::steps::{
    advance_follow, check_followed_pin, claim_version, fetch_version, replication,
};
use crate::resolve::split_name;

/// The driver polls each follow.
const FOLLOWS_MAX: usize = 256;

const EVERY_MS: RangeInclusive<u64> = 10_000..=365 * 24 * 3_600_000;

/// Leaves space in a row for its versions and errors.
const OPTIONS_BYTES_MAX: usize = limits::RECORD_VALUE_BYTES_MAX - 6 * 1024;

/// The key of a follow: one spelling for all encodings of a name.
fn canonical(path: &str) -> Result<String, Failure> {
    let named = below_ipns(path).ok_or_else(|| {
        failure(Code::Usage, "only a path that begins with /ipns/ can be followed".into())
            .hint("give /ipns/NAME or /ipns/DOMAIN, optionally with a path below it")
    })?;
    let (root, rest) = split_name(named)?;
    let mut path = root.to_string();
    for name in rest.split('/').filter(|name| !name.is_empty()) {
        path.extend(["/", name]);
    }
    Ok(path)
}

fn row_failure(error: RowError) -> Failure {
    failure(Code::Conflict, error.to_string())
        .hint("its pins are unchanged; upgrade this node, or the leader in a cluster")
}

/// A new follow, if the request is within the limits.
fn requested(mut request: PinFollowRequest, caller: Caller) -> Result<(String, Follow), Failure> {
    let path = canonical(&request.path)?;
    request.path.clone_from(&path);
    check_texts(&request.name, &request.metadata).map_err(|refusal| refusal_failure(&refusal))?;
    let follow = Follow::new(request, Some(caller.member));
    if !EVERY_MS.contains(&follow.every_ms) {
        return Err(failure(
            Code::Usage,
            "the interval must be from 10 seconds to 365 days".into(),
        )
        .hint("the default is 5m"));
    }
    if follow.encode().map_err(row_failure)?.len() > OPTIONS_BYTES_MAX {
        let message = format!("the options of a follow are limited to {OPTIONS_BYTES_MAX} bytes");
        return Err(failure(Code::TooLarge, message).hint("use less metadata"));
    }
    Ok((path, follow))
}

/// A follow with everything that was acknowledged, and the revision of its row.
async fn stored_follow(ctx: &Context, path: &str) -> Result<Option<(Follow, u64)>, Failure> {
    let row = read_records(ctx, |it| it.get(TableId::FOLLOWS, path).cloned()).await?;
    let Some(row) = row else { return Ok(None) };
    Ok(Some((Follow::decode(&row.value).map_err(row_failure)?, row.revision)))
}

/// Replaces the row that has this revision, or removes it if the follow is finished.
async fn save_follow(
    service: &Follows,
    path: &str,
    follow: &Follow,
    revision: u64,
    caller: Caller,
) -> Result<(), Failure> {
    let value = Bytes::from(follow.encode().map_err(row_failure)?);
    let value = (!follow.versions.is_finished()).then_some(value);
    let write = Write { key: path.to_owned(), value, expected: Some(revision) };
    let written =
        write_records(&service.ctx, TableId::FOLLOWS, vec![write], caller.anew_unless_offer())
            .await;
    // Also after an error, because the write may still be committed.
    service.follows_changed.notify_one();
    written
}

async fn check_follow_count(ctx: &Context) -> Result<(), Failure> {
    if read_records(ctx, |it| it.after(TableId::FOLLOWS, "").count()).await? < FOLLOWS_MAX {
        return Ok(());
    }
    Err(failure(Code::TooLarge, format!("at most {FOLLOWS_MAX} paths can be followed"))
        .hint("`pin.follows` lists them, and `pin.unfollow` removes one"))
}

/// Stores a follow with its newest version. An existing one keeps its versions and gets the new options.
async fn record_follow(
    service: &Follows,
    path: &str,
    follow: &mut Follow,
    cid: Cid,
    caller: Caller,
) -> Result<(), Failure> {
    let revision = match stored_follow(&service.ctx, path).await? {
        None => check_follow_count(&service.ctx).await.map(|()| 0)?,
        Some((old, _)) if old.versions.is_ended() => {
            return Err(failure(Code::Conflict, format!("{path} is still being unfollowed"))
                .hint("try again when `pin.follows` no longer lists it"));
        }
        Some((old, _)) if old.name != follow.name => {
            let message = format!("{path} is already followed as {:?}", old.name);
            return Err(failure(Code::Conflict, message)
                .hint("give the same name, or run `pin.unfollow` first"));
        }
        Some((old, revision)) => {
            follow.versions = old.versions;
            revision
        }
    };
    let pending = replication(&service.ctx, follow, follow.versions.pending());
    follow.versions.resolved(cid, pending);
    save_follow(service, path, follow, revision, caller).await
}

/// Hands a standalone node's follows to its cluster, which has taken over their pins under the same names.
pub async fn bring_follows(ctx: &Context, own: &[Record]) -> Result<(), Failure> {
    for Record { key, value, revision, .. } in own {
        let follow = Follow::decode(value).map_err(row_failure)?;
        for cid in follow.versions.roots() {
            // A claim that arrived after the cluster had moved on would never be released.
            let label =
                ctx.holdings.label(&cid).await.map_err(|reason| failure(Code::Busy, reason))?;
            let claims = ctx.former_state(|state| state.claims(&cid)).into_iter().flatten();
            if claims
                .map(|it| it.name)
                .chain(label.map(|it| it.name))
                .any(|name| name == follow.claim_name())
            {
                let message = format!("the cluster has not taken over the pins of {key} yet");
                return Err(failure(Code::Busy, message));
            }
        }
        let row = String::from_utf8_lossy(value).into_owned();
        let request = FollowImportRequest { path: key.clone(), row };
        let send = |caller| ctx.ask_for::<ops::PinFollowImport>(request, caller);
        match offer_once(ctx, &format!("follow/{revision}"), send).await {
            Err(refused) if refused.code == Code::NotPermitted => {
                tracing::warn!(path = key, "a leecher can't follow a path; its pin stays as it is");
            }
            imported => imported?,
        }
    }
    Ok(())
}

impl Handles<ops::PinFollow, Caller> for Follows {
    async fn handle(&self, follow: PinFollowRequest, caller: Caller) -> Result<PinInfo, Failure> {
        let (path, _) = requested(follow.clone(), caller)?;
        let (cid, record) = root_of_path(&self.ctx, &path, false).await?;
        protect_root(&self.ctx, cid.to_cid()).await?;
        self.ctx
            .ask_for::<ops::PinFollowStart>(FollowStartRequest { follow, cid, record }, caller)
            .await
    }
}

impl Handles<ops::PinFollowStart, Caller> for Follows {
    async fn handle(
        &self,
        request: FollowStartRequest,
        caller: Caller,
    ) -> Result<PinInfo, Failure> {
        let FollowStartRequest { follow, cid, record } = request;
        let (path, mut follow) = requested(follow, caller)?;
        follow.record = record;
        // Before the row is written, so that a pin that is refused leaves no follow behind.
        check_followed_pin(&self.ctx, follow.pin(cid.clone()))?;
        let _proof = fetch_version(&self.ctx, &follow, &cid).await?;
        let lock = self.follow_lock.lock().await;
        record_follow(self, &path, &mut follow, cid.clone(), caller).await?;
        claim_version(&self.ctx, follow.pin(cid.clone())).await.map_err(|error| {
            error.hint("the path is followed, and the pin is retried; `pin.follows` shows it")
        })?;
        drop(lock);
        pin_status(&self.ctx, CidRequest { cid }, caller).await
    }
}

impl Handles<ops::PinFollowImport, Caller> for Follows {
    async fn handle(
        &self,
        request: FollowImportRequest,
        caller: Caller,
    ) -> Result<Nothing, Failure> {
        let path = canonical(&request.path)?;
        if request.row.len() > limits::RECORD_VALUE_BYTES_MAX {
            return Err(failure(Code::TooLarge, format!("the row of {path} is too large")));
        }
        let mut follow = Follow::decode(request.row.as_bytes()).map_err(row_failure)?;
        follow.resolver = Some(caller.member);
        follow.every_ms = follow.every_ms.clamp(*EVERY_MS.start(), *EVERY_MS.end());
        let _lock = self.follow_lock.lock().await;
        // The cluster's own follow of the path stays as it is.
        if stored_follow(&self.ctx, &path).await?.is_none() {
            check_follow_count(&self.ctx).await?;
            save_follow(self, &path, &follow, 0, caller).await?;
        }
        Ok(Nothing {})
    }
}

impl Handles<ops::PinFollows, Caller> for Follows {
    async fn handle(&self, request: KeyPageRequest, _: Caller) -> Result<FollowPage, Failure> {
        let (page, next) = page_of(&self.ctx, TableId::FOLLOWS, &request.after).await?;
        let info = |row: Record| match Follow::decode(&row.value) {
            Ok(follow) => follow.info(row.key),
            Err(error) => {
                FollowInfo { path: row.key, error: Some(error.to_string()), ..Default::default() }
            }
        };
        Ok(FollowPage { items: page.into_iter().map(info).collect(), next })
    }
}

impl Handles<ops::PinUnfollow, Caller> for Follows {
    async fn handle(
        &self,
        request: PinUnfollowRequest,
        caller: Caller,
    ) -> Result<PinUnfollowed, Failure> {
        let path = canonical(&request.path)?;
        let lock = self.follow_lock.lock().await;
        let (mut follow, revision) = stored_follow(&self.ctx, &path).await?.ok_or_else(|| {
            failure(Code::NotFound, format!("{path} is not followed"))
                .hint("`pin.follows` lists what is followed")
        })?;
        let pending = replication(&self.ctx, &follow, follow.versions.pending());
        follow.versions.end(request.keep, pending);
        save_follow(self, &path, &follow, revision, caller).await?;
        drop(lock);
        advance_follow(self, &path).await.map_err(|error| {
            error
                .hint("the path is no longer followed, and this is retried; `pin.follows` shows it")
        })?;
        Ok(PinUnfollowed { path, kept: follow.versions.keeping().cloned() })
    }
}
