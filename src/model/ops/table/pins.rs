//! Operations on pins and claims.

macro_rules! rows {
    ($gathered:tt) => {
        gather! {
            $gathered
            unary {
                /// list the caller's claims, newest first (paginated)
                ClaimLs = "claim.ls" [Everyone, Ipfs, Master] Read:
                    ClaimLsRequest => ClaimList, r#"{"limit":10}"#;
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
                /// list the files of a pin that cannot be read (paginated)
                PinDamage = "pin.damage" [Everyone, Cluster, Local] Read:
                    PinDamageRequest => DamagePage, CID;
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
                /// list the pins from before this node joined that its cluster has not taken over
                PinLocalLs = "pin.local.ls" [Everyone, Ipfs, Local]:
                    LocalPinsRequest => LocalPinPage, "{}";
                /// remove a pin from before this node joined, with all its claims
                PinLocalRm = "pin.local.rm" [Everyone, Ipfs, Local]:
                    CidRequest => Nothing, CID;
                /// list pins (paginated)
                PinLs = "pin.ls" [Everyone, Ipfs, Master] Read:
                    PinLsRequest => PinPage, r#"{"limit":100}"#;
                /// count the blocks and bytes of a root on one of its holders
                PinMeasure = "pin.measure" [Masters, Cluster, Any, Internal]:
                    CidRequest => DagFigures, CID;
                /// show the bytes that the incomplete replicas of a pin have fetched
                PinProgress = "pin.progress" [Everyone, Ipfs, Local] Read:
                    CidRequest => ProgressList, CID;
                /// replicate small content, and then pin it
                PinPush = "pin.push" [Everyone, Cluster, Leader, Internal] Pin:
                    PinPushRequest => PinPushed, r#"{"pin":{"cid":"bafkreifzjut3te2nhyekklss27nh3k72ysco7y32koao5eei66wof36n5e"},"blocks":[]}"#;
                /// make a holder check again whether it should announce a root
                PinRecheck = "pin.recheck" [Everyone, Cluster, Any, Internal]:
                    CidRequest => Nothing, CID;
                /// retry the failed replicas of a pin now
                PinRecover = "pin.recover" [Everyone, Ipfs, Leader] Pin:
                    CidRequest => PinInfo, CID;
                /// remove a claim on a root; it stays pinned while other claims exist
                PinRm = "pin.rm" [Everyone, Ipfs, Leader] Pin:
                    PinRmRequest => PinRemoved, CID;
                /// change some options of the caller's claim, and keep the others
                PinSet = "pin.set" [Everyone, Ipfs, Local] Pin:
                    PinSetRequest => PinInfo, CID;
                /// measure replicas on their holder
                PinSizes = "pin.sizes" [Masters, Cluster, Any, Internal]:
                    SizesRequest => PinSizeList, r#"{"roots":[]}"#;
                /// show a pin and its replicas
                PinStatus = "pin.status" [Everyone, Ipfs, Leader] Read:
                    CidRequest => PinInfo, CID;
                /// say which of these private roots have a pin that has had its content
                PinStored = "pin.stored" [Everyone, Cluster, Master, Internal] Read @ PrivateRoots:
                    RemoteCids => RemoteCids, r#"{"cids":[]}"#;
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
            }
            streamed {}
        }
    };
}

pub(super) use rows;
