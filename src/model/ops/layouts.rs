//! Requests and responses about the parts of spread and erasure-coded pins.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::pin_sizes::ReplicaSize;
use super::pins::PinInfo;
use crate::constraint::Constraint;
use crate::id::{Cid, NodeId};
use crate::layout::{Code, LayoutId, Scheme};

/// An import whose blocks go straight into parts.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct LayoutBeginRequest {
    pub id: LayoutId,
    pub code: Code,
    #[serde(default)]
    pub replicas_min: Option<u16>,
    #[serde(default)]
    pub replicas_max: Option<u16>,
    #[serde(default)]
    pub constraint: Constraint,
    /// How long its parts are kept unless it is renewed, in milliseconds.
    pub ttl_ms: u64,
    /// With this, it is refused if the members together are too small.
    #[serde(default)]
    pub size_bytes: Option<u64>,
}

/// What the builder of a layout needs to know.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct LayoutPlan {
    pub id: LayoutId,
    pub scheme: Scheme,
    /// The largest average size of a part that suits the members.
    pub part_bytes_max: u64,
    /// Whether it frees space, and so may use the reserve of full members.
    #[serde(default)]
    pub is_removal: bool,
}

/// A builder's next step.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct LayoutStepRequest {
    pub id: LayoutId,
    pub step: LayoutStep,
    /// As in the plan.
    #[serde(default)]
    pub is_removal: bool,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum LayoutStep {
    /// Pins the parts of a group, given by their lists and sizes, after the plan's `part_bytes_max`. The calling member
    /// has their blocks.
    Add(u64, Vec<(Cid, u64)>),
    /// Keeps an import's parts for so many milliseconds from now.
    Renew(u64),
    /// Says that every block is in a group.
    Complete(LayoutContent),
    /// Lists the parts that have content, after this one.
    List(Option<Cid>),
}

/// The DAG that a layout keeps.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct LayoutContent {
    pub root: Cid,
    pub size: ReplicaSize,
    /// The distinct groups that the builder has added.
    pub groups: u64,
    /// The list of its manifest, which is one of them.
    pub manifest: Cid,
    /// The layout that has the other blocks, and takes these groups over.
    #[serde(default)]
    pub base: Option<LayoutId>,
}

/// The content of a layout's last part, from which the layout is recovered if the masters have lost it.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct LayoutManifest {
    pub root: Cid,
    pub size: ReplicaSize,
    pub code: Code,
    /// The target of each part that is not a shard.
    pub replicas: u16,
    pub part_bytes_max: u64,
    /// The list and the size of each part.
    pub groups: Vec<Vec<(Cid, u64)>>,
}

/// Parts that the calling member has from before a restore.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct PartOfferRequest {
    /// At most 512 lists, each with the log index of the latest claim on it that the member knew.
    pub parts: Vec<(Cid, u64)>,
}

/// What has become of offered parts, in their order.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct PartsOffered {
    pub parts: Vec<OfferedPart>,
    /// Whether more manifests may come: workers are still awaited, or a layout is being recovered.
    pub is_recovering: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum OfferedPart {
    /// The layout that it was kept for is missing.
    Unclaimed,
    /// The member has to keep it a while longer.
    Pending,
    Kept,
}

/// Some groups of a layout that is being recovered.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct LayoutRecoverRequest {
    pub id: LayoutId,
    /// With at most 64 of its groups.
    pub manifest: LayoutManifest,
    /// In the last request, the number of all groups.
    #[serde(default)]
    pub groups: Option<u64>,
}

/// What a step has led to.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct LayoutStepped {
    /// The parts that were added.
    pub parts: Vec<PinInfo>,
    /// The parts whose missing replicas keep the layout from being completed.
    pub lacking: u64,
    /// The next listed parts and their sizes, in the order of their CIDs. Empty at the end.
    #[serde(default)]
    pub listed: Vec<(Cid, u64)>,
}

/// Asks a member to build a layout, or to go on with it.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct LayoutBuildRequest {
    pub plan: LayoutPlan,
    pub root: Cid,
    /// IPFS peers that have the content.
    #[serde(default)]
    pub origins: Vec<String>,
    /// The largest quota of those who want it.
    #[serde(default)]
    pub max_bytes: Option<u64>,
    /// With this, the builder makes an import of its own that keeps existing parts.
    #[serde(default)]
    pub reuse: Option<LayoutReuse>,
}

/// Which existing parts a build keeps, instead of storing their blocks again.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct LayoutReuse {
    /// Keeps all of its parts.
    pub base: Option<LayoutBase>,
    /// How much of any other part the DAG must need.
    pub needed_percent: u8,
    /// Whether small parts are merged.
    pub merges: bool,
    /// Whether to walk what the DAG shares with the base too: for its exact size, or for blocks of lost parts that have
    /// been written again.
    pub walks_all: bool,
}

/// An earlier version of a DAG.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct LayoutBase {
    pub id: LayoutId,
    pub root: Cid,
    pub block_bytes: u64,
}

/// How far a build is.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum LayoutBuilt {
    Running,
    Complete,
    Failed(String),
    /// It has failed for lack of space.
    Full(String),
    OverQuota(String),
}

/// Why a build has stopped. Like the failure of a replica, it is stored as text with a prefix.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(from = "String", into = "String")]
pub struct BuildFailure {
    pub limit: Option<BuildLimit>,
    pub reason: String,
}

impl From<String> for BuildFailure {
    fn from(text: String) -> Self {
        let limits = [BuildLimit::Space, BuildLimit::Quota];
        let limit = limits.into_iter().find(|it| text.starts_with(it.prefix()));
        Self { limit, reason: text[limit.map_or(0, |it| it.prefix().len())..].to_owned() }
    }
}

impl From<BuildFailure> for String {
    fn from(BuildFailure { limit, reason }: BuildFailure) -> Self {
        format!("{}{reason}", limit.map_or("", BuildLimit::prefix))
    }
}

/// What content has exceeded.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum BuildLimit {
    /// The members' free space.
    Space,
    /// Its owner's quota.
    Quota,
}

impl BuildLimit {
    fn prefix(self) -> &'static str {
        match self {
            Self::Space => crate::pin::ReplicaState::NO_SPACE,
            Self::Quota => "over quota: ",
        }
    }
}

/// Blocks to find in parts.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct PartLocateRequest {
    /// At most 512.
    pub cids: Vec<Cid>,
    /// Whether to wait for lists that the master is still reading, if the first block is in no other.
    #[serde(default)]
    pub waits: bool,
    /// Whether to wait for all those lists, and to name the groups that another layout may keep too.
    #[serde(default)]
    pub for_reuse: bool,
}

/// Where blocks are.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct PartLocations {
    /// The parts of each group that `blocks` refers to.
    pub groups: Vec<Vec<PartHolders>>,
    /// In the order of the request, each with its best place first.
    pub blocks: Vec<Vec<PartPlace>>,
    /// On request, one for each of `groups`.
    #[serde(default)]
    pub reusable: Vec<Option<ReusablePart>>,
    /// Whether a block without a place may be in a part whose list could not be read.
    #[serde(default)]
    pub has_unread_lists: bool,
}

/// A readable part that is a group by itself, and may be on any member.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ReusablePart {
    /// With its list.
    pub size_bytes: u64,
    /// Whether none of its blocks has links as dag-pb.
    pub has_only_leaves: bool,
}

/// A part, and the members that are up and may have its blocks, the best first.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct PartHolders {
    pub list: Cid,
    pub holders: Vec<NodeId>,
    /// Whether one of them has it, or it can be rebuilt.
    pub is_readable: bool,
    /// Whether one of them has it.
    #[serde(default)]
    pub is_held: bool,
}

/// Asks which files of a pin cannot be read.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct PinDamageRequest {
    /// The pin's root.
    pub cid: Cid,
    /// `next` of the previous page.
    #[serde(default)]
    pub after: Option<Vec<u64>>,
}

/// Some of the damage. A page may be empty without being the last.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct DamagePage {
    /// Files, and directories that cannot be listed.
    pub items: Vec<DamagedPath>,
    /// Where to go on, if there is more: the position of an entry in each directory on its path.
    pub next: Option<Vec<u64>>,
}

/// An entry of which some block can be neither read nor rebuilt.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct DamagedPath {
    /// It begins with the pin's root.
    pub path: String,
    /// The entry's own CID.
    pub cid: Cid,
}

/// A block's group, its shard there, and its size.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize, JsonSchema,
)]
pub struct PartPlace(pub u32, pub u8, pub u32);
