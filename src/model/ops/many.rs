//! Many pins at once: each has its own answer, in the order of the requests.

use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::{CidRequest, PinAddRequest, PinInfo};
use crate::id::Cid;
use crate::proto::OperationFailure;

/// Pins to add or change.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PinsAddRequest {
    /// The pins; at most [`crate::limits::PIN_MANY_MAX`].
    pub pins: Vec<PinAddRequest>,
}

/// What became of each pin.
pub type PinsAdded = Each<PinCommitted>;

/// A pin that is committed.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct PinCommitted {
    /// The root CID of the DAG.
    pub cid: Cid,
    /// The Raft log index of the commit.
    pub index: u64,
}

/// Pins to look up.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PinsStatusRequest {
    /// Their roots; at most [`crate::limits::PIN_MANY_MAX`].
    pub pins: Vec<CidRequest>,
}

/// What is known of each pin.
pub type PinsInfo = Each<PinInfo>;

/// One result for each item of a request, in request order.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Each<T> {
    /// The results, in request order.
    pub items: Vec<Line<T>>,
}

/// One item's result. In a stream it is one line, and the field `error` marks a failure.
#[derive(Clone, PartialEq, Eq, Debug, JsonSchema)]
#[serde(untagged)]
pub enum Line<T> {
    /// The item failed and changed nothing, or its outcome is unknown; the code tells which.
    Failed {
        /// The failure.
        error: OperationFailure,
    },
    /// The item succeeded with this result.
    Done(T),
}

#[derive(Serialize, Deserialize)]
#[serde(untagged)]
enum Plain<T, E> {
    Failed { error: E },
    Done(T),
}

/// Only people's forms are told apart by their fields.
impl<T: Serialize> Serialize for Line<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match (self, serializer.is_human_readable()) {
            (Self::Failed { error }, true) => {
                Plain::<&T, _>::Failed { error }.serialize(serializer)
            }
            (Self::Done(answer), true) => answer.serialize(serializer),
            (Self::Failed { error }, false) => Err::<&T, _>(error).serialize(serializer),
            (Self::Done(answer), false) => Ok::<_, &OperationFailure>(answer).serialize(serializer),
        }
    }
}

impl<'de, T: Deserialize<'de>> Deserialize<'de> for Line<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        if !deserializer.is_human_readable() {
            return Result::deserialize(deserializer).map(Self::from);
        }
        Ok(match Plain::deserialize(deserializer)? {
            Plain::Failed { error } => Self::Failed { error },
            Plain::Done(answer) => Self::Done(answer),
        })
    }
}

impl<T> From<Result<T, OperationFailure>> for Line<T> {
    fn from(result: Result<T, OperationFailure>) -> Self {
        match result {
            Ok(answer) => Self::Done(answer),
            Err(error) => Self::Failed { error },
        }
    }
}
