//! Operations on the cluster: settings, Raft, time, join tokens and rebalancing.

macro_rules! rows {
    ($gathered:tt) => {
        gather! {
            $gathered
            unary {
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
                /// summarize members and pin sizes for capacity planning
                ClusterDescribe = "cluster.describe" [Members, Cluster, Leader] Nodes:
                    Nothing => ClusterDescription, "{}";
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
            }
            streamed {
                /// back up the cluster state to a file, without blocks
                ClusterBackup = "cluster.backup" [Masters, Cluster]: r#"{"to":"cluster.backup"}"#;
            }
        }
    };
}

pub(super) use rows;
