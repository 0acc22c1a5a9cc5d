//! Replaces the root of a namespace that is lost. Every other change has to read the root first.

use std::sync::Arc;

use ipfs_kit_actors::api::Failure;
use ipfs_kit_core::claim::Owner;
use ipfs_kit_core::cluster::follow::View;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::files;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::ops::{
    self, CidRequest, FilesChanged, FilesResetRequest, Handles, LayoutState, Nothing,
    PinAddRequest, RemoteCopyState, ReplicaInfo,
};
use ipfs_kit_core::pin::ReplicaState;
use ipfs_kit_core::remote::files::Progress;
use ipfs_kit_core::remote::objects::Marker;
use ipfs_kit_core::remote::rows;
use ipfs_kit_handlers::content::content_stat;
use ipfs_kit_handlers::private::stays_private;
use ipfs_kit_handlers::reach::has_failed_disk;
use ipfs_kit_handlers::{Caller, Context, failure};

use crate::Files;
use crate::edit::Edit;
use crate::writer::edit_files;

/// How much of a root a member, which may be down, or a remote has.
#[derive(PartialEq, Eq)]
enum Remains {
    All,
    Part,
    Nothing,
}

impl Handles<ops::FilesReset, Caller> for Files {
    async fn handle(
        &self,
        request: FilesResetRequest,
        caller: Caller,
    ) -> Result<FilesChanged, Failure> {
        let head = self.ctx.ask_for::<ops::FilesHeadShow>(Nothing {}, caller).await?;
        let not_lost = || {
            failure(Code::Conflict, "the mutable files are not lost".into())
                .hint("`files.rm` removes files; if their holders are permanently gone, run `node.rm` first")
        };
        let (lost, copied) =
            (head.namespace.root().ok_or_else(not_lost)?, copied_roots(&self.ctx, head.owner));
        let mut newest = None;
        for root in [lost].into_iter().chain(copied.iter().rev().map(|it| &it.root)) {
            match remains_of(&self.ctx, root, request.force).await? {
                Remains::All if root == lost => return Err(not_lost()),
                Remains::All if root.is_private() && !lost.is_private() => {
                    return Err(stays_private(root));
                }
                Remains::All => {
                    let request = PinAddRequest::of(root.for_audience(lost.audience()));
                    self.ctx.holders.fetch(&self.ctx, &request, Owner::Files).await?;
                    newest = Some(Box::new(root.public().to_cid()));
                    break;
                }
                Remains::Part if !request.force => {
                    let message = format!("some of the files in {root} may still be readable");
                    return Err(failure(Code::Conflict, message).hint(
                        "pin or download those that you need, then reset with the force option",
                    ));
                }
                Remains::Part | Remains::Nothing => {}
            }
        }
        edit_files(
            self,
            Arc::new(Edit::Reset(Box::new(lost.public().to_cid()), newest)),
            None,
            caller,
        )
        .await
    }
}

async fn remains_of(ctx: &Context, root: &Cid, force: bool) -> Result<Remains, Failure> {
    let request = CidRequest { cid: root.clone() };
    let pin = ctx.ask::<ops::PinStatus>(request).await?;

    let has_copy = |state| pin.remotes.iter().any(|copy| copy.state == state);
    let is_held = |it: &ReplicaInfo| it.state == ReplicaState::Pinned && it.liveness.is_some();
    if !pin.split && pin.replicas.iter().any(is_held)
        || pin.layouts.iter().any(|it| it.state == LayoutState::Complete && it.lost_parts == 0)
        || has_copy(RemoteCopyState::Stored)
    {
        return Ok(Remains::All);
    }
    if force
        || has_copy(RemoteCopyState::Damaged)
        || pin.layouts.iter().any(|it| it.lost_parts < it.parts)
    {
        return Ok(Remains::Part);
    }
    let is_awaited = |view: &View| view.restored().is_some_and(|it| !it.awaited.is_empty());
    if ctx.view().read(is_awaited) {
        return Err(failure(
            Code::Unavailable,
            "former workers that have not rejoined may have the files".into(),
        )
        .hint("rejoin them first; if they are permanently gone, reset with the force option"));
    }
    if has_failed_disk(ctx).await? {
        return Err(failure(Code::Unavailable, "a disk that has failed may have the files".into())
            .hint(
                "`status` names it; bring it back, or if it is lost, reset with the force option",
            ));
    }
    // A replica with a corrupt block still has the others.
    match content_stat(ctx, ops::PathRequest { path: root.to_string() }, ctx.local_caller()).await {
        Err(error) if error.code == Code::NotFound => Ok(Remains::Nothing),
        Err(error) if error.code == Code::Unavailable => {
            let first = error.hint.as_deref().unwrap_or("try again");
            let hint =
                format!("{first}; if the files are permanently lost, reset with the force option");
            Err(error.hint(hint))
        }
        found => found.map(|_| Remains::Part),
    }
}

/// The roots of a namespace that are kept for remotes, oldest first.
fn copied_roots(ctx: &Context, owner: Owner) -> Vec<Marker> {
    let (mut markers, key) = (Vec::new(), files::key(owner));
    ctx.view().read(|view| {
        for remote in rows::in_records(view.records()) {
            markers.extend(Progress::read(view.records(), &remote.prefix, &key).markers().cloned());
        }
    });
    markers.sort();
    markers
}
