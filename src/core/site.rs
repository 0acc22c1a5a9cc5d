//! Sites: IPNS names whose keys belong to the cluster, with the versions that they have pointed to.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::claim::Owner;
use crate::id::Cid;
use crate::ops::SiteVersion;
use crate::records::{Record, Records, TableId};

/// A row of [`TableId::SITES`], stored as JSON.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct Site {
    /// The IPNS name.
    pub id: String,
    /// The current one first. Each has a claim.
    pub versions: Vec<SiteVersion>,
    /// The limit of `versions`.
    pub keep: u16,
    /// Of each record.
    pub lifetime_ms: u64,
    /// Of the last record.
    pub sequence: u64,
}

impl Site {
    pub fn decode(row: &Record) -> Option<Self> {
        serde_json::from_slice(&row.value).ok()
    }

    /// A site and the revision of its row.
    pub fn find(records: Records<'_>, name: &str) -> Option<(Self, u64)> {
        let row = records.get(TableId::SITES, name)?;
        Some((Self::decode(row)?, row.revision))
    }

    pub fn root(&self) -> Option<&Cid> {
        self.versions.first().map(|it| &it.root)
    }

    /// Makes a root the current version, and drops the oldest beyond the limit.
    pub fn push(&mut self, root: Cid, published_ms: u64) {
        self.versions.retain(|it| it.root != root);
        self.versions.insert(0, SiteVersion { root, published_ms });
        self.versions.truncate(self.keep.into());
    }
}

/// A private key in libp2p's encoding, which is never logged.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SiteKey(pub Bytes);

impl std::fmt::Debug for SiteKey {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("SiteKey(..)")
    }
}

/// Changes a site together with its key, its IPNS record and the claims of its versions.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct SiteChange {
    pub name: String,
    /// The revision that its row must have; 0 for a new site.
    pub from: u64,
    /// `None` removes it.
    pub site: Option<Site>,
    /// `None` keeps the stored one.
    pub key: Option<SiteKey>,
    /// The signed record for the current version; `None` keeps the stored one.
    pub record: Option<Bytes>,
    /// Whose claim on the current version gives the site's claim its options; `None` leaves the claim as it is.
    pub publisher: Option<Owner>,
}
