//! The window on links of different speeds.

use super::*;

#[test]
fn it_follows_the_bandwidth_and_ignores_small_responses() {
    let (mut window, mut now_ms) = (Window::default(), 0);
    for (kib_per_ms, expected_mib) in [(1, 4..=4), (100, 24..=24), (10, 10..=11), (1, 4..=4)] {
        for round in 0..9 {
            let (sent, bytes) =
                (window.sent(now_ms), if round % 2 == 0 { 100 } else { window.bytes() });
            now_ms += 60 + bytes / (kib_per_ms << 10);
            window.delivered(now_ms, sent, bytes);
        }
        assert!(expected_mib.contains(&(window.bytes() >> 20)), "{window:?} at {kib_per_ms}");
    }
}
