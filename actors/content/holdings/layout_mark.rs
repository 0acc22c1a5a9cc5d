//! What a holder records of a part, or of the root of a split pin, in the place of its expiry. A restore needs it to tell
//! them from ordinary and from direct pins.

use std::collections::BTreeMap;

use ipfs_kit_core::layout::{Code, LAYOUT_KEY, PART_KEY, is_split, part_index};
use ipfs_kit_core::pin::PinSpec;

use super::NEVER;

/// No real expiry is recorded as this or more.
pub const MARKS: u64 = 1 << 62;
const ROOTS: u64 = 1 << 63;
/// A root's mark has its code, and then its expiry in so many bits. They last until the year 4199.
const EXPIRY_BITS: u32 = 46;
const PERMANENT: u64 = (1 << EXPIRY_BITS) - 1;

/// See the module.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LayoutMark {
    /// With the log index of the latest claim on it.
    Part(u64),
    /// With its expiry.
    Root(Code, u64),
}

impl LayoutMark {
    /// `None` for any other pin.
    pub fn of(spec: &PinSpec) -> Option<Self> {
        let code = || Code::of(&spec.metadata).unwrap_or(Code::NONE);
        let root =
            is_split(&spec.metadata).then(|| Self::Root(code(), spec.expires_ms.unwrap_or(NEVER)));
        part_index(&spec.metadata).map(Self::Part).or(root)
    }

    /// The inverse of [`LayoutMark::from_expiry`].
    pub fn to_expiry(self) -> u64 {
        match self {
            Self::Part(index) => MARKS + index % MARKS,
            Self::Root(code, at_ms) => {
                ROOTS + (code.to_number() << EXPIRY_BITS) + at_ms.min(PERMANENT)
            }
        }
    }

    /// `None` for the expiry of any other pin.
    pub fn from_expiry(recorded: u64) -> Option<Self> {
        let (code, at_ms) = ((recorded % MARKS) >> EXPIRY_BITS, recorded & PERMANENT);
        match recorded / MARKS {
            1 => Some(Self::Part(recorded % MARKS)),
            2 => Some(Self::Root(
                Code::from_number(code).unwrap_or(Code::NONE),
                if at_ms == PERMANENT { NEVER } else { at_ms },
            )),
            _ => None,
        }
    }

    pub(super) fn is_part(recorded: u64) -> bool {
        matches!(Self::from_expiry(recorded), Some(Self::Part(_)))
    }

    /// A record without the mark of a root.
    pub fn expiry_in(recorded: u64) -> u64 {
        if let Some(Self::Root(_, at_ms)) = Self::from_expiry(recorded) { at_ms } else { recorded }
    }

    pub(super) fn metadata(self) -> BTreeMap<String, String> {
        match self {
            Self::Part(index) => [(PART_KEY.to_owned(), index.to_string())].into(),
            Self::Root(code, _) => [(LAYOUT_KEY.to_owned(), code.to_string())].into(),
        }
    }
}
