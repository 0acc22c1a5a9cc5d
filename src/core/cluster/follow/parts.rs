//! Views that are too large for one answer. The master keeps the view as it was, and the follower asks for one part
//! after the other.

use std::collections::BTreeMap;
use std::ops::Bound;

use super::{DeferredView, View};
use crate::id::{Cid, NodeId};
use crate::level::Feature;
use crate::limits;
use crate::proto::{Request, Response};
use crate::records::{TableId, weight};
use crate::setting::{Setting, SettingKey};
use crate::state::HeldPins;
use crate::table::{Row, Rows};

/// How long a view is kept after its follower last asked, in milliseconds.
const KEPT_MS: u64 = 30_000;

/// What a master has still to send: at most one view for each member, sharing its pins with the state.
#[derive(Default)]
pub struct Outgoing {
    rests: BTreeMap<NodeId, Rest>,
}

struct Rest {
    index: u64,
    records: Rows<Setting>,
    /// `None` if the first part had them all.
    pins: Option<HeldPins>,
    until_ms: u64,
}

/// The last row that a follower has. It asks for the key-value tables first.
#[derive(Clone, Debug)]
pub enum After {
    Record(SettingKey),
    Pin(Cid),
}

/// The rows that make one part, and whether it is the last one.
fn first_part<'a, R: Row + 'a>(rows: impl Iterator<Item = &'a R>) -> (Vec<R>, bool) {
    let mut bytes = 0;
    let fits = |row: &&R| {
        bytes += row.encoded().len();
        bytes <= limits::FEED_BYTES_MAX
    };
    (rows.take_while(fits).cloned().collect(), bytes <= limits::FEED_BYTES_MAX)
}

impl Outgoing {
    /// The answer to a follower that needs this whole view: all of it, or its first part.
    pub fn begin(&mut self, now_ms: u64, member: NodeId, whole: DeferredView) -> Response {
        if !whole.view.level().has(Feature::ViewParts) {
            return Response::snapshot(whole.finish());
        }
        let DeferredView { mut view, pins } = whole;
        view.pins =
            first_part(pins.after(None)).0.into_iter().map(|pin| (pin.cid(), pin)).collect();
        let pins = (view.pins.len() < pins.len()).then_some(pins);
        let is_large = view.level().has(Feature::TableBudgets)
            && view.record_bytes() > limits::FEED_BYTES_MAX as u64;
        let records = view.take_records(|_| is_large);
        if pins.is_none() && records.is_empty() {
            return Response::snapshot(view);
        }
        self.rests
            .insert(member, Rest { index: view.index, records, pins, until_ms: now_ms + KEPT_MS });
        Response::ViewBegun(Box::new(view))
    }

    /// The next part. If the view is not kept any more, the follower has to begin again.
    pub fn part(&mut self, now_ms: u64, member: NodeId, index: u64, after: &After) -> Response {
        let Some(rest) = self.rests.get_mut(&member).filter(|rest| rest.index == index) else {
            return Response::Unavailable { reason: "that view is no longer available".to_owned() };
        };
        rest.until_ms = now_ms + KEPT_MS;
        let part = match after {
            After::Record(key) => {
                let left = rest.records.range((Bound::Excluded(key), Bound::Unbounded));
                let (rows, is_last) = first_part(left.map(|(_, row)| row));
                Response::ViewRecords { rows, is_last: is_last && rest.pins.is_none() }
            }
            After::Pin(root) => {
                let (pins, is_last) =
                    first_part(rest.pins.iter().flat_map(|pins| pins.after(Some(root))));
                Response::ViewPart { pins, is_last }
            }
        };
        if let Response::ViewRecords { is_last: true, .. }
        | Response::ViewPart { is_last: true, .. } = part
        {
            self.rests.remove(&member);
        }
        part
    }

    /// Forgets views whose followers have stopped asking.
    pub fn expire(&mut self, now_ms: u64) {
        self.rests.retain(|_, rest| rest.until_ms > now_ms);
    }
}

impl View {
    /// The size of its key-value tables once it has all their rows.
    fn record_bytes(&self) -> u64 {
        let heads = self.records().heads().filter(|head| head.table.is_in_views());
        heads.fold(0, |sum, head| head.bytes.saturating_add(sum))
    }

    /// What to ask for next of a view that was begun; nothing if no state could have that view.
    pub fn next_part(&self) -> Option<Request> {
        let rows = self.records().heads().flat_map(|head| self.records().after(head.table, ""));
        if rows.map(weight).sum::<u64>() < self.record_bytes() {
            let (after, _) =
                self.settings.range(..SettingKey::TableHead(TableId::DENY)).next_back()?;
            let request = Request::ViewRecords { index: self.index, after: after.clone() };
            return (self.record_bytes() < limits::STATE_BYTES_MAX as u64).then_some(request);
        }
        let bytes: usize = self.pins.values().map(|pin| pin.as_bytes().len()).sum();
        let after = self.pins.keys().next_back().filter(|_| bytes < limits::STATE_BYTES_MAX)?;
        Some(Request::ViewPart { index: self.index, after: after.clone() })
    }

    /// With the answer to that: the whole view, or one that is still only begun. Nothing if the answer does not go on.
    pub fn with_part(mut self: Box<Self>, answer: Response) -> Option<Response> {
        let before = (self.pins.len(), self.settings.len());
        let is_last = match answer {
            Response::ViewPart { pins, is_last } => {
                self.pins.extend(pins.into_iter().map(|pin| (pin.cid(), pin)));
                is_last
            }
            Response::ViewRecords { rows, is_last } => {
                self.restore_records(rows);
                is_last
            }
            _ => return None,
        };
        let form = if is_last { Response::View } else { Response::ViewBegun };
        ((self.pins.len(), self.settings.len()) != before).then(|| form(self))
    }
}
