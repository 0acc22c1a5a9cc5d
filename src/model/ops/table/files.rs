//! Operations on mutable files.

macro_rules! rows {
    ($gathered:tt) => {
        gather! {
            $gathered
            unary {
                /// change the CID version or hash function of a mutable directory
                FilesChcid = "files.chcid" [Everyone, Ipfs, Local] Files:
                    FilesChcidRequest => FilesChanged, r#"{"path":"/docs","cid_version":1}"#;
                /// set the permissions of a mutable file or directory
                FilesChmod = "files.chmod" [Everyone, Ipfs, Local] Files:
                    FilesChmodRequest => FilesChanged, r#"{"path":"/docs","mode":493}"#;
                /// make a staged root the current one, and end the calling member's turn
                FilesCommit = "files.commit" [Everyone, Cluster, Leader, Internal] Files:
                    FilesCommitRequest => Nothing, r#"{"owner":"cluster","from":0,"root":"bafkreifzjut3te2nhyekklss27nh3k72ysco7y32koao5eei66wof36n5e","commit":1}"#;
                /// copy content into the mutable file system, or within it
                FilesCp = "files.cp" [Everyone, Ipfs, Local] Files:
                    FilesCpRequest => FilesChanged, FROM_TO;
                /// show the CID of a mutable path
                FilesFlush = "files.flush" [Everyone, Ipfs, Local] Read:
                    FilesPathRequest => FilesFlushed, FILE;
                /// read the caller's namespace with every acknowledged change
                FilesHeadShow = "files.head" [Everyone, Ipfs, Master, Internal] Read:
                    Nothing => FilesHead, "{}";
                /// list the latest roots of the mutable file system
                FilesHistory = "files.history" [Everyone, Ipfs, Leader] Read:
                    Nothing => FilesRevisions, "{}";
                /// list a mutable directory
                FilesLs = "files.ls" [Everyone, Ipfs, Local] Read:
                    LsRequest => LsPage, FILE;
                /// create a mutable directory
                FilesMkdir = "files.mkdir" [Everyone, Ipfs, Local] Files:
                    FilesMkdirRequest => FilesChanged, FILE;
                /// move a mutable file or directory
                FilesMv = "files.mv" [Everyone, Ipfs, Local] Files:
                    FilesMvRequest => FilesChanged, FROM_TO;
                /// make the caller's mutable files private, or public
                FilesPrivate = "files.private" [Everyone, Ipfs, Local] Files @ Private:
                    FilesPrivateRequest => FilesChanged, r#"{"private":false}"#;
                /// replicate a small change of the mutable file system, and then commit it
                FilesPush = "files.push" [Everyone, Cluster, Leader, Internal] Files:
                    FilesPushRequest => FilesPushed, r#"{"commit":{"owner":"cluster","from":0,"root":"bafkreifzjut3te2nhyekklss27nh3k72ysco7y32koao5eei66wof36n5e","commit":1},"dag_size_bytes":4,"blocks":[]}"#;
                /// end the calling member's turn without a commit
                FilesRelease = "files.release" [Everyone, Cluster, Leader, Internal] Files:
                    Nothing => Nothing, "{}";
                /// replace mutable files that are lost with their newest remote copy, or with an empty directory
                FilesReset = "files.reset" [Everyone, Ipfs, Local] Files:
                    FilesResetRequest => FilesChanged, "{}";
                /// remove a mutable file or directory
                FilesRm = "files.rm" [Everyone, Ipfs, Local] Files:
                    FilesRmRequest => FilesChanged, FILE;
                /// claim a new root of the mutable file system until it is committed
                FilesStage = "files.stage" [Everyone, Cluster, Leader, Internal] Files:
                    FilesStageRequest => PinInfo, r#"{"owner":"cluster","root":"bafkreifzjut3te2nhyekklss27nh3k72ysco7y32koao5eei66wof36n5e","dag_size_bytes":4}"#;
                /// show the CID, type and size of a mutable path
                FilesStat = "files.stat" [Everyone, Ipfs, Local] Read:
                    FilesPathRequest => FileStat, FILE;
                /// set the modification time of a mutable file or directory
                FilesTouch = "files.touch" [Everyone, Ipfs, Local] Files:
                    FilesTouchRequest => FilesChanged, FILE;
                /// wait for the calling member's turn to commit
                FilesTurn = "files.turn" [Everyone, Cluster, Leader, Internal] Files:
                    Nothing => FilesTurnResult, "{}";
            }
            streamed {
                /// read a mutable file's bytes
                FilesRead = "files.read" [Everyone, Ipfs] Read: r#"{"path":"/docs/a.txt"}"#;
                /// write bytes to a mutable file
                FilesWrite = "files.write" [Everyone, Ipfs] Files: r#"{"path":"/a.txt","create":true,"bytes":"aGVsbG8="}"#;
            }
        }
    };
}

pub(super) use rows;
