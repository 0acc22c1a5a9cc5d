//! How much a block is in use: every read counts 1, and half as much after each half-life.
//!
//! This is the "combined recency and frequency" of LRFU (Lee et al., IEEE Transactions on Computers 50(12), 2001). All
//! blocks cool at the same rate, so their order changes only when one is read, and nothing has to be aged.

/// After this long a read counts half, in milliseconds.
pub const HALF_LIFE_MS: u64 = 600_000;

/// A heat, kept as the time in milliseconds at which it is exactly 1: the later, the hotter.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Heat(pub u64);

impl Heat {
    /// Of a block that was read once, at that time.
    pub const fn first(now_ms: u64) -> Self {
        Self(now_ms)
    }

    /// After one more read.
    #[must_use]
    pub fn read(self, now_ms: u64) -> Self {
        let half_life = HALF_LIFE_MS as f64;
        let lesser = (-(self.0.abs_diff(now_ms) as f64) / half_life).exp2();
        let gain_ms = (1.0 + lesser).log2() * half_life;
        Self(self.0.max(now_ms).saturating_add(gain_ms as u64))
    }

    /// As a number of reads.
    pub fn at(self, now_ms: u64) -> f64 {
        ((self.0 as f64 - now_ms as f64) / HALF_LIFE_MS as f64).exp2()
    }
}

#[cfg(test)]
mod tests;
