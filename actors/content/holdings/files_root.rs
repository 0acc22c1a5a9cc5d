//! What a holder records of a root of mutable files, in the place of its expiry. A restore needs it to find the latest
//! root, and its owner.

use std::collections::BTreeMap;

use ipfs_kit_core::claim::UserId;

use super::NEVER;

/// The expiry of the current root of mutable files, which lasts until their next commit.
const WITH_THE_FILES: u64 = NEVER - 1;

/// No real expiry is twice this close to the end of time.
const USERS_MAX: u64 = 1 << 24;

/// In the metadata of a recovered root: `current` or `earlier`.
const REVISION_KEY: &str = "files";
/// The same for the number of its user.
const USER_KEY: &str = "files.user";

/// See the module.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FilesRoot {
    /// `None` if the namespace is no named user's, or if that is not known yet.
    pub user: Option<UserId>,
    /// Whether no later commit has replaced it.
    pub is_current: bool,
}

impl FilesRoot {
    /// 0 for an earlier root without a user. Otherwise the user's number is subtracted from `WITH_THE_FILES`, and
    /// for an earlier root `USERS_MAX` too.
    pub fn to_expiry(self) -> u64 {
        match (self.user.map(|it| it.0).filter(|it| *it < USERS_MAX), self.is_current) {
            (None, false) => 0,
            (Some(user), false) => WITH_THE_FILES - USERS_MAX - user,
            (user, true) => WITH_THE_FILES - user.unwrap_or(0),
        }
    }

    /// `None` for the expiry of any other pin.
    pub fn from_expiry(at_ms: u64) -> Option<Self> {
        let below = if at_ms == 0 { USERS_MAX } else { WITH_THE_FILES.checked_sub(at_ms)? };
        let user = Some(below % USERS_MAX).filter(|it| *it > 0).map(UserId);
        (below < 2 * USERS_MAX).then_some(Self { user, is_current: below < USERS_MAX })
    }

    pub(super) fn metadata(self) -> BTreeMap<String, String> {
        let revision = if self.is_current { "current" } else { "earlier" };
        let user = self.user.map(|user| (USER_KEY.to_owned(), user.0.to_string()));
        user.into_iter().chain([(REVISION_KEY.to_owned(), revision.to_owned())]).collect()
    }

    /// The user in the metadata of a recovered root.
    pub fn user_in(metadata: &BTreeMap<String, String>) -> Option<UserId> {
        metadata.get(USER_KEY)?.parse().ok().map(UserId)
    }
}
