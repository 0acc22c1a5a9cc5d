//! Places of those who are answered: heartbeats, questions that are held until something happens, large answers and
//! small ones have their own, and of each kind no member takes them all.

use ipfs_kit_core::content::shares::Shares;
use ipfs_kit_core::id::NodeId;
use ipfs_kit_core::proto::Request;

use crate::shared::Shared;

/// Small answers that are being worked on at once.
const SMALL_MAX: u64 = 512;
/// Answers of some MiB: blocks, news, parts of the state.
const LARGE_MAX: u64 = 256;
/// Heartbeats and signs of life.
const PULSES_MAX: u64 = 2048;
/// Questions that are held.
const HELD_MAX: u64 = 8192;
/// Those of one member; a follower has one.
const HELD_EACH_MAX: u64 = 2;

/// Places of one kind.
pub type Kind = Shared<Shares<NodeId>>;

/// The places; clones share them.
#[derive(Clone)]
pub struct Places {
    small: Kind,
    large: Kind,
    pulses: Kind,
    held: Kind,
}

/// The place of one request; dropped, it is free again.
pub struct Place {
    kind: Kind,
    member: NodeId,
}

impl Drop for Place {
    fn drop(&mut self) {
        self.kind.write(|shares| shares.give_back(self.member, 1));
    }
}

impl Places {
    /// All free.
    pub fn new() -> Self {
        let kind = |total| Shared::new(Shares::new(total));
        Self {
            small: kind(SMALL_MAX),
            large: kind(LARGE_MAX),
            pulses: kind(PULSES_MAX),
            held: Shared::new(Shares::new(HELD_MAX).each_at_most(HELD_EACH_MAX)),
        }
    }

    /// A place for a member's request; none: the member has its share. A question that can't be held is answered at
    /// once.
    pub fn take(&self, member: NodeId, request: &mut Request) -> Option<Place> {
        if let Request::Feed { wait_ms, .. } = request
            && *wait_ms > 0
        {
            if let Some(place) = take(&self.held, member) {
                return Some(place);
            }
            *wait_ms = 0;
        }
        let kind = match request {
            Request::Feed { .. }
            | Request::ViewPart { .. }
            | Request::ViewRecords { .. }
            | Request::Blocks { .. }
            | Request::PrivateBlocks { .. }
            | Request::Path { .. }
            | Request::StateHashes { .. }
            | Request::StateChunk { .. } => &self.large,
            request if request.is_pulse() => &self.pulses,
            _ => &self.small,
        };
        take(kind, member)
    }
}

/// One of them for a member, if it has not its share already.
pub fn take(kind: &Kind, member: NodeId) -> Option<Place> {
    let has_place = kind.write(|shares| shares.take(member, 1));
    has_place.then(|| Place { kind: kind.clone(), member })
}
