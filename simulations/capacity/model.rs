//! What every question starts from.

use super::cluster::Cluster;
use super::description::Description;
use super::placement::{Batch, Layout};

/// The described cluster, and where its pins are.
pub(super) struct Model<'a> {
    pub(super) description: &'a Description,
    /// The members, without pins.
    pub(super) cluster: Cluster,
    pub(super) batches: Vec<Batch>,
    pub(super) layout: Layout,
    /// Whether there are more pins than one question is played with.
    pub(super) is_sampled: bool,
}
