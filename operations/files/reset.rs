//! Replaces the root of a namespace that is lost. Every other change has to read the root first.

use std::sync::Arc;

use ipfs_kit_actors::api::Failure;
use ipfs_kit_core::claim::Owner;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::files;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::ops::{self, CidRequest, FilesChanged, Handles, Nothing, RemoteCopyState};
use ipfs_kit_core::pin::ReplicaState;
use ipfs_kit_core::remote::files::Progress;
use ipfs_kit_core::remote::objects::Marker;
use ipfs_kit_core::remote::rows;

use super::edit::Edit;
use crate::{Caller, Operations, failure};

impl Handles<ops::FilesReset, Caller> for Operations {
    async fn handle(&self, _: Nothing, caller: Caller) -> Result<FilesChanged, Failure> {
        let head = self.ask_for::<ops::FilesHeadShow>(Nothing {}, caller).await?;
        let lost = match head.namespace.root() {
            Some(root) if !self.is_root_kept(root).await? => Box::new(root.to_cid()),
            _ => {
                let hint = "`files.rm` removes files; if their holders are permanently gone, run `node.rm` first";
                return Err(
                    failure(Code::Conflict, "the mutable files are not lost".into()).hint(hint)
                );
            }
        };
        let mut newest = None;
        for marker in self.copied_roots(head.owner) {
            if self.is_root_kept(&marker.root).await? {
                newest = Some(Box::new(marker.root.to_cid()));
            }
        }
        self.edit_files(Arc::new(Edit::Reset(lost, newest)), None, caller).await
    }
}

impl Operations {
    /// Whether a member, which may be down, or a remote has all of a root.
    async fn is_root_kept(&self, root: &Cid) -> Result<bool, Failure> {
        let request = CidRequest { cid: root.clone() };
        if self.parts.cluster.is_none() {
            return match self.ask::<ops::DagStat>(request).await {
                Err(error) if error.code == Code::NotFound || error.code == Code::Corrupt => {
                    Ok(false)
                }
                result => result.map(|_| true),
            };
        }
        let pin = self.ask::<ops::PinStatus>(request).await?;
        Ok(pin.replicas.iter().any(|it| it.state == ReplicaState::Pinned && it.liveness.is_some())
            || pin.remotes.iter().any(|copy| copy.state == RemoteCopyState::Stored))
    }

    /// The roots of a namespace that are kept for remotes, oldest first.
    fn copied_roots(&self, owner: Owner) -> Vec<Marker> {
        let (mut markers, key) = (Vec::new(), files::key(owner));
        if let Some(view) = self.parts.view() {
            view.read(|view| {
                for remote in rows::in_records(view.records()) {
                    markers.extend(
                        Progress::read(view.records(), &remote.prefix, &key).markers().cloned(),
                    );
                }
            });
        }
        markers.sort();
        markers
    }
}
