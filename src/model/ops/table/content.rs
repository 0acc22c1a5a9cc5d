//! Operations on content, blocks, the cache and the denylist.

macro_rules! rows {
    ($gathered:tt) => {
        gather! {
            $gathered
            unary {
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
                /// show a DAG's block count and size
                DagStat = "dag.stat" [Everyone, Ipfs, Local] Read:
                    CidRequest => DagFigures, CID;
                /// add rules to the denylist
                DenyAdd = "deny.add" [Everyone, Ipfs, Leader] Admin + Audited:
                    DenyRequest => DenyChanged, RULES;
                /// add all rules of an uploaded denylist, or none
                DenyImport = "deny.import" [Everyone, Ipfs, Leader] Admin + Audited @ TableBudgets:
                    DenyImportRequest => Nothing, r#"{"id":"000001a2e5a1c0005f3c9d0e7b12a846","parts":1}"#;
                /// list the rules from before this node joined that its cluster has not taken over
                DenyLocalLs = "deny.local.ls" [Everyone, Ipfs, Local]:
                    KeyPageRequest => DenyPage, "{}";
                /// remove rules from before this node joined
                DenyLocalRm = "deny.local.rm" [Everyone, Ipfs, Local]:
                    DenyRequest => DenyChanged, RULES;
                /// list the rules of the denylist
                DenyLs = "deny.ls" [Everyone, Ipfs, Master]:
                    KeyPageRequest => DenyPage, "{}";
                /// remove rules from the denylist
                DenyRm = "deny.rm" [Everyone, Ipfs, Leader] Admin + Audited:
                    DenyRequest => DenyChanged, RULES;
                /// upload a part of a denylist for import
                DenyStage = "deny.stage" [Everyone, Ipfs, Leader] @ TableBudgets:
                    DenyStageRequest => DenyUpload, RULES;
                /// list a directory's entries
                ContentLs = "ls" [Everyone, Ipfs, Local] Read:
                    LsRequest => LsPage, PATH;
                /// show the type and size of a path
                ContentStat = "stat" [Everyone, Ipfs, Local] Read:
                    PathRequest => ContentInfo, PATH;
                /// run garbage collection now
                StoreGc = "store.gc" [Everyone, Ipfs, Local] Pin:
                    Nothing => CollectReport, "{}";
                /// keep a DAG's blocks on this node from garbage collection for a while
                StoreLease = "store.lease" [Everyone, Ipfs, Local] Pin:
                    StoreLeaseRequest => Nothing, r#"{"cid":"bafkreifzjut3te2nhyekklss27nh3k72ysco7y32koao5eei66wof36n5e","id":7,"expires_in_ms":0}"#;
                /// list this node's blocks (paginated)
                StoreLs = "store.ls" [Everyone, Ipfs, Local] Local:
                    BlockPageRequest => BlockPage, "{}";
                /// show block store statistics
                StoreStat = "store.stat" [Everyone, Ipfs, Local] Read:
                    Nothing => StoreFigures, "{}";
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
                /// export a DAG as a CAR
                DagExport = "dag.export" [Everyone, Ipfs] Read: EXPORT;
                /// read a value in a DAG
                DagGet = "dag.get" [Everyone, Ipfs] Read: PATH;
                /// import a CAR and pin its roots
                DagImport = "dag.import" [Everyone, Ipfs] Pin: r#"{"path":"dag.car"}"#;
                /// store a value as a block
                DagPut = "dag.put" [Everyone, Ipfs] Pin: r#"{"value":{"a":1}}"#;
                /// download a file or directory
                Get = "get" [Everyone, Ipfs] Read: GET;
                /// list the links of a block or a DAG
                Refs = "refs" [Everyone, Ipfs] Read: PATH;
                /// read and verify every block
                StoreVerify = "store.verify" [Everyone, Ipfs] Local: "{}";
            }
        }
    };
}

pub(super) use rows;
