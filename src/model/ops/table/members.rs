//! Operations on members and their roles.

macro_rules! rows {
    ($gathered:tt) => {
        gather! {
            $gathered
            unary {
                /// read this node's wall clock
                NodeClock = "node.clock" [Everyone, Cluster, Any, Internal]:
                    Nothing => ClockAnswer, "{}";
                /// tell whether one of this node's disks has failed
                NodeDisks = "node.disks" [Everyone, Cluster, Any, Internal]:
                    Nothing => DiskHealth, "{}";
                /// stop placing new replicas on a member; existing ones stay
                NodeCordon = "node.cordon" [Everyone, Cluster, Leader] Nodes + Audited:
                    NodeRequest => NodeInfo, NODE;
                /// cordon a member and move its pins to others
                NodeDrain = "node.drain" [Everyone, Cluster, Leader] Nodes + Audited:
                    NodeRequest => NodeInfo, NODE;
                /// preview the effects of changing a member's role
                NodeForecast = "node.forecast" [Everyone, Cluster, Leader] Nodes:
                    NodeRoleRequest => RoleForecast, r#"{"node":"n2","role":"worker"}"#;
                /// record the host that the calling member runs on
                NodeHost = "node.host" [Everyone, Cluster, Leader, Internal] @ Hosts:
                    HostRequest => Nothing, r#"{"host":"rack1-07"}"#;
                /// join this standalone node to a cluster
                NodeJoin = "node.join" [Everyone, Node, Local]:
                    NodeJoinRequest => Joined, r#"{"token":"ipfskit1…"}"#;
                /// list members from this node's last known state
                NodeKnown = "node.known" [Everyone, Cluster, Local] Read:
                    Nothing => NodeList, "{}";
                /// move a member's pins to others, then remove it
                NodeLeave = "node.leave" [Everyone, Cluster, Leader] Nodes + Audited:
                    NodeRequest => NodeInfo, NODE;
                /// show what a member keeps although the cluster has not assigned it
                NodeUnassigned = "node.unassigned" [Members, Cluster, Any, Internal]:
                    UnassignedRequest => Unassigned, "{}";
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
                /// show the result of a joining node's last offer, or cancel it
                NodeReceipt = "node.receipt" [Everyone, Cluster, Leader, Internal] @ Receipts:
                    Nothing => Receipt, "{}";
                /// remove a member that is down, once other members have its replicas
                NodeRetire = "node.retire" [Masters, Cluster, Leader] Nodes + Audited @ Secrets:
                    NodeRequest => NodeInfo, NODE;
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
                /// recommend a role for a machine that is about to join
                RoleAdvised = "role.advise" [Everyone, Cluster, Leader] Nodes:
                    NodeSketch => RoleAdvice, r#"{"memory_bytes":8589934592,"disk_bytes":1000000000000}"#;
                /// show members' resources and the roles they are eligible for
                RoleShow = "role.show" [Everyone, Cluster, Leader] Read:
                    RoleShowRequest => RoleList, r#"{"node":"n2"}"#;
                /// list role changes with their time and reason
                RolesDecided = "role.history" [Everyone, Cluster, Master] Read:
                    Nothing => RoleHistory, "{}";
                /// show the planned automatic role changes
                RolesPlanned = "role.plan" [Everyone, Cluster, Leader] Read:
                    Nothing => RolePlan, "{}";
            }
            streamed {}
        }
    };
}

pub(super) use rows;
