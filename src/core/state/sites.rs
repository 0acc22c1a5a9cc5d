//! Applies changes of sites. A name never points to a version that lacks its claim or its content.

use super::ClusterState;
use super::apply::Executed;
use crate::claim::{Claim, Owner, Source};
use crate::cluster::delta::Change;
use crate::command::{Placed, PlacedClaim, Refusal, Upsert};
use crate::id::Cid;
use crate::member::Member;
use crate::ops::{pending_claim_name, site_claim_name};
use crate::pin::PinSpec;
use crate::records::{Edits, TableId, Write};
use crate::site::{Site, SiteChange};

fn is_called(claim: &Claim, owner: Owner, name: &str) -> bool {
    (claim.owner, claim.source) == (owner, Source::Site) && claim.name == name
}

/// Refuses to end a claim that keeps a version of a site.
pub(super) fn check_not_published(root: &Cid, claim: &Claim) -> Result<(), Refusal> {
    let reason = || {
        format!(
            "{root} is a version of the {}; publish with fewer versions, or remove the site",
            claim.name
        )
    };
    if claim.keeps_site() { Err(Refusal::Config { reason: reason() }) } else { Ok(()) }
}

impl ClusterState {
    /// The name of a site, if there is one.
    pub fn first_site(&self) -> Option<String> {
        self.records().after(TableId::SITES, "").next().map(|row| row.key.clone())
    }

    pub(super) fn plan_site(
        &self,
        change: &SiteChange,
    ) -> Result<(Edits, Option<Upsert>), Refusal> {
        let SiteChange { name, from, site, key, record, publisher } = change;
        let plan = |table, key: &str, value, expected| {
            self.plan_records(table, &[Write { key: key.to_owned(), value, expected }])
        };
        let row = site
            .as_ref()
            .map(serde_json::to_vec)
            .transpose()
            .map_err(|it| Refusal::Config { reason: it.to_string() })?;
        let mut edits = plan(TableId::SITES, name, row.map(Into::into), Some(*from))?;
        let Some(site) = site else {
            let (old, _) = Site::find(self.records(), name).ok_or(Refusal::StaleRecord)?;
            edits.extend(plan(TableId::SITE_KEYS, &old.id, None, None)?);
            edits.extend(plan(TableId::NAMES, &old.id, None, None)?);
            return Ok((edits, None));
        };
        if let Some(key) = key {
            let mut others =
                self.records().after(TableId::SITES, "").filter(|row| row.key != *name);
            if let Some(other) =
                others.find(|row| Site::decode(row).is_some_and(|it| it.id == site.id))
            {
                return Err(Refusal::Config {
                    reason: format!("the site {} has that key", other.key),
                });
            }
            edits.extend(plan(TableId::SITE_KEYS, &site.id, Some(key.0.clone()), None)?);
        }
        if record.is_some() {
            edits.extend(plan(TableId::NAMES, &site.id, record.clone(), None)?);
        }
        let claim =
            publisher.zip(site.root()).map(|(owner, root)| self.plan_site_claim(name, owner, root));
        Ok((edits, claim.transpose()?.flatten()))
    }

    /// The options come from the publisher's pending claim, else from the site's own, else from another of the publisher's.
    /// An archived version keeps its claim, and is read from its remote.
    fn plan_site_claim(
        &self,
        site: &str,
        publisher: Owner,
        root: &Cid,
    ) -> Result<Option<Upsert>, Refusal> {
        let not_pinned = || Refusal::NotPinned { cid: root.clone() };
        let pin = self.pins.get(root).ok_or_else(not_pinned)?.read();
        let (name, pending) = (site_claim_name(site), pending_claim_name(site));
        let rank = |it: &Claim| {
            [
                is_called(it, publisher, &pending) && !it.is_archived(),
                is_called(it, Owner::Cluster, &name),
                it.owner == publisher && !it.is_archived(),
                it.owner == publisher,
            ]
        };
        let claims =
            self.claims(root).into_iter().filter(|it| !it.is_direct() && rank(it).contains(&true));
        let model = claims.max_by_key(rank).ok_or_else(not_pinned)?;
        let present = pin
            .pinned_on()
            .filter(|node| self.members.get(node).is_some_and(Member::is_present))
            .count();
        if model.is_archived() {
            if present == 0 && !self.has_intact_copy(root) {
                let reason = format!("{root} is archived, and has no intact remote copy");
                return Err(Refusal::Config { reason });
            }
            let reason = format!("{root} is archived; restore the pin before publishing it");
            return is_called(&model, Owner::Cluster, &name)
                .then_some(None)
                .ok_or(Refusal::Config { reason });
        }
        let Claim { metadata, replicas_min, replicas_max, constraint, .. } = model;
        if present < replicas_min.max(1).into() {
            return Err(Refusal::Config {
                reason: format!("{root} has {present} of {} replicas", replicas_min.max(1)),
            });
        }
        let spec = PinSpec {
            name,
            metadata,
            replicas_min,
            replicas_max,
            expires_ms: None,
            origin: None,
            ..pin.spec
        };
        let claim = PlacedClaim { placed: Placed { spec, holders: Vec::new() }, constraint };
        let upsert = Upsert { source: Source::Site, claim, replaces: None };
        self.judge_upsert(Owner::Cluster, &upsert).map(|()| Some(upsert))
    }

    pub(super) fn change_site(&mut self, change: &SiteChange, out: &mut Vec<Change>) -> Executed {
        let (edits, claim) = self.plan_site(change)?;
        let (name, pending) = (site_claim_name(&change.name), pending_claim_name(&change.name));
        if let Some((claim, publisher)) = claim.zip(change.publisher) {
            let root = claim.claim.placed.spec.cid.clone();
            self.upsert_many(Owner::Cluster, &[claim], out)?;
            self.end_claims(&root, |it| is_called(it, publisher, &pending), out);
        }
        let kept = change.site.iter().flat_map(|it| &it.versions);
        for old in Site::find(self.records(), &change.name).into_iter().flat_map(|it| it.0.versions)
        {
            if kept.clone().all(|it| it.root != old.root) {
                self.end_claims(&old.root, |it| is_called(it, Owner::Cluster, &name), out);
            }
        }
        self.edit_records(edits, out)
    }
}
