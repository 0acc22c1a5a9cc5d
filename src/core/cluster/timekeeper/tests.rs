//! A leader, its state and its clocks, without anything else.

use super::*;
use crate::claim::Owner;
use crate::command::{Outcome, Placed, PlacedClaim, Refusal};
use crate::constraint::Constraint;
use crate::fixture::{World, cid, pin_spec, spec};
use crate::id::{NodeId, TokenId};
use crate::level::Level;
use crate::limits;
use crate::member::{Liveness, Role};
use crate::pin::PinSpec;
use crate::setting::Setting;

const HOUR: u64 = 3_600_000;
const YEAR: u64 = 365 * 24 * HOUR;
const START: u64 = 50 * YEAR;

struct Leader {
    world: World,
    keeper: Timekeeper,
    monotonic_ms: u64,
    wall_ms: u64,
}

impl Leader {
    /// With a pin of root 1 that expires in 12 hours.
    fn new() -> Self {
        let mut leader = Self::empty();
        leader.pin(1, "", 12 * HOUR);
        leader
    }

    fn empty() -> Self {
        let mut world = World::with_workers(1);
        world.run_at(START, Op::Set { setting: Setting::Level(Level::KNOWN) });
        let mut leader =
            Self { world, keeper: Timekeeper::default(), monotonic_ms: 0, wall_ms: START };
        leader.read();
        leader
    }

    fn read(&mut self) -> Reading {
        let (monotonic_ms, own_ms) = (self.monotonic_ms, self.wall_ms);
        self.keeper
            .read(&self.world.state, Clocks { monotonic_ms, own_ms, median_ms: Some(own_ms) })
    }

    fn run(&mut self, op: Op) -> Outcome {
        let reading = self.read();
        if let Some(due) = reading.due(&self.world.state) {
            self.world.run_at(reading.stamp_ms, due);
        }
        let outcome = self.world.run_at(reading.stamp_ms, op).outcomes.remove(0).1;
        self.read();
        outcome
    }

    fn pass(&mut self, ms: u64) {
        self.monotonic_ms += ms;
        self.wall_ms += ms;
        self.run(Op::Expire);
    }

    fn jump(&mut self, ms: i64) {
        self.wall_ms = self.wall_ms.saturating_add_signed(ms);
        self.pass(1_000);
    }

    fn pin(&mut self, n: u64, name: &str, ttl_ms: u64) {
        let expires_ms = Some(self.read().now_ms + ttl_ms);
        let spec = PinSpec { expires_ms, name: name.into(), ..pin_spec(n, 1, 1) };
        let placed = Placed { spec, holders: vec![NodeId(2)] };
        let claims = vec![PlacedClaim { placed, constraint: Constraint::default() }];
        self.run(Op::Claim { owner: Owner::Cluster, claims });
    }

    fn confirm(&mut self) {
        let ahead_ms = self.world.state.time().ahead_ms();
        assert!(matches!(self.run(Op::ConfirmJump { ahead_ms }), Outcome::Done { .. }));
        while self.world.state.time().shift.is_some() {
            self.pass(1);
        }
        self.pass(1);
        let read = ClusterState::from_bytes(&self.world.state.to_bytes()).unwrap();
        assert_eq!(read.hash(), self.world.state.hash());
        assert_eq!(read.next_expiry_ms(), self.world.state.next_expiry_ms());
    }

    /// Whole hours that each claim on a root has left.
    fn hours_left(&self, n: u64) -> Vec<u64> {
        let state = &self.world.state;
        let left = |at_ms: Option<u64>| (at_ms.unwrap() - state.clock_ms()) / HOUR;
        state.claims(&cid(n)).iter().map(|claim| left(claim.expires_ms)).collect()
    }

    fn token(&mut self, n: u8) {
        let expires_ms = self.read().now_ms + HOUR;
        let (token, secret_hash) = (TokenId([n; 8]), [9; 32]);
        self.run(Op::CreateToken { token, secret_hash, role_cap: Role::Worker, expires_ms });
    }

    fn admits(&mut self, n: u8) -> bool {
        let spec = spec(n.into(), Role::Worker);
        let join = Op::Join { token: TokenId([n; 8]), secret_hash: [9; 32], spec };
        matches!(self.run(join), Outcome::Admitted { .. })
    }
}

#[test]
fn time_runs_on_through_a_jump_in_either_direction_and_back() {
    for jump_ms in [YEAR as i64, -(YEAR as i64), HOUR as i64, -(HOUR as i64)] {
        let mut leader = Leader::new();
        leader.jump(jump_ms);
        assert_eq!(leader.world.state.time().ahead_ms(), jump_ms);
        leader.pass(HOUR);
        assert_eq!(leader.world.state.clock_ms(), START + HOUR + 1_000);
        leader.jump(-jump_ms);
        assert_eq!(leader.world.state.time().jump, None);
        assert_eq!(leader.hours_left(1), [10]);
        leader.pass(11 * HOUR);
        assert!(leader.hours_left(1).is_empty());
    }
}

#[test]
fn a_small_step_back_slows_time_until_the_clock_has_caught_up() {
    let mut leader = Leader::new();
    leader.jump(-60_000);
    leader.pass(100_000);
    assert_eq!(leader.world.state.clock_ms(), START + 90_900);
    (0..6).for_each(|_| leader.pass(100_000));
    assert_eq!((leader.world.state.clock_ms(), leader.read().ahead_ms), (leader.wall_ms, 0));
}

#[test]
fn a_weekend_needs_a_confirmation_only_if_a_pin_could_expire() {
    for (mut leader, ahead_ms) in [(Leader::empty(), 0), (Leader::new(), 72 * HOUR as i64)] {
        leader.jump(72 * HOUR as i64);
        assert_eq!(leader.world.state.time().ahead_ms(), ahead_ms);
    }
}

#[test]
fn a_token_is_refused_if_either_clock_calls_it_expired() {
    let mut leader = Leader::new();
    leader.token(10);
    leader.wall_ms += YEAR;
    assert!(!leader.admits(10), "by the wall clock, in the very first command after the jump");
    leader.token(11);
    leader.token(12);
    assert!(leader.admits(11));
    leader.jump(-2 * YEAR as i64);
    leader.pass(HOUR);
    assert!(!leader.admits(12), "by monotonic time");
}

#[test]
fn a_confirmation_expires_what_is_old_and_keeps_the_ttl_of_what_is_new_or_renewed() {
    let mut leader = Leader::new();
    leader.pin(2, "renewed", 12 * HOUR);
    leader.pin(3, "old", 12 * HOUR);
    leader.pin(4, "long", 2 * YEAR);
    leader.jump(YEAR as i64);
    leader.pin(2, "renewed", 5 * HOUR);
    leader.pin(3, "new", 6 * HOUR);
    let many = 10..10 + 2 * limits::PAGE_MAX as u64;
    many.clone().for_each(|n| leader.pin(n, "", 7 * HOUR));
    assert_eq!(leader.world.state.expiring_by(leader.wall_ms), 2);
    leader.confirm();
    assert!(leader.world.state.clock_ms().abs_diff(leader.wall_ms) <= 1);
    let left = [1, 2, 3, 4].map(|n| leader.hours_left(n));
    assert_eq!(left, [vec![], vec![4], vec![5], vec![365 * 24 - 1]]);
    assert!(many.into_iter().all(|n| leader.hours_left(n) == [6]));
}

#[test]
fn a_jump_that_an_earlier_version_committed_is_undone() {
    let mut leader = Leader::empty();
    leader.pin(1, "", 2 * YEAR);
    leader
        .world
        .run_at(START + YEAR, Op::SetLiveness { node: NodeId(2), liveness: Liveness::Lost });
    leader.pass(1_000);
    leader.pin(2, "", 5 * HOUR);
    leader.token(10);
    let (ahead_ms, in_flight_ms) = (leader.world.state.time().ahead_ms(), leader.read().stamp_ms);
    leader.run(Op::ConfirmJump { ahead_ms });
    leader.world.run_at(in_flight_ms + 5, Op::Expire);
    (0..3).for_each(|_| leader.pass(1));
    let state = &leader.world.state;
    // Recording the jump took a millisecond of cluster time.
    assert_eq!((state.clock_ms(), state.time().shift.is_some()), (leader.wall_ms + 1, false));
    assert!(state.members()[&NodeId(2)].since_ms <= state.clock_ms());
    assert_eq!([leader.hours_left(1), leader.hours_left(2)], [[2 * 365 * 24 - 1], [4]]);
    leader.pass(HOUR);
    assert!(!leader.admits(10));
}

#[test]
fn only_the_jump_that_the_operator_saw_is_confirmed() {
    let mut leader = Leader::new();
    leader.jump(HOUR as i64);
    leader.jump(YEAR as i64);
    let outcome = leader.run(Op::ConfirmJump { ahead_ms: HOUR as i64 });
    assert_eq!(outcome, Outcome::Refused(Refusal::StaleJump));
}

#[test]
fn a_leader_that_knows_only_its_own_clock_stamps_by_monotonic_time_and_errs_late_for_ttls() {
    let mut leader = Leader::new();
    let clocks = Clocks { monotonic_ms: 1_000, own_ms: START + YEAR, median_ms: None };
    let reading = leader.keeper.read(&leader.world.state, clocks);
    assert_eq!((reading.stamp_ms, reading.now_ms), (START + 900, START + YEAR));
    assert!(reading.is_doubtful && reading.due(&leader.world.state).is_none());
}

#[test]
fn an_outage_counts_against_tokens_also_if_a_wrong_clock_was_corrected_during_it() {
    let mut leader = Leader::new();
    leader.jump(YEAR as i64);
    leader.token(10);
    leader.jump(3 * HOUR as i64 - YEAR as i64);
    assert!(!leader.admits(10));
}

#[test]
fn a_pin_of_the_last_millisecond_before_an_outage_counts_as_older() {
    let mut leader = Leader::new();
    leader.wall_ms += YEAR;
    leader.run(Op::Expire);
    leader.confirm();
    assert!(leader.hours_left(1).is_empty());
}
