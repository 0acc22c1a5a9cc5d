//! Watches a run from another thread: shows how far it is, and ends the program if it hangs. A loop that never yields
//! stops virtual time, and nothing on its own thread can notice.

use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::{Duration, Instant};

use ipfs_kit_simulations::outcome::Outcome;
use ipfs_kit_simulations::runner::{self, Options};
use ipfs_kit_simulations::spec::Scenario;
use ipfs_kit_simulations::trace;

use super::print;

const LOOK_EVERY: Duration = Duration::from_secs(1);

/// How runs are watched.
#[derive(Clone, Copy)]
pub struct Watchdog {
    pub patience_s: u64,
    /// Whether a terminal shows the virtual time of a long run.
    pub shows_time: bool,
}

impl Watchdog {
    /// Plays a scenario on this thread, and returns the real seconds that it took too.
    pub fn play(self, scenario: &Scenario, seed: u64, options: Options) -> (Outcome, f64) {
        let (began, virtual_ms) = (now(), trace::progress());
        let thread = std::fs::canonicalize("/proc/thread-self").unwrap_or_default();
        let (_running, ended) = mpsc::sync_channel::<()>(0);
        #[expect(clippy::disallowed_methods, reason = "it watches the simulation from outside")]
        std::thread::spawn(move || self.watch(seed, &virtual_ms, &thread, &ended));
        (runner::play(scenario, seed, options), began.elapsed().as_secs_f64())
    }

    fn watch(self, seed: u64, virtual_ms: &AtomicU64, thread: &Path, ended: &mpsc::Receiver<()>) {
        let (mut reached_ms, mut since, mut used_s) = (u64::MAX, now(), 0);
        while ended.recv_timeout(LOOK_EVERY) == Err(RecvTimeoutError::Timeout) {
            let now_ms = virtual_ms.load(Ordering::Relaxed);
            if now_ms != reached_ms {
                (reached_ms, since, used_s) = (now_ms, now(), cpu_s(thread));
            }
            if self.shows_time {
                print::progress(&format!("seed {seed}: {} s of virtual time", now_ms / 1_000));
            }
            let (works_s, waits_s) =
                (cpu_s(thread).saturating_sub(used_s), since.elapsed().as_secs());
            if works_s > self.patience_s || waits_s / 10 > self.patience_s {
                eprintln!(
                    "seed {seed} FAILED LIVE-2: virtual time has stood at {now_ms} ms for {waits_s} s"
                );
                eprintln!("play it with --trace; the last event is where it hangs");
                std::process::exit(1);
            }
        }
    }
}

#[expect(clippy::disallowed_methods, reason = "the program's own speed, outside of any run")]
fn now() -> Instant {
    Instant::now()
}

/// Seconds for which a thread has run. Other programs on the machine make a run take longer, but not that.
fn cpu_s(thread: &Path) -> u64 {
    let told = std::fs::read_to_string(thread.join("schedstat")).unwrap_or_default();
    told.split(' ').next().and_then(|ns| ns.parse::<u64>().ok()).unwrap_or_default() / 1_000_000_000
}
