//! The registry itself.

use serde_json::Value;

use super::cache::{CacheEvictRequest, CacheList, CacheLsRequest, CachePlaceRequest};
use super::index::{
    DescribeRequest, Descriptions, FlushRequest, IndexPage, IndexStats, PublishRequest, Published,
    ShardInfo, ShardRequest, ShardsRequest, TablePage, TablePageRequest, TableQuery,
};
use super::{
    Assignment, BlockInfo, BlockRemoved, CidRequest, ClockAnswer, CollectReport, ConfigHistory,
    ConfigInfo, ConfigRollbackRequest, ConfigSetRequest, ContentInfo, CopyChecked, DagFigures,
    Explanation, ItemPage, Joined, KindList, LeaderInfo, LeaderTransferRequest, LogPart, LsPage,
    LsRequest, Moving, NodeInfo, NodeJoinRequest, NodeList, NodeRemoved, NodeRequest,
    NodeRoleRequest, NodeSketch, NodeStatus, Nothing, PathRequest, PinAddRequest, PinCheckRequest,
    PinInfo, PinKnownRequest, PinLsRequest, PinPage, PinRemoved, PinRmRequest, PinWaitRequest,
    PinsAddRequest, PinsAdded, PinsAdopted, PinsInfo, PinsStatusRequest, ProbeAnswer, ProbeRequest,
    ProgramList, RaftLogPage, RaftLogRequest, RaftPeers, RaftSnapshot, ReachList, RoleAdvice,
    RoleForecast, RoleHistory, RoleList, RolePlan, RoleShowRequest, StoreFigures, TaskEvents,
    TaskEventsRequest, TaskInfo, TaskItemsRequest, TaskLogsRequest, TaskLsRequest, TaskPage,
    TaskRequest, TaskSubmitted, TaskWaitRequest, TasksSubmitRequest, TokenCreateRequest,
    TokenCreated, TokenInfo, TokenList, TokenRequest,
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
const NODE: &str = r#"{"node":"n2"}"#;
const TASK: &str = r#"{"id":1}"#;
const SPEC: &str = r#"{"run":{"kind":"noop"}}"#;

crate::operations! {
    unary {
        /// the live supervision tree
        Actors = "actors" [Everyone, Node, Local]:
            Nothing => Value, "{}";
        /// delete a block here that nothing keeps
        BlockRm = "block.rm" [Everyone, Ipfs, Local]:
            CidRequest => BlockRemoved, CID;
        /// a block's size
        BlockStat = "block.stat" [Everyone, Ipfs, Local]:
            CidRequest => BlockInfo, CID;
        /// drop a DAG, or everything, from this node's cache
        CacheEvict = "cache.evict" [Everyone, Ipfs, Local]:
            CacheEvictRequest => Amount, CID;
        /// the hottest blocks in this node's cache
        CacheLs = "cache.ls" [Everyone, Ipfs, Local]:
            CacheLsRequest => CacheList, r#"{"tier":"disk","limit":100}"#;
        /// move what is cached of a DAG between memory and disk
        CacheMove = "cache.move" [Everyone, Ipfs, Local]:
            CachePlaceRequest => Amount, CID;
        /// this node's cache in figures
        CacheStats = "cache.stats" [Everyone, Ipfs, Local]:
            Nothing => CacheFigures, "{}";
        /// fetch a DAG into this node's cache
        CacheWarm = "cache.warm" [Everyone, Ipfs, Local]:
            CachePlaceRequest => Amount, CID;
        /// what holds for the whole cluster
        ClusterConfig = "cluster.config" [Everyone, Cluster, Master]:
            Nothing => ConfigInfo, "{}";
        /// what the configuration was, and who changed it
        ClusterConfigHistory = "cluster.config.history" [Everyone, Cluster, Master]:
            Nothing => ConfigHistory, "{}";
        /// go back to an earlier configuration
        ClusterConfigRollback = "cluster.config.rollback" [Masters, Cluster, Leader]:
            ConfigRollbackRequest => ConfigInfo, r#"{"revision":1}"#;
        /// change what holds for the whole cluster
        ClusterConfigSet = "cluster.config.set" [Masters, Cluster, Leader]:
            ConfigSetRequest => ConfigInfo, r#"{"values":{"members.repair_grace":"5m"}}"#;
        /// who leads
        LeaderShow = "cluster.leader.show" [Everyone, Cluster, Leader]:
            Nothing => LeaderInfo, "{}";
        /// hand the leadership over to another master
        LeaderTransfer = "cluster.leader.transfer" [Masters, Cluster, Leader]:
            LeaderTransferRequest => LeaderInfo, r#"{"node":"n2"}"#;
        /// what the users of a leecher may have kept
        ClusterLimits = "cluster.limits" [Everyone, Cluster, Master]:
            Nothing => LeecherLimits, "{}";
        /// change what the users of a leecher may have kept
        ClusterLimitsSet = "cluster.limits.set" [Masters, Cluster, Leader]:
            LeecherLimits => LeecherLimits, r#"{"replicas_max":2,"bytes_max":1000000000}"#;
        /// what every member runs, and the level of the cluster
        ClusterPrograms = "cluster.programs" [Everyone, Cluster, Leader]:
            Nothing => ProgramList, "{}";
        /// the last entries of a master's log, in words
        RaftLog = "cluster.raft.log" [Masters, Cluster, AnyMaster]:
            RaftLogRequest => RaftLogPage, r#"{"limit":20}"#;
        /// which master is where in the log
        RaftPeersShow = "cluster.raft.peers" [Everyone, Cluster, Leader]:
            Nothing => RaftPeers, "{}";
        /// have a master write a checkpoint of the cluster's state now
        RaftSnapshotTake = "cluster.raft.snapshot" [Masters, Cluster, AnyMaster]:
            Nothing => RaftSnapshot, "{}";
        /// make a one-time join token
        TokenCreate = "cluster.token.create" [Members, Cluster, Leader]:
            TokenCreateRequest => TokenCreated, r#"{"role":"worker","expires_in_ms":3600000}"#;
        /// join tokens that exist
        TokenLs = "cluster.token.ls" [Members, Cluster, Master]:
            Nothing => TokenList, "{}";
        /// end a join token
        TokenRevoke = "cluster.token.revoke" [Masters, Cluster, Leader]:
            TokenRequest => TokenInfo, r#"{"id":"0011223344556677"}"#;
        /// a DAG's blocks and size
        DagStat = "dag.stat" [Everyone, Ipfs, Local]:
            CidRequest => DagFigures, CID;
        /// whether this node is live and ready
        Health = "health" [Everyone, Node, Local]:
            Nothing => NodeHealth, "{}";
        /// what a holder finds in the content below some roots
        IndexDescribe = "index.describe" [Members, Index, Any]:
            DescribeRequest => Descriptions, r#"{"questions":[]}"#;
        /// records of the index by words and filters, a page at a time
        IndexFind = "index.find" [Everyone, Ipfs, Local]:
            TableQuery => IndexPage, r#"{"words":"report","where":"size_bytes > 1MiB"}"#;
        /// describe new content and write it into segments now
        IndexFlush = "index.flush" [Members, Cluster, Local]:
            FlushRequest => IndexStats, "{}";
        /// a page of any table, in Arrow
        IndexPageOf = "index.page" [Everyone, Cluster, Master]:
            TablePageRequest => TablePage, r#"{"table":"nodes"}"#;
        /// pin the index as it is now, as Parquet files that any tool reads
        IndexPublish = "index.publish" [Members, Cluster, Local]:
            PublishRequest => Published, "{}";
        /// write the index anew from claims and content
        IndexRebuild = "index.rebuild" [Members, Cluster, Local]:
            ShardsRequest => IndexStats, "{}";
        /// one step of flushing, rebuilding or verifying a shard
        IndexShard = "index.shard" [Members, Cluster, Leader]:
            ShardRequest => ShardInfo, r#"{"shard":0,"work":"flush"}"#;
        /// the records of a CID, as a root and in folders
        IndexShow = "index.show" [Everyone, Ipfs, Local]:
            CidRequest => IndexPage, CID;
        /// the shards of the index in figures
        IndexStatsShow = "index.stats" [Everyone, Cluster, Leader]:
            Nothing => IndexStats, "{}";
        /// read every segment and compare it with the claims
        IndexVerify = "index.verify" [Members, Cluster, Local]:
            ShardsRequest => IndexStats, "{}";
        /// a directory's entries
        ContentLs = "ls" [Everyone, Ipfs, Local]:
            LsRequest => LsPage, PATH;
        /// this node in figures
        Metrics = "metrics" [Everyone, Node, Local]:
            Nothing => NodeMetrics, "{}";
        /// this node's wall clock
        NodeClock = "node.clock" [Everyone, Cluster, Any]:
            Nothing => ClockAnswer, "{}";
        /// place nothing new on a member; what it holds stays
        NodeCordon = "node.cordon" [Everyone, Cluster, Leader]:
            NodeRequest => NodeInfo, NODE;
        /// cordon a member and move its pins to others
        NodeDrain = "node.drain" [Everyone, Cluster, Leader]:
            NodeRequest => NodeInfo, NODE;
        /// what another role of a member would lead to
        NodeForecast = "node.forecast" [Everyone, Cluster, Leader]:
            NodeRoleRequest => RoleForecast, r#"{"node":"n2","role":"worker"}"#;
        /// make this node, which is alone, a member of a cluster
        NodeJoin = "node.join" [Everyone, Node, Local]:
            NodeJoinRequest => Joined, r#"{"token":"ipfskit1…"}"#;
        /// members as this node last knew them
        NodeKnown = "node.known" [Everyone, Cluster, Local]:
            Nothing => NodeList, "{}";
        /// move a member's pins away, then let it go
        NodeLeave = "node.leave" [Everyone, Cluster, Leader]:
            NodeRequest => NodeInfo, NODE;
        /// all members
        NodeLs = "node.ls" [Everyone, Cluster, Leader]:
            Nothing => NodeList, "{}";
        /// what is still to be moved off a member, and what can't be
        NodeMoving = "node.moving" [Everyone, Cluster, Leader]:
            NodeRequest => Moving, NODE;
        /// dial every address of a member from here
        NodeProbe = "node.probe" [Everyone, Cluster, Any]:
            ProbeRequest => ProbeAnswer, r#"{"node":2}"#;
        /// how this node and the others reach each other
        NodeReach = "node.reach" [Everyone, Cluster, Local]:
            Nothing => ReachList, "{}";
        /// take a member out for good, at once
        NodeRm = "node.rm" [Masters, Cluster, Leader]:
            NodeRequest => NodeRemoved, NODE;
        /// change a member's role
        NodeRole = "node.role" [Masters, Cluster, Leader]:
            NodeRoleRequest => NodeInfo, r#"{"node":"n2","role":"worker"}"#;
        /// one member
        NodeShow = "node.show" [Everyone, Cluster, Leader]:
            NodeRequest => NodeInfo, NODE;
        /// end the cordon or drain of a member
        NodeUncordon = "node.uncordon" [Everyone, Cluster, Leader]:
            NodeRequest => NodeInfo, NODE;
        /// keep a CID on members, or here without a cluster
        PinAdd = "pin.add" [Everyone, Ipfs, Leader]:
            PinAddRequest => PinInfo, CID;
        /// make the claims of a leecher's users the cluster's own
        PinAdopt = "pin.adopt" [Masters, Cluster, Leader]:
            NodeRequest => PinsAdopted, NODE;
        /// what the asking member is to hold of a root, as the leader knows it
        PinAssigned = "pin.assigned" [Everyone, Cluster, Leader]:
            CidRequest => Assignment, CID;
        /// whether a holder has the copy that it reports
        PinCheck = "pin.check" [Everyone, Cluster, Leader]:
            PinCheckRequest => CopyChecked, r#"{"cid":"bafkreifzjut3te2nhyekklss27nh3k72ysco7y32koao5eei66wof36n5e","node":2}"#;
        /// have a member make its copy before those that nobody waits for
        PinHurry = "pin.hurry" [Everyone, Cluster, Any]:
            CidRequest => Nothing, CID;
        /// pins as a master last knew them, a page at a time
        PinKnown = "pin.known" [Everyone, Cluster, AnyMaster]:
            PinKnownRequest => PinPage, r#"{"page":{"limit":100}}"#;
        /// pins, a page at a time
        PinLs = "pin.ls" [Everyone, Ipfs, Master]:
            PinLsRequest => PinPage, r#"{"limit":100}"#;
        /// end a claim on a root; it is kept as long as there are others
        PinRm = "pin.rm" [Everyone, Ipfs, Leader]:
            PinRmRequest => PinRemoved, CID;
        /// one pin and its copies
        PinStatus = "pin.status" [Everyone, Ipfs, Leader]:
            CidRequest => PinInfo, CID;
        /// one pin and its copies, as soon as they are not as they were seen last
        PinWait = "pin.wait" [Everyone, Ipfs, Local]:
            PinWaitRequest => PinInfo, r#"{"cid":"bafkreifzjut3te2nhyekklss27nh3k72ysco7y32koao5eei66wof36n5e","status":"pinning","within_ms":1000}"#;
        /// pin many CIDs or change many pins, each with its own answer
        PinsAdd = "pins.add" [Everyone, Ipfs, Leader]:
            PinsAddRequest => PinsAdded, r#"{"pins":[{"cid":"bafkreifzjut3te2nhyekklss27nh3k72ysco7y32koao5eei66wof36n5e"}]}"#;
        /// many pins and their copies
        PinsStatus = "pins.status" [Everyone, Ipfs, Leader]:
            PinsStatusRequest => PinsInfo, r#"{"pins":[{"cid":"bafkreifzjut3te2nhyekklss27nh3k72ysco7y32koao5eei66wof36n5e"}]}"#;
        /// which role a machine should get that is about to join
        RoleAdvised = "role.advise" [Everyone, Cluster, Leader]:
            NodeSketch => RoleAdvice, r#"{"memory_bytes":8589934592,"disk_bytes":1000000000000}"#;
        /// what members offer, and which roles they could have
        RoleShow = "role.show" [Everyone, Cluster, Leader]:
            RoleShowRequest => RoleList, r#"{"node":"n2"}"#;
        /// what a path is
        ContentStat = "stat" [Everyone, Ipfs, Local]:
            PathRequest => ContentInfo, PATH;
        /// which roles changed, when and why
        RolesDecided = "role.history" [Everyone, Cluster, Master]:
            Nothing => RoleHistory, "{}";
        /// what the cluster will do about roles by itself
        RolesPlanned = "role.plan" [Everyone, Cluster, Leader]:
            Nothing => RolePlan, "{}";
        /// this node at a glance
        Status = "status" [Everyone, Node, Local]:
            Nothing => NodeStatus, "{}";
        /// delete now what nothing keeps
        StoreGc = "store.gc" [Everyone, Ipfs, Local]:
            Nothing => CollectReport, "{}";
        /// the block store in figures
        StoreStat = "store.stat" [Everyone, Ipfs, Local]:
            Nothing => StoreFigures, "{}";
        /// end a task and stop its jobs
        TaskCancel = "task.cancel" [Everyone, Cluster, Leader]:
            TaskRequest => TaskInfo, TASK;
        /// check a task and say who could run it, without storing or submitting anything
        TaskCheck = "task.check" [Everyone, Cluster, Local]:
            TaskSpec => Explanation, SPEC;
        /// tasks that have changed, as soon as there are some
        TaskChanges = "task.events" [Everyone, Cluster, Master]:
            TaskEventsRequest => TaskEvents, "{}";
        /// why a task waits, or where it went and why
        TaskExplain = "task.explain" [Everyone, Cluster, Leader]:
            TaskRequest => Explanation, TASK;
        /// who could run a task whose fan-out is listed already
        TaskForecast = "task.forecast" [Everyone, Cluster, Leader]:
            TaskSpec => Explanation, SPEC;
        /// the items of a task with their results, a page at a time
        TaskItems = "task.items" [Everyone, Cluster, Master]:
            TaskItemsRequest => ItemPage, TASK;
        /// the kinds of tasks, and who can run them
        TaskKinds = "task.kinds" [Everyone, Cluster, Leader]:
            Nothing => KindList, "{}";
        /// what a task has printed, a part at a time
        TaskLogs = "task.logs" [Everyone, Cluster, Master]:
            TaskLogsRequest => LogPart, TASK;
        /// tasks, a page at a time
        TaskLs = "task.ls" [Everyone, Cluster, Master]:
            TaskLsRequest => TaskPage, r#"{"state":"failed"}"#;
        /// queue again what has not succeeded of a task that has ended
        TaskRetry = "task.retry" [Everyone, Cluster, Leader]:
            TaskRequest => TaskInfo, TASK;
        /// submit a task
        TaskRun = "task.run" [Everyone, Cluster, Local]:
            TaskSpec => TaskSubmitted, SPEC;
        /// one task
        TaskShow = "task.show" [Everyone, Cluster, Master]:
            TaskRequest => TaskInfo, TASK;
        /// what a task asks for
        TaskSpecShow = "task.spec" [Everyone, Cluster, Master]:
            TaskRequest => TaskSpec, TASK;
        /// one task, as soon as it has changed or ended
        TaskWait = "task.wait" [Everyone, Cluster, Leader]:
            TaskWaitRequest => TaskInfo, r#"{"id":1,"within_ms":1000}"#;
        /// submit many tasks, all or none
        TasksSubmit = "tasks.submit" [Everyone, Cluster, Leader]:
            TasksSubmitRequest => TaskSubmitted, r#"{"tasks":[{"run":{"kind":"noop"}}]}"#;
    }
    streamed {
        /// import files and pin them
        Add = "add" [Everyone, Ipfs]: r#"{"path":"photos"}"#;
        /// a block's bytes
        BlockGet = "block.get" [Everyone, Ipfs]: CID;
        /// store a block
        BlockPut = "block.put" [Everyone, Ipfs]: r#"{"bytes":"aGVsbG8="}"#;
        /// a file's bytes
        Cat = "cat" [Everyone, Ipfs]: PATH;
        /// the cluster's state as a file, without blocks
        ClusterBackup = "cluster.backup" [Masters, Cluster]: r#"{"to":"cluster.backup"}"#;
        /// a DAG as CAR
        DagExport = "dag.export" [Everyone, Ipfs]: EXPORT;
        /// a value in a DAG
        DagGet = "dag.get" [Everyone, Ipfs]: PATH;
        /// take in a CAR and pin its roots
        DagImport = "dag.import" [Everyone, Ipfs]: r#"{"path":"dag.car"}"#;
        /// store a value as a block
        DagPut = "dag.put" [Everyone, Ipfs]: r#"{"value":{"a":1}}"#;
        /// a file or directory
        Get = "get" [Everyone, Ipfs]: GET;
        /// the index or another table as Arrow, Parquet, CSV or JSON lines
        IndexExport = "index.export" [Everyone, Ipfs]: r#"{"format":"parquet","to":"content.parquet"}"#;
        /// read and check every block
        StoreVerify = "store.verify" [Everyone, Ipfs]: "{}";
    }
}
