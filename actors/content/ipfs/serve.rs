//! Serving: what is here, for other members.

use actix::{Handler, Message};
use bytes::Bytes;
use ipfs_kit_content::cid::{Cid, Codec, identity_data};
use ipfs_kit_content::limits::MAX_RESOLVE_DEPTH;
use ipfs_kit_content::private;
use ipfs_kit_content::read::PathWalk;
use ipfs_kit_core::limits;
use ipfs_kit_core::proto::{Response, proof_of};
use ipfs_kit_store::blocks::{BlockStore, GetError};

use super::IpfsActor;
use crate::content::members::DagPath;
use crate::ports::{WorkLane, work};
use crate::supervision::{Answer, Ctx};

/// A member asks for blocks.
#[derive(Message, Debug, Clone)]
#[rtype(result = "Response")]
pub struct ServeBlocks {
    /// Which.
    pub cids: Vec<ipfs_kit_core::id::Cid>,
    /// For a single block: the blocks after it on this path are sent too.
    pub path: Option<DagPath>,
    /// Only a single block may exceed it.
    pub bytes_max: usize,
}

/// A member asks which blocks are here.
#[derive(Message, Debug, Clone)]
#[rtype(result = "Response")]
pub struct ServeHave {
    /// Which.
    pub cids: Vec<ipfs_kit_core::id::Cid>,
}

/// A member wants to see that blocks are here.
#[derive(Message, Debug, Clone)]
#[rtype(result = "Response")]
pub struct ServeProof {
    /// What keys the hashes.
    pub nonce: [u8; 32],
    /// Which.
    pub cids: Vec<ipfs_kit_core::id::Cid>,
}

impl Handler<ServeBlocks> for IpfsActor {
    type Result = Answer<Response>;

    fn handle(&mut self, ask: ServeBlocks, _: &mut Ctx<Self>) -> Self::Result {
        let (blocks, executor) = (self.deps.blocks.clone(), self.deps.executor.clone());
        Answer::later("serve-blocks", async move {
            if ask.cids.len() > limits::BLOCKS_PER_REQUEST_MAX
                || ask.path.as_ref().is_some_and(|it| it.1.len() > MAX_RESOLVE_DEPTH)
            {
                return Response::Refused { reason: "too many blocks at once".into() };
            }
            let job = move || {
                let Some(path) = ask.path else {
                    return collect(&blocks, &ask.cids, ask.bytes_max).map(Response::Blocks);
                };
                let mut cids = ask.cids;
                let rest =
                    blocks_of_path(&blocks, &path).into_iter().skip_while(|it| !cids.contains(it));
                cids.extend(Vec::from_iter(rest.skip(1).take(limits::BLOCKS_PER_REQUEST_MAX - 1)));
                let found = collect(&blocks, &cids, ask.bytes_max)?.into_iter().map_while(|it| it);
                Ok(Response::Path(cids.into_iter().zip(found).collect()))
            };
            match work(&*executor, WorkLane::Bulk, job).await {
                Ok(Ok(found)) => found,
                Ok(Err(reason)) => Response::Unavailable { reason },
                Err(error) => Response::Unavailable { reason: error.to_string() },
            }
        })
    }
}

impl Handler<ServeProof> for IpfsActor {
    type Result = Answer<Response>;

    fn handle(&mut self, ask: ServeProof, _: &mut Ctx<Self>) -> Self::Result {
        let (blocks, executor) = (self.deps.blocks.clone(), self.deps.executor.clone());
        Answer::later("prove", async move {
            if ask.cids.len() > limits::PROOF_BLOCKS_MAX {
                return Response::Refused { reason: "too many blocks at once".into() };
            }
            let job = move || prove(&blocks, &ask.nonce, ask.cids.iter().map(|cid| cid.to_cid()));
            match work(&*executor, WorkLane::Bulk, job).await {
                Ok(Ok(proof)) => Response::Proof(proof),
                Ok(Err(reason)) => Response::Unavailable { reason },
                Err(error) => Response::Unavailable { reason: error.to_string() },
            }
        })
    }
}

/// What shows that blocks are here, in their order.
pub fn prove(
    blocks: &BlockStore,
    nonce: &[u8; 32],
    cids: impl Iterator<Item = Cid>,
) -> Result<Vec<Option<[u8; 32]>>, String> {
    let proof = cids.map(|cid| match blocks.get(cid) {
        Ok(block) => Ok(block.map(|block| proof_of(nonce, &block))),
        Err(error @ GetError::Corrupt { .. }) => {
            tracing::error!(%error, "a stored block has decayed");
            Ok(None)
        }
        Err(GetError::Disk(error)) => Err(error.to_string()),
    });
    proof.collect()
}

/// As far as it can be followed here. The receiver follows it too, and reports what is wrong with it.
fn blocks_of_path(blocks: &BlockStore, (root, names): &DagPath) -> Vec<ipfs_kit_core::id::Cid> {
    let (mut walk, mut cids) = (PathWalk::new(root.public().to_cid(), names), Vec::new());
    let mut read_bytes = 0;
    loop {
        let cid = private::key(root.audience(), &walk.needed());
        let block = identity_data(&cid).or_else(|| {
            cids.push(cid.into());
            (Codec::of(&cid) != Some(Codec::Raw)).then(|| blocks.get_unverified(cid).ok())??
        });
        read_bytes += block.as_ref().map_or(0, Bytes::len);
        if read_bytes > 2 * limits::BLOCKS_ANSWER_BYTES_MAX
            || !block.is_some_and(|block| matches!(walk.visit(block), Ok(None)))
        {
            return cids;
        }
    }
}

/// Blocks in the order asked, until the answer is full; the rest is asked again.
fn collect(
    blocks: &BlockStore,
    cids: &[ipfs_kit_core::id::Cid],
    bytes_max: usize,
) -> Result<Vec<Option<Bytes>>, String> {
    let mut found = Vec::new();
    let mut size = 0;
    for cid in cids {
        let cid = cid.to_cid();
        // Looked up first: reading what has no room would cost as much as sending it.
        let len_bytes = blocks.size(cid).unwrap_or(0) as usize;
        if size + len_bytes > bytes_max && !found.is_empty() {
            break;
        }
        // Whoever asks checks it against its CID, as everything that comes from others.
        let block = match blocks.get_unverified(cid) {
            Ok(block) => block,
            Err(error @ GetError::Corrupt { .. }) => {
                tracing::error!(%error, "a stored block has decayed");
                None
            }
            Err(GetError::Disk(error)) => return Err(error.to_string()),
        };
        size += block.as_ref().map_or(0, Bytes::len);
        found.push(block);
    }
    Ok(found)
}

impl Handler<ServeHave> for IpfsActor {
    type Result = Answer<Response>;

    fn handle(&mut self, ask: ServeHave, _: &mut Ctx<Self>) -> Self::Result {
        let (blocks, executor) = (self.deps.blocks.clone(), self.deps.executor.clone());
        Answer::later("have", async move {
            if ask.cids.len() > limits::BLOCKS_PER_REQUEST_MAX {
                return Response::Refused { reason: "too many blocks at once".into() };
            }
            // The leader asks so before it releases another member's replica.
            if ask.cids.is_empty() && blocks.has_unchecked_loss() {
                return Response::Unavailable { reason: "its replicas are being checked".into() };
            }
            let job = move || ask.cids.iter().map(|cid| blocks.has(cid.to_cid())).collect();
            match work(&*executor, WorkLane::Bulk, job).await {
                Ok(has) => Response::Have(has),
                Err(error) => Response::Unavailable { reason: error.to_string() },
            }
        })
    }
}
