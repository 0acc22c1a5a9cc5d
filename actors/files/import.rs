//! Moving the files of a node that was standalone to `/imported/NODE`. Those of its users go beside them, unless
//! the cluster inherits the users.

use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::content::guard::Look;
use ipfs_kit_content::mfs::{PutOptions, Tree};
use ipfs_kit_core::claim::{Owner, RECOVERED, Source};
use ipfs_kit_core::command::Op;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::files::{self, Namespace};
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::ops::{self, FilesHead, PinAddRequest};
use ipfs_kit_core::records::{Record, TableId, Write};
use ipfs_kit_core::remote::marks;
use ipfs_kit_handlers::fetching::inspect_dag;
use ipfs_kit_handlers::here::keep_present;
use ipfs_kit_handlers::joining::{commit_former, former_accounts, former_rows};
use ipfs_kit_handlers::offers::offer_once;
use ipfs_kit_handlers::{Caller, Context, failure};

use crate::Files;
use crate::change::link_content;
use crate::leader::files_head;
use crate::read::find_file;
use crate::replicate::build_root;
use crate::tree::{awaits_private_root, parse_path, snapshot, workspace};
use crate::writer::commit_replicated;

/// Names that are tried, for nodes of the same name that joined earlier.
const NAMES_MAX: u32 = 100;

/// Links this node's own roots into its new namespace, and then forgets them. It can be repeated after any failure.
pub async fn bring_files(service: &Files) -> Result<(), Failure> {
    // A user who is still here may yet become one of the cluster, and keep its files.
    let users = former_accounts(&service.ctx, |own| own.users());
    let waiting: Vec<String> = users.iter().map(|user| files::key(Owner::User(user.id))).collect();
    let mut result = Ok(());
    for Record { key, .. } in former_rows(&service.ctx, TableId::FILES) {
        if !waiting.contains(&key) {
            result = result.and(bring_namespace(service, key).await);
        }
    }
    result
}

/// Makes the root that a user had on this node the first one that the user has in the cluster. It succeeds only
/// while this node leads, because `caller` has no token that another member could verify.
pub async fn pass_on_files(ctx: &Context, caller: Caller) -> Result<(), Failure> {
    let head = files_head(ctx, caller).await?;
    let Some(root) = former_files(ctx, &files::key(head.owner))?.root().cloned() else {
        return Ok(());
    };
    let is_moved = match head.namespace.root() {
        Some(current) => *current == root,
        None if is_incomplete(ctx, &root).await? => false,
        None => {
            let own = FilesHead {
                namespace: former_files(ctx, &files::key(head.owner))?,
                ..head.clone()
            };
            let snapshot = snapshot(ctx, own, caller).await?;
            let built = build_root(ctx, &snapshot, Vec::new()).await?;
            let (head, built) = (&head, &built);
            let send = |Caller { request, .. }| async move {
                let is_committed =
                    commit_replicated(ctx, head, built, Caller { request, ..caller }).await?;
                let changed = || failure(Code::Busy, "a user's mutable files have changed".into());
                is_committed.then_some(()).ok_or_else(changed)
            };
            offer_once(ctx, &offer_key(&files::key(head.owner), &root), send).await?;
            true
        }
    };
    if !is_moved {
        // These are left to `bring_files`.
        return Ok(());
    }
    forget(ctx, files::key(head.owner)).await
}

fn offer_key(namespace: &str, root: &Cid) -> String {
    format!("files/{namespace}/{root}")
}

fn former_files(ctx: &Context, key: &str) -> Result<Namespace, Failure> {
    let read = ctx.former_state(|state| files::read_namespace(state.records(), key)).transpose();
    read.map(Option::unwrap_or_default).map_err(|error| {
        failure(Code::Corrupt, format!("the root of the mutable files cannot be decoded: {error}"))
    })
}

async fn forget(ctx: &Context, key: String) -> Result<(), Failure> {
    commit_former(
        ctx,
        vec![Op::WriteRecords {
            table: TableId::FILES,
            writes: vec![Write { key, value: None, expected: None }],
        }],
    )
    .await
}

async fn bring_namespace(service: &Files, key: String) -> Result<(), Failure> {
    let namespace = former_files(&service.ctx, &key)?;
    let Some(root) = namespace.root().cloned() else { return Ok(()) };
    let (ctx, item) = (&*service.ctx, offer_key(&key, &root));
    if key == files::key(Owner::Cluster) && awaits_private_root(ctx, Owner::Cluster) {
        // As the first root of the new cluster, it keeps later writes private too.
        pass_on_files(ctx, ctx.local_caller()).await?;
        if former_files(ctx, &key)?.root().is_none() {
            return Ok(());
        }
    }
    if root.is_private() || is_incomplete(ctx, &root).await? {
        keep_present(ctx, vec![(root.clone(), false)]).await?;
        offer_once(ctx, &item, |caller| pin_recovered(ctx, root, caller)).await?;
    } else {
        let workspace = workspace(
            &service.ctx,
            Vec::new(),
            service.ctx.local_caller().farthest(),
            Default::default(),
        );
        let stat = workspace.run(root.to_cid(), |root, local| Tree::stat_cid(*root, local)).await?;
        if stat.1?.links > 0 {
            offer_once(ctx, &item, |caller| link_imported(service, root, &key, caller)).await?;
        }
    }
    forget(&service.ctx, key).await
}

async fn is_incomplete(ctx: &Context, root: &Cid) -> Result<bool, Failure> {
    match (inspect_dag(ctx, root).await?, ctx.blocks.dir_failure()) {
        (Look::Absent(_), Some(cause)) => Err(failure(
            Code::Unavailable,
            format!("the files wait for a disk that has failed: {cause}"),
        )),
        (look, _) => Ok(matches!(look, Look::Absent(_))),
    }
}

/// A tree that is private or lacks a block cannot be linked. A pin keeps what there is of it.
async fn pin_recovered(ctx: &Context, root: Cid, caller: Caller) -> Result<(), Failure> {
    // Without an origin, which would promise the whole tree.
    let mut pin = PinAddRequest {
        name: RECOVERED.into(),
        source: Source::Recovered,
        ..PinAddRequest::of(root)
    };
    // Its owner may have declined the default remote.
    marks::toggle(&mut pin.metadata, marks::NO_REMOTE, true);
    let root = ctx.ask_for::<ops::PinAdd>(pin, caller).await?.cid.public();
    tracing::warn!(%root, "mutable files from before this node joined are private or lack a block; pinned as {RECOVERED}");
    Ok(())
}

async fn link_imported(
    service: &Files,
    root: Cid,
    key: &str,
    caller: Caller,
) -> Result<(), Failure> {
    let node = service.ctx.spec.read(|spec| spec.name.clone());
    let name = if key == files::key(Owner::Cluster) { node } else { format!("{node}-{key}") };
    for number in 1..=NAMES_MAX {
        let suffix = if number == 1 { String::new() } else { format!("-{number}") };
        let path = parse_path(&format!("/imported/{name}{suffix}"))?;
        let found = find_file(&service.ctx, path.clone(), caller).await.map(|found| found.stat.cid);
        match found {
            Ok(cid) if cid == root.to_cid() => return Ok(()),
            Ok(_) => {}
            Err(error) if error.code == Code::NotFound => {
                let options = PutOptions { parents: true, ..PutOptions::default() };
                return link_content(service, root, path, options, None, caller).await.map(drop);
            }
            Err(error) => return Err(error),
        }
    }
    Err(failure(Code::Destination, format!("/imported/{name} already exists"))
        .hint("move it elsewhere with `files.mv`"))
}
