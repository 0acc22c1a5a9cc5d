//! GPU counts in the binary encodings, whose fields are fixed.
//!
//! A count is written as the label `gpus=N`. No real label contains `=`, so none is mistaken for it, and a leader of an
//! earlier version refuses such a task instead of running it without GPUs.

use std::collections::BTreeSet;

const PREFIX: &str = "gpus=";

pub fn encode(mut labels: BTreeSet<String>, gpus: u32) -> BTreeSet<String> {
    labels.extend((gpus > 0).then(|| format!("{PREFIX}{gpus}")));
    labels
}

pub fn decode(mut labels: BTreeSet<String>) -> (BTreeSet<String>, u32) {
    let count = labels.iter().find_map(|label| label.strip_prefix(PREFIX)?.parse().ok());
    let count = count.filter(|count| *count > 0 && labels.remove(&format!("{PREFIX}{count}")));
    (labels, count.unwrap_or(0))
}
