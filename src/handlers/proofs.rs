//! Before this node lets go of what it has added, the holders show that they have it. It has the content, so hashes of
//! blocks chosen at random are enough; whoever can't make them is looked at by the leader, who decides.

use std::collections::BTreeSet;
use std::time::Duration;

use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::content::ipfs::prove;
use ipfs_kit_actors::ports::{Entropy, WorkLane, work};
use ipfs_kit_content::cid::{Cid as ContentCid, identity_data};
use ipfs_kit_content::links::links;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::{Cid, NodeId};
use ipfs_kit_core::limits::PROOF_BLOCKS_MAX;
use ipfs_kit_core::ops::{self, CopyChecked, Handles, PinCheckRequest, PinInfo};
use ipfs_kit_core::pin::direct;
use ipfs_kit_core::proto::{Request, Response};
use ipfs_kit_core::replicas::audit::Finding;
use ipfs_kit_store::blocks::BlockStore;

use crate::{Caller, Context, failure};

/// How long a holder may take to show what it has.
const PROOF_WITHIN: Duration = Duration::from_secs(5);

/// Longest way from a root to a block that is asked for.
const PATH_MAX: usize = 64;

/// What is asked of each holder of a pin, and the right answers.
struct Questions {
    nonce: [u8; 32],
    /// To each block the way from the root.
    paths: Vec<Vec<ContentCid>>,
    answers: Vec<Option<[u8; 32]>>,
}

impl Questions {
    /// A block that both sides lack is not proven.
    fn first_unproven(&self, proof: &[Option<[u8; 32]>]) -> Option<usize> {
        (0..self.answers.len())
            .find(|&at| proof.get(at) != Some(&self.answers[at]) || self.answers[at].is_none())
    }
}

/// Whether the holders of a pin have what they report.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Shown {
    /// All of them have.
    All,
    /// A holder gave no valid proof and the leader could not decide. The number is how many of the pin's durable
    /// replicas that concerns.
    NotAll(u16),
    /// The leader has found that a copy is not there, and the pin has changed.
    Untrue,
}

/// Has the holders of a pin whose content is here show that they have it.
pub(crate) async fn holders_show(ctx: &Context, pin: &PinInfo) -> Shown {
    let holders = Vec::from_iter(pin.durable_on().filter(|node| *node != ctx.cluster.node));
    if pin.split && pin.unavailable {
        return Shown::NotAll(pin.durable_copies());
    }
    if holders.is_empty() {
        return Shown::All;
    }
    let Some(questions) = questions(ctx, direct::scope(&pin.cid, pin.direct || pin.split)).await
    else {
        return Shown::NotAll(holders.len() as u16);
    };
    let asked = holders.iter().map(|node| ask_for_proof(ctx, *node, &questions));
    let mut doubted = Vec::new();
    for (node, answer) in holders.iter().zip(futures_util::future::join_all(asked).await) {
        let Some(proof) = answer else {
            doubted.push(*node);
            continue;
        };
        let Some(wrong) = questions.first_unproven(&proof) else { continue };
        let path = questions.paths[wrong].iter().map(Cid::from).collect();
        let check = PinCheckRequest { cid: pin.cid.clone(), node: *node, path };
        match ctx.ask::<ops::PinCheck>(check).await {
            Ok(CopyChecked { whole: Some(false), .. }) => return Shown::Untrue,
            // It came meanwhile, as after a fetch that the leader's look has overtaken.
            Ok(CopyChecked { whole: Some(true), .. }) => {}
            Ok(CopyChecked { whole: None, .. }) => doubted.push(*node),
            Err(reason) => {
                tracing::debug!(%node, ?reason, "nobody looks at a copy that seems missing");
                doubted.push(*node);
            }
        }
    }
    if doubted.is_empty() { Shown::All } else { Shown::NotAll(doubted.len() as u16) }
}

async fn questions(ctx: &Context, root: ContentCid) -> Option<Questions> {
    let (blocks, entropy) = (ctx.blocks.clone(), ctx.entropy.clone());
    let job = move || {
        let mut nonce = [0; 32];
        entropy.fill(&mut nonce);
        let paths = some_paths(&blocks, root, &*entropy);
        let ends = paths.iter().filter_map(|path| path.last().copied());
        let answers = prove(&blocks, &nonce, ends).ok()?;
        Some(Questions { nonce, paths, answers })
    };
    work(&*ctx.executor, WorkLane::Bulk, job).await.ok().flatten()
}

async fn ask_for_proof(
    ctx: &Context,
    node: NodeId,
    questions: &Questions,
) -> Option<Vec<Option<[u8; 32]>>> {
    let cluster = &ctx.cluster;
    let cids = questions.paths.iter().filter_map(|path| path.last()).map(Cid::from).collect();
    let request = cluster.members.with_token(node, Request::Prove { nonce: questions.nonce, cids });
    match cluster.rpc.call(node, &request, PROOF_WITHIN).await {
        Ok(Response::Proof(proof)) => Some(proof),
        Ok(_) => Some(Vec::new()),
        Err(reason) => {
            tracing::debug!(%node, %reason, "a holder has not shown what it has");
            None
        }
    }
}

impl Handles<ops::PinCheck, Caller> for Context {
    /// Looks at a copy for a member's user; the leader decides.
    async fn handle(
        &self,
        request: PinCheckRequest,
        caller: Caller,
    ) -> Result<CopyChecked, Failure> {
        let cluster = &self.cluster;
        let PinCheckRequest { cid, node, path } = request;
        if path.len() > PATH_MAX {
            return Err(failure(Code::Usage, format!("a path has at most {PATH_MAX} blocks")));
        }
        let unknown = CopyChecked { cid: cid.clone(), node, whole: None, lacks: None };
        let Some(granted) = cluster.auditor.reported(node, &cid) else { return Ok(unknown) };
        let Some(_place) = cluster.auditor.place_for(Some(caller.member)) else {
            return Err(failure(Code::Busy, "other replicas are being audited".into())
                .hint("try again in a moment"));
        };
        let finding = cluster.auditor.check(node, &cid, granted, &path).await;
        Ok(match finding {
            Finding::Whole => CopyChecked { whole: Some(true), ..unknown },
            Finding::Lacks(block) => {
                CopyChecked { whole: Some(false), lacks: Some(block), ..unknown }
            }
            Finding::Silent => unknown,
        })
    }
}

/// Whether the copies that a pin counts exist. A holder whose disk has just failed may still pass a sample.
pub(crate) async fn may_rely_on_holders(ctx: &Context, pin: &PinInfo) -> bool {
    let settled =
        Vec::from_iter(pin.durable_on().map(|node| ctx.cluster.auditor.has_reported_losses(node)));
    let away = ctx.away();
    !pin.unavailable
        && !pin.durable_on().any(|node| away.contains(&node))
        && holders_show(ctx, pin).await == Shown::All
        && !futures_util::future::join_all(settled).await.contains(&false)
}

/// Ways from a root to blocks chosen at random, as far as they are here; the first one is the root alone.
fn some_paths(
    blocks: &BlockStore,
    root: ContentCid,
    entropy: &dyn Entropy,
) -> Vec<Vec<ContentCid>> {
    let (mut paths, mut ends) = (vec![vec![root]], BTreeSet::from([root]));
    for _ in 1..PROOF_BLOCKS_MAX / 2 {
        let mut path = vec![root];
        while path.len() < PATH_MAX
            && let Some(next) = some_child(blocks, path[path.len() - 1], entropy)
        {
            path.push(next);
        }
        if ends.insert(path[path.len() - 1]) {
            paths.push(path);
        }
    }
    paths
}

fn some_child(blocks: &BlockStore, at: ContentCid, entropy: &dyn Entropy) -> Option<ContentCid> {
    let block = blocks.get(at).ok()??;
    let mut below = links(&at, &block).ok()?;
    below.retain(|cid| identity_data(cid).is_none() && blocks.has(cid));
    if below.is_empty() {
        return None;
    }
    let mut random = [0; 4];
    entropy.fill(&mut random);
    Some(below[u32::from_le_bytes(random) as usize % below.len()])
}
