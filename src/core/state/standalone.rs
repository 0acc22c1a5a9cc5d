//! The rules that only the state of a standalone node has, and its migration from data directory 2.

use std::collections::BTreeMap;

use serde::Deserialize;

use super::{ClusterState, remotes};
use crate::access::Visibility;
use crate::claim::{self, Claim, ClaimId, Key, Owner, Source, UserId};
use crate::command::Refusal;
use crate::id::Cid;
use crate::level::{Feature, Level};
use crate::member::Role;
use crate::pin::{PinSpec, SharedPin, direct};
use crate::records::{Records, TableId};
use crate::remote::catalog::CatalogPart;
use crate::remote::marks;
use crate::setting::{Setting, SettingKey};
use crate::table::{Edit, Rows};
use crate::{files, index, query, rights};

type Metadata = BTreeMap<String, String>;

/// What a standalone node kept in three separate stores.
pub struct Legacy {
    /// The root, name, metadata and creation time of each shared claim.
    pub pins: Vec<(Cid, String, Metadata, u64)>,
    pub records: Rows<Setting>,
    pub remotes: Vec<CatalogPart>,
}

/// A row of [`TableId::USER_CLAIMS`].
#[derive(Deserialize)]
struct UserClaim {
    user: UserId,
    cid: Cid,
    name: String,
    id: ClaimId,
    metadata: Metadata,
    created_ms: u64,
    size_bytes: u64,
}

fn permanent(
    id: ClaimId,
    owner: Owner,
    name: String,
    metadata: Metadata,
    created_ms: u64,
) -> Claim {
    let (source, constraint) = (Source::implied(&name, false), Default::default());
    Claim {
        id,
        owner,
        source,
        name,
        metadata,
        replicas_min: 1,
        replicas_max: 1,
        constraint,
        expires_ms: None,
        created_ms,
    }
}

impl ClusterState {
    /// From here on, each root has one [shared](claim::is_shared) claim, mutable files retain no earlier root, and time
    /// can go back.
    #[must_use]
    pub fn into_standalone(self) -> Self {
        Self { is_standalone: true, ..self }
    }

    pub fn is_standalone(&self) -> bool {
        self.is_standalone
    }

    /// `None` in a cluster.
    pub fn shared_claim(&self, root: &Cid) -> Option<Claim> {
        self.claims(root)
            .into_iter()
            .find(|it| self.is_standalone && claim::is_shared(it.owner, it.source))
    }

    /// The claim that stands for a root's pin on a standalone node: the shared one, or else that of a follow.
    pub fn operator_claim(&self, root: &Cid) -> Option<Claim> {
        self.claims(root)
            .into_iter()
            .filter(|it| it.owner == Owner::Cluster)
            .min_by_key(|it| !claim::is_shared(it.owner, it.source))
    }

    /// Gives a root of a restored state a permanent, recursive claim with a replica.
    pub(super) fn pin_recovered(&mut self, root: &Cid, owner: Owner, now_ms: u64) {
        let is_shared = |it: &Claim| match owner {
            Owner::User(_) => it.owner == owner && it.source == Source::Recovered,
            _ => claim::is_shared(it.owner, it.source),
        };
        if self.claims(root).iter().any(is_shared) {
            return self.edit_claims(root, &mut Vec::new(), |claim| {
                if is_shared(claim) {
                    (claim.expires_ms, claim.replicas_min, claim.replicas_max) = (None, 1, 1);
                    claim
                        .metadata
                        .retain(|key, _| key != marks::ARCHIVE_KEY && key != direct::DIRECT_KEY);
                }
            });
        }
        let (id, name) = (ClaimId(self.claims.last.0 + 1), claim::RECOVERED.to_owned());
        self.import_claim(root, permanent(id, owner, name, Metadata::new(), now_ms), None);
    }

    /// A private root, if a member with this role in a cluster at this level could not hand it over.
    pub fn first_stranded(&self, role: Role, level: Level) -> Option<Cid> {
        let is_taken = rights::is_trusted(role) && level.has(Feature::Private);
        self.pins.keys().take_while(|_| !is_taken).find(Cid::is_private).map(|it| it.public())
    }

    /// A root that needs its remote copy, which a cluster would not know.
    pub fn first_archived(&self) -> Option<Cid> {
        let lacks_replica = |root: &Cid| {
            self.pins.get(root).is_some_and(|pin| pin.read().pinned_on().next().is_none())
        };
        // Any revision's copy may be the best that such a namespace has.
        let incomplete: Vec<String> = query::namespace_roots(self.records(), Visibility::All)
            .into_iter()
            .filter_map(|(owner, root)| lacks_replica(&root?).then(|| files::key(owner)))
            .collect();
        let is_needed = |root: &Cid| {
            let is_of_incomplete = |claim: &Claim| {
                claim.metadata.get(files::NAMESPACE_KEY).is_some_and(|key| incomplete.contains(key))
            };
            !self.is_internal(root) || self.claims(root).iter().any(is_of_incomplete)
        };
        let mut copies = self.remotes.all().flat_map(|catalog| catalog.copies().keys());
        copies.find(|root| lacks_replica(root) && is_needed(root)).cloned()
    }

    /// A caller who gives another name does not know the shared claim, and must not make it end sooner.
    pub(super) fn check_shared(&self, key: Key<'_>, new: &PinSpec) -> Result<(), Refusal> {
        let Some(at_ms) = new.expires_ms.filter(|_| key.is_shared) else { return Ok(()) };
        match self.shared_claim(&new.cid) {
            Some(Claim { name, expires_ms, .. })
                if name != new.name && expires_ms.is_none_or(|old_ms| old_ms > at_ms) =>
            {
                let reason = format!(
                    "{} is pinned for longer as {name:?}; give that name to change its expiry",
                    new.cid
                );
                Err(Refusal::Config { reason })
            }
            _ => Ok(()),
        }
    }

    /// Fills a new state with one member. No limit or quota applies, and claims keep their ids and times.
    ///
    /// # Errors
    /// A row cannot be decoded, which must not pass for content that nobody needs.
    pub fn import(&mut self, Legacy { pins, records, remotes }: Legacy) -> Result<(), String> {
        for (root, name, metadata, created_ms) in pins {
            self.import_claim(
                &root,
                permanent(ClaimId::FIRST, Owner::Cluster, name, metadata, created_ms),
                None,
            );
        }
        let rows = Records(&records)
            .after(TableId::USER_CLAIMS, "")
            .map(|row| serde_json::from_slice(&row.value));
        let mut claims: Vec<UserClaim> =
            rows.collect::<Result<_, _>>().map_err(|error| format!("a user's claim: {error}"))?;
        claims.sort_by_key(|claim| claim.id);
        for UserClaim { user, cid, name, id, metadata, created_ms, size_bytes } in claims {
            self.import_claim(
                &cid,
                permanent(id, Owner::User(user), name, metadata, created_ms),
                Some(size_bytes),
            );
        }
        for (owner, root) in query::namespace_roots(Records(&records), Visibility::All) {
            let root = root.ok_or_else(|| format!("the mutable files of {owner}"))?;
            let mut metadata = index::unlisted();
            metadata.insert(files::NAMESPACE_KEY.to_owned(), files::key(owner));
            let id = ClaimId(self.claims.last.0 + 1);
            self.import_claim(
                &root,
                permanent(id, Owner::Files, files::root_claim(owner), metadata, self.clock_ms),
                None,
            );
        }
        for (key, row) in records {
            if !matches!(
                key,
                SettingKey::Record(TableId::USER_CLAIMS, _)
                    | SettingKey::TableHead(TableId::USER_CLAIMS)
            ) {
                Edit::make(&mut self.settings, &mut self.hash, key, Some(row));
            }
        }
        // After the pins, so that no copy is dropped for a root whose claims are incomplete.
        remotes.into_iter().for_each(|part| self.remotes.load(part));
        let rows: Vec<_> = self
            .remotes
            .all()
            .flat_map(|it| remotes::row(&it.remote().name, Some(it.remote())))
            .collect();
        self.write_records(TableId::REMOTES, &rows, &mut Vec::new())
            .map_err(|error| error.to_string())?;
        self.derive_remotes();
        // The catalogs used to lag behind the pins.
        for root in self.remotes.all().flat_map(|it| it.roots()).cloned().collect::<Vec<_>>() {
            self.note_remotes(&root, self.pins.get(&root).map(SharedPin::read).as_ref());
        }
        Ok(())
    }
}
