//! Rows of the key-value tables, which are replicated among the settings. The core's `records` reads and writes them.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::limits;

/// A key-value table. Its number is stored, so it never changes and is never given to another table.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, Debug)]
pub struct TableId(u8);

/// A line here is all that a new table needs: the state treats keys and values as opaque.
impl TableId {
    /// Denylist rules by pattern.
    pub const DENY: Self = Self(1);
    /// IPNS records by name.
    pub const NAMES: Self = Self(2);
    /// Pins that follow a name, by path.
    pub const FOLLOWS: Self = Self(3);
    /// The roots of mutable files, by owner.
    pub const FILES: Self = Self(4);
    /// Named users and API tokens.
    pub const ACCOUNTS: Self = Self(5);
    /// The audit log.
    pub const AUDIT: Self = Self(6);
    /// The claims of named users on a standalone node with data directory 2.
    pub const USER_CLAIMS: Self = Self(7);
    /// Alerts, silences and the progress of webhooks.
    pub const ALERTS: Self = Self(10);
    /// The run of rebalancing, and its moves in progress.
    pub const REBALANCE: Self = Self(12);
    /// The remotes by name, as JSON.
    pub const REMOTES: Self = Self(13);
    /// The remotes that cover mutable files, and the roots that they have.
    pub const REMOTE_FILES: Self = Self(16);
    /// Imported hashed denylist rules, packed into pages.
    pub const DENY_HASHES: Self = Self(17);
    /// The parts of denylist imports that are not in force yet.
    pub const DENY_STAGED: Self = Self(18);
    /// Receipts by member; in a former standalone state, what was offered to the cluster.
    pub const OFFERS: Self = Self(19);
    /// The host of each member, by its number.
    pub const HOSTS: Self = Self(20);
    /// The former role and name of retired members by peer ID, also after their removal.
    pub const RETIRED: Self = Self(21);
    /// Sites by name.
    pub const SITES: Self = Self(22);
    /// The private keys of sites, by IPNS name. Only encrypted backups have them.
    pub const SITE_KEYS: Self = Self(23);
    /// The audiences that have private content, the defaults for new content, and shares.
    pub const PRIVATE: Self = Self(31);
    /// The ID of each encrypted remote's current key, by its prefix.
    pub const REMOTE_ENCRYPTION: Self = Self(30);
    /// Has a row while there are layouts.
    pub const LAYOUTS: Self = Self(32);

    /// Whether members other than masters need its rows.
    pub fn is_in_views(self) -> bool {
        ![
            Self::AUDIT,
            Self::REBALANCE,
            Self::DENY_STAGED,
            Self::OFFERS,
            Self::RETIRED,
            Self::SITE_KEYS,
        ]
        .contains(&self)
    }

    /// What errors call it, and the size beyond which it does not grow.
    pub fn budget(self) -> (&'static str, usize) {
        let name = match self {
            Self::DENY_HASHES => return ("hashed denylist rules", limits::DENY_HASHES_BYTES_MAX),
            Self::DENY_STAGED => {
                return ("unfinished denylist imports", limits::DENY_STAGED_BYTES_MAX);
            }
            Self::DENY => "denylist rules other than imported hashes",
            Self::NAMES => "IPNS records",
            Self::FOLLOWS => "follows",
            Self::FILES => "histories of mutable files",
            Self::ACCOUNTS => "users and tokens",
            _ => "rows of this table",
        };
        (name, limits::RECORDS_BYTES_MAX)
    }
}

/// One row.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct Record {
    /// The table that it belongs to.
    pub table: TableId,
    /// Unique within the table.
    pub key: String,
    /// Meaningful only to the table's operations.
    pub value: Bytes,
    /// The table's revision when this was written, so later rows have higher ones.
    pub revision: u64,
}

/// What is known of a table as a whole.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct TableHead {
    /// The table that it describes.
    pub table: TableId,
    /// Rises with every write and removal.
    pub revision: u64,
    /// What its rows count against [`TableId::budget`].
    pub bytes: u64,
}

/// A change of one row.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct Write {
    /// The row's key.
    pub key: String,
    /// `None` removes the row.
    pub value: Option<Bytes>,
    /// The revision that the row must have, with 0 for an absent row; `None` accepts any.
    pub expected: Option<u64>,
}
