//! The registry itself.

use serde_json::Value;

use super::cache::{CacheEvictRequest, CacheList, CacheLsRequest, CachePlaceRequest};
use super::deny::{DenyChanged, DenyPage, DenyRequest, KeyPageRequest};
use super::files::{
    FileStat, FilesChanged, FilesChmodRequest, FilesCpRequest, FilesFlushed, FilesMkdirRequest,
    FilesMvRequest, FilesPathRequest, FilesRevisions, FilesRmRequest, FilesTouchRequest,
};
use super::files_commit::{FilesCommitRequest, FilesHead, FilesStageRequest, FilesTurnResult};
use super::follows::{
    FollowImportRequest, FollowPage, FollowResolveRequest, FollowResolved, FollowStartRequest,
    PinFollowRequest, PinUnfollowRequest, PinUnfollowed,
};
use super::index::{
    DescribeRequest, Descriptions, FlushRequest, IndexPage, IndexStats, PublishRequest, Published,
    ShardInfo, ShardRequest, ShardsRequest, TablePage, TablePageRequest, TableQuery,
};
use super::keys::{
    IpnsKey, KeyExportRequest, KeyExported, KeyImportRequest, KeyList, KeyRenameRequest,
    KeyRenamed, KeyRequest,
};
use super::names::{
    NameImportRequest, NameInfo, NamePage, NamePublishRequest, NamePublished, NameRequest,
    NameResolveRequest, NameResolved,
};
use super::pin_network::{AnnouncedRequest, AnnouncedRoots, HolderFetch, ProgressList};
use super::swarm::{
    Announced, BitswapStats, ClosestPeers, PeerAddrs, PeerRequest, ProviderList, ProvidersRequest,
    RoundTrip, SwarmInfo, SwarmPeerList, TopicList, TopicPeers, TopicPublishRequest, TopicRequest,
    Wantlist, WantlistRequest,
};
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
const TASK: &str = r#"{"id":1}"#;
const SPEC: &str = r#"{"run":{"kind":"noop"}}"#;

crate::operations! {
    unary {
        /// show the live supervision tree
        Actors = "actors" [Everyone, Node, Local]:
            Nothing => Value, "{}";
        /// show the blocks exchanged with IPFS peers
        BitswapStat = "bitswap.stat" [Everyone, Ipfs, Local]:
            Nothing => BitswapStats, "{}";
        /// list the blocks that this node, or an IPFS peer, is waiting for
        BitswapWantlist = "bitswap.wantlist" [Everyone, Ipfs, Local]:
            WantlistRequest => Wantlist, "{}";
        /// delete an unreferenced block from this node
        BlockRm = "block.rm" [Everyone, Ipfs, Local]:
            CidRequest => BlockRemoved, CID;
        /// show a block's size
        BlockStat = "block.stat" [Everyone, Ipfs, Local]:
            CidRequest => BlockInfo, CID;
        /// evict a DAG, or everything, from this node's cache
        CacheEvict = "cache.evict" [Everyone, Ipfs, Local]:
            CacheEvictRequest => Amount, CID;
        /// list the hottest blocks in this node's cache
        CacheLs = "cache.ls" [Everyone, Ipfs, Local]:
            CacheLsRequest => CacheList, r#"{"tier":"disk","limit":100}"#;
        /// move a DAG's cached blocks between memory and disk
        CacheMove = "cache.move" [Everyone, Ipfs, Local]:
            CachePlaceRequest => Amount, CID;
        /// show this node's cache statistics
        CacheStats = "cache.stats" [Everyone, Ipfs, Local]:
            Nothing => CacheFigures, "{}";
        /// fetch a DAG into this node's cache
        CacheWarm = "cache.warm" [Everyone, Ipfs, Local]:
            CachePlaceRequest => Amount, CID;
        /// show the cluster configuration
        ClusterConfig = "cluster.config" [Everyone, Cluster, Master]:
            Nothing => ConfigInfo, "{}";
        /// list configuration revisions and who made them
        ClusterConfigHistory = "cluster.config.history" [Everyone, Cluster, Master]:
            Nothing => ConfigHistory, "{}";
        /// restore an earlier configuration revision
        ClusterConfigRollback = "cluster.config.rollback" [Masters, Cluster, Leader]:
            ConfigRollbackRequest => ConfigInfo, r#"{"revision":1}"#;
        /// change cluster settings
        ClusterConfigSet = "cluster.config.set" [Masters, Cluster, Leader]:
            ConfigSetRequest => ConfigInfo, r#"{"values":{"members.repair_grace":"5m"}}"#;
        /// show the current leader
        LeaderShow = "cluster.leader.show" [Everyone, Cluster, Leader]:
            Nothing => LeaderInfo, "{}";
        /// transfer leadership to another master
        LeaderTransfer = "cluster.leader.transfer" [Masters, Cluster, Leader]:
            LeaderTransferRequest => LeaderInfo, r#"{"node":"n2"}"#;
        /// show the pin limits for users of leechers
        ClusterLimits = "cluster.limits" [Everyone, Cluster, Master]:
            Nothing => LeecherLimits, "{}";
        /// change the pin limits for users of leechers
        ClusterLimitsSet = "cluster.limits.set" [Masters, Cluster, Leader]:
            LeecherLimits => LeecherLimits, r#"{"replicas_max":2,"bytes_max":1000000000}"#;
        /// show each member's version and the cluster version
        ClusterPrograms = "cluster.programs" [Everyone, Cluster, Leader]:
            Nothing => ProgramList, "{}";
        /// show the latest entries of a master's Raft log
        RaftLog = "cluster.raft.log" [Masters, Cluster, AnyMaster]:
            RaftLogRequest => RaftLogPage, r#"{"limit":20}"#;
        /// show each master's Raft replication progress
        RaftPeersShow = "cluster.raft.peers" [Everyone, Cluster, Leader]:
            Nothing => RaftPeers, "{}";
        /// make a master checkpoint the cluster state now
        RaftSnapshotTake = "cluster.raft.snapshot" [Masters, Cluster, AnyMaster]:
            Nothing => RaftSnapshot, "{}";
        /// show cluster time, and any unconfirmed jump of the masters' clocks
        ClusterTime = "cluster.time" [Everyone, Cluster, Leader]:
            Nothing => TimeInfo, "{}";
        /// set cluster time to the masters' clocks after a jump
        ClusterTimeConfirm = "cluster.time.confirm" [Masters, Cluster, Leader]:
            TimeConfirmRequest => TimeInfo, r#"{"ahead_ms":2592000000}"#;
        /// create a join token
        TokenCreate = "cluster.token.create" [Members, Cluster, Leader]:
            TokenCreateRequest => TokenCreated, r#"{"role":"worker","expires_in_ms":3600000}"#;
        /// list join tokens
        TokenLs = "cluster.token.ls" [Members, Cluster, Master]:
            Nothing => TokenList, "{}";
        /// revoke a join token
        TokenRevoke = "cluster.token.revoke" [Masters, Cluster, Leader]:
            TokenRequest => TokenInfo, r#"{"id":"0011223344556677"}"#;
        /// show a DAG's block count and size
        DagStat = "dag.stat" [Everyone, Ipfs, Local]:
            CidRequest => DagFigures, CID;
        /// add rules to the denylist
        DenyAdd = "deny.add" [Everyone, Ipfs, Leader]:
            DenyRequest => DenyChanged, RULES;
        /// list the rules of the denylist
        DenyLs = "deny.ls" [Everyone, Ipfs, Master]:
            KeyPageRequest => DenyPage, "{}";
        /// remove rules from the denylist
        DenyRm = "deny.rm" [Everyone, Ipfs, Leader]:
            DenyRequest => DenyChanged, RULES;
        /// set the permissions of a mutable file or directory
        FilesChmod = "files.chmod" [Everyone, Ipfs, Local]:
            FilesChmodRequest => FilesChanged, r#"{"path":"/docs","mode":493}"#;
        /// make a staged root the current one, and end the calling member's turn
        FilesCommit = "files.commit" [Everyone, Cluster, Leader, Internal]:
            FilesCommitRequest => Nothing, r#"{"owner":"cluster","from":0,"root":"bafkreifzjut3te2nhyekklss27nh3k72ysco7y32koao5eei66wof36n5e","commit":1}"#;
        /// copy content into the mutable file system, or within it
        FilesCp = "files.cp" [Everyone, Ipfs, Local]:
            FilesCpRequest => FilesChanged, FROM_TO;
        /// show the CID of a mutable path
        FilesFlush = "files.flush" [Everyone, Ipfs, Local]:
            FilesPathRequest => FilesFlushed, FILE;
        /// read the caller's namespace with every acknowledged change
        FilesHeadShow = "files.head" [Everyone, Ipfs, Master, Internal]:
            Nothing => FilesHead, "{}";
        /// list the latest roots of the mutable file system
        FilesHistory = "files.history" [Everyone, Ipfs, Leader]:
            Nothing => FilesRevisions, "{}";
        /// list a mutable directory
        FilesLs = "files.ls" [Everyone, Ipfs, Local]:
            LsRequest => LsPage, FILE;
        /// create a mutable directory
        FilesMkdir = "files.mkdir" [Everyone, Ipfs, Local]:
            FilesMkdirRequest => FilesChanged, FILE;
        /// move a mutable file or directory
        FilesMv = "files.mv" [Everyone, Ipfs, Local]:
            FilesMvRequest => FilesChanged, FROM_TO;
        /// end the calling member's turn without a commit
        FilesRelease = "files.release" [Everyone, Cluster, Leader, Internal]:
            Nothing => Nothing, "{}";
        /// remove a mutable file or directory
        FilesRm = "files.rm" [Everyone, Ipfs, Local]:
            FilesRmRequest => FilesChanged, FILE;
        /// claim a new root of the mutable file system until it is committed
        FilesStage = "files.stage" [Everyone, Cluster, Leader, Internal]:
            FilesStageRequest => PinInfo, r#"{"owner":"cluster","root":"bafkreifzjut3te2nhyekklss27nh3k72ysco7y32koao5eei66wof36n5e","dag_size_bytes":4}"#;
        /// show the CID, type and size of a mutable path
        FilesStat = "files.stat" [Everyone, Ipfs, Local]:
            FilesPathRequest => FileStat, FILE;
        /// set the modification time of a mutable file or directory
        FilesTouch = "files.touch" [Everyone, Ipfs, Local]:
            FilesTouchRequest => FilesChanged, FILE;
        /// wait for the calling member's turn to commit
        FilesTurn = "files.turn" [Everyone, Cluster, Leader, Internal]:
            Nothing => FilesTurnResult, "{}";
        /// report whether this node is live and ready
        Health = "health" [Everyone, Node, Local]:
            Nothing => NodeHealth, "{}";
        /// show this node's identity and addresses on the IPFS network
        Id = "id" [Everyone, Ipfs, Local]:
            Nothing => SwarmInfo, "{}";
        /// extract index metadata from roots that a member holds
        IndexDescribe = "index.describe" [Members, Index, Any, Internal]:
            DescribeRequest => Descriptions, r#"{"questions":[]}"#;
        /// search the index by words and filters (paginated)
        IndexFind = "index.find" [Everyone, Ipfs, Local]:
            TableQuery => IndexPage, r#"{"words":"report","where":"size_bytes > 1MiB"}"#;
        /// index new content and write it to segments now
        IndexFlush = "index.flush" [Members, Cluster, Local]:
            FlushRequest => IndexStats, "{}";
        /// read a page of any table in Arrow format
        IndexPageOf = "index.page" [Everyone, Cluster, Master, Internal]:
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
        IndexShow = "index.show" [Everyone, Ipfs, Local]:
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
        KeyGen = "key.gen" [Everyone, Ipfs, Local]:
            KeyRequest => IpnsKey, KEY;
        /// import a private IPNS key
        KeyImport = "key.import" [Everyone, Ipfs, Local]:
            KeyImportRequest => IpnsKey, r#"{"name":"site","key":"CAESQA=="}"#;
        /// list this node's IPNS keys
        KeyLs = "key.ls" [Everyone, Ipfs, Local]:
            Nothing => KeyList, "{}";
        /// change the name under which this node stores an IPNS key
        KeyRename = "key.rename" [Everyone, Ipfs, Local]:
            KeyRenameRequest => KeyRenamed, r#"{"from":"site","to":"blog"}"#;
        /// delete an IPNS key
        KeyRm = "key.rm" [Everyone, Ipfs, Local]:
            KeyRequest => IpnsKey, KEY;
        /// list a directory's entries
        ContentLs = "ls" [Everyone, Ipfs, Local]:
            LsRequest => LsPage, PATH;
        /// show this node's metrics
        Metrics = "metrics" [Everyone, Node, Local]:
            Nothing => NodeMetrics, "{}";
        /// validate and store a signed IPNS record
        NameImport = "name.import" [Everyone, Ipfs, Leader]:
            NameImportRequest => NameInfo, r#"{"name":"k51qzi5uqu5dlvj2baxnqndepeb86cbk3ng7n3i46uzyxzyqj2xjonzllnv0v8","record":"QgBKAA=="}"#;
        /// find the newest IPNS record of a name, also in the DHT
        NameLookup = "name.lookup" [Everyone, Ipfs, Local, Internal]:
            NameRequest => NameInfo, NAME;
        /// list the stored IPNS records
        NameLs = "name.ls" [Everyone, Ipfs, Master]:
            KeyPageRequest => NamePage, "{}";
        /// point an IPNS name to a path, and keep republishing it
        NamePublish = "name.publish" [Everyone, Ipfs, Local]:
            NamePublishRequest => NamePublished, PATH;
        /// resolve an IPNS name or a DNSLink domain to a path
        NameResolve = "name.resolve" [Everyone, Ipfs, Local]:
            NameResolveRequest => NameResolved, NAME;
        /// remove a stored IPNS record
        NameRm = "name.rm" [Everyone, Ipfs, Leader]:
            NameRequest => NameInfo, NAME;
        /// show an IPNS record as this node has it
        NameShow = "name.show" [Everyone, Ipfs, Local]:
            NameRequest => NameInfo, NAME;
        /// read this node's wall clock
        NodeClock = "node.clock" [Everyone, Cluster, Any, Internal]:
            Nothing => ClockAnswer, "{}";
        /// stop placing new replicas on a member; existing ones stay
        NodeCordon = "node.cordon" [Everyone, Cluster, Leader]:
            NodeRequest => NodeInfo, NODE;
        /// cordon a member and move its pins to others
        NodeDrain = "node.drain" [Everyone, Cluster, Leader]:
            NodeRequest => NodeInfo, NODE;
        /// preview the effects of changing a member's role
        NodeForecast = "node.forecast" [Everyone, Cluster, Leader]:
            NodeRoleRequest => RoleForecast, r#"{"node":"n2","role":"worker"}"#;
        /// join this standalone node to a cluster
        NodeJoin = "node.join" [Everyone, Node, Local]:
            NodeJoinRequest => Joined, r#"{"token":"ipfskit1…"}"#;
        /// list members from this node's last known state
        NodeKnown = "node.known" [Everyone, Cluster, Local]:
            Nothing => NodeList, "{}";
        /// move a member's pins to others, then remove it
        NodeLeave = "node.leave" [Everyone, Cluster, Leader]:
            NodeRequest => NodeInfo, NODE;
        /// list all members
        NodeLs = "node.ls" [Everyone, Cluster, Leader]:
            Nothing => NodeList, "{}";
        /// show the replicas still to be moved off a member, and any that are stuck
        NodeMoving = "node.moving" [Everyone, Cluster, Leader]:
            NodeRequest => Moving, NODE;
        /// dial every address of a member from this node
        NodeProbe = "node.probe" [Everyone, Cluster, Any, Internal]:
            ProbeRequest => ProbeAnswer, r#"{"node":2}"#;
        /// check connectivity between this node and the other members
        NodeReach = "node.reach" [Everyone, Cluster, Local]:
            Nothing => ReachList, "{}";
        /// remove a member immediately and permanently
        NodeRm = "node.rm" [Masters, Cluster, Leader]:
            NodeRequest => NodeRemoved, NODE;
        /// change a member's role
        NodeRole = "node.role" [Masters, Cluster, Leader]:
            NodeRoleRequest => NodeInfo, r#"{"node":"n2","role":"worker"}"#;
        /// show one member
        NodeShow = "node.show" [Everyone, Cluster, Leader]:
            NodeRequest => NodeInfo, NODE;
        /// cancel the cordon or drain of a member
        NodeUncordon = "node.uncordon" [Everyone, Cluster, Leader]:
            NodeRequest => NodeInfo, NODE;
        /// pin a CID in the cluster, or locally on a standalone node
        PinAdd = "pin.add" [Everyone, Ipfs, Leader]:
            PinAddRequest => PinInfo, CID;
        /// transfer the claims of a leecher's users to the cluster
        PinAdopt = "pin.adopt" [Masters, Cluster, Leader]:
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
        PinKnown = "pin.known" [Everyone, Cluster, AnyMaster]:
            PinKnownRequest => PinPage, r#"{"page":{"limit":100}}"#;
        /// list pins (paginated)
        PinLs = "pin.ls" [Everyone, Ipfs, Master]:
            PinLsRequest => PinPage, r#"{"limit":100}"#;
        /// show the bytes that the incomplete replicas of a pin have fetched
        PinProgress = "pin.progress" [Everyone, Ipfs, Local]:
            CidRequest => ProgressList, CID;
        /// make a holder check again whether it should announce a root
        PinRecheck = "pin.recheck" [Everyone, Cluster, Any, Internal]:
            CidRequest => Nothing, CID;
        /// remove a claim on a root; it stays pinned while other claims exist
        PinRm = "pin.rm" [Everyone, Ipfs, Leader]:
            PinRmRequest => PinRemoved, CID;
        /// show a pin and its replicas
        PinStatus = "pin.status" [Everyone, Ipfs, Leader]:
            CidRequest => PinInfo, CID;
        /// count all pins by state
        PinSummarize = "pin.summary" [Everyone, Cluster, AnyMaster, Internal]:
            Nothing => PinSummary, "{}";
        /// stop following a path, and remove its claims or keep the current version
        PinUnfollow = "pin.unfollow" [Everyone, Ipfs, Leader]:
            PinUnfollowRequest => PinUnfollowed, FOLLOWED;
        /// wait for a pin or its replicas to change
        PinWait = "pin.wait" [Everyone, Ipfs, Local]:
            PinWaitRequest => PinInfo, r#"{"cid":"bafkreifzjut3te2nhyekklss27nh3k72ysco7y32koao5eei66wof36n5e","status":"pinning","within_ms":1000}"#;
        /// add or update many pins, with a result for each
        PinsAdd = "pins.add" [Everyone, Ipfs, Leader]:
            PinsAddRequest => PinsAdded, r#"{"pins":[{"cid":"bafkreifzjut3te2nhyekklss27nh3k72ysco7y32koao5eei66wof36n5e"}]}"#;
        /// show many pins and their replicas
        PinsStatus = "pins.status" [Everyone, Ipfs, Leader]:
            PinsStatusRequest => PinsInfo, r#"{"pins":[{"cid":"bafkreifzjut3te2nhyekklss27nh3k72ysco7y32koao5eei66wof36n5e"}]}"#;
        /// list the pubsub topics that this node subscribes to
        PubsubLs = "pubsub.ls" [Everyone, Ipfs, Local]:
            Nothing => TopicList, "{}";
        /// list the connected IPFS peers that subscribe to a topic
        PubsubPeers = "pubsub.peers" [Everyone, Ipfs, Local]:
            TopicRequest => TopicPeers, TOPIC;
        /// publish a message to a pubsub topic
        PubsubPub = "pubsub.pub" [Everyone, Ipfs, Local]:
            TopicPublishRequest => TopicPeers, r#"{"topic":"news","data":"aGVsbG8="}"#;
        /// recommend a role for a machine that is about to join
        RoleAdvised = "role.advise" [Everyone, Cluster, Leader]:
            NodeSketch => RoleAdvice, r#"{"memory_bytes":8589934592,"disk_bytes":1000000000000}"#;
        /// show members' resources and the roles they are eligible for
        RoleShow = "role.show" [Everyone, Cluster, Leader]:
            RoleShowRequest => RoleList, r#"{"node":"n2"}"#;
        /// find the DHT peers that are closest to a peer ID
        RoutingClosest = "routing.closest" [Everyone, Ipfs, Local]:
            PeerRequest => ClosestPeers, PEER;
        /// look up an IPFS peer's addresses
        RoutingFindPeer = "routing.findpeer" [Everyone, Ipfs, Local]:
            PeerRequest => PeerAddrs, PEER;
        /// find the IPFS peers that announce a block
        RoutingFindProviders = "routing.findprovs" [Everyone, Ipfs, Local]:
            ProvidersRequest => ProviderList, CID;
        /// announce a stored block on the IPFS network, once
        RoutingProvide = "routing.provide" [Everyone, Ipfs, Local]:
            CidRequest => Announced, CID;
        /// show the type and size of a path
        ContentStat = "stat" [Everyone, Ipfs, Local]:
            PathRequest => ContentInfo, PATH;
        /// list role changes with their time and reason
        RolesDecided = "role.history" [Everyone, Cluster, Master]:
            Nothing => RoleHistory, "{}";
        /// show the planned automatic role changes
        RolesPlanned = "role.plan" [Everyone, Cluster, Leader]:
            Nothing => RolePlan, "{}";
        /// show a summary of this node's status
        Status = "status" [Everyone, Node, Local]:
            Nothing => NodeStatus, "{}";
        /// run garbage collection now
        StoreGc = "store.gc" [Everyone, Ipfs, Local]:
            Nothing => CollectReport, "{}";
        /// list this node's blocks (paginated)
        StoreLs = "store.ls" [Everyone, Ipfs, Local]:
            BlockPageRequest => BlockPage, "{}";
        /// show block store statistics
        StoreStat = "store.stat" [Everyone, Ipfs, Local]:
            Nothing => StoreFigures, "{}";
        /// connect to an IPFS peer
        SwarmConnect = "swarm.connect" [Everyone, Ipfs, Local]:
            PeerRequest => PeerAddrs, PEER;
        /// close the connections to an IPFS peer
        SwarmDisconnect = "swarm.disconnect" [Everyone, Ipfs, Local]:
            PeerRequest => PeerAddrs, PEER;
        /// list the connected IPFS peers
        SwarmPeers = "swarm.peers" [Everyone, Ipfs, Local]:
            Nothing => SwarmPeerList, "{}";
        /// measure one round trip to an IPFS peer
        SwarmPing = "swarm.ping" [Everyone, Ipfs, Local]:
            PeerRequest => RoundTrip, PEER;
        /// cancel a task and stop its jobs
        TaskCancel = "task.cancel" [Everyone, Cluster, Leader]:
            TaskRequest => TaskInfo, TASK;
        /// validate a task and show who could run it, without storing or submitting it
        TaskCheck = "task.check" [Everyone, Cluster, Local]:
            TaskSpec => Explanation, SPEC;
        /// wait for task changes and return the changed tasks
        TaskChanges = "task.events" [Everyone, Cluster, Master]:
            TaskEventsRequest => TaskEvents, "{}";
        /// explain why a task is waiting, or where it was scheduled and why
        TaskExplain = "task.explain" [Everyone, Cluster, Leader]:
            TaskRequest => Explanation, TASK;
        /// show who could run a task whose fan-out is already expanded
        TaskForecast = "task.forecast" [Everyone, Cluster, Leader, Internal]:
            TaskSpec => Explanation, SPEC;
        /// list a task's items and their results (paginated)
        TaskItems = "task.items" [Everyone, Cluster, Master]:
            TaskItemsRequest => ItemPage, TASK;
        /// list the task kinds and who can run them
        TaskKinds = "task.kinds" [Everyone, Cluster, Leader]:
            Nothing => KindList, "{}";
        /// read a task's log, one chunk at a time
        TaskLogs = "task.logs" [Everyone, Cluster, Master]:
            TaskLogsRequest => LogPart, TASK;
        /// list tasks (paginated)
        TaskLs = "task.ls" [Everyone, Cluster, Master]:
            TaskLsRequest => TaskPage, r#"{"state":"failed"}"#;
        /// requeue the unsuccessful items of a finished task
        TaskRetry = "task.retry" [Everyone, Cluster, Leader]:
            TaskRequest => TaskInfo, TASK;
        /// submit a task
        TaskRun = "task.run" [Everyone, Cluster, Local]:
            TaskSpec => TaskSubmitted, SPEC;
        /// show one task
        TaskShow = "task.show" [Everyone, Cluster, Master]:
            TaskRequest => TaskInfo, TASK;
        /// show a task's specification
        TaskSpecShow = "task.spec" [Everyone, Cluster, Master]:
            TaskRequest => TaskSpec, TASK;
        /// wait for a task to change or finish
        TaskWait = "task.wait" [Everyone, Cluster, Leader]:
            TaskWaitRequest => TaskInfo, r#"{"id":1,"within_ms":1000}"#;
        /// submit many tasks atomically
        TasksSubmit = "tasks.submit" [Everyone, Cluster, Leader]:
            TasksSubmitRequest => TaskSubmitted, r#"{"tasks":[{"run":{"kind":"noop"}}]}"#;
    }
    streamed {
        /// import files and pin them
        Add = "add" [Everyone, Ipfs]: r#"{"path":"photos"}"#;
        /// read a block's bytes
        BlockGet = "block.get" [Everyone, Ipfs]: CID;
        /// store a block
        BlockPut = "block.put" [Everyone, Ipfs]: r#"{"bytes":"aGVsbG8="}"#;
        /// read a file's bytes
        Cat = "cat" [Everyone, Ipfs]: PATH;
        /// back up the cluster state to a file, without blocks
        ClusterBackup = "cluster.backup" [Masters, Cluster]: r#"{"to":"cluster.backup"}"#;
        /// export a DAG as a CAR
        DagExport = "dag.export" [Everyone, Ipfs]: EXPORT;
        /// read a value in a DAG
        DagGet = "dag.get" [Everyone, Ipfs]: PATH;
        /// import a CAR and pin its roots
        DagImport = "dag.import" [Everyone, Ipfs]: r#"{"path":"dag.car"}"#;
        /// store a value as a block
        DagPut = "dag.put" [Everyone, Ipfs]: r#"{"value":{"a":1}}"#;
        /// read a mutable file's bytes
        FilesRead = "files.read" [Everyone, Ipfs]: r#"{"path":"/docs/a.txt"}"#;
        /// write bytes to a mutable file
        FilesWrite = "files.write" [Everyone, Ipfs]: r#"{"path":"/a.txt","create":true,"bytes":"aGVsbG8="}"#;
        /// download a file or directory
        Get = "get" [Everyone, Ipfs]: GET;
        /// export the index or another table as Arrow, Parquet, CSV or JSON lines
        IndexExport = "index.export" [Everyone, Ipfs]: r#"{"format":"parquet","to":"content.parquet"}"#;
        /// receive the messages of a pubsub topic
        PubsubSub = "pubsub.sub" [Everyone, Ipfs]: TOPIC;
        /// list the links of a block or a DAG
        Refs = "refs" [Everyone, Ipfs]: PATH;
        /// read and verify every block
        StoreVerify = "store.verify" [Everyone, Ipfs]: "{}";
    }
    also_streamed {
        ContentLs;
        FilesLs;
    }
}
