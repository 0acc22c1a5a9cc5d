//! Operations on the metadata index.

macro_rules! rows {
    ($gathered:tt) => {
        gather! {
            $gathered
            unary {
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
            }
            streamed {
                /// export the index or another table as Arrow, Parquet, CSV or JSON lines
                IndexExport = "index.export" [Everyone, Ipfs] Read: r#"{"format":"parquet","to":"content.parquet"}"#;
            }
        }
    };
}

pub(super) use rows;
