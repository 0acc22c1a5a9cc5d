//! Which changes of pins allow a holder to delete its replica.

use super::{Desire, Input};
use crate::cluster::follow::View;
use crate::id::{Cid, NodeId};
use crate::member::Member;
use crate::pin::SharedPin;

/// What one change says about a root that has left the holder's view. The tracker takes all of them in order, because it
/// matters in which state the leader last saw the replica. A change that is replayed after an outage says nothing of
/// the other replicas now.
pub fn read_change(
    view: &View,
    holder: NodeId,
    index: u64,
    is_recent: bool,
    cid: Cid,
    pin: Option<&SharedPin>,
) -> Input {
    let Some(pin) = pin.map(SharedPin::read) else {
        return Input::Unneeded { index, cid, relies_on_others: false };
    };
    let is_present = |node: &NodeId| view.members().get(node).is_some_and(Member::is_present);
    let min = usize::from(pin.spec.replicas_min);
    match Desire::of(&pin, holder) {
        Some(desire) => Input::Desired(desire),
        None if !is_recent || pin.pinned_on().filter(is_present).count() < min => {
            Input::NotDesired { index, cid }
        }
        None => Input::Unneeded { index, cid, relies_on_others: true },
    }
}

#[cfg(test)]
mod tests;
