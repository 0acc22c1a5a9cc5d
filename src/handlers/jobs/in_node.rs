//! Work that needs the node itself, and no process of its own.

use futures_util::TryStreamExt;
use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::tasks::runner::Job;
use ipfs_kit_core::claim::Owner;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::ops::{
    self, CidRequest, PathRequest, PinAddRequest, PinRmRequest, PinStatusKind, PinWaitRequest,
};
use ipfs_kit_core::task::job::JobFailure;
use ipfs_kit_core::task::spec::{Kind, TaskSpec};

use crate::cars::export_car;
use crate::content::content_stat;
use crate::here::protect_root;
use crate::jobs::inputs::{OwnInput, inputs};
use crate::jobs::{Output, classed, job_caller, stopped};
use crate::paths::split_path;
use crate::pins::pin_wait;
use crate::small_files::OneFile;
use crate::{Caller, Context, failure};

/// Runs `pin`, `unpin`, `retrieve` or `analyze dag` on each input.
pub(crate) async fn run_in_node(
    ctx: &Context,
    job: &Job,
    own: Option<OwnInput>,
) -> Result<Output, JobFailure> {
    let kind = job.work.spec.step(job.work.lease.item.number).kind;
    let (mut shapes, caller) = (String::new(), job_caller(ctx, &job.work));
    for (name, path) in inputs(ctx, job, own.as_ref()).await? {
        let cid = cid_at(ctx, path, caller).await.map_err(classed)?;
        if !job.control.may_run() {
            return Err(stopped());
        }
        let done = match kind {
            Kind::Pin => pin_input(ctx, cid, &job.work.spec).await,
            Kind::Unpin => unpin_input(ctx, cid, job).await,
            Kind::Retrieve => export_car(ctx, cid, caller).await.map_ok(drop).try_collect().await,
            _ => ctx.ask_for::<ops::DagStat>(CidRequest { cid }, caller).await.map(|dag| {
                let (cid, blocks, bytes) = (dag.cid.public(), dag.blocks, dag.size_bytes);
                let line = serde_json::json!({ "path": name, "cid": cid, "blocks": blocks, "block_bytes": bytes });
                shapes += &format!("{line}\n");
            }),
        };
        done.map_err(classed)?;
    }
    let file = OneFile { name: "dag.jsonl", bytes: shapes.into() };
    Ok(if file.bytes.is_empty() { None } else { Some(Box::new(file)) })
}

/// It is an internal CID if the path begins with one of the job's own audience.
async fn cid_at(ctx: &Context, path: String, caller: Caller) -> Result<Cid, Failure> {
    let (root, rest) = split_path(&path)?;
    let audience = root.audience().filter(|it| Some(*it) == caller.audience());
    if rest.is_empty() {
        return Ok(root.for_audience(audience));
    }
    let found = content_stat(ctx, PathRequest { path: path.clone() }, caller).await?.cid;
    found
        .map(|cid| cid.for_audience(audience))
        .ok_or_else(|| failure(Code::Content, format!("{path} has no valid CID")))
}

async fn pin_input(ctx: &Context, cid: Cid, spec: &TaskSpec) -> Result<(), Failure> {
    let (name, copies) = (spec.name.clone(), spec.results.replicas);
    let request = PinAddRequest {
        name,
        replicas_min: copies,
        replicas_max: copies,
        ..PinAddRequest::of(cid)
    };
    protect_root(ctx, request.cid.to_cid()).await?;
    let mut pin = ctx.ask::<ops::PinAdd>(request).await?;
    loop {
        let (copies, needed) = match pin.claim(Owner::Cluster, &spec.name) {
            Some(claim) => (claim.copies, claim.replicas_min),
            None => (pin.durable_copies(), pin.replicas_min),
        };
        if copies >= needed {
            return Ok(());
        }
        if pin.status == PinStatusKind::Failed {
            let message = format!("{} is pinned, but has {copies} of {needed} replicas", pin.cid);
            return Err(failure(Code::Replication, message));
        }
        let changed = pin_wait(ctx, PinWaitRequest::after(&pin), ctx.local_caller()).await;
        pin = changed.map_err(|error| error.after_commit(&pin.cid))?;
    }
}

async fn unpin_input(ctx: &Context, cid: Cid, job: &Job) -> Result<(), Failure> {
    let request = PinRmRequest { name: Some(job.work.spec.name.clone()), ..PinRmRequest::of(cid) };
    let is_absent =
        |failure: &Failure| failure.code == Code::NotFound || failure.code == Code::NotPermitted;
    match ctx.ask::<ops::PinRm>(request).await {
        // An earlier attempt may have ended the claim.
        Err(absent) if is_absent(&absent) && job.work.attempt > 1 => {
            job.control.print(format!("{}\n", absent.message).as_bytes());
            Ok(())
        }
        Err(absent) if is_absent(&absent) => Err(failure(Code::Usage, absent.message)),
        other => other.map(drop),
    }
}
