//! The claims of named users on a standalone node. They are rows of a key-value table and roots for garbage collection,
//! independent of the one pin for each root that other callers share.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::claim::{ClaimId, UserId};
use crate::id::{Cid, ParsedCid};
use crate::pin::direct;
use crate::records::{Records, TableId};

/// One user's claim on one root under one name.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct UserClaim {
    /// Whose it is.
    pub user: UserId,
    /// The root.
    pub cid: Cid,
    /// Tells the user's claims on the root apart.
    pub name: String,
    /// It is never reused.
    pub id: ClaimId,
    /// As it is stored, with the mark of a direct claim.
    pub metadata: BTreeMap<String, String>,
    /// In milliseconds since the Unix epoch; unique for each user.
    pub created_ms: u64,
    /// The measured sum of the blocks that it keeps.
    pub size_bytes: u64,
}

/// What the keys of a user's claims begin with, or of those on one root.
pub fn prefix(user: UserId, cid: Option<&Cid>) -> String {
    cid.map_or_else(|| format!("{user}/"), |cid| format!("{user}/{cid}/"))
}

impl UserClaim {
    /// The key of its row. The `=` puts it behind its prefix even if its name is empty.
    pub fn key(&self) -> String {
        format!("{}={}", prefix(self.user, Some(&self.cid)), self.name)
    }

    /// The CID to walk for the blocks that it keeps.
    pub fn scope(&self) -> ParsedCid {
        direct::scope(&self.cid, direct::is_direct(&self.metadata))
    }

    /// The claims whose keys begin with `prefix`, oldest first.
    ///
    /// # Errors
    /// A row cannot be decoded, which must not pass for a root that nobody needs.
    pub fn read_all(records: Records<'_>, prefix: &str) -> Result<Vec<Self>, serde_json::Error> {
        let rows = records.after(TableId::USER_CLAIMS, prefix);
        let rows = rows.take_while(|row| row.key.starts_with(prefix));
        let mut claims: Vec<Self> =
            rows.map(|row| serde_json::from_slice(&row.value)).collect::<Result<_, _>>()?;
        claims.sort_by_key(|claim| claim.id);
        Ok(claims)
    }
}
