//! Appending leaves to a file, in the shape that Kubo's trickle append gives it.
//!
//! That shape is not the trickle importer's. An append skips one depth in every node that it continues, and fills the
//! root's last layer with subtrees that are one level too shallow. CIDs depend on both.

use super::MfsError;
use super::file::{FileIo, FileNode, Part};
use crate::cid::CidBuilder;
use crate::profile::TRICKLE_REPEAT;

const LAYER_LEN: i64 = TRICKLE_REPEAT as i64;

/// A node that takes leaves until it has the most links, and then layers of subtrees.
#[derive(Debug)]
struct OpenNode {
    node: FileNode,
    /// The depth limit of the subtrees in the current layer, and how many more it takes.
    layer: (i64, i64),
    /// The depth limit of the subtrees in the next layer.
    next_depth: i64,
    /// Layers start only below this depth.
    depth_limit: i64,
}

impl OpenNode {
    /// Opens an existing node that has `level` nodes above it. Also returns its last child and that child's depth limit,
    /// if the append continues there.
    fn reopen(
        io: &FileIo<'_>,
        mut node: FileNode,
        depth_limit: i64,
        level: usize,
        max_links: usize,
    ) -> Result<(Self, Option<(FileNode, i64)>), MfsError> {
        let subtrees = node.parts.len().saturating_sub(max_links) as i64;
        let depth = subtrees / LAYER_LEN + 1;
        let layer_depth = if level == 0 { depth - 1 } else { depth };
        let mut layer = (layer_depth, 0);
        let mut last = None;
        if subtrees > 0 && depth != depth_limit {
            layer.1 = (LAYER_LEN - subtrees % LAYER_LEN) % LAYER_LEN;
            // A limit of 0 leaves the child as it is, but -1 does not.
            let child_limit = layer_depth - 1;
            if let Some(part) = node.parts.last().copied()
                && child_limit != 0
                && !part.is_raw()
            {
                let child = io.load(part, level + 1)?;
                // A file with wider nodes than ours can have a leaf here.
                if child.own_len_bytes() == 0 {
                    node.parts.pop();
                    last = Some((child, child_limit));
                }
            }
        }
        Ok((Self { node, layer, next_depth: depth + 1, depth_limit }, last))
    }

    /// The depth limit of the next subtree; `None` if the node is full.
    fn next_subtree(&mut self) -> Option<i64> {
        if self.layer.1 == 0 {
            if self.next_depth >= self.depth_limit {
                return None;
            }
            self.layer = (self.next_depth, LAYER_LEN);
            self.next_depth += 1;
        }
        self.layer.1 -= 1;
        Some(self.layer.0)
    }
}

/// The path from the root to where the next leaf goes.
#[derive(Debug)]
pub(super) struct Appender {
    builder: CidBuilder,
    raw_leaves: bool,
    max_links: usize,
    /// It has no depth limit, so it is never full.
    root: OpenNode,
    below: Vec<OpenNode>,
}

impl Appender {
    /// Opens the last nodes of a file. At least one leaf must follow; nothing more is read.
    pub(super) fn new(
        io: &mut FileIo<'_>,
        mut root: FileNode,
        builder: CidBuilder,
        raw_leaves: bool,
        max_links: usize,
    ) -> Result<Self, MfsError> {
        let was_raw = root.data_type.is_none();
        if was_raw {
            root = FileNode { parts: vec![io.save(root)?], ..FileNode::empty(builder) };
        } else if root.own_len_bytes() > 0 {
            // Kubo's reader skips the content of a node that has links.
            let leaf = FileNode { content: root.content.take(), ..FileNode::empty(root.builder) };
            root.parts.insert(0, io.save(leaf)?);
        }
        let raw_leaves = raw_leaves || was_raw;
        let (root, mut next) = OpenNode::reopen(io, root, i64::MAX, 0, max_links)?;
        let mut below = Vec::new();
        while let Some((node, depth_limit)) = next {
            let (open, child) =
                OpenNode::reopen(io, node, depth_limit, below.len() + 1, max_links)?;
            below.push(open);
            next = child;
        }
        Ok(Self { builder, raw_leaves, max_links, root, below })
    }

    /// Saves a leaf, which [`Self::push`] can then append any number of times.
    pub(super) fn save_leaf(
        &self,
        io: &mut FileIo<'_>,
        content: Vec<u8>,
    ) -> Result<Part, MfsError> {
        io.save(FileNode::leaf(self.builder, self.raw_leaves, content))
    }

    pub(super) fn push(&mut self, io: &mut FileIo<'_>, leaf: Part) -> Result<(), MfsError> {
        loop {
            let max_links = self.max_links;
            let last = self.last();
            if last.node.parts.len() < max_links {
                last.node.parts.push(leaf);
                // Nodes that were closed before this leaf are not on the last path.
                io.recent.clear();
                return Ok(());
            }
            if let Some(depth_limit) = last.next_subtree() {
                let node = FileNode::empty(self.builder);
                self.below.push(OpenNode { node, layer: (0, 0), next_depth: 1, depth_limit });
            } else {
                self.close_last(io)?;
            }
        }
    }

    /// Saves every node but the root, and returns that.
    pub(super) fn finish(&mut self, io: &mut FileIo<'_>) -> Result<FileNode, MfsError> {
        while !self.below.is_empty() {
            self.close_last(io)?;
        }
        let mut root = self.root.node.clone();
        // Kubo updates the time only if all new leaves fit in the root.
        if root.parts.len() <= self.max_links {
            root.touch(io.now);
        }
        Ok(root)
    }

    fn last(&mut self) -> &mut OpenNode {
        self.below.last_mut().unwrap_or(&mut self.root)
    }

    fn close_last(&mut self, io: &mut FileIo<'_>) -> Result<(), MfsError> {
        if let Some(closed) = self.below.pop() {
            let part = io.save(closed.node)?;
            self.last().node.parts.push(part);
        }
        Ok(())
    }
}
