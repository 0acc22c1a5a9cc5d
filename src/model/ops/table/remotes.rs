//! Operations on remotes and archived pins.

macro_rules! rows {
    ($gathered:tt) => {
        gather! {
            $gathered
            unary {
                /// release a pin's replicas once it has a verified copy on a remote
                PinArchive = "pin.archive" [Members, Cluster, Leader] Admin + Audited:
                    PinArchiveRequest => PinInfo, CID;
                /// give an archived pin its replicas back
                PinRestore = "pin.restore" [Members, Cluster, Leader] Admin + Audited:
                    CidRequest => PinInfo, CID;
                /// add a remote: an S3 bucket, a pinning service or a Storacha space
                RemoteAdd = "remote.add" [Everyone, Node, Leader] Admin + Audited:
                    RemoteAddRequest => Remote, r#"{"name":"offsite","url":"s3://bucket"}"#;
                /// store a backup of the cluster state on a remote now
                RemoteBackup = "remote.backup" [Masters, Cluster, Leader] Admin + Audited:
                    RemoteRequest => RemoteBackedUp, REMOTE;
                /// write, read and delete a probe on a remote, from every master
                RemoteCheck = "remote.check" [Everyone, Node, Local] Admin:
                    RemoteRequest => RemoteChecked, REMOTE;
                /// remove a remote as `remote.rm` does, without looking for packs from after a restored backup
                RemoteForget = "remote.forget" [Everyone, Node, Leader] Admin + Audited:
                    RemoteRequest => Remote, REMOTE;
                /// list the IDs of the encryption keys that one member has for a remote
                RemoteKeyHeld = "remote.key.held" [Everyone, Cluster, Any, Internal]:
                    RemoteRequest => RemoteKeyIds, REMOTE;
                /// list the keys of an encrypted remote, and what still needs each
                RemoteKeyLs = "remote.key.ls" [Everyone, Node, Leader] Admin:
                    RemoteRequest => RemoteKeyList, REMOTE;
                /// replace the packs and markers that have an earlier key
                RemoteKeyReencrypt = "remote.key.reencrypt" [Everyone, Node, Leader] Admin + External:
                    RemoteRequest => RemoteReencrypted, REMOTE;
                /// encrypt new objects with another key, which every master must have
                RemoteKeyRotate = "remote.key.rotate" [Everyone, Node, Leader] Admin + Audited:
                    RemoteKeyRequest => RemoteKeyRequest, r#"{"name":"offsite","key":"0123456789abcdef"}"#;
                /// find blocks in the packs of the remotes
                RemoteLocate = "remote.locate" [Everyone, Node, AnyMaster, Internal]:
                    RemoteCids => RemoteLocations, r#"{"cids":[]}"#;
                /// list the remotes
                RemoteLs = "remote.ls" [Everyone, Node, Master] Admin:
                    Nothing => RemoteList, "{}";
                /// make a holder dial a pinning service, and announce the roots that it waits for
                RemoteOffer = "remote.offer" [Members, Cluster, Any, Internal]:
                    RemoteOfferRequest => Nothing, r#"{"cids":[],"delegates":[]}"#;
                /// show a holder's addresses on the IPFS network, for a pinning service
                RemoteOrigins = "remote.origins" [Members, Cluster, Any, Internal]:
                    Nothing => SwarmInfo, "{}";
                /// check a remote from one member
                RemoteProbe = "remote.probe" [Everyone, Cluster, Any, Internal]:
                    RemoteRequest => RemoteProbeResult, REMOTE;
                /// read a range of a pack for a member without credentials
                RemoteRange = "remote.range" [Everyone, Cluster, AnyMaster, Internal]:
                    RemoteRangeRequest => RemoteBytes, r#"{"name":"offsite","pack":1,"offset":0,"len":1}"#;
                /// read blocks from the remotes for a leecher, as far as its caller may read them
                RemoteRead = "remote.read" [Everyone, Cluster, AnyMaster, Internal] Read @ Private:
                    RemoteCids => PushedBlocks, r#"{"cids":[]}"#;
                /// report the roots that were read, which keeps them from being archived
                RemoteReads = "remote.reads" [Everyone, Cluster, Leader, Internal]:
                    RemoteCids => Nothing, r#"{"cids":[]}"#;
                /// list, adopt or delete the packs that the state does not know (paginated)
                RemoteReconcile = "remote.reconcile" [Everyone, Node, Leader] Admin + External:
                    RemoteReconcileRequest => RemoteReconciled, REMOTE;
                /// remove a remote; nothing is deleted there
                RemoteRm = "remote.rm" [Everyone, Node, Leader] Admin + Audited:
                    RemoteRequest => Remote, REMOTE;
                /// change a remote's options
                RemoteSet = "remote.set" [Everyone, Node, Leader] Admin + Audited:
                    RemoteSetRequest => Remote, r#"{"name":"offsite","options":{"is_default":true}}"#;
                /// show what each remote holds, what is pending, and what fails
                RemoteStatus = "remote.status" [Everyone, Node, Leader] Admin:
                    Nothing => RemoteUsageList, "{}";
                /// have the leader verify a pack that could not be read
                RemoteSuspect = "remote.suspect" [Everyone, Node, Leader, Internal]:
                    RemoteSuspectRequest => Nothing, r#"{"name":"offsite","pack":1}"#;
                /// read a remote's packs and verify every block (paginated)
                RemoteVerify = "remote.verify" [Everyone, Node, Leader] Admin:
                    RemoteVerifyRequest => RemoteVerified, REMOTE;
                /// add a pinning service as a remote, and store its token on this node
                ServiceAdd = "service.add" [Everyone, Node, Local, Internal] Admin:
                    ServiceAddRequest => Remote, r#"{"name":"offsite","url":"https://pins.example","token":"secret"}"#;
                /// list the remotes that are pinning services
                ServiceLs = "service.ls" [Everyone, Node, Local] Local:
                    Nothing => RemoteList, "{}";
                /// ask a pinning service to pin a root, without a claim
                ServicePinAdd = "service.pin.add" [Everyone, Node, Local] Local:
                    ServicePinAddRequest => ServicePin, r#"{"service":"offsite","cid":"bafkqaaa"}"#;
                /// list the pins at a service that no cluster maintains (paginated)
                ServicePinLs = "service.pin.ls" [Everyone, Node, Local] Local:
                    ServicePinLsRequest => ServicePinPage, r#"{"service":"offsite"}"#;
                /// remove a pin at a service that no cluster maintains
                ServicePinRm = "service.pin.rm" [Everyone, Node, Local] Local:
                    ServicePinRequest => Nothing, r#"{"service":"offsite","id":"1"}"#;
                /// show a pin at a service that no cluster maintains
                ServicePinShow = "service.pin.show" [Everyone, Node, Local] Local:
                    ServicePinRequest => ServicePin, r#"{"service":"offsite","id":"1"}"#;
                /// remove a pinning service, and its token on this node
                ServiceRm = "service.rm" [Everyone, Node, Local, Internal] Admin:
                    RemoteRequest => Remote, REMOTE;
            }
            streamed {}
        }
    };
}

pub(super) use rows;
