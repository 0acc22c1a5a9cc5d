//! The registry itself.

use serde_json::Value;

use super::alerts::*;
use super::cache::{CacheEvictRequest, CacheList, CacheLsRequest, CachePlaceRequest};
use super::claims::{ClaimList, ClaimLsRequest, PinClaimsRequest, PinUpdateRequest};
use super::deny::{DenyChanged, DenyPage, DenyRequest, KeyPageRequest};
use super::files::*;
use super::files_commit::{FilesCommitRequest, FilesHead, FilesStageRequest, FilesTurnResult};
use super::follows::*;
use super::index::*;
use super::keys::*;
use super::names::*;
use super::overview::{LeaderReadings, Overview};
use super::pin_network::{AnnouncedRequest, AnnouncedRoots, HolderFetch, ProgressList};
use super::rebalance::*;
use super::swarm::*;
use super::users::*;
use super::{
    Assignment, BlockInfo, BlockPage, BlockPageRequest, BlockRemoved, CidRequest, ClockAnswer,
    CollectReport, ConfigHistory, ConfigInfo, ConfigRollbackRequest, ConfigSetRequest, ContentInfo,
    CopyChecked, DagFigures, Explanation, ItemPage, Joined, KindList, LeaderInfo,
    LeaderTransferRequest, LogPart, LsPage, LsRequest, Moving, NodeInfo, NodeJoinRequest, NodeList,
    NodeRemoved, NodeRequest, NodeRoleRequest, NodeSketch, NodeStatus, Nothing, PathRequest,
    PinAddRequest, PinCheckRequest, PinInfo, PinKnownRequest, PinLsRequest, PinPage, PinRemoved,
    PinRmRequest, PinSummary, PinWaitRequest, PinsAddRequest, PinsAdded, PinsAdopted, PinsInfo,
    PinsStatusRequest, ProbeAnswer, ProbeRequest, ProgramList, RaftLogPage, RaftLogRequest,
    RaftPeers, RaftSnapshot, ReachList, RoleAdvice, RoleForecast, RoleHistory, RoleList, RolePlan,
    RoleShowRequest, StoreFigures, TaskEvents, TaskEventsRequest, TaskInfo, TaskItemsRequest,
    TaskLogsRequest, TaskLsRequest, TaskPage, TaskRequest, TaskSubmitted, TaskWaitRequest,
    TasksSubmitRequest, TimeConfirmRequest, TimeInfo, TokenCreateRequest, TokenCreated, TokenInfo,
    TokenList, TokenRequest,
};
use crate::cache::figures::{Amount, CacheFigures};
use crate::health::NodeHealth;
use crate::metrics::NodeMetrics;
use crate::setting::LeecherLimits;
use crate::task::spec::TaskSpec;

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
const TOPIC: &str = r#"{"topic":"news"}"#;
const USER: &str = r#"{"name":"alice"}"#;
const TASK: &str = r#"{"id":1}"#;
const SPEC: &str = r#"{"run":{"kind":"noop"}}"#;

crate::operations! {
    unary {
        /// show the live supervision tree
        Actors = "actors" [Everyone, Node, Local] Read:
            Nothing => Value, "{}";
        /// list the alerts that have cleared
        AlertsHistory = "alerts.history" [Everyone, Cluster, Local] Read:
            Nothing => AlertHistory, "{}";
        /// list the active alerts and silences, also without a quorum
        AlertsLs = "alerts.ls" [Everyone, Cluster, Local] Read:
            Nothing => AlertList, "{}";
        /// report a member's corrupt blocks and restarts
        AlertsReport = "alerts.report" [Members, Cluster, Leader, Internal]:
            Vitals => Nothing, r#"{"damaged_blocks":0,"restarts":0}"#;
        /// stop sending a kind of alert to webhooks for a while
        AlertsSilence = "alerts.silence" [Masters, Cluster, Leader] Nodes + Audited:
            SilenceRequest => AlertList, r#"{"kind":"disk-filling","for_ms":3600000}"#;
        /// create a named API token
        ApiTokenCreate = "api.token.create" [Everyone, Node, Local]:
            ApiTokenCreateRequest => ApiTokenCreated, r#"{"name":"ci","scopes":["pin"]}"#;
        /// list the named API tokens
        ApiTokenLs = "api.token.ls" [Everyone, Node, Master]:
            Nothing => ApiTokenList, "{}";
        /// revoke a named API token
        ApiTokenRevoke = "api.token.revoke" [Everyone, Node, Leader] Admin + Audited:
            ApiTokenRequest => ApiTokenInfo, r#"{"name":"ci"}"#;
        /// store the hash of a new API token
        ApiTokenStore = "api.token.store" [Everyone, Node, Leader, Internal] Admin + Audited:
            ApiTokenStoreRequest => ApiTokenInfo, r#"{"token":{"name":"ci","scopes":["pin"]},"hash":"00"}"#;
        /// list the latest changes, and who made them
        AuditLs = "audit.ls" [Everyone, Node, Master]:
            Nothing => AuditList, "{}";
        /// show the blocks exchanged with IPFS peers
        BitswapStat = "bitswap.stat" [Everyone, Ipfs, Local] Read:
            Nothing => BitswapStats, "{}";
        /// list the blocks that this node, or an IPFS peer, is waiting for
        BitswapWantlist = "bitswap.wantlist" [Everyone, Ipfs, Local] Local:
            WantlistRequest => Wantlist, "{}";
        /// delete an unreferenced block from this node
        BlockRm = "block.rm" [Everyone, Ipfs, Local] Pin:
            CidRequest => BlockRemoved, CID;
        /// show a block's size
        BlockStat = "block.stat" [Everyone, Ipfs, Local] Read:
            CidRequest => BlockInfo, CID;
        /// evict a DAG, or everything, from this node's cache
        CacheEvict = "cache.evict" [Everyone, Ipfs, Local] Nodes:
            CacheEvictRequest => Amount, CID;
        /// list the hottest blocks in this node's cache
        CacheLs = "cache.ls" [Everyone, Ipfs, Local]:
            CacheLsRequest => CacheList, r#"{"tier":"disk","limit":100}"#;
        /// move a DAG's cached blocks between memory and disk
        CacheMove = "cache.move" [Everyone, Ipfs, Local] Nodes:
            CachePlaceRequest => Amount, CID;
        /// show this node's cache statistics
        CacheStats = "cache.stats" [Everyone, Ipfs, Local] Read:
            Nothing => CacheFigures, "{}";
        /// fetch a DAG into this node's cache
        CacheWarm = "cache.warm" [Everyone, Ipfs, Local] Nodes:
            CachePlaceRequest => Amount, CID;
        /// list the caller's claims, newest first (paginated)
        ClaimLs = "claim.ls" [Everyone, Ipfs, Master] Read:
            ClaimLsRequest => ClaimList, r#"{"limit":10}"#;
        /// show the cluster configuration
        ClusterConfig = "cluster.config" [Everyone, Cluster, Master] Read:
            Nothing => ConfigInfo, "{}";
        /// list configuration revisions and who made them
        ClusterConfigHistory = "cluster.config.history" [Everyone, Cluster, Master]:
            Nothing => ConfigHistory, "{}";
        /// restore an earlier configuration revision
        ClusterConfigRollback = "cluster.config.rollback" [Masters, Cluster, Leader] Admin + Audited:
            ConfigRollbackRequest => ConfigInfo, r#"{"revision":1}"#;
        /// change cluster settings
        ClusterConfigSet = "cluster.config.set" [Masters, Cluster, Leader] Admin + Audited:
            ConfigSetRequest => ConfigInfo, r#"{"values":{"members.repair_grace":"5m"}}"#;
        /// show the current leader
        LeaderShow = "cluster.leader.show" [Everyone, Cluster, Leader] Read:
            Nothing => LeaderInfo, "{}";
        /// transfer leadership to another master
        LeaderTransfer = "cluster.leader.transfer" [Masters, Cluster, Leader] Nodes + Audited:
            LeaderTransferRequest => LeaderInfo, r#"{"node":"n2"}"#;
        /// show the pin limits for users of leechers
        ClusterLimits = "cluster.limits" [Everyone, Cluster, Master] Read:
            Nothing => LeecherLimits, "{}";
        /// change the pin limits for users of leechers
        ClusterLimitsSet = "cluster.limits.set" [Masters, Cluster, Leader] Admin + Audited:
            LeecherLimits => LeecherLimits, r#"{"replicas_max":2,"bytes_max":1000000000}"#;
        /// show health, members, pins, space, transfers and the last hour
        ClusterOverview = "cluster.overview" [Everyone, Node, Local] Read:
            Nothing => Overview, "{}";
        /// show the overview as one master has it
        OverviewOfMaster = "cluster.overview.master" [Everyone, Cluster, AnyMaster, Internal] Read:
            Nothing => Overview, "{}";
        /// show the parts of the overview that only the leader knows
        OverviewReadings = "cluster.overview.readings" [Everyone, Cluster, Leader, Internal]:
            Nothing => LeaderReadings, "{}";
        /// show each member's version and the cluster version
        ClusterPrograms = "cluster.programs" [Everyone, Cluster, Leader] Read:
            Nothing => ProgramList, "{}";
        /// show the latest entries of a master's Raft log
        RaftLog = "cluster.raft.log" [Masters, Cluster, AnyMaster]:
            RaftLogRequest => RaftLogPage, r#"{"limit":20}"#;
        /// show each master's Raft replication progress
        RaftPeersShow = "cluster.raft.peers" [Everyone, Cluster, Leader] Read:
            Nothing => RaftPeers, "{}";
        /// make a master checkpoint the cluster state now
        RaftSnapshotTake = "cluster.raft.snapshot" [Masters, Cluster, AnyMaster]:
            Nothing => RaftSnapshot, "{}";
        /// preview the moves of rebalancing
        ClusterRebalancePlan = "cluster.rebalance.plan" [Members, Cluster, Leader] Nodes:
            Nothing => RebalancePlan, "{}";
        /// start rebalancing, unless it is running
        ClusterRebalanceStart = "cluster.rebalance.start" [Masters, Cluster, Leader] Nodes + Audited:
            Nothing => RebalanceStatus, "{}";
        /// show the progress of rebalancing
        ClusterRebalanceStatus = "cluster.rebalance.status" [Everyone, Cluster, Leader] Read:
            Nothing => RebalanceStatus, "{}";
        /// stop rebalancing
        ClusterRebalanceStop = "cluster.rebalance.stop" [Masters, Cluster, Leader] Nodes + Audited:
            Nothing => RebalanceStatus, "{}";
        /// show cluster time, and any unconfirmed jump of the masters' clocks
        ClusterTime = "cluster.time" [Everyone, Cluster, Leader] Read:
            Nothing => TimeInfo, "{}";
        /// set cluster time to the masters' clocks after a jump
        ClusterTimeConfirm = "cluster.time.confirm" [Masters, Cluster, Leader] Admin + Audited:
            TimeConfirmRequest => TimeInfo, r#"{"ahead_ms":2592000000}"#;
        /// create a join token
        TokenCreate = "cluster.token.create" [Members, Cluster, Leader] Admin + Audited:
            TokenCreateRequest => TokenCreated, r#"{"role":"worker","expires_in_ms":3600000}"#;
        /// list join tokens
        TokenLs = "cluster.token.ls" [Members, Cluster, Master]:
            Nothing => TokenList, "{}";
        /// revoke a join token
        TokenRevoke = "cluster.token.revoke" [Masters, Cluster, Leader] Admin + Audited:
            TokenRequest => TokenInfo, r#"{"id":"0011223344556677"}"#;
        /// show a DAG's block count and size
        DagStat = "dag.stat" [Everyone, Ipfs, Local] Read:
            CidRequest => DagFigures, CID;
        /// add rules to the denylist
        DenyAdd = "deny.add" [Everyone, Ipfs, Leader] Admin + Audited:
            DenyRequest => DenyChanged, RULES;
        /// list the rules of the denylist
        DenyLs = "deny.ls" [Everyone, Ipfs, Master]:
            KeyPageRequest => DenyPage, "{}";
        /// remove rules from the denylist
        DenyRm = "deny.rm" [Everyone, Ipfs, Leader] Admin + Audited:
            DenyRequest => DenyChanged, RULES;
        /// list the latest events, or those after a position
        EventsLs = "events.ls" [Everyone, Cluster, Master] Read:
            EventsRequest => EventPage, r#"{"limit":20}"#;
        /// change the CID version or hash function of a mutable directory
        FilesChcid = "files.chcid" [Everyone, Ipfs, Local] Files:
            FilesChcidRequest => FilesChanged, r#"{"path":"/docs","cid_version":1}"#;
        /// set the permissions of a mutable file or directory
        FilesChmod = "files.chmod" [Everyone, Ipfs, Local] Files:
            FilesChmodRequest => FilesChanged, r#"{"path":"/docs","mode":493}"#;
        /// make a staged root the current one, and end the calling member's turn
        FilesCommit = "files.commit" [Everyone, Cluster, Leader, Internal] Files:
            FilesCommitRequest => Nothing, r#"{"owner":"cluster","from":0,"root":"bafkreifzjut3te2nhyekklss27nh3k72ysco7y32koao5eei66wof36n5e","commit":1}"#;
        /// copy content into the mutable file system, or within it
        FilesCp = "files.cp" [Everyone, Ipfs, Local] Files:
            FilesCpRequest => FilesChanged, FROM_TO;
        /// show the CID of a mutable path
        FilesFlush = "files.flush" [Everyone, Ipfs, Local] Read:
            FilesPathRequest => FilesFlushed, FILE;
        /// read the caller's namespace with every acknowledged change
        FilesHeadShow = "files.head" [Everyone, Ipfs, Master, Internal] Read:
            Nothing => FilesHead, "{}";
        /// list the latest roots of the mutable file system
        FilesHistory = "files.history" [Everyone, Ipfs, Leader] Read:
            Nothing => FilesRevisions, "{}";
        /// list a mutable directory
        FilesLs = "files.ls" [Everyone, Ipfs, Local] Read:
            LsRequest => LsPage, FILE;
        /// create a mutable directory
        FilesMkdir = "files.mkdir" [Everyone, Ipfs, Local] Files:
            FilesMkdirRequest => FilesChanged, FILE;
        /// move a mutable file or directory
        FilesMv = "files.mv" [Everyone, Ipfs, Local] Files:
            FilesMvRequest => FilesChanged, FROM_TO;
        /// end the calling member's turn without a commit
        FilesRelease = "files.release" [Everyone, Cluster, Leader, Internal] Files:
            Nothing => Nothing, "{}";
        /// remove a mutable file or directory
        FilesRm = "files.rm" [Everyone, Ipfs, Local] Files:
            FilesRmRequest => FilesChanged, FILE;
        /// claim a new root of the mutable file system until it is committed
        FilesStage = "files.stage" [Everyone, Cluster, Leader, Internal] Files:
            FilesStageRequest => PinInfo, r#"{"owner":"cluster","root":"bafkreifzjut3te2nhyekklss27nh3k72ysco7y32koao5eei66wof36n5e","dag_size_bytes":4}"#;
        /// show the CID, type and size of a mutable path
        FilesStat = "files.stat" [Everyone, Ipfs, Local] Read:
            FilesPathRequest => FileStat, FILE;
        /// set the modification time of a mutable file or directory
        FilesTouch = "files.touch" [Everyone, Ipfs, Local] Files:
            FilesTouchRequest => FilesChanged, FILE;
        /// wait for the calling member's turn to commit
        FilesTurn = "files.turn" [Everyone, Cluster, Leader, Internal] Files:
            Nothing => FilesTurnResult, "{}";
        /// report whether this node is live and ready
        Health = "health" [Everyone, Node, Local] Read:
            Nothing => NodeHealth, "{}";
        /// show this node's identity and addresses on the IPFS network
        Id = "id" [Everyone, Ipfs, Local] Read:
            Nothing => SwarmInfo, "{}";
        /// extract index metadata from roots that a member holds
        IndexDescribe = "index.describe" [Members, Index, Any, Internal]:
            DescribeRequest => Descriptions, r#"{"questions":[]}"#;
        /// search the index by words and filters (paginated)
        IndexFind = "index.find" [Everyone, Ipfs, Local] Read:
            TableQuery => IndexPage, r#"{"words":"report","where":"size_bytes > 1MiB"}"#;
        /// index new content and write it to segments now
        IndexFlush = "index.flush" [Members, Cluster, Local]:
            FlushRequest => IndexStats, "{}";
        /// read a page of any table in Arrow format
        IndexPageOf = "index.page" [Everyone, Cluster, Master, Internal] Read:
            TablePageRequest => TablePage, r#"{"table":"nodes"}"#;
        /// pin a snapshot of the index as standard Parquet files
        IndexPublish = "index.publish" [Members, Cluster, Local]:
            PublishRequest => Published, "{}";
        /// rebuild the index from claims and content
        IndexRebuild = "index.rebuild" [Members, Cluster, Local]:
            ShardsRequest => IndexStats, "{}";
        /// run one step of flushing, rebuilding or verifying a shard
        IndexShard = "index.shard" [Members, Cluster, Leader, Internal]:
            ShardRequest => ShardInfo, r#"{"shard":0,"work":"flush"}"#;
        /// show a CID's index records, as a root and in directories
        IndexShow = "index.show" [Everyone, Ipfs, Local] Read:
            CidRequest => IndexPage, CID;
        /// show statistics of the index shards
        IndexStatsShow = "index.stats" [Everyone, Cluster, Leader]:
            Nothing => IndexStats, "{}";
        /// verify every index segment against the claims
        IndexVerify = "index.verify" [Members, Cluster, Local]:
            ShardsRequest => IndexStats, "{}";
        /// export a private IPNS key, unencrypted
        KeyExport = "key.export" [Everyone, Ipfs, Local]:
            KeyExportRequest => KeyExported, KEY;
        /// generate an Ed25519 key for an IPNS name
        KeyGen = "key.gen" [Everyone, Ipfs, Local] Local:
            KeyRequest => IpnsKey, KEY;
        /// import a private IPNS key
        KeyImport = "key.import" [Everyone, Ipfs, Local] Local:
            KeyImportRequest => IpnsKey, r#"{"name":"site","key":"CAESQA=="}"#;
        /// list this node's IPNS keys
        KeyLs = "key.ls" [Everyone, Ipfs, Local] Local:
            Nothing => KeyList, "{}";
        /// change the name under which this node stores an IPNS key
        KeyRename = "key.rename" [Everyone, Ipfs, Local] Local:
            KeyRenameRequest => KeyRenamed, r#"{"from":"site","to":"blog"}"#;
        /// delete an IPNS key
        KeyRm = "key.rm" [Everyone, Ipfs, Local] Local:
            KeyRequest => IpnsKey, KEY;
        /// list a directory's entries
        ContentLs = "ls" [Everyone, Ipfs, Local] Read:
            LsRequest => LsPage, PATH;
        /// show this node's metrics
        Metrics = "metrics" [Everyone, Node, Local] Read:
            Nothing => NodeMetrics, "{}";
        /// validate and store a signed IPNS record
        NameImport = "name.import" [Everyone, Ipfs, Leader] Local:
            NameImportRequest => NameInfo, r#"{"name":"k51qzi5uqu5dlvj2baxnqndepeb86cbk3ng7n3i46uzyxzyqj2xjonzllnv0v8","record":"QgBKAA=="}"#;
        /// find the newest IPNS record of a name, also in the DHT
        NameLookup = "name.lookup" [Everyone, Ipfs, Local, Internal] Read:
            NameRequest => NameInfo, NAME;
        /// list the stored IPNS records
        NameLs = "name.ls" [Everyone, Ipfs, Master] Local:
            KeyPageRequest => NamePage, "{}";
        /// point an IPNS name to a path, and keep republishing it
        NamePublish = "name.publish" [Everyone, Ipfs, Local] Local:
            NamePublishRequest => NamePublished, PATH;
        /// resolve an IPNS name or a DNSLink domain to a path
        NameResolve = "name.resolve" [Everyone, Ipfs, Local] Read:
            NameResolveRequest => NameResolved, NAME;
        /// remove a stored IPNS record
        NameRm = "name.rm" [Everyone, Ipfs, Leader] Local:
            NameRequest => NameInfo, NAME;
        /// show an IPNS record as this node has it
        NameShow = "name.show" [Everyone, Ipfs, Local] Read:
            NameRequest => NameInfo, NAME;
        /// read this node's wall clock
        NodeClock = "node.clock" [Everyone, Cluster, Any, Internal]:
            Nothing => ClockAnswer, "{}";
        /// stop placing new replicas on a member; existing ones stay
        NodeCordon = "node.cordon" [Everyone, Cluster, Leader] Nodes + Audited:
            NodeRequest => NodeInfo, NODE;
        /// cordon a member and move its pins to others
        NodeDrain = "node.drain" [Everyone, Cluster, Leader] Nodes + Audited:
            NodeRequest => NodeInfo, NODE;
        /// preview the effects of changing a member's role
        NodeForecast = "node.forecast" [Everyone, Cluster, Leader] Nodes:
            NodeRoleRequest => RoleForecast, r#"{"node":"n2","role":"worker"}"#;
        /// join this standalone node to a cluster
        NodeJoin = "node.join" [Everyone, Node, Local]:
            NodeJoinRequest => Joined, r#"{"token":"ipfskit1…"}"#;
        /// list members from this node's last known state
        NodeKnown = "node.known" [Everyone, Cluster, Local] Read:
            Nothing => NodeList, "{}";
        /// move a member's pins to others, then remove it
        NodeLeave = "node.leave" [Everyone, Cluster, Leader] Nodes + Audited:
            NodeRequest => NodeInfo, NODE;
        /// list all members
        NodeLs = "node.ls" [Everyone, Cluster, Leader] Read:
            Nothing => NodeList, "{}";
        /// show the replicas still to be moved off a member, and any that are stuck
        NodeMoving = "node.moving" [Everyone, Cluster, Leader] Nodes:
            NodeRequest => Moving, NODE;
        /// dial every address of a member from this node
        NodeProbe = "node.probe" [Everyone, Cluster, Any, Internal]:
            ProbeRequest => ProbeAnswer, r#"{"node":2}"#;
        /// check connectivity between this node and the other members
        NodeReach = "node.reach" [Everyone, Cluster, Local] Read:
            Nothing => ReachList, "{}";
        /// remove a member immediately and permanently
        NodeRm = "node.rm" [Masters, Cluster, Leader] Nodes + Audited:
            NodeRequest => NodeRemoved, NODE;
        /// change a member's role
        NodeRole = "node.role" [Masters, Cluster, Leader] Admin + Audited:
            NodeRoleRequest => NodeInfo, r#"{"node":"n2","role":"worker"}"#;
        /// show one member
        NodeShow = "node.show" [Everyone, Cluster, Leader] Read:
            NodeRequest => NodeInfo, NODE;
        /// cancel the cordon or drain of a member
        NodeUncordon = "node.uncordon" [Everyone, Cluster, Leader] Nodes + Audited:
            NodeRequest => NodeInfo, NODE;
        /// pin a CID in the cluster, or locally on a standalone node
        PinAdd = "pin.add" [Everyone, Ipfs, Leader] Pin:
            PinAddRequest => PinInfo, CID;
        /// transfer the claims of a leecher's users to the cluster
        PinAdopt = "pin.adopt" [Masters, Cluster, Leader] Admin + Audited:
            NodeRequest => PinsAdopted, NODE;
        /// select the roots that a holder should announce to the IPFS network
        PinAnnounced = "pin.announced" [Everyone, Cluster, Master, Internal]:
            AnnouncedRequest => AnnouncedRoots, r#"{"cids":[],"announce":"public"}"#;
        /// get the calling member's assignment for a root from the leader
        PinAssigned = "pin.assigned" [Everyone, Cluster, Leader, Internal]:
            CidRequest => Assignment, CID;
        /// verify that a holder has the replica it reports
        PinCheck = "pin.check" [Everyone, Cluster, Leader, Internal]:
            PinCheckRequest => CopyChecked, r#"{"cid":"bafkreifzjut3te2nhyekklss27nh3k72ysco7y32koao5eei66wof36n5e","node":2}"#;
        /// list the caller's claims on a root, oldest first
        PinClaims = "pin.claims" [Everyone, Ipfs, Leader] Read:
            PinClaimsRequest => ClaimList, CID;
        /// show why each member has a replica of a pin, or has none
        PinExplain = "pin.explain" [Everyone, Cluster, Leader] Read:
            CidRequest => PinExplanation, CID;
        /// show how far a member is with fetching a root
        PinFetching = "pin.fetching" [Everyone, Cluster, Any, Internal]:
            CidRequest => HolderFetch, CID;
        /// pin what an IPNS path points to, and each later version in its place
        PinFollow = "pin.follow" [Everyone, Ipfs, Local]:
            PinFollowRequest => PinInfo, FOLLOWED;
        /// take over a follow from a standalone node that has joined
        PinFollowImport = "pin.follow.import" [Everyone, Cluster, Leader, Internal]:
            FollowImportRequest => Nothing, r#"{"path":"/ipns/example.com","row":"{}"}"#;
        /// resolve a followed path on a member
        PinFollowResolve = "pin.follow.resolve" [Members, Cluster, Any, Internal]:
            FollowResolveRequest => FollowResolved, FOLLOWED;
        /// store a follow and pin its first version
        PinFollowStart = "pin.follow.start" [Everyone, Ipfs, Leader, Internal]:
            FollowStartRequest => PinInfo, r#"{"follow":{"path":"/ipns/example.com"},"cid":"bafkreifzjut3te2nhyekklss27nh3k72ysco7y32koao5eei66wof36n5e"}"#;
        /// list the followed paths and their versions
        PinFollows = "pin.follows" [Everyone, Ipfs, Master]:
            KeyPageRequest => FollowPage, "{}";
        /// make a member prioritise a replica that a caller is waiting for
        PinHurry = "pin.hurry" [Everyone, Cluster, Any, Internal]:
            CidRequest => Nothing, CID;
        /// list pins from a master's last known state (paginated)
        PinKnown = "pin.known" [Everyone, Cluster, AnyMaster] Read:
            PinKnownRequest => PinPage, r#"{"page":{"limit":100}}"#;
        /// list pins (paginated)
        PinLs = "pin.ls" [Everyone, Ipfs, Master] Read:
            PinLsRequest => PinPage, r#"{"limit":100}"#;
        /// count the blocks and bytes of a root on one of its holders
        PinMeasure = "pin.measure" [Masters, Cluster, Any, Internal]:
            CidRequest => DagFigures, CID;
        /// show the bytes that the incomplete replicas of a pin have fetched
        PinProgress = "pin.progress" [Everyone, Ipfs, Local] Read:
            CidRequest => ProgressList, CID;
        /// make a holder check again whether it should announce a root
        PinRecheck = "pin.recheck" [Everyone, Cluster, Any, Internal]:
            CidRequest => Nothing, CID;
        /// retry the failed replicas of a pin now
        PinRecover = "pin.recover" [Everyone, Ipfs, Leader] Pin:
            CidRequest => PinInfo, CID;
        /// remove a claim on a root; it stays pinned while other claims exist
        PinRm = "pin.rm" [Everyone, Ipfs, Leader] Pin:
            PinRmRequest => PinRemoved, CID;
        /// show a pin and its replicas
        PinStatus = "pin.status" [Everyone, Ipfs, Leader] Read:
            CidRequest => PinInfo, CID;
        /// count all pins by state
        PinSummarize = "pin.summary" [Everyone, Cluster, AnyMaster, Internal]:
            Nothing => PinSummary, "{}";
        /// stop following a path, and remove its claims or keep the current version
        PinUnfollow = "pin.unfollow" [Everyone, Ipfs, Leader]:
            PinUnfollowRequest => PinUnfollowed, FOLLOWED;
        /// pin a root with the options of the caller's claim on another
        PinUpdate = "pin.update" [Everyone, Ipfs, Local] Pin:
            PinUpdateRequest => PinInfo, r#"{"from":"bafkreifzjut3te2nhyekklss27nh3k72ysco7y32koao5eei66wof36n5e","to":"bafkreihdwdcefgh4dqkjv67uzcmw7ojee6xedzdetojuzjevtenxquvyku"}"#;
        /// wait for a pin or its replicas to change
        PinWait = "pin.wait" [Everyone, Ipfs, Local] Read:
            PinWaitRequest => PinInfo, r#"{"cid":"bafkreifzjut3te2nhyekklss27nh3k72ysco7y32koao5eei66wof36n5e","status":"pinning","within_ms":1000}"#;
        /// add or update many pins, with a result for each
        PinsAdd = "pins.add" [Everyone, Ipfs, Leader] Pin:
            PinsAddRequest => PinsAdded, r#"{"pins":[{"cid":"bafkreifzjut3te2nhyekklss27nh3k72ysco7y32koao5eei66wof36n5e"}]}"#;
        /// show many pins and their replicas
        PinsStatus = "pins.status" [Everyone, Ipfs, Leader] Read:
            PinsStatusRequest => PinsInfo, r#"{"pins":[{"cid":"bafkreifzjut3te2nhyekklss27nh3k72ysco7y32koao5eei66wof36n5e"}]}"#;
        /// list the pubsub topics that this node subscribes to
        PubsubLs = "pubsub.ls" [Everyone, Ipfs, Local] Local:
            Nothing => TopicList, "{}";
        /// list the connected IPFS peers that subscribe to a topic
        PubsubPeers = "pubsub.peers" [Everyone, Ipfs, Local] Local:
            TopicRequest => TopicPeers, TOPIC;
        /// publish a message to a pubsub topic
        PubsubPub = "pubsub.pub" [Everyone, Ipfs, Local] Local:
            TopicPublishRequest => TopicPeers, r#"{"topic":"news","data":"aGVsbG8="}"#;
        /// recommend a role for a machine that is about to join
        RoleAdvised = "role.advise" [Everyone, Cluster, Leader] Nodes:
            NodeSketch => RoleAdvice, r#"{"memory_bytes":8589934592,"disk_bytes":1000000000000}"#;
        /// show members' resources and the roles they are eligible for
        RoleShow = "role.show" [Everyone, Cluster, Leader] Read:
            RoleShowRequest => RoleList, r#"{"node":"n2"}"#;
        /// find the DHT peers that are closest to a peer ID
        RoutingClosest = "routing.closest" [Everyone, Ipfs, Local] Read:
            PeerRequest => ClosestPeers, PEER;
        /// look up an IPFS peer's addresses
        RoutingFindPeer = "routing.findpeer" [Everyone, Ipfs, Local] Read:
            PeerRequest => PeerAddrs, PEER;
        /// find the IPFS peers that announce a block
        RoutingFindProviders = "routing.findprovs" [Everyone, Ipfs, Local] Read:
            ProvidersRequest => ProviderList, CID;
        /// announce a stored block on the IPFS network, once
        RoutingProvide = "routing.provide" [Everyone, Ipfs, Local] Local:
            CidRequest => Announced, CID;
        /// show the type and size of a path
        ContentStat = "stat" [Everyone, Ipfs, Local] Read:
            PathRequest => ContentInfo, PATH;
        /// list role changes with their time and reason
        RolesDecided = "role.history" [Everyone, Cluster, Master] Read:
            Nothing => RoleHistory, "{}";
        /// show the planned automatic role changes
        RolesPlanned = "role.plan" [Everyone, Cluster, Leader] Read:
            Nothing => RolePlan, "{}";
        /// show a summary of this node's status
        Status = "status" [Everyone, Node, Local] Read:
            Nothing => NodeStatus, "{}";
        /// run garbage collection now
        StoreGc = "store.gc" [Everyone, Ipfs, Local] Pin:
            Nothing => CollectReport, "{}";
        /// list this node's blocks (paginated)
        StoreLs = "store.ls" [Everyone, Ipfs, Local] Local:
            BlockPageRequest => BlockPage, "{}";
        /// show block store statistics
        StoreStat = "store.stat" [Everyone, Ipfs, Local] Read:
            Nothing => StoreFigures, "{}";
        /// connect to an IPFS peer
        SwarmConnect = "swarm.connect" [Everyone, Ipfs, Local] Local:
            PeerRequest => PeerAddrs, PEER;
        /// close the connections to an IPFS peer
        SwarmDisconnect = "swarm.disconnect" [Everyone, Ipfs, Local] Local:
            PeerRequest => PeerAddrs, PEER;
        /// list the connected IPFS peers
        SwarmPeers = "swarm.peers" [Everyone, Ipfs, Local] Local:
            Nothing => SwarmPeerList, "{}";
        /// measure one round trip to an IPFS peer
        SwarmPing = "swarm.ping" [Everyone, Ipfs, Local] Local:
            PeerRequest => RoundTrip, PEER;
        /// cancel a task and stop its jobs
        TaskCancel = "task.cancel" [Everyone, Cluster, Leader] Tasks:
            TaskRequest => TaskInfo, TASK;
        /// validate a task and show who could run it, without storing or submitting it
        TaskCheck = "task.check" [Everyone, Cluster, Local] Read:
            TaskSpec => Explanation, SPEC;
        /// wait for task changes and return the changed tasks
        TaskChanges = "task.events" [Everyone, Cluster, Master] Read:
            TaskEventsRequest => TaskEvents, "{}";
        /// explain why a task is waiting, or where it was scheduled and why
        TaskExplain = "task.explain" [Everyone, Cluster, Leader] Read:
            TaskRequest => Explanation, TASK;
        /// show who could run a task whose fan-out is already expanded
        TaskForecast = "task.forecast" [Everyone, Cluster, Leader, Internal] Read:
            TaskSpec => Explanation, SPEC;
        /// list a task's items and their results (paginated)
        TaskItems = "task.items" [Everyone, Cluster, Master] Read:
            TaskItemsRequest => ItemPage, TASK;
        /// list the task kinds and who can run them
        TaskKinds = "task.kinds" [Everyone, Cluster, Leader] Read:
            Nothing => KindList, "{}";
        /// read a task's log, one chunk at a time
        TaskLogs = "task.logs" [Everyone, Cluster, Master] Read:
            TaskLogsRequest => LogPart, TASK;
        /// list tasks (paginated)
        TaskLs = "task.ls" [Everyone, Cluster, Master] Read:
            TaskLsRequest => TaskPage, r#"{"state":"failed"}"#;
        /// requeue the unsuccessful items of a finished task
        TaskRetry = "task.retry" [Everyone, Cluster, Leader] Tasks:
            TaskRequest => TaskInfo, TASK;
        /// submit a task
        TaskRun = "task.run" [Everyone, Cluster, Local] Tasks:
            TaskSpec => TaskSubmitted, SPEC;
        /// show one task
        TaskShow = "task.show" [Everyone, Cluster, Master] Read:
            TaskRequest => TaskInfo, TASK;
        /// show a task's specification
        TaskSpecShow = "task.spec" [Everyone, Cluster, Master] Read:
            TaskRequest => TaskSpec, TASK;
        /// wait for a task to change or finish
        TaskWait = "task.wait" [Everyone, Cluster, Leader] Read:
            TaskWaitRequest => TaskInfo, r#"{"id":1,"within_ms":1000}"#;
        /// submit many tasks atomically
        TasksSubmit = "tasks.submit" [Everyone, Cluster, Leader] Tasks:
            TasksSubmitRequest => TaskSubmitted, r#"{"tasks":[{"run":{"kind":"noop"}}]}"#;
        /// add a named user
        UserAdd = "user.add" [Everyone, Node, Leader] Admin + Audited:
            UserRequest => UserInfo, USER;
        /// list the named users, with their quotas and usage
        UserLs = "user.ls" [Everyone, Node, Master]:
            Nothing => UserList, "{}";
        /// replace a user's quota
        UserQuota = "user.quota" [Everyone, Node, Leader] Admin + Audited:
            UserRequest => UserInfo, r#"{"name":"alice","quota":{"pins":1000}}"#;
        /// remove a user and revoke its tokens
        UserRm = "user.rm" [Everyone, Node, Leader] Admin + Audited:
            UserRmRequest => UserInfo, USER;
        /// show the caller's user, token and scopes
        Whoami = "whoami" [Everyone, Node, Local] Read:
            Nothing => CallerInfo, "{}";
    }
    streamed {
        /// import files and pin them
        Add = "add" [Everyone, Ipfs] Pin: r#"{"path":"photos"}"#;
        /// read a block's bytes
        BlockGet = "block.get" [Everyone, Ipfs] Read: CID;
        /// store a block
        BlockPut = "block.put" [Everyone, Ipfs] Pin: r#"{"bytes":"aGVsbG8="}"#;
        /// read a file's bytes
        Cat = "cat" [Everyone, Ipfs] Read: PATH;
        /// back up the cluster state to a file, without blocks
        ClusterBackup = "cluster.backup" [Masters, Cluster]: r#"{"to":"cluster.backup"}"#;
        /// export a DAG as a CAR
        DagExport = "dag.export" [Everyone, Ipfs] Read: EXPORT;
        /// read a value in a DAG
        DagGet = "dag.get" [Everyone, Ipfs] Read: PATH;
        /// import a CAR and pin its roots
        DagImport = "dag.import" [Everyone, Ipfs] Pin: r#"{"path":"dag.car"}"#;
        /// store a value as a block
        DagPut = "dag.put" [Everyone, Ipfs] Pin: r#"{"value":{"a":1}}"#;
        /// receive events as they happen
        EventsFollow = "events.follow" [Everyone, Cluster] Read: r#"{"last":1}"#;
        /// read a mutable file's bytes
        FilesRead = "files.read" [Everyone, Ipfs] Read: r#"{"path":"/docs/a.txt"}"#;
        /// write bytes to a mutable file
        FilesWrite = "files.write" [Everyone, Ipfs] Files: r#"{"path":"/a.txt","create":true,"bytes":"aGVsbG8="}"#;
        /// download a file or directory
        Get = "get" [Everyone, Ipfs] Read: GET;
        /// export the index or another table as Arrow, Parquet, CSV or JSON lines
        IndexExport = "index.export" [Everyone, Ipfs] Read: r#"{"format":"parquet","to":"content.parquet"}"#;
        /// receive the messages of a pubsub topic
        PubsubSub = "pubsub.sub" [Everyone, Ipfs] Local: TOPIC;
        /// list the links of a block or a DAG
        Refs = "refs" [Everyone, Ipfs] Read: PATH;
        /// read and verify every block
        StoreVerify = "store.verify" [Everyone, Ipfs] Local: "{}";
    }
    also_streamed {
        ContentLs;
        FilesLs;
    }
}
