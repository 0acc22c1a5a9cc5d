//! The operation registry: everything a user can ask of a node, once, with its types.
//!
//! The command line, the HTTP API and Python are renderings of this table. There are exactly
//! three refusals before an operation runs: it is unknown, the node's role may not run it, or the
//! component that would run it is not running. The scopes of a caller with a token are checked before those.
//!
//! `declare` and `route` know each other: a route is made from a declaration, and the declaring macro makes the routes.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::access::Need;
use crate::error_code::Code;
use crate::id::Cid;
use crate::level::{Feature, Level};
use crate::member::Role;
use crate::proto::OperationFailure;

mod alerts;
mod as_text;
mod cache;
mod cars;
mod claims;
mod content;
mod dag;
pub mod declare;
mod deny;
mod describe;
mod dispatch;
mod files;
mod files_commit;
mod follows;
mod index;
mod keys;
mod later;
mod layouts;
mod many;
mod members;
mod moves;
mod names;
mod overview;
mod paths;
mod pin_add;
mod pin_check;
mod pin_local;
mod pin_network;
mod pin_sizes;
mod pin_summary;
mod pin_wait;
mod pins;
mod private;
mod programs;
mod pushes;
mod raft;
mod reach;
mod rebalance;
mod remotes;
mod roles;
mod route;
mod schema;
mod services;
mod settings;
mod sites;
mod status;
mod swarm;
mod table;
mod tasks;
mod time;
mod users;

pub use alerts::{
    AlertHistory, AlertList, DiskHealth, EventsFollowRequest, EventsRequest, SilenceRequest,
    Vitals, WebhookTest, WebhookTests,
};
pub use cache::{CacheEvictRequest, CacheList, CacheLsRequest, CachePlaceRequest, CachedBlock};
pub use cars::{CarImported, CarOptions, CarRoot, Put, PutOptions, VerifyLine};
pub use claims::{
    ClaimList, ClaimLsRequest, OwnClaim, PinClaimsRequest, PinSetRequest, PinUpdateRequest,
    TextFilter,
};
pub use content::{Ack, AddEvent, AddOptions, Added, ByteRange};
pub use dag::{
    BlockInfo, BlockPage, BlockPageRequest, BlockRemoved, CollectReport, DagFigures, ScrubFigures,
    StoreDir, StoreFigures, StoreLeaseRequest,
};
pub use declare::{
    Declared, Handles, Opens, Operation, Packing, Streamed, Visitor, pack, pack_request, unpack,
};
pub use deny::{
    DenyChanged, DenyImportRequest, DenyPage, DenyRequest, DenyRule, DenyStageRequest, DenyUpload,
    KeyPageRequest,
};
pub use describe::{ClusterDescription, DescribedMember, DescribedPins};
pub use dispatch::{Dispatcher, not_admitted};
pub use files::{
    BlockRef, FileStat, FilesChanged, FilesChcidRequest, FilesChmodRequest, FilesCpRequest,
    FilesFlushed, FilesMkdirRequest, FilesMvRequest, FilesPathRequest, FilesResetRequest,
    FilesRevision, FilesRevisions, FilesRmRequest, FilesTouchRequest, FilesWriteOptions,
    RefsOptions,
};
pub use files_commit::{FilesCommitRequest, FilesHead, FilesStageRequest, FilesTurnResult};
pub use follows::{
    FollowImportRequest, FollowInfo, FollowPage, FollowResolveRequest, FollowResolved,
    FollowStartRequest, PinFollowRequest, PinUnfollowRequest, PinUnfollowed,
};
pub use index::{
    DescribeRequest, Descriptions, FlushRequest, IndexPage, IndexStats, PublishRequest, Published,
    ShardInfo, ShardRequest, ShardWork, ShardsRequest, Table, TableFormat, TableOutput, TablePage,
    TablePageRequest, TableQuery,
};
pub use keys::{
    IpnsKey, KeyExportRequest, KeyExported, KeyFormat, KeyImportRequest, KeyList, KeyRenameRequest,
    KeyRenamed, KeyRequest,
};
pub use layouts::{
    BuildFailure, BuildLimit, DamagePage, DamagedPath, LayoutBase, LayoutBeginRequest,
    LayoutBuildRequest, LayoutBuilt, LayoutContent, LayoutManifest, LayoutPlan,
    LayoutRecoverRequest, LayoutReuse, LayoutStep, LayoutStepRequest, LayoutStepped, OfferedPart,
    PartHolders, PartLocateRequest, PartLocations, PartOfferRequest, PartPlace, PartsOffered,
    PinDamageRequest, ReusablePart,
};
pub use many::{Each, Line, PinCommitted, PinsAddRequest, PinsAdded, PinsInfo, PinsStatusRequest};
pub use members::{
    HostRequest, Joined, NodeInfo, NodeJoinRequest, NodeList, NodeRemoved, Receipt,
    TokenCreateRequest, TokenCreated, TokenInfo, TokenList, TokenRequest, Unassigned,
    UnassignedRequest,
};
pub use moves::{AssignedJob, Masters, Moving, RoleForecast, RoleStep, StuckPin};
pub use names::{
    NameImportRequest, NameInfo, NamePage, NamePublishRequest, NamePublished, NameRequest,
    NameResolveRequest, NameResolved, RecordUsed,
};
pub use overview::{
    HealthLevel, LeaderReadings, MemberOverview, MemberState, Overview, OverviewHealth,
    OverviewPoint, QuorumOverview, RebalanceOverview, SpaceOverview, TransferOverview,
};
pub use paths::{ContentInfo, LsPage, LsRequest, PathRequest};
pub use pin_add::PinAddRequest;
pub use pin_check::{CopyChecked, PinCheckRequest};
pub use pin_local::{LocalPin, LocalPinPage, LocalPinsRequest};
pub use pin_network::{
    AnnouncedRequest, AnnouncedRoots, FetchSource, HolderFetch, ProgressList, ReplicaProgress,
};
pub use pin_sizes::{PinSizeList, PinnedRoot, ReplicaSize, SIZES_MAX, SizesRequest};
pub use pin_summary::{NamespaceCount, PinSummary};
pub use pin_wait::PinWaitRequest;
pub use pins::{
    Assignment, ClaimInfo, LayoutInfo, LayoutState, PinInfo, PinKnownRequest, PinLsRequest,
    PinPage, PinRemoved, PinRmRequest, PinStatusKind, PinsAdopted, ReplicaInfo,
};
pub use private::{
    FilesPrivateRequest, PrivateDefaultRequest, PrivateDefaults, ShareCreateRequest, ShareCreated,
    ShareInfo, ShareList, ShareRequest, ShareStoreRequest,
};
pub use programs::{MemberProgram, ProgramList};
pub use pushes::{FilesPushRequest, FilesPushed, PinPushRequest, PinPushed, PushedBlocks};
pub use raft::{
    LeaderInfo, LeaderTransferRequest, RaftLogEntry, RaftLogPage, RaftLogRequest, RaftPeer,
    RaftPeers, RaftSnapshot,
};
pub use reach::{ClockAnswer, Dial, ProbeAnswer, ProbeRequest, Reach, ReachList};
pub use rebalance::{
    MemberBalance, MemberExplanation, MoveTotal, PinExplanation, PlacementReason, RebalancePlan,
    RebalanceStatus, RebalanceWait,
};
pub use remotes::{
    BlockLocation, DamagedPack, FailingPin, PinArchiveRequest, ReconcileAction, RemoteAddRequest,
    RemoteBackedUp, RemoteBytes, RemoteChecked, RemoteCids, RemoteCopyInfo, RemoteCopyState,
    RemoteKey, RemoteKeyIds, RemoteKeyList, RemoteKeyRequest, RemoteList, RemoteLocations,
    RemoteOptions, RemotePack, RemoteProbeResult, RemoteRangeRequest, RemoteReconcileRequest,
    RemoteReconciled, RemoteReencrypted, RemoteRequest, RemoteSetRequest, RemoteSuspectRequest,
    RemoteUsage, RemoteUsageList, RemoteVerified, RemoteVerifyRequest, UnknownPack,
};
pub use roles::{NodeSketch, RoleAdvice, RoleFit, RoleInfo, RoleList, RoleShowRequest};
pub use route::{Erased, Route, StreamRoute, ToRoute, undeclared};
pub use schema::Schemas;
pub use services::{
    RemoteOfferRequest, ServiceAddRequest, ServicePin, ServicePinAddRequest, ServicePinLsRequest,
    ServicePinPage, ServicePinRequest, ServicePinStatus,
};
pub use settings::{
    ConfigHistory, ConfigInfo, ConfigRevision, ConfigRollbackRequest, ConfigSetRequest,
    ConfigValue, DEFAULT, RoleDecision, RoleHistory, RolePlan,
};
pub use sites::{
    GatewayLocation, SiteInfo, SiteList, SitePublishRequest, SiteRequest, SiteRollbackRequest,
    SiteVersion, pending_claim_name, site_claim_name,
};
pub use status::{ClusterStatus, NodeStatus};
pub use swarm::{
    Announced, Announcing, BitswapStats, ClosestPeers, NetworkMode, PeerAddrs, PeerRequest,
    ProviderList, ProvidersRequest, Reachability, RoundTrip, SwarmInfo, SwarmPeer, SwarmPeerList,
    TopicLine, TopicList, TopicMessage, TopicPeers, TopicPublishRequest, TopicRequest, Wantlist,
    WantlistRequest,
};
pub use table::*;
pub use tasks::{
    Explanation, ItemInfo, ItemPage, KindInfo, KindList, LogPart, TaskEvents, TaskEventsRequest,
    TaskInfo, TaskItemsRequest, TaskLogsRequest, TaskLsRequest, TaskPage, TaskRequest,
    TaskSubmitted, TaskWaitRequest, TasksSubmitRequest, WorkerFit,
};
pub use time::{TimeConfirmRequest, TimeInfo};
pub use users::{
    ApiTokenCreateRequest, ApiTokenCreated, ApiTokenInfo, ApiTokenList, ApiTokenRequest,
    ApiTokenStoreRequest, AuditList, CallerInfo, UserInfo, UserList, UserRequest, UserRmRequest,
};

/// What stands in the registry for one operation.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize)]
pub struct OpInfo {
    /// Dotted, verb last: `pin.add`.
    pub name: &'static str,
    /// One line for people.
    pub summary: &'static str,
    /// A request that works, as JSON.
    pub example: &'static str,
    /// Roles that may run it.
    pub roles: &'static [Role],
    /// What must be running on the node that is asked.
    pub component: Component,
    /// Where it runs.
    pub site: Site,
    /// One answer, or a stream that only the API's own routes carry.
    pub shape: Shape,
    /// Who it is meant for.
    pub audience: Audience,
    /// What it requires of its caller.
    pub need: Need,
    /// Whether the audit log records it.
    pub audit: Audit,
    /// What all members must support before it is routed, since an older one would not know it.
    #[serde(skip)]
    pub feature: Option<Feature>,
}

impl OpInfo {
    /// Refuses it in a cluster whose version lacks its [`feature`](Self::feature).
    pub fn check_version(&self, level: Level) -> Result<(), OperationFailure> {
        if self.feature.is_none_or(|feature| level.has(feature)) {
            return Ok(());
        }
        let message = format!("not all members support {} yet", self.name);
        Err(OperationFailure::new(Code::Conflict, message)
            .hint("upgrade them; `cluster.programs` shows what they run"))
    }

    /// What it requires of a client that calls it by itself. An internal step that changes something trusts its
    /// request, so `need` applies only where a node runs that step on the client's behalf.
    pub fn need_of_clients(&self) -> Need {
        match (self.audience, self.need) {
            (Audience::Public, need) | (Audience::Internal, need @ Need::Read) => need,
            (Audience::Internal, _) => Need::Admin,
        }
    }
}

/// Whether the audit log records an operation when it succeeds.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Audit {
    /// It does, with the request, which must not hold a secret.
    Audited,
    /// Likewise, and it changes data outside the log, so that any failure may have left a change.
    #[serde(rename = "audited")]
    External,
    /// It does, with only the request's `name`, because the rest is secret.
    #[serde(rename = "audited")]
    NameOnly,
    /// It does not.
    Off,
}

/// Who an operation is meant for.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Audience {
    /// Users.
    Public,
    /// Nodes, as a step of another operation. It can be called, but the reference leaves it out.
    Internal,
}

/// Who may run an operation.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Roles {
    /// Every node.
    Everyone,
    /// Masters and workers.
    Members,
    /// Masters.
    Masters,
}

impl Roles {
    /// One by one.
    pub const fn list(self) -> &'static [Role] {
        match self {
            Self::Everyone => &[Role::Master, Role::Worker, Role::Leecher],
            Self::Members => &[Role::Master, Role::Worker],
            Self::Masters => &[Role::Master],
        }
    }
}

/// A part of a node that an operation needs.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Component {
    /// The node itself.
    Node,
    /// Its embedded IPFS node.
    Ipfs,
    /// Its part in a cluster; a node that joined none has none.
    Cluster,
    /// Its index of what was added.
    Index,
}

impl std::fmt::Display for Component {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::Node => "node",
            Self::Ipfs => "ipfs",
            Self::Cluster => "cluster",
            Self::Index => "index",
        })
    }
}

/// Where an operation runs; other nodes pass it on.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Site {
    /// On the node that is asked.
    Local,
    /// On any master that a leader feeds.
    Master,
    /// On any master, also one that hears no leader.
    AnyMaster,
    /// On the leader.
    Leader,
    /// On whichever member is asked; members ask each other too.
    Any,
}

/// How an operation answers.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Shape {
    /// One JSON request, one JSON answer.
    Unary,
    /// Bytes or lines, through a route of its own.
    Stream,
}

/// Why an operation did not start. Nothing was changed.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum Refusal {
    /// No such operation.
    #[error("unknown operation {name:?}")]
    Unknown {
        /// What was asked.
        name: String,
    },
    /// The node's role may not run it.
    #[error("a {role} may not run {name}; it is for {}", list(.roles))]
    NotPermitted {
        /// The operation.
        name: &'static str,
        /// The node's role.
        role: Role,
        /// Who may.
        roles: &'static [Role],
    },
    /// What would run it is not running here.
    #[error("{name} needs the {component}, which is not running on this node")]
    NotRunning {
        /// The operation.
        name: &'static str,
        /// What is missing.
        component: Component,
    },
}

impl Refusal {
    /// The stable code.
    pub fn code(&self) -> Code {
        match self {
            Self::Unknown { .. } => Code::UnknownOperation,
            Self::NotPermitted { .. } => Code::NotPermitted,
            Self::NotRunning { .. } => Code::NotRunning,
        }
    }
}

fn list(roles: &[Role]) -> String {
    roles.iter().map(|role| format!("{role}s")).collect::<Vec<_>>().join(" and ")
}

/// Looks an operation up in a registry.
pub type Find = fn(&str) -> Option<&'static OpInfo>;

/// Looks an operation up and says whether a role may run it, wherever that is.
pub fn permit(find: Find, name: &str, role: Role) -> Result<&'static OpInfo, Refusal> {
    let info = find(name).ok_or_else(|| Refusal::Unknown { name: name.into() })?;
    if !info.roles.contains(&role) {
        return Err(Refusal::NotPermitted { name: info.name, role, roles: info.roles });
    }
    Ok(info)
}

/// Looks an operation up and says whether it may run here.
pub fn admit(
    find: Find,
    name: &str,
    role: Role,
    running: impl Fn(Component) -> bool,
) -> Result<&'static OpInfo, Refusal> {
    let info = permit(find, name, role)?;
    if !running(info.component) {
        return Err(Refusal::NotRunning { name: info.name, component: info.component });
    }
    Ok(info)
}

/// The empty request.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Nothing {}

/// A request that names one CID.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct CidRequest {
    /// The root CID of the DAG.
    pub cid: Cid,
}

/// A member by number (`n3`), name or peer id; `name:n3` selects the member named `n3`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct NodeRequest {
    /// The member; empty means the node that receives the request, except when removing a member.
    #[serde(default)]
    pub node: String,
}

/// A role change.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct NodeRoleRequest {
    /// The member, by number, name or peer id.
    pub node: String,
    /// The role to give the member.
    pub role: Role,
}
