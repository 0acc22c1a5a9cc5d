//! Moving the files of a node that was standalone to `/imported/NODE`. Those of its users go beside them, unless
//! the cluster inherits the users.

use ipfs_kit_actors::api::Failure;
use ipfs_kit_content::mfs::{PutOptions, Tree};
use ipfs_kit_core::claim::Owner;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::files;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::ops::FilesHead;
use ipfs_kit_core::records::{TableId, Write};

use super::tree::parse_path;
use crate::{Caller, Operations, failure};

/// Names that are tried, for nodes of the same name that joined earlier.
const NAMES_MAX: u32 = 100;

impl Operations {
    /// Links this node's own roots into its new namespace, and then forgets them. It can be repeated after any failure.
    pub(crate) async fn bring_files(&self) -> Result<(), Failure> {
        // A user who is still here may yet become one of the cluster, and keep its files.
        let users = self.own_accounts(|own| own.users());
        let waiting: Vec<String> =
            users.iter().map(|user| files::key(Owner::User(user.id))).collect();
        for key in self.parts.records.keys(TableId::FILES) {
            if !waiting.contains(&key) {
                self.bring_namespace(key).await?;
            }
        }
        Ok(())
    }

    /// Makes the root that a user had on this node the first one that the user has in the cluster. It succeeds only
    /// while this node leads, because `caller` has no token that another member could verify.
    pub(crate) async fn pass_on_files(&self, caller: Caller) -> Result<(), Failure> {
        let head = self.files_head(caller).await?;
        let Some(root) = self.own_files(head.owner)?.root().cloned() else { return Ok(()) };
        let is_moved = match head.namespace.root() {
            Some(current) => *current == root,
            None => {
                let own = FilesHead { namespace: self.own_files(head.owner)?, ..head.clone() };
                let snapshot = self.snapshot(own).await?;
                let built = self.build_root(&snapshot, Vec::new()).await?;
                self.commit_replicated(&head, &built, caller).await?
            }
        };
        if !is_moved {
            // The user has other files by now, so these go to `/imported`.
            return Ok(());
        }
        let removal = Write { key: files::key(head.owner), value: None, expected: None };
        self.write_own_records(TableId::FILES, vec![removal]).await
    }

    async fn bring_namespace(&self, key: String) -> Result<(), Failure> {
        let namespace = self.parts.records.files(&key);
        let namespace = namespace.map_err(|reason| failure(Code::Corrupt, reason))?;
        let Some(root) = namespace.root().cloned() else { return Ok(()) };
        let workspace = self.workspace(Vec::new());
        let stat = workspace.run(root.to_cid(), |root, local| Tree::stat_cid(*root, local)).await?;
        if stat.1?.links > 0 {
            self.link_imported(root, &key).await?;
        }
        let removal = Write { key, value: None, expected: None };
        self.write_own_records(TableId::FILES, vec![removal]).await
    }

    async fn link_imported(&self, root: Cid, key: &str) -> Result<(), Failure> {
        let (node, caller) = (self.parts.spec.read(|spec| spec.name.clone()), self.local_caller());
        let name = if key == files::key(Owner::Cluster) { node } else { format!("{node}-{key}") };
        for number in 1..=NAMES_MAX {
            let suffix = if number == 1 { String::new() } else { format!("-{number}") };
            let path = parse_path(&format!("/imported/{name}{suffix}"))?;
            let found = self.find_file(path.clone(), caller).await.map(|found| found.stat.cid);
            match found {
                Ok(cid) if cid == root.to_cid() => return Ok(()),
                Ok(_) => {}
                Err(error) if error.code == Code::NotFound => {
                    let options = PutOptions { parents: true, ..PutOptions::default() };
                    return self.link_content(root, path, options, None, caller).await.map(drop);
                }
                Err(error) => return Err(error),
            }
        }
        Err(failure(Code::Destination, format!("/imported/{name} already exists"))
            .hint("move it elsewhere with `files.mv`"))
    }
}
