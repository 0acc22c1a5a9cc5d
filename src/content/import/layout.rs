//! Joining the leaves of a file into one DAG.
//!
//! After boxo's `importer/balanced` and `importer/trickle`, turned inside out: leaves are pushed, so
//! that only the open nodes are in memory.

use std::mem;

use super::emit::Emitter;
use super::{Child, ImportError};
use crate::dag_pb::{self, PbLink};
use crate::profile::{ImportParams, Layout, TRICKLE_REPEAT};
use crate::unixfs::{Attributes, Data, DataType};

/// The open nodes of one file.
#[derive(Debug)]
pub(super) enum FileLayout {
    Balanced(Balanced),
    Trickle(Trickle),
}

impl FileLayout {
    pub(super) fn new(params: &ImportParams) -> Self {
        let max_links = params.max_links_per_node;
        match params.layout {
            Layout::Balanced => Self::Balanced(Balanced { max_links, levels: Vec::new() }),
            Layout::Trickle => Self::Trickle(Trickle { max_links, open: Vec::new() }),
        }
    }

    /// Takes the next leaf.
    pub(super) fn push(&mut self, leaf: Child, out: &mut Emitter<'_>) -> Result<(), ImportError> {
        match self {
            Self::Balanced(layout) => layout.push(leaf, out),
            Self::Trickle(layout) => layout.push(leaf, out),
        }
    }

    /// Closes the file and is ready for the next. A balanced file has at least one leaf. Its root gets `attributes`;
    /// a leaf that is the root has them already.
    pub(super) fn finish(
        &mut self,
        attributes: Attributes,
        out: &mut Emitter<'_>,
    ) -> Result<Child, ImportError> {
        match self {
            Self::Balanced(layout) => layout.finish(attributes, out),
            Self::Trickle(layout) => layout.finish(attributes, out),
        }
    }
}

/// `levels[0]` gathers leaves, `levels[1]` nodes of leaves, and so on. A node that is full stays open until
/// the next child comes: it may be the root.
#[derive(Debug)]
pub(super) struct Balanced {
    max_links: usize,
    levels: Vec<Vec<Child>>,
}

impl Balanced {
    fn push(&mut self, leaf: Child, out: &mut Emitter<'_>) -> Result<(), ImportError> {
        self.push_at(0, leaf, out)
    }

    fn push_at(
        &mut self,
        level: usize,
        child: Child,
        out: &mut Emitter<'_>,
    ) -> Result<(), ImportError> {
        let mut child = child;
        for level in level.. {
            if level == self.levels.len() {
                self.levels.push(Vec::new());
            }
            let gathered = &mut self.levels[level];
            if gathered.len() < self.max_links {
                gathered.push(child);
                break;
            }
            let full = close(gathered, Attributes::default(), out)?;
            gathered.push(mem::replace(&mut child, full));
        }
        Ok(())
    }

    fn finish(
        &mut self,
        attributes: Attributes,
        out: &mut Emitter<'_>,
    ) -> Result<Child, ImportError> {
        for level in 0.. {
            let is_top = level + 1 == self.levels.len();
            let gathered = &mut self.levels[level];
            match gathered.as_slice() {
                [leaf] if is_top && level == 0 => {
                    let root = *leaf;
                    gathered.clear();
                    return Ok(root);
                }
                _ if is_top => {
                    let root = close(gathered, attributes, out)?;
                    self.levels.clear();
                    return Ok(root);
                }
                _ => {
                    let node = close(gathered, Attributes::default(), out)?;
                    self.push_at(level + 1, node, out)?;
                }
            }
        }
        unreachable!("one of the levels is the last")
    }
}

/// One open node of a trickle DAG: first leaves, then subtrees of growing depth.
#[derive(Debug)]
struct TrickleNode {
    /// Depth below which subtrees must stay; `None` for the root.
    max_depth: Option<u32>,
    children: Vec<Child>,
    /// Depth of the next subtree.
    depth: u32,
    /// Subtrees of that depth already made.
    repeated: u32,
}

impl TrickleNode {
    const fn new(max_depth: Option<u32>) -> Self {
        Self { max_depth, children: Vec::new(), depth: 1, repeated: 0 }
    }
}

/// The path of open nodes from the root to where the next leaf goes.
#[derive(Debug)]
pub(super) struct Trickle {
    max_links: usize,
    open: Vec<TrickleNode>,
}

impl Trickle {
    fn push(&mut self, leaf: Child, out: &mut Emitter<'_>) -> Result<(), ImportError> {
        loop {
            let Some(node) = self.open.last_mut() else {
                self.open.push(TrickleNode::new(None));
                continue;
            };
            if node.children.len() < self.max_links {
                node.children.push(leaf);
                return Ok(());
            }
            if node.max_depth.is_none_or(|limit| node.depth < limit) {
                let subtree = TrickleNode::new(Some(node.depth));
                self.open.push(subtree);
            } else {
                self.close_last(out)?;
            }
        }
    }

    fn finish(
        &mut self,
        attributes: Attributes,
        out: &mut Emitter<'_>,
    ) -> Result<Child, ImportError> {
        while self.open.len() > 1 {
            self.close_last(out)?;
        }
        let mut root = self.open.pop().unwrap_or_else(|| TrickleNode::new(None));
        close(&mut root.children, attributes, out)
    }

    /// Closes the deepest open node, which is not the root.
    fn close_last(&mut self, out: &mut Emitter<'_>) -> Result<(), ImportError> {
        let mut node = self.open.pop().expect("a file has a leaf, so its root is open");
        let closed = close(&mut node.children, Attributes::default(), out)?;
        let parent = self.open.last_mut().expect("the root's depth has no limit, so it stays open");
        parent.children.push(closed);
        parent.repeated += 1;
        if parent.repeated == TRICKLE_REPEAT {
            parent.repeated = 0;
            parent.depth += 1;
        }
        Ok(())
    }
}

/// Makes a file node of `children` and empties them.
fn close(
    children: &mut Vec<Child>,
    attributes: Attributes,
    out: &mut Emitter<'_>,
) -> Result<Child, ImportError> {
    let content_len_bytes = children.iter().map(|child| child.content_len_bytes).sum();
    let message = Data {
        filesize: Some(content_len_bytes),
        blocksizes: children.iter().map(|child| child.content_len_bytes).collect(),
        ..Data::new(DataType::File).with_attributes(attributes)
    };
    // Links of file nodes have an empty name, not none: every CID in the wild depends on it.
    let link = |child: &Child| PbLink {
        cid: child.cid,
        name: Some(b"".as_slice()),
        tsize: Some(child.tsize),
    };
    let links: Vec<_> = children.iter().map(link).collect();
    let block = dag_pb::encode(&links, Some(&message.encode()));
    let below: u64 = children.iter().map(|child| child.tsize).sum();
    let tsize = below + block.len() as u64;
    children.clear();
    Ok(Child { cid: out.node(block)?, tsize, content_len_bytes })
}
