//! Pins on a standalone node, for any caller. A named user's are claims in a table; all others share the node's own
//! pins (`own_pins`).

use std::collections::BTreeMap;

use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::cluster::coordination::refusal_failure;
use ipfs_kit_actors::content::guard::Whole;
use ipfs_kit_core::access::Visibility;
use ipfs_kit_core::accounts::activity::Change;
use ipfs_kit_core::accounts::standalone::{UserClaim, prefix};
use ipfs_kit_core::accounts::{self, Quota, QuotaUsage};
use ipfs_kit_core::claim::options::Options;
use ipfs_kit_core::claim::{ClaimId, Owner, UserId, Which};
use ipfs_kit_core::command::Refusal;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::limits;
use ipfs_kit_core::ops::{self, CidRequest, PinAddRequest, PinInfo, PinRemoved, PinRmRequest};
use ipfs_kit_core::pin::direct;
use ipfs_kit_core::records::TableId;
use ipfs_kit_core::rights::Right;

use super::refusals::{check_own, check_pinnable, not_pinned};
use super::{Caller, Operations, failure};

mod joining;
mod listing;

/// What users' claims may take of the node's tables. The rest is kept for files, tokens and the denylist.
const CLAIMS_BYTES_MAX: u64 = limits::RECORDS_BYTES_MAX as u64 / 4 * 3;

type Metadata = BTreeMap<String, String>;

fn over_quota(reason: String) -> Failure {
    refusal_failure(&Refusal::Quota { reason })
}

impl Operations {
    /// The claims whose keys begin with `prefix`, oldest first.
    pub(super) fn user_claims(&self, prefix: &str) -> Result<Vec<UserClaim>, Failure> {
        self.parts.records.user_claims(prefix).map_err(|reason| failure(Code::Corrupt, reason))
    }

    /// The claims of named users that a caller may see, on one root or on all.
    fn visible_user_claims(
        &self,
        cid: Option<&Cid>,
        visibility: Visibility,
    ) -> Result<Vec<UserClaim>, Failure> {
        let users: Vec<UserId> = match visibility {
            Visibility::Shared => Vec::new(),
            Visibility::Only(user) => vec![user],
            Visibility::All => {
                self.known_accounts(|all| all.users().iter().map(|user| user.id).collect())
            }
        };
        let mut claims = Vec::new();
        for user in users {
            claims.extend(self.user_claims(&prefix(user, cid))?);
        }
        claims.sort_by_key(|claim| claim.id);
        Ok(claims)
    }

    pub(super) async fn remove_user_claims(&self, claims: &[UserClaim]) -> Result<(), Failure> {
        let writes: Vec<_> = claims.iter().map(|claim| accounts::remove(claim.key())).collect();
        if writes.is_empty() {
            return Ok(());
        }
        self.write_own_records(TableId::USER_CLAIMS, writes).await
    }

    /// A user's claims. Mutable files are not included, because their size is not stored.
    pub(super) fn standalone_usage(&self, user: UserId) -> Result<QuotaUsage, Failure> {
        let claims = self.user_claims(&prefix(user, None))?;
        let bytes = claims.iter().map(|claim| claim.size_bytes).sum();
        Ok(QuotaUsage { pins: claims.len() as u64, bytes, ..QuotaUsage::default() })
    }

    fn standalone_quota(&self, user: UserId) -> Result<Quota, Failure> {
        let account = self.known_accounts(|accounts| accounts.user(user));
        let removed = || failure(Code::Unauthorised, format!("the user {user} was removed"));
        account.map(|account| account.quota).ok_or_else(removed)
    }

    async fn stored_bytes(&self, root: Option<Cid>) -> Result<u64, Failure> {
        let Some(cid) = root else { return Ok(0) };
        Ok(self.ask::<ops::DagStat>(CidRequest { cid }).await?.size_bytes)
    }

    /// [`Operations::standalone_usage`] with the mutable files, where the quota limits bytes.
    async fn usage_for_quota(&self, user: UserId, quota: &Quota) -> Result<QuotaUsage, Failure> {
        let root = self.own_files(Owner::User(user))?.root().cloned();
        let files_bytes = self.stored_bytes(root.filter(|_| quota.bytes.is_some())).await?;
        let usage = self.standalone_usage(user)?;
        Ok(QuotaUsage { bytes: usage.bytes + files_bytes, ..usage })
    }

    /// Whether an owner's mutable files may have a new root. One that is no larger is always accepted.
    pub(super) async fn check_standalone_files(
        &self,
        owner: Owner,
        root: &Cid,
    ) -> Result<(), Failure> {
        let Owner::User(user) = owner else { return Ok(()) };
        let quota = self.standalone_quota(user)?;
        if quota.bytes.is_none() {
            return Ok(());
        }
        let old_root = self.own_files(owner)?.root().cloned();
        let old_bytes = self.stored_bytes(old_root).await?;
        let growth = self.stored_bytes(Some(root.clone())).await?.saturating_sub(old_bytes);
        if growth == 0 {
            return Ok(());
        }
        quota
            .admit_bytes(self.standalone_usage(user)?.bytes + old_bytes, growth)
            .map_err(over_quota)
    }

    /// Pins content that is stored and durable, for the caller.
    pub(super) async fn hold_for(
        &self,
        whole: Whole,
        request: PinAddRequest,
        caller: Caller,
    ) -> Result<(), Failure> {
        let PinAddRequest { cid, name, metadata, .. } = request.clone();
        let change = Change::pinned(&cid, &name);
        match caller.principal.user() {
            // The guard in `whole` protects the blocks until the claim does.
            Some(user) => self.write_user_claim(user, cid, name, metadata).await?,
            None => self.hold(whole, name, metadata).await?,
        }
        self.note_change(caller, change);
        match self.untyped_claims(caller).filter(|_| request.source.is_one_per_root()) {
            Some(claims) => Box::pin(claims.remove_earlier_names(&request)).await,
            None => Ok(()),
        }
    }

    /// See [`PinInfo::dropped`].
    pub(super) async fn standalone_dropped(
        &self,
        request: &PinAddRequest,
        caller: Caller,
    ) -> Result<Vec<String>, Failure> {
        // Only whether it expires is compared.
        let expires_ms = request.expires_ms.or(request.expires_in_ms);
        let new = Options {
            metadata: request.metadata.clone(),
            replicas: (1, 1),
            expires_ms,
            ..Options::default()
        };
        let mut claims = self.standalone_claims(Some(&request.cid), caller).await?;
        // Callers without a named user have one pin for a root, whatever its name.
        claims.retain(|old| caller.principal.user().is_none() || old.claim.name == request.name);
        Ok(claims.iter().flat_map(|old| old.options().dropped_by(&new)).collect())
    }

    async fn write_user_claim(
        &self,
        user: UserId,
        cid: Cid,
        name: String,
        metadata: Metadata,
    ) -> Result<(), Failure> {
        let is_direct = direct::is_direct(&metadata);
        let size_bytes = self.stored_bytes(Some(direct::scope(&cid, is_direct).into())).await?;
        let _exclusive = self.accounts_lock.lock().await;
        let (quota, claims) =
            (self.standalone_quota(user)?, self.user_claims(&prefix(user, None))?);
        let usage = self.usage_for_quota(user, &quota).await?;
        let head = self.parts.records.read(|records| records.head(TableId::USER_CLAIMS));
        if head.bytes >= CLAIMS_BYTES_MAX {
            let message = format!("the claims of all users have reached {CLAIMS_BYTES_MAX} bytes");
            return Err(failure(Code::TooLarge, message)
                .hint("remove some pins, or make this node the first master of a cluster"));
        }
        let (id, created_ms) = match claims.iter().find(|old| old.cid == cid && old.name == name) {
            Some(old) if is_direct && !direct::is_direct(&old.metadata) => {
                let message = format!("{cid} is already pinned recursively with this name");
                return Err(
                    failure(Code::Conflict, message).hint("remove that pin first: `pin.rm`")
                );
            }
            Some(old) => {
                if size_bytes > old.size_bytes {
                    quota
                        .admit_bytes(usage.bytes, size_bytes - old.size_bytes)
                        .map_err(over_quota)?;
                }
                (old.id, old.created_ms)
            }
            None => {
                quota.admit_pin(&usage, size_bytes, true).map_err(over_quota)?;
                let next_ms = claims.iter().map(|old| old.created_ms + 1).max().unwrap_or(0);
                (ClaimId(head.revision + 1), next_ms.max(self.parts.clock.wall_ms()))
            }
        };
        let claim = UserClaim { user, cid, name, id, metadata, created_ms, size_bytes };
        self.write_own_records(TableId::USER_CLAIMS, vec![accounts::put(claim.key(), &claim)]).await
    }

    pub(super) async fn standalone_pin_add(
        &self,
        mut request: PinAddRequest,
        caller: Caller,
    ) -> Result<PinInfo, Failure> {
        let replicas = request.replicas_max.or(request.replicas_min);
        let is_new = request.replaces.as_ref().is_none_or(|old| old.expected.is_none());
        request.metadata =
            self.own_remote_marks(request.metadata, request.direct, is_new, replicas)?;
        let change = Change::pinned(&request.cid, &request.name);
        let dropped = self.standalone_dropped(&request, caller).await?;
        let pin = match caller.principal.user() {
            Some(user) => self.user_pin_add(request, user).await?,
            None => self.own_pin_add(request).await?,
        };
        self.note_change(caller, change);
        Ok(PinInfo { dropped, ..pin })
    }

    async fn user_pin_add(&self, request: PinAddRequest, user: UserId) -> Result<PinInfo, Failure> {
        let PinAddRequest { cid, name, metadata, replicas_min, replicas_max, .. } = request;
        let ends = request.expires_in_ms.or(request.expires_ms).is_some();
        check_own(&name, &metadata, replicas_max.or(replicas_min), ends, &request.constraint)?;
        check_pinnable(&cid)?;
        self.check_not_denied(&cid)?;
        // Before anything is fetched for a user who has no room for it.
        let claims = self.user_claims(&prefix(user, Some(&cid)))?;
        if claims.iter().all(|old| old.name != name) {
            let usage = self.standalone_usage(user)?;
            self.standalone_quota(user)?.admit_pin(&usage, 0, true).map_err(over_quota)?;
        }
        let _whole =
            self.fetch_whole(&direct::scope(&cid, request.direct).into(), &metadata).await?;
        let metadata = direct::marked(metadata, request.direct);
        self.write_user_claim(user, cid.clone(), name, metadata).await?;
        self.user_pin(&cid, Visibility::Only(user)).await
    }

    pub(super) async fn standalone_pin_rm(
        &self,
        request: PinRmRequest,
        caller: Caller,
    ) -> Result<PinRemoved, Failure> {
        let which = match request.name.clone() {
            _ if request.all => Which::All,
            Some(name) => Which::Named(name),
            None => Which::Only,
        };
        let removed = self.remove_standalone_pin(request, caller).await?;
        self.note_change(caller, Change::unpinned(&removed.cid, &which));
        Ok(removed)
    }

    async fn remove_standalone_pin(
        &self,
        request: PinRmRequest,
        caller: Caller,
    ) -> Result<PinRemoved, Failure> {
        let (cid, visibility) = (request.cid.clone(), caller.principal.visibility());
        if request.all {
            caller.check_scope(Right::EndAllClaims.scope(), Right::EndAllClaims.words())?;
            let claims = self.visible_user_claims(Some(&cid), visibility)?;
            self.remove_user_claims(&claims).await?;
            return match self.own_pin_rm(request).await {
                Err(error) if error.code == Code::NotFound && !claims.is_empty() => {
                    Ok(PinRemoved { cid, index: 0, claims_left: 0 })
                }
                removed => removed,
            };
        }
        if let Some(user) = caller.principal.user() {
            let mut claims = self.user_claims(&prefix(user, Some(&cid)))?;
            claims.retain(|claim| request.name.as_ref().is_none_or(|name| *name == claim.name));
            claims.retain(|claim| request.id.is_none_or(|id| id == claim.id));
            if claims.is_empty() {
                return Err(not_pinned(&cid));
            }
            if claims.len() > 1 {
                let names = claims.into_iter().take(limits::CLAIMS_SHOWN_MAX).map(|it| it.name);
                return Err(refusal_failure(&Refusal::SeveralClaims {
                    cid,
                    names: names.collect(),
                }));
            }
            self.remove_user_claims(&claims).await?;
        } else {
            self.own_pin_rm(request).await?;
        }
        let claims_left = self.visible_user_claims(Some(&cid), visibility)?.len() as u64;
        Ok(PinRemoved { cid, index: 0, claims_left })
    }
}
