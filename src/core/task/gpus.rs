//! GPU counts in the binary encodings, whose fields are fixed.
//!
//! A count is written as the label `gpus=N`. No real label contains `=`, so none is mistaken for it, and a leader of an
//! earlier version refuses such a task instead of running it without GPUs.

use std::collections::BTreeSet;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::messages::{Capacity, Resources};
use super::spec::Schedule;

const PREFIX: &str = "gpus=";

fn encode(mut labels: BTreeSet<String>, gpus: u32) -> BTreeSet<String> {
    labels.extend((gpus > 0).then(|| format!("{PREFIX}{gpus}")));
    labels
}

fn decode(mut labels: BTreeSet<String>) -> (BTreeSet<String>, u32) {
    let count = labels.iter().find_map(|label| label.strip_prefix(PREFIX)?.parse().ok());
    let count = count.filter(|count| *count > 0 && labels.remove(&format!("{PREFIX}{count}")));
    (labels, count.unwrap_or(0))
}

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

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct EncodedSchedule {
    namespace: String,
    priority: u8,
    cpu_millis: Option<u32>,
    labels: BTreeSet<String>,
    per_worker: Option<u32>,
    retries: u8,
    at_most_once: bool,
}

/// For `#[serde(with)]`.
pub(super) fn serialize<S: Serializer>(schedule: &Schedule, to: S) -> Result<S::Ok, S::Error> {
    if to.is_human_readable() {
        return schedule.serialize(to);
    }
    let Schedule {
        namespace,
        priority,
        cpu_millis,
        gpus,
        labels,
        per_worker,
        retries,
        at_most_once,
    } = schedule.clone();
    let labels = encode(labels, gpus);
    EncodedSchedule { namespace, priority, cpu_millis, labels, per_worker, retries, at_most_once }
        .serialize(to)
}

/// For `#[serde(with)]`.
pub(super) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Schedule, D::Error> {
    if from.is_human_readable() {
        return Schedule::deserialize(from);
    }
    let EncodedSchedule {
        namespace,
        priority,
        cpu_millis,
        labels,
        per_worker,
        retries,
        at_most_once,
    } = EncodedSchedule::deserialize(from)?;
    let (labels, gpus) = decode(labels);
    Ok(Schedule {
        namespace,
        priority,
        cpu_millis,
        gpus,
        labels,
        per_worker,
        retries,
        at_most_once,
    })
}

/// A task without GPUs is written as earlier versions read it.
pub(super) fn is_zero(gpus: &u32) -> bool {
    *gpus == 0
}
