//! On the leader: looks whether holders have the copies that they report.
//!
//! A look follows one path of the copy from its root to a leaf. The holder is asked for each block on it, and each one
//! is checked against its CID, so that nobody has to be believed and the leader needs to have nothing of the content.

use std::sync::Arc;
use std::time::Duration;

use ipfs_kit_content::cid::{Cid as ContentCid, verify};
use ipfs_kit_content::links::links;
use ipfs_kit_core::command::{MemberOp, Op};
use ipfs_kit_core::content::shares::Shares;
use ipfs_kit_core::id::{Cid, NodeId};
use ipfs_kit_core::member::Liveness;
use ipfs_kit_core::ops::{NodeUnassigned, UnassignedRequest};
use ipfs_kit_core::pin::{ReplicaReport, ReplicaState, SharedPin, direct};
use ipfs_kit_core::proto::{Request, Response};
use ipfs_kit_core::rebalance::rows::RebalanceStep;
use ipfs_kit_core::replicas::audit::{Audits, Finding};
use ipfs_kit_core::replicas::drain::leave_blocker;

use crate::cluster::coordination::{Coordination, Submit};
use crate::cluster::places::{self, Place};
use crate::cluster::rpc::Rpc;
use crate::consensus::ConsensusHandle;
use crate::ports::{Clock, Entropy, Executor, WorkLane, work};
use crate::shared::{Shared, SharedView};
use crate::supervision::ActorRef;

/// Between two looks of the leader's own accord.
pub const EVERY: Duration = Duration::from_secs(10);
/// How long a holder may take to give a block.
const BLOCK_WITHIN: Duration = Duration::from_secs(10);
/// How long the commit of what was found may take.
const COMMIT_WITHIN: Duration = Duration::from_secs(5);
/// Longest path that is followed; below it lie the folders of a tree that is deeper than most.
const PATH_MAX: usize = 64;

/// Looks that members may ask for at once.
const ASKED_FOR_MAX: u64 = 64;

/// Places for looks that members ask for.
pub(crate) fn asked_for() -> places::Kind {
    Shared::new(Shares::new(ASKED_FOR_MAX))
}

/// See the module; clones are handles to the same one.
#[derive(Clone)]
pub struct Auditor {
    /// This node: what it holds itself it need not ask for.
    pub node: NodeId,
    /// Its store.
    pub blocks: ipfs_kit_store::blocks::BlockStore,
    /// Reads that store.
    pub executor: Arc<dyn Executor>,
    /// The replicated state.
    pub consensus: ConsensusHandle,
    /// Commands go through it.
    pub coordination: ActorRef<Coordination>,
    /// Asks the holders.
    pub rpc: Rpc,
    /// Says how requests are encoded.
    pub view: SharedView,
    /// Says when something was found.
    pub clock: Arc<dyn Clock>,
    /// Chooses what is asked for, so that nobody can know it.
    pub entropy: Arc<dyn Entropy>,
    /// What was found.
    pub audits: Shared<Audits>,
    /// Places for looks that members ask for.
    pub(crate) asked_for: places::Kind,
}

impl Auditor {
    /// Whether what a member reports is believed without a look.
    pub fn trusts(&self, node: NodeId) -> bool {
        let now_ms = self.clock.wall_ms();
        self.audits.read(|audits| audits.trusts(now_ms, node))
    }

    /// A place for a look that a member asks for, if it has not its share already.
    pub fn place_for(&self, member: Option<NodeId>) -> Option<Place> {
        places::take(&self.asked_for, member.unwrap_or(self.node))
    }

    /// Looks at one copy of somebody's whose turn it is.
    pub async fn look_around(&self) {
        let random = self.random();
        let chosen = self.consensus.state.read(|state| {
            let is_there = |node: &NodeId| {
                let member = state.members().get(node);
                member.is_some_and(|member| member.liveness == Liveness::Alive)
            };
            let holders = state.members().keys().copied().filter(is_there);
            let holders =
                holders.filter(|node| *node != self.node && state.holding_count(*node) > 0);
            let node = self.audits.write(|audits| audits.next(holders))?;
            let pin = state.holding_at(node, random)?.read();
            let replica = pin.replicas.get(&node)?;
            (replica.state == ReplicaState::Pinned).then_some((node, pin.spec.cid, replica.granted))
        });
        if let Some((node, cid, granted)) = chosen {
            self.check(node, &cid, granted, &[]).await;
        }
    }

    /// Looks at a copy, along `path` as far as that leads below the root, and has it count as none if something is
    /// missing. What was found.
    pub async fn check(&self, node: NodeId, cid: &Cid, granted: u64, path: &[Cid]) -> Finding {
        let finding = self.look(node, cid, path).await;
        if node == self.node {
            // The store reports its own damage.
            return if finding == Finding::Whole { finding } else { Finding::Silent };
        }
        if finding != Finding::Whole && self.granted(node, cid) != Some(granted) {
            // It was released meanwhile, and the holder has let go of it as it should.
            return Finding::Silent;
        }
        let now_ms = self.clock.wall_ms();
        let fails = self.audits.write(|audits| audits.found(now_ms, node, cid, &finding));
        if fails {
            tracing::error!(%node, %cid, ?finding, "a member does not have what it says to hold");
            self.strike_out(node, cid, granted, &finding).await;
            if let Finding::Lacks(block) = &finding {
                self.have_it_looked_at(node, block).await;
            }
        }
        finding
    }

    /// Whether the holders that stay can be relied on, where an operation lets go of a copy. Each of them is looked at: it
    /// may have changed since the last look, and what is let go of may be the last copy.
    pub async fn can_spare(&self, op: &Op) -> bool {
        let (cid, remove) = match op {
            Op::Reassign { cid, remove, .. } => (cid, remove.as_slice()),
            Op::Rebalance(RebalanceStep::Complete(moving)) => {
                (&moving.cid, std::slice::from_ref(&moving.from))
            }
            Op::Remove { node } | Op::Member(MemberOp::RemoveRetired(node)) => {
                return self.may_remove(*node).await;
            }
            _ => return true,
        };
        let staying = self.consensus.state.read(|state| {
            let pin = state.pins().get(cid).map(SharedPin::read)?;
            let is_pinned = |node: &NodeId| {
                let replica = pin.replicas.get(node);
                replica.is_some_and(|replica| replica.state == ReplicaState::Pinned)
            };
            // Of copies on members that are gone or lost nothing is left to let go of.
            let is_there = |node: &&NodeId| {
                let member = state.members().get(*node);
                member.is_some_and(|member| member.liveness != Liveness::Lost)
                    || state.is_retired(**node)
            };
            let lets_go = remove.iter().filter(is_there).any(is_pinned);
            let stays =
                |node: &NodeId| !remove.contains(node) && is_there(&node) && is_pinned(node);
            lets_go.then(|| {
                let nodes = pin.replicas.keys().copied().filter(stays);
                nodes.map(|node| (node, pin.replicas[&node].granted)).collect::<Vec<_>>()
            })
        });
        self.are_whole(cid, staying.unwrap_or_default()).await
    }

    async fn are_whole(&self, cid: &Cid, replicas: Vec<(NodeId, u64)>) -> bool {
        for (node, granted) in replicas {
            if self.check(node, cid, granted, &[]).await != Finding::Whole
                || !self.has_reported_losses(node).await
            {
                return false;
            }
        }
        true
    }

    /// After a disk has failed, a holder needs a while to find its incomplete replicas, and one path may well be intact.
    pub async fn has_reported_losses(&self, node: NodeId) -> bool {
        if node == self.node {
            return !self.blocks.has_unchecked_loss();
        }
        let answer = self.rpc.call(node, &Request::Have { cids: Vec::new() }, BLOCK_WITHIN).await;
        matches!(answer, Ok(Response::Have(_)))
    }

    /// Whether every complete replica of a root on a member that is alive passes a look.
    pub async fn confirms(&self, cid: &Cid) -> bool {
        let holders = self.consensus.state.read(|state| {
            let pin = state.pins().get(cid)?.read();
            let is_alive = |node: &NodeId| {
                state.members().get(node).is_some_and(|it| it.liveness == Liveness::Alive)
            };
            Some(
                pin.pinned_on()
                    .filter(is_alive)
                    .map(|it| (it, pin.replicas[&it].granted))
                    .collect(),
            )
        });
        self.are_whole(cid, holders.unwrap_or_default()).await
    }

    /// Whether a leaving member confirms that nothing would be lost with it.
    async fn may_remove(&self, node: NodeId) -> bool {
        let request = UnassignedRequest { is_final: true };
        let answer =
            self.rpc.run::<NodeUnassigned>(&self.view, node, &request, COMMIT_WITHIN).await;
        let blocker = self.consensus.state.read(|state| leave_blocker(state, node, answer.ok()));
        blocker
            .inspect(|reason| tracing::warn!(%node, %reason, "a member cannot leave yet"))
            .is_none()
    }

    /// The assignment under which a member says that it has a copy.
    pub fn reported(&self, node: NodeId, cid: &Cid) -> Option<u64> {
        self.consensus.state.read(|state| {
            let pin = state.pins().get(cid).map(SharedPin::read)?;
            let replica = pin.replicas.get(&node)?;
            (replica.state == ReplicaState::Pinned).then_some(replica.granted)
        })
    }

    /// The assignment of a copy, whatever is known of it.
    fn granted(&self, node: NodeId, cid: &Cid) -> Option<u64> {
        self.consensus.state.read(|state| {
            let pin = state.pins().get(cid).map(SharedPin::read)?;
            pin.replicas.get(&node).map(|replica| replica.granted)
        })
    }

    async fn look(&self, node: NodeId, root: &Cid, path: &[Cid]) -> Finding {
        let pin = self.consensus.state.read(|state| state.pins().get(root).map(SharedPin::read));
        let is_direct = pin.is_some_and(|pin| direct::is_shallow(&pin.spec.metadata));
        let mut at = direct::scope(root, is_direct);
        let told = path.strip_prefix(std::slice::from_ref(root)).unwrap_or(path);
        let mut path = told.iter().map(Cid::to_cid).peekable();
        for _ in 0..PATH_MAX {
            if ipfs_kit_content::cid::identity_data(&at).is_some() {
                break;
            }
            let below = match self.block(node, &at).await {
                Ok(Some(block)) => links(&at, &block).unwrap_or_default(),
                Ok(None) => return Finding::Lacks(Cid::from(&at)),
                Err(()) => return Finding::Silent,
            };
            if below.is_empty() {
                break;
            }
            let told = path.next_if(|next| below.contains(next));
            at = told.unwrap_or_else(|| below[self.random() as usize % below.len()]);
        }
        Finding::Whole
    }

    /// A block as a member has it; `None` if it has not, or something else.
    async fn block(&self, node: NodeId, cid: &ContentCid) -> Result<Option<bytes::Bytes>, ()> {
        if node == self.node {
            let (blocks, cid) = (self.blocks.clone(), *cid);
            let read = move || blocks.get(cid).ok().flatten();
            return work(&*self.executor, WorkLane::Bulk, read).await.map_err(drop);
        }
        let request = Request::Blocks { cids: vec![Cid::from(cid)] };
        match self.rpc.call(node, &request, BLOCK_WITHIN).await {
            Ok(Response::Blocks(blocks)) => {
                let block = blocks.into_iter().next().flatten();
                Ok(block.filter(|block| verify(cid, block).is_ok()))
            }
            Ok(other) => {
                tracing::debug!(%node, ?other, "an odd answer to a look at a copy");
                Ok(None)
            }
            Err(reason) => {
                tracing::debug!(%node, %reason, "a look at a copy was not answered");
                Err(())
            }
        }
    }

    /// An honest holder whose disk has decayed, or was written to, does not know it. To show the block it has to read and
    /// hash it, and finds the damage itself.
    async fn have_it_looked_at(&self, node: NodeId, block: &Cid) {
        let request = Request::Prove { nonce: [0; 32], cids: vec![block.clone()] };
        if let Err(reason) = self.rpc.call(node, &request, BLOCK_WITHIN).await {
            tracing::debug!(%node, %reason, "a holder does not look at its damaged block");
        }
    }

    /// Commits that there is no copy, so that another holder is found.
    async fn strike_out(&self, node: NodeId, cid: &Cid, granted: u64, finding: &Finding) {
        let reason = match finding {
            Finding::Lacks(block) => format!("it reported a replica, but lacks {block}"),
            Finding::Whole | Finding::Silent => {
                "it reported a replica, but gave no proof".to_owned()
            }
        };
        let state = ReplicaState::failed(&reason);
        let items = vec![ReplicaReport { cid: cid.clone(), granted, state }];
        let submit = Submit::new(Op::Report { node, items }, COMMIT_WITHIN);
        match self.coordination.ask_within(submit, COMMIT_WITHIN * 2).await {
            Ok(Ok(_)) => {}
            Ok(Err(reason)) => tracing::warn!(%node, %cid, %reason, "a missing copy still counts"),
            Err(reason) => tracing::warn!(%node, %cid, %reason, "a missing copy still counts"),
        }
    }

    fn random(&self) -> u32 {
        let mut bytes = [0; 4];
        self.entropy.fill(&mut bytes);
        u32::from_le_bytes(bytes)
    }
}
