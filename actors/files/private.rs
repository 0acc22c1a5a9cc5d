//! Makes a namespace private or public. That commits the same tree under another root, with blocks of its own.

use ipfs_kit_actors::api::Failure;
use ipfs_kit_content::mfs::Tree;
use ipfs_kit_core::claim::Owner;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::ops::{self, FilesChanged, FilesPrivateRequest, Handles, PinAddRequest};
use ipfs_kit_handlers::private::copying::publish;
use ipfs_kit_handlers::private::writing;
use ipfs_kit_handlers::{Caller, failure};

use crate::Files;
use crate::replicate::{Built, replicate_root};
use crate::tree::{guard_root, latest_files};
use crate::writer::commit_replicated;

/// Each later attempt copies only what has changed during the one before.
const ATTEMPTS: u32 = 8;

impl Handles<ops::FilesPrivate, Caller> for Files {
    async fn handle(
        &self,
        request: FilesPrivateRequest,
        caller: Caller,
    ) -> Result<FilesChanged, Failure> {
        let (ctx, caller) = (&*self.ctx, caller.anew());
        let audience = writing(ctx, caller, Some(request.private)).await?.audience();
        for _ in 0..ATTEMPTS {
            let snapshot = latest_files(ctx, caller).await?;
            let (old, head) = (Cid::from(snapshot.root.root()), &snapshot.head);
            let (root, revision) = (old.for_audience(audience), head.namespace.revision());
            if head.namespace.root() == Some(&root) {
                return Ok(FilesChanged { root, revision });
            }
            let guard = guard_root(ctx, head, root.to_cid());
            // Holders copy public blocks into a private pin by themselves, but never the reverse.
            let _published = match audience {
                None => Some(publish(ctx, &old, false, caller).await?),
                Some(_) => None,
            };
            let fetched =
                ctx.holders.fetch(ctx, &PinAddRequest::of(root.clone()), Owner::Files).await?;
            let stat = snapshot
                .workspace
                .run(old.public().to_cid(), |root, local| Tree::stat_cid(*root, local));
            let built =
                Built::of(fetched.unwrap_or_else(|| guard.whole()), stat.await?.1?.dag_size_bytes);
            replicate_root(ctx, head.owner, &built, caller).await?;
            if commit_replicated(ctx, head, &built, caller).await? {
                return Ok(FilesChanged { root, revision: revision + 1 });
            }
        }
        Err(failure(Code::Busy, "the mutable files kept changing".into())
            .hint("nothing was changed; try again with fewer writers"))
    }
}
