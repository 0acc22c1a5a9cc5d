//! The binary encoding of a capacity, with its GPUs among the labels.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::{Capacity, Resources};
use crate::task::gpus::{decode, encode};

#[derive(Serialize, Deserialize)]
pub(super) struct EncodedCapacity {
    resources: Resources,
    labels: BTreeSet<String>,
    programs: BTreeSet<String>,
}

impl From<Capacity> for EncodedCapacity {
    fn from(Capacity { resources, labels, programs }: Capacity) -> Self {
        Self { resources, labels: encode(labels, resources.gpus), programs }
    }
}

impl From<EncodedCapacity> for Capacity {
    fn from(EncodedCapacity { resources, labels, programs }: EncodedCapacity) -> Self {
        let (labels, gpus) = decode(labels);
        Self { resources: Resources { gpus, ..resources }, labels, programs }
    }
}
