//! The number of data and parity shards in a group, and the sizes that the format fixes.

use std::fmt;
use std::str::FromStr;

use crate::Error;

/// Each range of this many bytes is coded by itself, so any aligned range can be decoded.
pub(crate) const ALIGNMENT_BYTES: u64 = 64;
/// The size of every parity block but a shard's last.
pub(crate) const PARITY_BLOCK_BYTES: usize = 256 << 10;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Code {
    data: u8,
    parity: u8,
}

impl Code {
    /// One part in each group, which needs replicas.
    pub const NONE: Self = Self { data: 1, parity: 0 };

    pub fn new(data: u8, parity: u8) -> Result<Self, Error> {
        let is_valid = (2..=32).contains(&data) && (1..=8).contains(&parity);
        is_valid.then_some(Self { data, parity }).ok_or(Error::Code)
    }

    pub fn data(self) -> usize {
        self.data.into()
    }

    pub fn parity(self) -> usize {
        self.parity.into()
    }

    pub fn shards(self) -> usize {
        self.data() + self.parity()
    }

    pub(crate) fn to_bytes(self) -> [u8; 2] {
        [self.data, self.parity]
    }
}

impl FromStr for Code {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Error> {
        let number = |text: &str| text.parse().map_err(|_| Error::Code);
        let (data, parity) = text.rsplit_once('+').ok_or(Error::Code)?;
        Self::new(number(data)?, number(parity)?)
    }
}

impl fmt::Display for Code {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}+{}", self.data, self.parity)
    }
}
