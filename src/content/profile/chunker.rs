//! Chunkers: where a file is cut into leaves, in the notation of Kubo's `--chunker`.

use std::str::FromStr;

use crate::limits::MAX_BLOCK_LEN_BYTES;

/// Most content of a leaf: 256 bytes are more than the envelope of a wrapped one.
pub(super) const CHUNK_LEN_BYTES_MAX: usize = MAX_BLOCK_LEN_BYTES - 256;
/// Bytes that a Rabin fingerprint covers, and therefore the smallest minimum of a chunk.
pub(crate) const RABIN_WINDOW_LEN_BYTES: usize = 16;
/// The average of a plain `rabin`, under every profile.
const RABIN_AVG_LEN_BYTES: usize = 256 * 1024;
const BUZHASH_MAX_LEN_BYTES: usize = 512 * 1024;

/// What decides where a chunk ends before it reaches its maximum length.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Boundaries {
    /// Nothing: every chunk but the last has the maximum length.
    Fixed,
    /// A Rabin fingerprint of the last 16 bytes.
    Rabin {
        /// Only the last chunk can be shorter. At least 16.
        min_len_bytes: usize,
        /// The mean distance of boundaries, once it is rounded down to a power of two.
        avg_len_bytes: usize,
    },
    /// A cyclic polynomial hash of the last 32 bytes, from 128 KiB on.
    Buzhash,
}

impl Boundaries {
    /// Whether the minimum, the average and this maximum ascend.
    pub(super) const fn fit(self, max_len_bytes: usize) -> bool {
        match self {
            Self::Fixed | Self::Buzhash => true,
            Self::Rabin { min_len_bytes: min, avg_len_bytes: avg } => {
                RABIN_WINDOW_LEN_BYTES <= min && min < avg && avg < max_len_bytes
            }
        }
    }
}

/// A replacement for the profile's chunker: `size-BYTES`, `rabin`, `rabin-AVG`, `rabin-MIN-AVG-MAX` or `buzhash`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Chunker {
    /// Most bytes of content in a leaf.
    pub chunk_len_bytes: usize,
    /// Where a leaf ends earlier.
    pub boundaries: Boundaries,
}

impl Chunker {
    const fn rabin(min_len_bytes: usize, avg_len_bytes: usize, chunk_len_bytes: usize) -> Self {
        Self { chunk_len_bytes, boundaries: Boundaries::Rabin { min_len_bytes, avg_len_bytes } }
    }

    /// An average below 48 gives a minimum that is refused. Kubo accepts it, but then never cuts the file.
    const fn rabin_around(avg: usize) -> Self {
        Self::rabin(avg / 3, avg, avg.saturating_add(avg / 2))
    }

    /// Checks the syntax, but not the sizes.
    fn parse(text: &str) -> Option<Self> {
        let size = |part: &str| part.parse::<usize>().ok();
        let labelled = |part: &str, label: &str| size(part.strip_prefix(label).unwrap_or(part));
        let parts: Vec<&str> = text.splitn(5, '-').collect();
        Some(match parts[..] {
            ["size", len] => Self { chunk_len_bytes: size(len)?, boundaries: Boundaries::Fixed },
            ["rabin"] => Self::rabin_around(RABIN_AVG_LEN_BYTES),
            ["rabin", avg] => Self::rabin_around(size(avg)?),
            ["rabin", min, avg, max] => {
                Self::rabin(labelled(min, "min:")?, labelled(avg, "avg:")?, labelled(max, "max:")?)
            }
            ["buzhash"] => {
                Self { chunk_len_bytes: BUZHASH_MAX_LEN_BYTES, boundaries: Boundaries::Buzhash }
            }
            _ => return None,
        })
    }
}

/// A chunker that does not exist, or one with sizes out of range.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "unknown chunker {text:?}; use size-BYTES, with 1 to {CHUNK_LEN_BYTES_MAX} bytes; buzhash; rabin; \
     rabin-AVG, with 48 to 1397931 bytes; or rabin-MIN-AVG-MAX, with 16 <= MIN < AVG < MAX <= {CHUNK_LEN_BYTES_MAX}"
)]
pub struct UnknownChunker {
    /// The text given.
    pub text: String,
}

impl FromStr for Chunker {
    type Err = UnknownChunker;

    fn from_str(text: &str) -> Result<Self, UnknownChunker> {
        let chunker = Self::parse(text).filter(|chunker| {
            let max = chunker.chunk_len_bytes;
            (1..=CHUNK_LEN_BYTES_MAX).contains(&max) && chunker.boundaries.fit(max)
        });
        chunker.ok_or_else(|| UnknownChunker { text: text.to_owned() })
    }
}
