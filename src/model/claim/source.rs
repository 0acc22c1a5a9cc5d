//! What has made a claim, and may therefore change or remove it.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// What the name of a request of the Pinning Service API begins with. Claims with such a name, and all claims of named
/// users, are indexed by their creation time, which is unique for each owner.
pub const REQUEST_PREFIX: &str = "pinning:";
/// What the name of a [`Source::Replaced`] claim begins with.
pub const REPLACED_PREFIX: &str = "pinning-replaced:";
/// The name of a [`Source::Recovered`] claim.
pub const RECOVERED: &str = "recovered";
/// Begins the names of the claims of sites.
pub const SITE_PREFIX: &str = "site ";
/// How long a [`Source::Replaced`] claim waits for its successor, in milliseconds.
pub const REPLACED_TTL_MS: u64 = 24 * 3600 * 1000;

/// The interface or feature that a claim belongs to.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, Debug, Default, JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
#[schemars(rename = "ClaimSource")]
pub enum Source {
    /// Its owner made it, through the CLI, the native API or Python.
    #[default]
    Native,
    /// The Kubo RPC API.
    Kubo,
    /// The ipfs-cluster REST API.
    IpfsCluster,
    /// A request of the Pinning Service API.
    PinningService,
    /// It was replaced, and keeps its blocks until the new root has its replicas.
    Replaced,
    /// A version of a followed name.
    Follow,
    /// A task's result, log or list of inputs.
    Task,
    /// Outputs of a fan-out that are released once they are merged.
    TaskBatch,
    /// Content that a member or a remote still had after a restore. Its owner is not known.
    Recovered,
    /// A version of a site.
    Site,
}

impl Source {
    /// The source of a claim that was stored without one. This is part of the stored format, and must not change.
    ///
    /// Tasks and replacements never made a permanent claim, so one that only has such a name is its owner's.
    pub fn implied(name: &str, expires: bool) -> Self {
        use Source::{
            Follow, IpfsCluster, Kubo, PinningService, Recovered, Replaced, Task, TaskBatch,
        };
        let all = [Follow, Kubo, IpfsCluster, PinningService, Replaced, TaskBatch, Task, Recovered];
        all.into_iter().find(|source| source.can_make(name, expires)).unwrap_or_default()
    }

    /// This source if it makes claims of this form, and otherwise [`Source::Native`].
    #[must_use]
    pub fn or_native(self, name: &str, expires: bool) -> Self {
        if self.can_make(name, expires) { self } else { Self::Native }
    }

    fn can_make(self, name: &str, expires: bool) -> bool {
        let is_number = |text: &str| text.parse::<u64>().is_ok();
        let is_of_api =
            |api| name.strip_prefix(api).is_some_and(|it| it.is_empty() || it.starts_with(':'));
        let task = || name.strip_prefix("task ").filter(|_| expires);
        match self {
            Self::Native => true,
            // Only publishing makes a lasting one.
            Self::Site => expires && name.starts_with(SITE_PREFIX) && name.ends_with(" (pending)"),
            Self::Kubo => is_of_api("kubo"),
            Self::IpfsCluster => is_of_api("ipfs-cluster"),
            Self::PinningService => name.starts_with(REQUEST_PREFIX),
            Self::Replaced => expires && name.starts_with(REPLACED_PREFIX),
            // A member adds its number to the name if that is taken.
            Self::Recovered => name.strip_prefix(RECOVERED).is_some_and(|rest| {
                let numbers = rest.strip_prefix(" (n").and_then(|it| it.strip_suffix(')'));
                numbers.map_or(rest.is_empty(), |it| it.split(", ").all(is_number))
            }),
            Self::Follow => {
                let parts = name.strip_suffix(')').and_then(|it| it.rsplit_once(" (follow "));
                !expires && parts.is_some_and(|(_, id)| id.len() == 16 && hex::decode(id).is_ok())
            }
            Self::TaskBatch => {
                task().and_then(|it| it.strip_suffix(", batch")).is_some_and(is_number)
            }
            Self::Task => task().is_some_and(|rest| {
                match rest.split([' ', ',']).take(4).collect::<Vec<_>>()[..] {
                    [_, "for", ttl, "ms"] if is_number(ttl) => true,
                    [id, ..] => is_number(id),
                    [] => false,
                }
            }),
        }
    }

    /// Whether an owner has one such claim for each root, so that a new name replaces the old one.
    pub fn is_one_per_root(self) -> bool {
        matches!(self, Self::Kubo | Self::IpfsCluster)
    }

    /// Whether a task keeps the content.
    pub fn is_task(self) -> bool {
        matches!(self, Self::Task | Self::TaskBatch)
    }

    /// Whether the cluster changes or removes the claim by itself.
    pub fn is_automatic(self) -> bool {
        self.is_task() || matches!(self, Self::Follow | Self::Replaced | Self::Site)
    }
}
