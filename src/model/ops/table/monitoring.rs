//! Operations that show how a node and its cluster are doing.

macro_rules! rows {
    ($gathered:tt) => {
        gather! {
            $gathered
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
                /// send a test notification to each of this node's webhooks
                AlertsTest = "alerts.test" [Everyone, Node, Local] Nodes:
                    Nothing => WebhookTests, "{}";
                /// show health, members, pins, space, transfers and the last hour
                ClusterOverview = "cluster.overview" [Everyone, Node, Local] Read:
                    Nothing => Overview, "{}";
                /// show the overview as one master has it
                OverviewOfMaster = "cluster.overview.master" [Everyone, Cluster, AnyMaster, Internal] Read:
                    Nothing => Overview, "{}";
                /// show the parts of the overview that only the leader knows
                OverviewReadings = "cluster.overview.readings" [Everyone, Cluster, Leader, Internal]:
                    Nothing => LeaderReadings, "{}";
                /// list the latest events, or those after a position
                EventsLs = "events.ls" [Everyone, Cluster, Master] Read:
                    EventsRequest => EventPage, r#"{"limit":20}"#;
                /// report whether this node is live and ready
                Health = "health" [Everyone, Node, Local] Read:
                    Nothing => NodeHealth, "{}";
                /// show this node's metrics
                Metrics = "metrics" [Everyone, Node, Local] Read:
                    Nothing => NodeMetrics, "{}";
                /// show a summary of this node's status
                Status = "status" [Everyone, Node, Local] Read:
                    Nothing => NodeStatus, "{}";
            }
            streamed {
                /// receive events as they happen
                EventsFollow = "events.follow" [Everyone, Cluster] Read: r#"{"last":1}"#;
            }
        }
    };
}

pub(super) use rows;
