//! The binary encoding of a schedule, with its GPUs among the labels.

use std::collections::BTreeSet;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::Schedule;
use crate::task::gpus::{decode, encode};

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
