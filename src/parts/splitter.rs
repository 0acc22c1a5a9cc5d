//! Cuts a DAG into groups of leaves, and parts for everything that is needed to find and rebuild them.

use ipfs_kit_content::cid::{Block, Cid, Codec, VerifyError, identity_data, verifiable};
use ipfs_kit_content::limits::MAX_BLOCK_LEN_BYTES;
use ipfs_kit_content::links::links;
use ipfs_kit_content::private::Audience;

use crate::group_writer::GroupWriter;
use crate::{Code, Error, Group};

/// What a [`Splitter`] has completed. A group comes after all of its new blocks.
#[derive(Debug)]
pub enum Output {
    /// A new block to store: parity, or a part's list.
    Block(Block),
    /// Blocks without links.
    Leaves(Group),
    /// A single part, with blocks that have links and with the lists of [`Output::Leaves`]. It needs enough replicas to
    /// survive as many failures as they do.
    Nodes(Group),
}

/// Its memory is limited by one group's lists and about one block for each shard, whatever the size of the DAG.
pub struct Splitter {
    audience: Option<Audience>,
    leaves: GroupWriter,
    nodes: GroupWriter,
}

impl Splitter {
    /// A part has `part_bytes` on average, but no more than 1 GiB or 6,144 blocks.
    pub fn new(code: Code, audience: Option<Audience>, part_bytes: u64) -> Self {
        let mut nodes = GroupWriter::new(Code::NONE, audience, part_bytes);
        nodes.has_nodes = true;
        Self { audience, leaves: GroupWriter::new(code, audience, part_bytes), nodes }
    }

    /// Lets the parts of leaves grow with the content, whose size need not be known.
    #[must_use]
    pub fn growing_to(mut self, part_bytes_max: u64) -> Self {
        self.leaves.part_bytes_max = part_bytes_max;
        self
    }

    /// Takes the next verified block. Equal runs of blocks give equal groups, so the order must be reproducible.
    pub fn push(&mut self, block: &Block) -> Result<Vec<Output>, Error> {
        let (mut out, len_bytes) = (Vec::new(), block.data.len());
        if identity_data(&block.cid).is_some() {
            return Ok(out);
        }
        verifiable(&block.cid)?;
        // Parity reveals the blocks that it is computed from.
        if Audience::of(&block.cid) != self.audience {
            return Err(Error::Audience(Box::new(block.cid)));
        }
        if len_bytes > MAX_BLOCK_LEN_BYTES {
            return Err(VerifyError::TooLarge { cid: Box::new(block.cid), len_bytes }.into());
        }
        if is_leaf(block)? {
            let mut parity = Vec::new();
            let group = self.leaves.push(block, &mut parity)?;
            self.emit_leaves(parity, group, &mut out)?;
        } else {
            emit_nodes(self.nodes.push(block, &mut Vec::new())?, &mut out)?;
        }
        Ok(out)
    }

    pub fn finish(mut self) -> Result<Vec<Output>, Error> {
        let (mut out, mut parity) = (Vec::new(), Vec::new());
        let group = self.leaves.finish(&mut parity)?;
        self.emit_leaves(parity, group, &mut out)?;
        emit_nodes(self.nodes.finish(&mut Vec::new())?, &mut out)?;
        Ok(out)
    }

    fn emit_leaves(
        &mut self,
        parity: Vec<Block>,
        group: Option<Group>,
        out: &mut Vec<Output>,
    ) -> Result<(), Error> {
        out.extend(parity.into_iter().map(Output::Block));
        let Some(group) = group else { return Ok(()) };
        for part in group.parts() {
            let list = part.list()?;
            out.push(Output::Block(list.clone()));
            emit_nodes(self.nodes.push(&list, &mut Vec::new())?, out)?;
        }
        out.push(Output::Leaves(group));
        Ok(())
    }
}

/// Whether a block belongs in [`Output::Leaves`]. Parts know blocks by their hash alone, so it must have no links as
/// dag-pb either.
pub fn is_leaf(Block { cid, data }: &Block) -> Result<bool, Error> {
    let as_node = || links(&Cid::new_v1(Codec::DagPb.code(), *cid.hash()), data);
    Ok(links(cid, data)?.is_empty()
        && (Codec::of(cid) == Some(Codec::DagPb) || as_node().ok().is_none_or(|it| it.is_empty())))
}

fn emit_nodes(group: Option<Group>, out: &mut Vec<Output>) -> Result<(), Error> {
    if let Some(group) = group {
        out.extend([Output::Block(group.parts()[0].list()?), Output::Nodes(group)]);
    }
    Ok(())
}
