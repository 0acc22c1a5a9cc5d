//! A view in the form of [`Level::FIRST`](crate::level::Level::FIRST), without settings, for `#[serde(with)]`: read as
//! long as programs write it, and written for those that know no other.

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::{Rows, Scope, View};
use crate::cluster::delta::SetHash;
use crate::member::Member;
use crate::pin::SharedPin;
use crate::setting::Setting;

#[derive(Serialize)]
struct Written<'a> {
    scope: Scope,
    epoch: u64,
    index: u64,
    clock_ms: u64,
    hash: SetHash,
    members: &'a Rows<Member>,
    pins: &'a Rows<SharedPin>,
}

#[derive(Deserialize)]
struct Read {
    scope: Scope,
    epoch: u64,
    index: u64,
    clock_ms: u64,
    hash: SetHash,
    members: Rows<Member>,
    pins: Rows<SharedPin>,
}

/// Writes a view of a cluster that has no settings yet.
///
/// # Errors
/// Those of the serializer.
pub fn serialize<S: Serializer>(view: &View, serializer: S) -> Result<S::Ok, S::Error> {
    let View { scope, epoch, index, clock_ms, hash, members, pins, settings: _ } = view;
    let (scope, epoch, index, clock_ms, hash) = (*scope, *epoch, *index, *clock_ms, *hash);
    Written { scope, epoch, index, clock_ms, hash, members, pins }.serialize(serializer)
}

/// Reads one.
///
/// # Errors
/// Those of the deserializer.
pub fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Box<View>, D::Error> {
    let Read { scope, epoch, index, clock_ms, hash, members, pins } =
        Read::deserialize(deserializer)?;
    let settings = Rows::<Setting>::new();
    Ok(Box::new(View { scope, epoch, index, clock_ms, hash, members, pins, settings }))
}
