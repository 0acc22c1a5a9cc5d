//! How many bytes a reader requests ahead: what its sources deliver in two round trips and a margin.

/// Every reader may have this much.
pub const BYTES_MIN: u64 = 4 << 20;
/// Requests in flight. A member serves eight bulk calls of each other member at once.
pub const REQUESTS: usize = 6;
const BYTES_MAX: u64 = (REQUESTS * crate::limits::BLOCKS_ANSWER_BYTES_MAX) as u64;
/// Covers the handshake and slow start of a new connection.
const MARGIN_MS: u64 = 1_000;
/// A faster response is probably from the cache, and says nothing about the source.
const LOCAL_MS: u64 = 10;

/// See the module.
#[derive(Clone, Copy, Debug)]
pub struct Window {
    bytes: u64,
    delivered_bytes: u64,
    round_trip_ms: u64,
}

/// The moment at which a request was sent.
#[derive(Clone, Copy, Debug)]
pub struct Sent {
    at_ms: u64,
    delivered_bytes: u64,
}

impl Default for Window {
    fn default() -> Self {
        Self { bytes: BYTES_MIN, delivered_bytes: 0, round_trip_ms: MARGIN_MS }
    }
}

impl Window {
    /// Its current size.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// To be passed to [`Window::delivered`].
    pub fn sent(&self, now_ms: u64) -> Sent {
        Sent { at_ms: now_ms, delivered_bytes: self.delivered_bytes }
    }

    /// The reader has received a response. A slow reader does so late, and so gets a small window too.
    pub fn delivered(&mut self, now_ms: u64, sent: Sent, bytes: u64) {
        let took_ms = now_ms.saturating_sub(sent.at_ms).max(1);
        self.delivered_bytes += bytes;
        if took_ms > LOCAL_MS {
            self.round_trip_ms = self.round_trip_ms.min(took_ms);
        }
        let target_ms = 2 * self.round_trip_ms + MARGIN_MS;
        let estimate = (self.delivered_bytes - sent.delivered_bytes) * target_ms / took_ms;
        // A prompt response may be small because little was requested.
        let bytes =
            if took_ms < target_ms { self.bytes.max(estimate) } else { self.bytes.min(estimate) };
        self.bytes = bytes.clamp(BYTES_MIN, BYTES_MAX);
    }
}

#[cfg(test)]
mod tests;
