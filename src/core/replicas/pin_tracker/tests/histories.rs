//! Whatever happens, what is held, asked and committed agree in the end.

use std::collections::BTreeMap;

use super::together::came;
use super::*;

/// A node whose journal survives its crashes, and the cluster's committed word.
struct Model {
    node: Node,
    /// Durable: complete roots, and the assignment that each is held for.
    journal: BTreeMap<Cid, u64>,
    desired: BTreeMap<Cid, Desire>,
    /// What was desired at each index.
    history: Vec<(u64, BTreeMap<Cid, Desire>)>,
    /// The old view that the node was restarted with.
    stale: BTreeMap<Cid, Desire>,
    damaged: BTreeSet<Cid>,
    fetching: BTreeMap<Cid, u64>,
    /// Blocks that are asked for together.
    asked: BTreeMap<u64, Vec<Cid>>,
    writes: Vec<Effect>,
}

#[derive(Clone, Debug)]
enum Event {
    Assign(u64),
    Release(u64),
    Done(usize),
    Fail(usize, u8),
    /// Of each four blocks that are fetched together these come, and these are nowhere.
    Came(usize, u8, u8),
    Write,
    Crash(usize),
    Pass(u64),
    Damage(u64),
    /// A master tells of an assignment that the node's view does not have yet, so far is it behind.
    Ahead(u64, usize),
}

fn events() -> impl Strategy<Value = Vec<Event>> {
    let event = prop_oneof![
        6 => (0u64..12).prop_map(Event::Assign),
        3 => (0u64..12).prop_map(Event::Release),
        5 => (0usize..8).prop_map(Event::Done),
        4 => ((0usize..8), 0u8..4).prop_map(|(at, class)| Event::Fail(at, class)),
        4 => ((0usize..4), 0u8..16, 0u8..16).prop_map(|(at, c, l)| Event::Came(at, c, l)),
        8 => Just(Event::Write),
        1 => (0usize..6).prop_map(Event::Crash),
        3 => (0u64..40_000).prop_map(Event::Pass),
        1 => (0u64..12).prop_map(Event::Damage),
        3 => ((0u64..12), (0usize..6)).prop_map(|(n, behind)| Event::Ahead(n, behind)),
    ];
    prop::collection::vec(event, 1..120)
}

impl Model {
    fn new() -> Self {
        Self {
            node: Node::new(Config { fast: 2, slow: 2, ..Config::default() }),
            journal: BTreeMap::new(),
            desired: BTreeMap::new(),
            history: vec![(0, BTreeMap::new())],
            stale: BTreeMap::new(),
            damaged: BTreeSet::new(),
            fetching: BTreeMap::new(),
            asked: BTreeMap::new(),
            writes: Vec::new(),
        }
    }

    fn feed(&mut self, input: Input) {
        let mut inputs = vec![input];
        while let Some(input) = inputs.pop() {
            for effect in self.node.step(input) {
                match effect {
                    Effect::Fetch { cid, attempt, .. } => {
                        let is_desired = |desired: &BTreeMap<Cid, _>| desired.contains_key(&cid);
                        let is_desired = is_desired(&self.desired) || is_desired(&self.stale);
                        assert!(is_desired, "fetched without being desired");
                        assert!(!self.journal.contains_key(&cid), "fetched although complete");
                        assert_eq!(self.fetching.insert(cid, attempt), None, "fetched twice");
                    }
                    Effect::FetchBlocks { attempt, blocks, sources, .. } => {
                        assert_eq!(sources, [NodeId(1)]);
                        let is_complete = |cid: &Cid| self.journal.contains_key(cid);
                        assert!(!blocks.iter().any(is_complete), "asked for although complete");
                        assert_eq!(self.asked.insert(attempt, blocks), None);
                    }
                    Effect::Cancel { cid, attempt } => {
                        assert_eq!(self.fetching.remove(&cid), Some(attempt));
                    }
                    Effect::Report(report) | Effect::Repeat(report) => {
                        inputs.extend(self.commit(report))
                    }
                    Effect::Void { .. } => panic!("nothing was pushed"),
                    Effect::Forget { ref cid } => {
                        let is_wanted = self.desired.get(cid).is_some_and(|desire| {
                            desire.committed == ReplicaState::Pinned
                                && self.journal.get(cid) == Some(&desire.granted)
                        });
                        assert!(
                            !is_wanted || self.damaged.contains(cid),
                            "forgotten though wanted"
                        );
                        self.writes.push(effect);
                    }
                    Effect::Record(_) => self.writes.push(effect),
                    Effect::WakeAt(_) => unreachable!("taken off by the node"),
                }
            }
            assert!(self.fetching.len() <= 4);
        }
    }

    /// The cluster commits a report, unless it is about another assignment.
    fn commit(&mut self, report: ReplicaReport) -> Option<Input> {
        if report.state == ReplicaState::Pinned {
            let granted = self.journal.get(&report.cid);
            assert!(granted.is_some_and(|granted| *granted >= report.granted), "not durable");
        }
        let desire = self.desired.get_mut(&report.cid)?;
        if desire.granted != report.granted {
            return None;
        }
        desire.committed = report.state;
        Some(Input::Desired(desire.clone()))
    }

    fn write(&mut self) {
        if self.writes.is_empty() {
            return;
        }
        match self.writes.remove(0) {
            Effect::Record(held) => {
                self.journal.insert(held.cid.clone(), held.granted);
                self.damaged.remove(&held.cid);
                self.feed(Input::Recorded(held));
            }
            Effect::Forget { cid } => {
                self.journal.remove(&cid);
                self.feed(Input::Forgotten { cid });
            }
            _ => unreachable!("only intents are written"),
        }
    }

    fn pick(&self, at: usize) -> Option<(Cid, u64)> {
        let at = at % self.fetching.len().max(1);
        self.fetching.iter().nth(at).map(|(cid, attempt)| (cid.clone(), *attempt))
    }

    fn suffer(&mut self, at: usize, event: &Event) {
        match event {
            Event::Assign(n) => {
                let wish = Desire { is_block: n % 2 == 0, ..desire(*n, at as u64 + 1) };
                self.desired.insert(cid(*n), wish.clone());
                self.history.push((at as u64 + 1, self.desired.clone()));
                self.feed(Input::Desired(wish));
            }
            Event::Release(n) => {
                self.desired.remove(&cid(*n));
                self.history.push((at as u64 + 1, self.desired.clone()));
                self.feed(released(*n, at as u64 + 1));
            }
            Event::Done(at) => {
                let Some((cid, attempt)) = self.pick(*at) else { return };
                self.fetching.remove(&cid);
                self.feed(Input::FetchDone { cid, attempt });
            }
            Event::Fail(at, class) => {
                let Some((cid, attempt)) = self.pick(*at) else { return };
                self.fetching.remove(&cid);
                let class = match class {
                    0 => FailureClass::Full,
                    1 => FailureClass::NotFound,
                    _ => FailureClass::Transient,
                };
                self.feed(Input::FetchFailed { cid, attempt, reason: "no".into(), class });
            }
            Event::Came(at, here, nowhere) => {
                let Some(attempt) = self.asked.keys().nth(*at).copied() else { return };
                let blocks = self.asked.remove(&attempt).unwrap_or_default();
                let some = |bits: u8| {
                    let blocks = blocks.iter().enumerate();
                    let blocks = blocks.filter(|(at, _)| bits & (1 << (at % 4)) != 0);
                    blocks.map(|(_, cid)| cid.clone()).collect()
                };
                self.feed(came(attempt, some(*here), some(*nowhere)));
            }
            Event::Write => self.write(),
            Event::Crash(behind) => {
                self.node.tracker = PinTracker::new(self.node.tracker.config, at as u64);
                self.fetching.clear();
                self.asked.clear();
                self.writes.clear();
                let held =
                    |(cid, granted): (&Cid, &u64)| Held { cid: cid.clone(), granted: *granted };
                let complete = self.journal.iter().map(held).collect();
                self.feed(Input::Restored { complete });
                let stale = self.history.len().saturating_sub(behind + 1);
                let (index, desired) = self.history[stale].clone();
                self.stale.clone_from(&desired);
                self.feed(Input::View { index, desires: desired.into_values().collect() });
                let index = self.history.last().map_or(0, |(index, _)| *index);
                let desires = self.desired.values().cloned().collect();
                self.feed(Input::View { index, desires });
                self.stale.clear();
            }
            Event::Pass(ms) => {
                self.node.now_ms += ms;
                self.feed(Input::Tick);
            }
            Event::Damage(n) => {
                self.damaged.insert(cid(*n));
                self.feed(Input::Damaged { cid: cid(*n) });
            }
            Event::Ahead(n, behind) => self.tell_ahead(*n, *behind),
        }
    }

    /// A master tells of an assignment; an older view, which may not have it, has its word after that.
    fn tell_ahead(&mut self, n: u64, behind: usize) {
        let Some(desire) = self.desired.get(&cid(n)).cloned() else { return };
        self.feed(Input::Desired(desire.clone()));
        let old = self.history.len().saturating_sub(behind + 1);
        let (index, view) = &self.history[old];
        if !view.contains_key(&cid(n)) {
            self.feed(released(n, *index));
        }
        self.feed(Input::Desired(self.desired.get(&cid(n)).cloned().unwrap_or(desire)));
    }

    /// Everything works from now on.
    fn settle(&mut self) {
        for _ in 0..10_000 {
            if !self.writes.is_empty() {
                self.write();
            } else if !self.fetching.is_empty() {
                self.suffer(0, &Event::Done(0));
            } else if !self.asked.is_empty() {
                self.suffer(0, &Event::Came(0, 15, 0));
            } else if let Some(at_ms) = self.node.wake_ms {
                self.node.now_ms = self.node.now_ms.max(at_ms);
                self.feed(Input::Tick);
            } else {
                return;
            }
        }
        panic!("it does not settle: {:?}", self.node.tracker.status());
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(256))]

    #[test]
    fn whatever_happens_journal_desire_and_committed_word_agree_in_the_end(history in events()) {
        let mut model = Model::new();
        for (at, event) in history.iter().enumerate() {
            model.suffer(at, event);
        }
        model.settle();
        for (cid, desire) in &model.desired {
            match &desire.committed {
                ReplicaState::Pinned => prop_assert!(model.journal.contains_key(cid)),
                ReplicaState::Failed { .. } => prop_assert!(!model.journal.contains_key(cid)),
                ReplicaState::Assigned => prop_assert!(false, "{cid} has no outcome"),
            }
        }
        prop_assert!(model.journal.keys().all(|cid| model.desired.contains_key(cid)));
        prop_assert_eq!(model.node.unconfirmed(), []);
    }
}
