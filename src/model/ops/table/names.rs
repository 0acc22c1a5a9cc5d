//! Operations on IPNS keys and names.

macro_rules! rows {
    ($gathered:tt) => {
        gather! {
            $gathered
            unary {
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
                /// validate and store a signed IPNS record
                NameImport = "name.import" [Everyone, Ipfs, Leader] Local:
                    NameImportRequest => NameInfo, r#"{"name":"k51qzi5uqu5dlvj2baxnqndepeb86cbk3ng7n3i46uzyxzyqj2xjonzllnv0v8","record":"QgBKAA=="}"#;
                /// find the newest IPNS record of a name, also in the DHT
                NameLookup = "name.lookup" [Everyone, Ipfs, Local, Internal] Read:
                    NameRequest => NameInfo, NAME;
                /// list the stored IPNS records
                NameLs = "name.ls" [Everyone, Ipfs, Master] Local:
                    KeyPageRequest => NamePage, "{}";
                /// list the IPNS records from before this node joined that its cluster has not taken over
                NameLocalLs = "name.local.ls" [Everyone, Ipfs, Local] Local:
                    KeyPageRequest => NamePage, "{}";
                /// remove an IPNS record from before this node joined
                NameLocalRm = "name.local.rm" [Everyone, Ipfs, Local] Local:
                    NameRequest => NameInfo, NAME;
                /// point an IPNS name to a path, and keep republishing it
                NamePublish = "name.publish" [Everyone, Ipfs, Local] Local:
                    NamePublishRequest => NamePublished, PATH;
                /// list the stored IPNS names that a member renews
                NameRenewed = "name.renewed" [Members, Cluster, Any, Internal]:
                    Nothing => KeyList, "{}";
                /// resolve an IPNS name or a DNSLink domain to a path
                NameResolve = "name.resolve" [Everyone, Ipfs, Local] Read:
                    NameResolveRequest => NameResolved, NAME;
                /// remove a stored IPNS record
                NameRm = "name.rm" [Everyone, Ipfs, Leader] Local:
                    NameRequest => NameInfo, NAME;
                /// show an IPNS record as this node has it
                NameShow = "name.show" [Everyone, Ipfs, Local] Read:
                    NameRequest => NameInfo, NAME;
                /// show where browsers reach the gateway
                SiteGateway = "site.gateway" [Everyone, Ipfs, Local] Read:
                    Nothing => GatewayLocation, "{}";
                /// export a site's private key, unencrypted
                SiteKeyExport = "site.key.export" [Everyone, Ipfs, Leader] Admin + Audited @ Sites:
                    KeyExportRequest => KeyExported, KEY;
                /// give the cluster the private key of a new or restored site
                SiteKeyImport = "site.key.import" [Everyone, Ipfs, Leader] Admin + NameOnly @ Sites:
                    KeyImportRequest => SiteInfo, r#"{"name":"site","key":"CAESQA=="}"#;
                /// list sites with their versions
                SiteLs = "site.ls" [Everyone, Ipfs, Master] Admin @ Sites:
                    Nothing => SiteList, "{}";
                /// point a site's IPNS name to a pinned root
                SitePublish = "site.publish" [Everyone, Ipfs, Leader] Admin + Audited @ Sites:
                    SitePublishRequest => SiteInfo, r#"{"name":"site","root":"bafkqaaa"}"#;
                /// delete a site's key and record, and unpin its versions
                SiteRm = "site.rm" [Everyone, Ipfs, Leader] Admin + Audited @ Sites:
                    SiteRequest => SiteInfo, KEY;
                /// point a site's IPNS name to an earlier version
                SiteRollback = "site.rollback" [Everyone, Ipfs, Leader] Admin + Audited @ Sites:
                    SiteRollbackRequest => SiteInfo, r#"{"name":"site","root":"bafkqaaa"}"#;
            }
            streamed {}
        }
    };
}

pub(super) use rows;
