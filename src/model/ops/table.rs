//! The registry itself. Each file in `table/` has the rows of one area, in the syntax of [`crate::operations!`].
//!
//! The rows are expanded here, so the types and examples that they name are imported and defined in this file.

use serde_json::Value;

use super::alerts::*;
use super::cache::{CacheEvictRequest, CacheList, CacheLsRequest, CachePlaceRequest};
use super::claims::{ClaimList, ClaimLsRequest, PinClaimsRequest, PinSetRequest, PinUpdateRequest};
use super::deny::{
    DenyChanged, DenyImportRequest, DenyPage, DenyRequest, DenyStageRequest, DenyUpload,
    KeyPageRequest,
};
use super::describe::ClusterDescription;
use super::files::*;
use super::files_commit::{FilesCommitRequest, FilesHead, FilesStageRequest, FilesTurnResult};
use super::follows::*;
use super::index::*;
use super::keys::*;
use super::layouts::{
    DamagePage, LayoutBeginRequest, LayoutBuildRequest, LayoutBuilt, LayoutPlan,
    LayoutRecoverRequest, LayoutStepRequest, LayoutStepped, PartLocateRequest, PartLocations,
    PartOfferRequest, PartsOffered, PinDamageRequest,
};
use super::names::*;
use super::overview::{LeaderReadings, Overview};
use super::pin_local::{LocalPinPage, LocalPinsRequest};
use super::pin_network::{AnnouncedRequest, AnnouncedRoots, HolderFetch, ProgressList};
use super::pin_sizes::{PinSizeList, SizesRequest};
use super::private::*;
use super::pushes::*;
use super::rebalance::*;
use super::remotes::*;
use super::services::*;
use super::sites::*;
use super::swarm::*;
use super::users::*;
use super::{
    Assignment, BlockInfo, BlockPage, BlockPageRequest, BlockRemoved, CidRequest, ClockAnswer,
    CollectReport, ConfigHistory, ConfigInfo, ConfigRollbackRequest, ConfigSetRequest, ContentInfo,
    CopyChecked, DagFigures, Explanation, HostRequest, ItemPage, Joined, KindList, LeaderInfo,
    LeaderTransferRequest, LogPart, LsPage, LsRequest, Moving, NodeInfo, NodeJoinRequest, NodeList,
    NodeRemoved, NodeRequest, NodeRoleRequest, NodeSketch, NodeStatus, Nothing, PathRequest,
    PinAddRequest, PinCheckRequest, PinInfo, PinKnownRequest, PinLsRequest, PinPage, PinRemoved,
    PinRmRequest, PinSummary, PinWaitRequest, PinsAddRequest, PinsAdded, PinsAdopted, PinsInfo,
    PinsStatusRequest, ProbeAnswer, ProbeRequest, ProgramList, RaftLogPage, RaftLogRequest,
    RaftPeers, RaftSnapshot, ReachList, Receipt, RoleAdvice, RoleForecast, RoleHistory, RoleList,
    RolePlan, RoleShowRequest, StoreFigures, StoreLeaseRequest, TaskEvents, TaskEventsRequest,
    TaskInfo, TaskItemsRequest, TaskLogsRequest, TaskLsRequest, TaskPage, TaskRequest,
    TaskSubmitted, TaskWaitRequest, TasksSubmitRequest, TimeConfirmRequest, TimeInfo,
    TokenCreateRequest, TokenCreated, TokenInfo, TokenList, TokenRequest, Unassigned,
    UnassignedRequest,
};
use crate::cache::figures::{Amount, CacheFigures};
use crate::health::NodeHealth;
use crate::metrics::NodeMetrics;
use crate::remote::Remote;
use crate::setting::LeecherLimits;
use crate::task::spec::TaskSpec;

mod cluster;
mod content;
mod files;
mod index;
mod layouts;
mod members;
mod monitoring;
mod names;
mod network;
mod pins;
mod remotes;
mod tasks;
mod users;

const CID: &str = r#"{"cid":"bafkreifzjut3te2nhyekklss27nh3k72ysco7y32koao5eei66wof36n5e"}"#;
const PATH: &str = r#"{"path":"bafkreifzjut3te2nhyekklss27nh3k72ysco7y32koao5eei66wof36n5e"}"#;
const GET: &str =
    r#"{"path":"bafkreifzjut3te2nhyekklss27nh3k72ysco7y32koao5eei66wof36n5e","to":"copy"}"#;
const EXPORT: &str =
    r#"{"cid":"bafkreifzjut3te2nhyekklss27nh3k72ysco7y32koao5eei66wof36n5e","to":"dag.car"}"#;
const FILE: &str = r#"{"path":"/docs"}"#;
const FROM_TO: &str = r#"{"from":"/docs","to":"/archive"}"#;
const RULES: &str = r#"{"rules":["/ipns/example.com"]}"#;
const KEY: &str = r#"{"name":"site"}"#;
const NAME: &str = r#"{"name":"k51qzi5uqu5dlvj2baxnqndepeb86cbk3ng7n3i46uzyxzyqj2xjonzllnv0v8"}"#;
const FOLLOWED: &str = r#"{"path":"/ipns/example.com"}"#;
const NODE: &str = r#"{"node":"n2"}"#;
const PEER: &str = r#"{"peer":"12D3KooWD3eckifWpRn9wQpMG9R9hX3sD158z7EqHWmweQAJU5SA"}"#;
const REMOTE: &str = r#"{"name":"offsite"}"#;
const TOPIC: &str = r#"{"topic":"news"}"#;
const USER: &str = r#"{"name":"alice"}"#;
const TASK: &str = r#"{"id":1}"#;
const SPEC: &str = r#"{"run":{"kind":"noop"}}"#;

/// Takes the areas that are left, the rows so far and the rows of one more area. It passes them to the `rows!` of the
/// next area, which calls it again, and after the last one to `operations!`.
macro_rules! gather {
    (
        ([$next:ident $($left:ident)*] [$($unary:tt)*] [$($streamed:tt)*])
        unary { $($more_unary:tt)* }
        streamed { $($more_streamed:tt)* }
    ) => {
        $next::rows! {
            ([$($left)*] [$($unary)* $($more_unary)*] [$($streamed)* $($more_streamed)*])
        }
    };
    (
        ([] [$($unary:tt)*] [$($streamed:tt)*])
        unary { $($more_unary:tt)* }
        streamed { $($more_streamed:tt)* }
    ) => {
        crate::operations! {
            unary { $($unary)* $($more_unary)* }
            streamed { $($streamed)* $($more_streamed)* }
            also_streamed {
                ContentLs;
                FilesLs;
            }
        }
    };
}

gather! {
    ([cluster content files index layouts members monitoring names network pins remotes tasks users] [] [])
    unary {}
    streamed {}
}
