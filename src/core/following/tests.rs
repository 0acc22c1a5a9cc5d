//! A follow against a model of the claims, with failures and crashes.

use std::collections::BTreeMap;

use proptest::prelude::*;

use super::row::{Follow, RowError};
use super::*;
use crate::command::Op;
use crate::fixture::{World, cid, pin_spec};
use crate::limits;
use crate::ops::{PinFollowRequest, RecordUsed};
use crate::pin::{PinSpec, ReplicaState};

/// A failed resolution or step changes nothing, so it needs no event.
#[derive(Clone, Debug)]
enum Event {
    Resolves(u64),
    Replicates(u64),
    /// The steps before this one fail. After a crash the step has had its effect, but the row is as before.
    Step {
        index: usize,
        crashes: bool,
    },
    Unfollows {
        keep: bool,
    },
}

fn event() -> impl Strategy<Value = Event> {
    prop_oneof![
        8 => (0..4u64).prop_map(Event::Resolves),
        10 => (0..4u64).prop_map(Event::Replicates),
        20 => (0..4usize, any::<bool>()).prop_map(|(index, crashes)| Event::Step { index, crashes }),
        1 => any::<bool>().prop_map(|keep| Event::Unfollows { keep }),
    ]
}

#[derive(Default)]
struct Model {
    row: Versions,
    claims: BTreeMap<Cid, Replication>,
    kept: BTreeSet<Cid>,
    /// The last resolution before the follow ended.
    target: Option<Cid>,
    /// The last version that was complete while the name pointed to it, unless the user gave it up.
    protected: Option<Cid>,
}

impl Model {
    fn state(&self, cid: Option<&Cid>) -> Replication {
        cid.and_then(|cid| self.claims.get(cid)).copied().unwrap_or(Replication::Absent)
    }

    fn steps(&self) -> Vec<Step> {
        self.row.steps(self.state(self.row.current()), self.state(self.row.pending()))
    }

    fn take(&mut self, step: &Step, crashes: bool) {
        match step {
            Step::Pin(cid) => {
                self.claims.entry(cid.clone()).or_insert(Replication::Incomplete);
            }
            Step::Promote(_) => {}
            Step::Release(cid) => self.claims.retain(|it, _| it != cid),
            Step::Keep(cid) => self.kept.extend([cid.clone()]),
        }
        if !crashes {
            self.row.done(step);
        }
    }

    fn apply(&mut self, event: Event) {
        let pending = self.state(self.row.pending());
        match event {
            Event::Resolves(n) => {
                self.row.resolved(cid(n), pending);
                self.target = (!self.row.is_ended()).then(|| cid(n));
            }
            Event::Replicates(n) => {
                self.claims.entry(cid(n)).and_modify(|it| *it = Replication::Complete);
            }
            Event::Step { index, crashes } => {
                let steps = self.steps();
                if let Some(step) = steps.get(index % steps.len().max(1)) {
                    self.take(step, crashes);
                }
            }
            Event::Unfollows { keep } => {
                self.row.end(keep, pending);
                self.target = None;
                self.protected = self.protected.take().filter(|_| keep);
            }
        }
        if self.state(self.target.as_ref()) == Replication::Complete {
            self.protected = self.target.clone();
        }
        self.check();
    }

    fn check(&self) {
        if let Some(cid) = &self.protected {
            let is_claimed = self.state(Some(cid)) == Replication::Complete;
            assert!(is_claimed || self.kept.contains(cid), "{cid} was released: {:?}", self.row);
        }
        let roots = self.row.roots();
        assert!(self.claims.keys().all(|cid| roots.contains(cid)), "a leak: {:?}", self.row);
        assert_eq!(roots.iter().collect::<BTreeSet<_>>().len(), roots.len());
        assert!(!self.row.is_finished() || roots.is_empty());
    }
}

proptest! {
    #[test]
    fn the_last_complete_version_stays_no_claim_leaks_and_it_converges(
        events in prop::collection::vec(event(), 0..80),
    ) {
        let mut model = Model::default();
        for event in events {
            model.apply(event);
        }
        for round in 0..24 {
            model.apply(Event::Step { index: 0, crashes: false });
            model.apply(Event::Replicates(round % 4));
        }
        prop_assert!(model.steps().is_empty());
        prop_assert_eq!(model.row.current(), model.target.as_ref());
        prop_assert_eq!(model.claims.keys().collect::<Vec<_>>(), Vec::from_iter(&model.target));
        prop_assert_eq!(model.row.is_finished(), model.row.is_ended());
        prop_assert!(model.kept.len() <= 1);
    }
}

#[test]
fn a_claim_is_complete_at_its_minimum_of_durable_replicas() {
    let mut world = World::with_workers(3);
    let name = "site (follow 0123456789abcdef)".to_owned();
    let spec = PinSpec { name: name.clone(), ..pin_spec(1, 2, 3) };
    world.run(Op::Pin { spec, holders: [2, 3, 4].map(NodeId).into() });
    world.report(1, 2, ReplicaState::Pinned);
    assert_eq!(Replication::of(&world.state, &cid(1), &name), Replication::Incomplete);
    world.report(1, 3, ReplicaState::Pinned);
    assert_eq!(Replication::of(&world.state, &cid(1), &name), Replication::Complete);
    assert_eq!(Replication::of(&world.state, &cid(1), "another claim"), Replication::Absent);
    assert_eq!(Replication::of(&world.state, &cid(2), &name), Replication::Absent);
}

#[test]
fn rows_of_the_first_format_stay_readable_and_later_formats_are_refused() {
    let row = format!(
        r#"{{"format":1,"name":"site","id":"01","added":7,"versions":{{"current":"{}"}}}}"#,
        cid(1)
    );
    let follow = Follow::decode(row.as_bytes()).unwrap();
    assert_eq!(follow.claim_name(), "site (follow 01)");
    assert_eq!(follow.versions.current(), Some(&cid(1)));
    assert_eq!(Follow::decode(&follow.encode().unwrap()).unwrap(), follow);
    assert!(matches!(Follow::decode(br#"{"format":2}"#), Err(RowError::Newer(2))));
}

#[test]
fn follows_with_the_same_long_name_have_different_claims_that_fit() {
    let claim = |path: &str| {
        let request =
            PinFollowRequest { path: path.into(), name: "é".repeat(127), ..Default::default() };
        Follow::new(request, None).claim_name()
    };
    assert_ne!(claim("/ipns/a.example"), claim("/ipns/b.example"));
    assert!(claim("/ipns/a.example").len() <= limits::PIN_NAME_LEN_BYTES_MAX);
}

#[test]
fn an_incomplete_first_version_stays_until_another_is_complete() {
    let mut model = Model::default();
    for version in 1..4 {
        model.apply(Event::Resolves(version));
        while !model.steps().is_empty() {
            model.apply(Event::Step { index: 0, crashes: false });
        }
    }
    assert_eq!(model.claims.keys().cloned().collect::<BTreeSet<_>>(), [cid(1), cid(3)].into());
}

#[test]
fn an_older_record_of_the_same_name_is_refused() {
    let record = |name: &str, sequence| Some(RecordUsed { name: name.into(), sequence });
    let mut follow = Follow::default();
    assert_eq!(follow.take_record(record("a", 2)), Ok(()));
    assert!(follow.take_record(record("a", 1)).is_err());
    assert!(follow.take_record(record("a", 1)).is_err(), "the refused record was kept");
    assert_eq!(follow.take_record(record("a", 2)), Ok(()));
    // A DNSLink now leads to another name.
    assert_eq!(follow.take_record(record("b", 0)), Ok(()));
}
