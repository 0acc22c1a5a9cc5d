//! The table about private content: which audiences have some, the defaults for new content, and shares.
//!
//! Values are JSON. A share that cannot be decoded grants nothing, and such a default means private.

use serde::{Deserialize, Serialize};

use crate::access::Secret;
use crate::accounts::{self, Accounts, token_id};
use crate::id::{Audience, TokenId};
use crate::ops::ShareInfo;
use crate::records::{Record, Records, TableId, Write};

const AUDIENCES: &str = "audience/";
/// The cluster's; a user's has the audience appended.
pub const DEFAULT: &str = "default";
const SHARES: &str = "share/";

/// A link to a subtree.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Share {
    /// With the internal CID.
    pub info: ShareInfo,
    /// See [`Secret::hash`].
    pub hash: [u8; 32],
}

/// The table in a set of tables.
#[derive(Clone, Copy)]
pub struct Privacy<'a>(pub Records<'a>);

impl<'a> Privacy<'a> {
    fn rows(self, prefix: &'static str) -> impl Iterator<Item = &'a Record> {
        self.0.after(TableId::PRIVATE, prefix).take_while(move |row| row.key.starts_with(prefix))
    }

    /// Whether nobody has used private content or shares. Then readers and writers have nothing to look up.
    pub fn is_unused(self) -> bool {
        self.0.head(TableId::PRIVATE).bytes == 0
    }

    /// The audiences that have ever stored private content.
    pub fn audiences(self) -> impl Iterator<Item = Audience> {
        self.rows(AUDIENCES).filter_map(|row| Audience::parse(&row.key[AUDIENCES.len()..]))
    }

    /// Whether it is among [`Privacy::audiences`].
    pub fn has(self, audience: Audience) -> bool {
        self.0.get(TableId::PRIVATE, &format!("{AUDIENCES}{audience}")).is_some()
    }

    /// The default of a user's audience, or of the cluster, if one is set.
    pub fn own_default(self, user: Option<Audience>) -> Option<bool> {
        let row = self.0.get(TableId::PRIVATE, &default_key(user))?;
        Some(serde_json::from_slice(&row.value).unwrap_or(true))
    }

    /// Whether new content of an audience, or of a caller without one, is private.
    pub fn is_default(self, audience: Option<Audience>) -> bool {
        self.own_default(audience).or_else(|| self.own_default(None)).unwrap_or(false)
    }

    /// Expired ones too.
    pub fn shares(self) -> impl Iterator<Item = Share> {
        self.rows(SHARES).filter_map(|row| serde_json::from_slice(&row.value).ok())
    }

    /// A share by its public id.
    pub fn share(self, id: TokenId) -> Option<Share> {
        serde_json::from_slice(&self.0.get(TableId::PRIVATE, &share_key(id))?.value).ok()
    }

    /// Whether a share has neither expired nor lost its user.
    pub fn is_valid(self, share: &ShareInfo, now_ms: u64) -> bool {
        now_ms < share.expires_ms
            && share.owner.user().is_none_or(|user| Accounts(self.0).user(user).is_some())
    }

    /// The valid share with this secret.
    pub fn verify(self, secret: &Secret, now_ms: u64) -> Option<ShareInfo> {
        let hash = secret.hash();
        let share = self.share(token_id(&hash)).filter(|share| share.hash == hash)?;
        Some(share.info).filter(|info| self.is_valid(info, now_ms))
    }
}

fn default_key(user: Option<Audience>) -> String {
    user.map_or_else(|| DEFAULT.to_owned(), |audience| format!("{DEFAULT}/{audience}"))
}

fn share_key(id: TokenId) -> String {
    format!("{SHARES}{id}")
}

/// The write that adds to [`Privacy::audiences`].
pub fn put_audience(audience: Audience) -> Write {
    accounts::put(format!("{AUDIENCES}{audience}"), &true)
}

/// The write that sets or removes [`Privacy::own_default`].
pub fn put_default(user: Option<Audience>, is_private: Option<bool>) -> Write {
    let key = default_key(user);
    match is_private {
        Some(is_private) => accounts::put(key, &is_private),
        None => accounts::remove(key),
    }
}

/// The write that stores a share.
pub fn put_share(share: &Share) -> Write {
    accounts::put(share_key(share.info.id), share)
}

/// The write that revokes a share.
pub fn remove_share(id: TokenId) -> Write {
    accounts::remove(share_key(id))
}
