//! When a candidate founds a cluster.

use super::*;
use crate::fixture::spec;
use crate::invariant::check_state;

const SETTLE_MS: u64 = 10_000;

fn master(n: u64) -> Bootstrap {
    Bootstrap::new(spec(n, Role::Master), n, None, 3, SETTLE_MS)
}

/// What one of three masters hears when the others agree.
fn agreed(own: u64) -> Round {
    let founders = BTreeSet::from_iter((1..=3).map(|n| master(n).own.spec.key));
    let others = (1..=3)
        .filter(|n| *n != own)
        .map(|n| Candidate { founders: founders.clone(), ..master(n).own });
    Round { candidates: others.map(|it| (it.spec.key, it)).collect(), ..Round::default() }
}

fn settled(mut node: Bootstrap, round: &Round) -> Step {
    assert!(matches!(node.step(0, round), Step::Wait(_)));
    node.step(SETTLE_MS, round)
}

#[test]
fn the_lowest_key_founds_a_cluster_in_which_all_vote() {
    assert!(matches!(settled(master(2), &agreed(2)), Step::Wait(_)));
    let Step::Found { level, masters, nonces } = settled(master(1), &agreed(1)) else { panic!() };
    let state = Genesis { cluster: ClusterId([1; 16]), level, wall_ms: 1, masters, nonces }
        .state()
        .unwrap();
    assert_eq!(state.members().values().filter(|it| it.raft == RaftStanding::Voter).count(), 3);
    assert_eq!(check_state(&state), []);
}

#[test]
fn any_doubt_prevents_founding_and_restarts_the_wait() {
    let doubts: [fn(&mut Round); 4] = [
        |it| it.failures.push("a fourth seed is down".into()),
        |it| drop(it.candidates.pop_last()),
        |it| _ = it.candidates.values_mut().next().unwrap().founders.pop_last(),
        |it| {
            it.candidates.values_mut().next().unwrap().known =
                Some(KnownCluster::of(ClusterId([1; 16]), [].iter()))
        },
    ];
    for doubt in doubts {
        let (mut round, mut node) = (agreed(1), master(1));
        doubt(&mut round);
        assert!(!matches!(settled(master(1), &round), Step::Found { .. }), "{round:?}");
        node.step(0, &agreed(1));
        node.step(1, &round);
        assert!(matches!(node.step(SETTLE_MS, &agreed(1)), Step::Wait(_)));
    }
    assert!(matches!(settled(Bootstrap { masters: 0, ..master(1) }, &agreed(1)), Step::Wait(_)));
}
