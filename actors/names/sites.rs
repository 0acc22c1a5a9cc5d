//! Publishes sites. The leader signs their records, with keys that only the masters' state has.

pub(crate) mod upkeep;

use ipfs_kit_actors::api::Failure;
use ipfs_kit_content::ipns::Record;
use ipfs_kit_content::ipns::key::PrivateKey;
use ipfs_kit_core::claim::Owner;
use ipfs_kit_core::command::Op;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::limits::{SITE_VERSIONS_MAX, SITES_MAX};
use ipfs_kit_core::member::Role;
use ipfs_kit_core::ops::{
    self, GatewayLocation, Handles, KeyExportRequest, KeyExported, KeyImportRequest, Nothing,
    SiteInfo, SiteList, SitePublishRequest, SiteRequest, SiteRollbackRequest,
};
use ipfs_kit_core::records::{Records, TableId};
use ipfs_kit_core::site::{Site, SiteChange, SiteKey};
use ipfs_kit_core::state::is_plain;
use ipfs_kit_handlers::deny::check_not_denied;
use ipfs_kit_handlers::records::{check_may_write, read_records};
use ipfs_kit_handlers::{Caller, Context, failure};
use tokio::sync::MutexGuard;

use crate::Names;
use crate::keys::{decode_key, encode_key, generate_key};
use crate::schedule::{LIFETIME_MS, LIFETIMES_MS};

const KEEP: u16 = 5;
/// Shorter than that of other names, so that a rollback takes effect soon.
const TTL_MS: u64 = 60_000;

fn info_of(
    records: Records<'_>,
    name: String,
    Site { id, versions, sequence, .. }: Site,
) -> SiteInfo {
    SiteInfo {
        has_key: records.get(TableId::SITE_KEYS, &id).is_some(),
        name,
        id,
        versions,
        sequence,
    }
}

fn check_master(ctx: &Context, caller: Caller) -> Result<(), Failure> {
    match ctx.standing(caller)?.1 {
        Role::Master => Ok(()),
        _ => Err(failure(
            Code::NotPermitted,
            "only masters export or delete the keys of sites".into(),
        )
        .hint("run it on a master; `node.ls` shows them")),
    }
}

/// A change of one site that is being prepared.
struct Draft<'a> {
    ctx: &'a Context,
    change: SiteChange,
    key: Option<PrivateKey>,
    /// What the names table has for it.
    stored: Option<Record>,
    /// The command checks the revision. This only spares concurrent requests a conflict.
    _turn: MutexGuard<'a, ()>,
}

impl<'a> Draft<'a> {
    async fn open(names: &'a Names, name: String, caller: Caller) -> Result<Self, Failure> {
        let ctx = &*names.ctx;
        check_may_write(ctx, caller)?;
        if name.is_empty() || !is_plain(&name) {
            return Err(failure(
                Code::Usage,
                "a site's name has 1 to 64 letters, digits, '.', '_' and '-'".into(),
            ));
        }
        let _turn = names.site_lock.lock().await;
        read_records(ctx, |records| {
            let (site, from) = Site::find(records, &name).unzip();
            let row = |table| Some(&records.get(table, &site.as_ref()?.id)?.value);
            let key = row(TableId::SITE_KEYS).and_then(|it| PrivateKey::decode(it).ok());
            let stored = row(TableId::NAMES).and_then(|it| Record::decode(it).ok());
            let change = SiteChange {
                name,
                from: from.unwrap_or(0),
                site,
                key: None,
                record: None,
                publisher: None,
            };
            Self { ctx, change, key, stored, _turn }
        })
        .await
    }

    fn site(&mut self) -> Result<&mut Site, Failure> {
        let SiteChange { name, site, .. } = &mut self.change;
        site.as_mut().ok_or_else(|| {
            failure(Code::NotFound, format!("there is no site {name}")).hint("`site.ls` lists them")
        })
    }

    fn key(&mut self) -> Result<&PrivateKey, Failure> {
        self.site()?;
        self.key.as_ref().ok_or_else(|| {
            failure(Code::Conflict, format!("the cluster lacks the key of {}, as after a restore", self.change.name))
                .hint("`site.key.import` takes the exported key; without one, run `site.rm` and publish under a new IPNS name")
        })
    }

    /// Creates the site if there is none.
    fn set_key(&mut self, key: PrivateKey) -> Result<(), Failure> {
        let id = key.name().to_string();
        let (count, stored) = self.ctx.consensus().state.read(|state| {
            let stored = state
                .records()
                .get(TableId::NAMES, &id)
                .and_then(|it| Record::decode(&it.value).ok());
            (state.records().after(TableId::SITES, "").count(), stored)
        });
        if self.change.site.is_none() && count >= SITES_MAX {
            return Err(failure(
                Code::TooLarge,
                format!("a cluster has at most {SITES_MAX} sites"),
            )
            .hint("`site.rm` removes one"));
        }
        let new = Site {
            id: id.clone(),
            versions: Vec::new(),
            keep: KEEP,
            lifetime_ms: LIFETIME_MS,
            sequence: 0,
        };
        let site = self.change.site.get_or_insert(new);
        if site.id != id {
            return Err(failure(
                Code::Conflict,
                format!("the key is for {id}, but the site is {}", site.id),
            )
            .hint("nothing was changed; use another name for the site"));
        }
        self.change.key = Some(SiteKey(key.to_protobuf().into()));
        (self.key, self.stored) = (Some(key), stored);
        Ok(())
    }

    /// Signs a record for the current version, if there is one.
    fn sign(&mut self, publisher: Option<Owner>) -> Result<(), Failure> {
        let (now_ms, seen) =
            (self.ctx.clock.wall_ms(), self.stored.as_ref().map_or(0, |it| it.sequence));
        let site = self.site()?;
        let Some(root) = site.root() else { return Ok(()) };
        let value = format!("/ipfs/{root}").into_bytes();
        // The time outranks records that the key signed before it was imported, or since a backup.
        site.sequence = site.sequence.max(seen).saturating_add(1).max(now_ms);
        let Site { sequence, lifetime_ms, .. } = *site;
        let record = Record {
            value,
            sequence,
            ttl_ms: TTL_MS.min(lifetime_ms),
            expires_ms: now_ms + lifetime_ms,
        };
        let signed =
            self.key()?.sign(&record).map_err(|it| failure(Code::Internal, it.to_string()))?;
        (self.change.record, self.change.publisher) = (Some(signed.into()), publisher);
        Ok(())
    }

    async fn commit(mut self, caller: Caller) -> Result<SiteInfo, Failure> {
        let (site, name) = (self.site()?.clone(), self.change.name.clone());
        self.ctx.submit_to_see(Op::Site(Box::new(self.change)), caller).await?;
        Ok(self.ctx.consensus().state.read(|state| {
            // A repeated request was not applied again.
            let site = Site::find(state.records(), &name).map_or(site, |it| it.0);
            info_of(state.records(), name, site)
        }))
    }
}

impl Handles<ops::SitePublish, Caller> for Names {
    async fn handle(
        &self,
        request: SitePublishRequest,
        caller: Caller,
    ) -> Result<SiteInfo, Failure> {
        let SitePublishRequest { name, root, keep, lifetime_ms } = request;
        if keep.is_some_and(|it| !(1..=SITE_VERSIONS_MAX).contains(&it)) {
            return Err(failure(
                Code::Usage,
                format!("a site keeps 1 to {SITE_VERSIONS_MAX} versions"),
            ));
        }
        if lifetime_ms.is_some_and(|it| !LIFETIMES_MS.contains(&it)) {
            return Err(failure(
                Code::Usage,
                "the lifetime must be from 10 seconds to 3650 days".into(),
            ));
        }
        let mut draft = Draft::open(self, name, caller).await?;
        check_not_denied(&self.ctx, &root)?;
        if draft.change.site.is_none() {
            draft.set_key(generate_key(&self.ctx)?)?;
        }
        let site = draft.site()?;
        (site.keep, site.lifetime_ms) =
            (keep.unwrap_or(site.keep), lifetime_ms.unwrap_or(site.lifetime_ms));
        site.push(root, self.ctx.clock.wall_ms());
        draft.sign(Some(self.ctx.owner(caller)?))?;
        draft.commit(caller).await
    }
}

impl Handles<ops::SiteRollback, Caller> for Names {
    async fn handle(
        &self,
        request: SiteRollbackRequest,
        caller: Caller,
    ) -> Result<SiteInfo, Failure> {
        let mut draft = Draft::open(self, request.name, caller).await?;
        let versions = &mut draft.site()?.versions;
        let at = versions.iter().position(|it| it.root == request.root).ok_or_else(|| {
            failure(Code::NotFound, format!("{} is not a version of the site", request.root))
                .hint("`site.ls` lists them")
        })?;
        check_not_denied(&self.ctx, &request.root)?;
        versions.rotate_left(at);
        draft.sign(Some(self.ctx.owner(caller)?))?;
        draft.commit(caller).await
    }
}

impl Handles<ops::SiteRm, Caller> for Names {
    async fn handle(&self, request: SiteRequest, caller: Caller) -> Result<SiteInfo, Failure> {
        check_master(&self.ctx, caller)?;
        let mut draft = Draft::open(self, request.name.clone(), caller).await?;
        let site = draft.site()?.clone();
        self.ctx
            .submit_to_see(Op::Site(Box::new(SiteChange { site: None, ..draft.change })), caller)
            .await?;
        Ok(self.ctx.consensus().state.read(|state| info_of(state.records(), request.name, site)))
    }
}

impl Handles<ops::SiteKeyImport, Caller> for Names {
    async fn handle(&self, request: KeyImportRequest, caller: Caller) -> Result<SiteInfo, Failure> {
        let mut draft = Draft::open(self, request.name, caller).await?;
        draft.set_key(decode_key(&request.key)?)?;
        draft.sign(None)?;
        draft.commit(caller).await
    }
}

impl Handles<ops::SiteKeyExport, Caller> for Names {
    async fn handle(
        &self,
        request: KeyExportRequest,
        caller: Caller,
    ) -> Result<KeyExported, Failure> {
        check_master(&self.ctx, caller)?;
        Ok(encode_key(Draft::open(self, request.name, caller).await?.key()?, request.format))
    }
}

impl Handles<ops::SiteLs, Caller> for Names {
    async fn handle(&self, _: Nothing, _: Caller) -> Result<SiteList, Failure> {
        read_records(&self.ctx, |records| {
            let rows = records.after(TableId::SITES, "");
            SiteList {
                items: rows
                    .filter_map(|row| Some(info_of(records, row.key.clone(), Site::decode(row)?)))
                    .collect(),
            }
        })
        .await
    }
}

impl Handles<ops::SiteGateway, Caller> for Names {
    async fn handle(&self, _: Nothing, _: Caller) -> Result<GatewayLocation, Failure> {
        Ok(self.ctx.naming.gateway.clone())
    }
}
