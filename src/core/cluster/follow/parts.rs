//! Views that are too large for one answer. The master keeps the view as it was, and the follower asks for one part
//! after the other.

use std::collections::BTreeMap;
use std::ops::Bound;

use super::{Scope, View};
use crate::id::{Cid, NodeId};
use crate::level::Feature;
use crate::limits;
use crate::pin::SharedPin;
use crate::proto::{Request, Response};
use crate::table::Rows;

/// How long a view is kept after its follower last asked, in milliseconds.
const KEPT_MS: u64 = 30_000;

/// What a master has still to send: at most one view for each member, sharing its pins with the state.
#[derive(Default)]
pub struct Outgoing {
    rests: BTreeMap<NodeId, Rest>,
}

struct Rest {
    index: u64,
    pins: Rows<SharedPin>,
    until_ms: u64,
}

/// How many of these pins make one part; at least one, if there are any.
fn part_len<'a>(pins: impl Iterator<Item = &'a SharedPin>) -> usize {
    let mut bytes = 0;
    let fits = |pin: &&SharedPin| {
        bytes += pin.as_bytes().len();
        bytes <= limits::FEED_BYTES_MAX
    };
    pins.take_while(fits).count()
}

impl Outgoing {
    /// The answer to a follower that needs this whole view: all of it, or its first part.
    pub fn begin(&mut self, now_ms: u64, mut view: View) -> Response {
        let first_left = view.pins.keys().nth(part_len(view.pins.values())).cloned();
        match (view.scope, first_left) {
            (Scope::Holder(member), Some(root)) if view.level().has(Feature::ViewParts) => {
                let pins = view.pins.split_off(&root);
                self.rests
                    .insert(member, Rest { index: view.index, pins, until_ms: now_ms + KEPT_MS });
                Response::ViewBegun(Box::new(view))
            }
            _ => Response::snapshot(view),
        }
    }

    /// The answer to [`Request::ViewPart`]. If the view is not kept any more, the follower has to begin again.
    pub fn part(&mut self, now_ms: u64, member: NodeId, index: u64, after: &Cid) -> Response {
        let Some(rest) = self.rests.get_mut(&member).filter(|rest| rest.index == index) else {
            return Response::Unavailable { reason: "that view is no longer available".to_owned() };
        };
        rest.until_ms = now_ms + KEPT_MS;
        let mut left =
            rest.pins.range((Bound::Excluded(after), Bound::Unbounded)).map(|(_, pin)| pin);
        let len = part_len(left.clone());
        let pins = left.by_ref().take(len).cloned().collect();
        let is_last = left.next().is_none();
        if is_last {
            self.rests.remove(&member);
        }
        Response::ViewPart { pins, is_last }
    }

    /// Forgets views whose followers have stopped asking.
    pub fn expire(&mut self, now_ms: u64) {
        self.rests.retain(|_, rest| rest.until_ms > now_ms);
    }
}

impl View {
    /// What to ask for next of a view that was begun; nothing if no state could have that view.
    pub fn next_part(&self) -> Option<Request> {
        let bytes: usize = self.pins.values().map(|pin| pin.as_bytes().len()).sum();
        let after = self.pins.keys().next_back().filter(|_| bytes < limits::STATE_BYTES_MAX)?;
        Some(Request::ViewPart { index: self.index, after: after.clone() })
    }

    /// With the answer to that: the whole view, or one that is still only begun. Nothing if the answer does not go on.
    pub fn with_part(mut self: Box<Self>, answer: Response) -> Option<Response> {
        let Response::ViewPart { pins, is_last } = answer else { return None };
        let before = self.pins.len();
        self.pins.extend(pins.into_iter().map(|pin| (pin.cid(), pin)));
        let form = if is_last { Response::View } else { Response::ViewBegun };
        (self.pins.len() > before).then(|| form(self))
    }
}
