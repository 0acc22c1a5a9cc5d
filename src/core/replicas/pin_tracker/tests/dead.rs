//! Pins that nobody has delay nothing else.

use std::collections::BTreeMap;

use super::*;

const STEP_MS: u64 = 125;
const TIMEOUT_MS: u64 = 30_000;

/// A node whose fetches stall and time out, unless they are `live`.
struct Run {
    node: Node,
    live: BTreeSet<Cid>,
    /// With the attempt and its start.
    running: BTreeMap<Cid, (u64, u64)>,
    failed: BTreeSet<Cid>,
}

impl Run {
    fn feed(&mut self, input: Input) {
        for effect in self.node.step(input) {
            match effect {
                Effect::Fetch { cid, attempt, .. } => {
                    assert_eq!(self.running.insert(cid, (attempt, self.node.now_ms)), None);
                }
                Effect::Cancel { cid, .. } => assert!(self.running.remove(&cid).is_some()),
                Effect::Report(report) => _ = self.failed.insert(report.cid),
                _ => {}
            }
        }
    }

    fn pass(&mut self, ms: u64) {
        for _ in 0..ms / STEP_MS {
            self.node.now_ms += STEP_MS;
            self.feed(Input::Tick);
            for (cid, (attempt, since_ms)) in self.running.clone() {
                if self.live.remove(&cid) {
                    self.running.remove(&cid);
                    self.feed(Input::FetchDone { cid, attempt });
                } else if self.node.now_ms == since_ms + STEP_MS {
                    self.feed(Input::Stalled { cid, attempt, is_stalled: true });
                } else if self.node.now_ms == since_ms + TIMEOUT_MS {
                    self.running.remove(&cid);
                    let (reason, class) = ("no".into(), FailureClass::NotFound);
                    self.feed(Input::FetchFailed { cid, attempt, reason, class });
                }
            }
            assert!(self.running.len() <= 100);
            assert!(self.node.wake_ms.is_none_or(|at_ms| at_ms > self.node.now_ms), "it spins");
        }
    }
}

#[test]
fn live_pins_pass_dead_ones_and_those_still_fail_in_the_end() {
    for sources in [Vec::new(), vec![NodeId(1)]] {
        let live = (0..10).map(|n| cid(n * 31)).collect();
        let node = Node::new(Config { attempts: 2, repeat_ms: u64::MAX, ..Config::default() });
        let mut run = Run { node, live, running: BTreeMap::new(), failed: BTreeSet::new() };
        for n in 0..310 {
            run.feed(Input::Desired(Desire { sources: sources.clone(), ..desire(n, 1) }));
        }
        run.pass(5_000);
        assert_eq!(run.live.len(), 0, "each has had a short try");

        run.pass(2 * TIMEOUT_MS);
        run.live.extend([cid(1_000), cid(150), cid(151)]);
        run.feed(Input::Desired(Desire { size_bytes: Some(1 << 30), ..desire(1_000, 1) }));
        run.feed(Input::Desired(Desire { sources: vec![NodeId(7)], ..desire(150, 1) }));
        run.feed(Input::Awaited { cid: cid(151), by: NodeId(1) });
        run.pass(1_000);
        assert_eq!(run.live.len(), 0, "large, with a new source, or awaited");

        run.pass(100 * TIMEOUT_MS);
        assert_eq!(run.failed.len(), 298);
    }
}
