//! What holds for any members and sizes, and under any faults.

use proptest::collection::vec;
use proptest::prelude::*;

use super::*;
use crate::member::Cordon;
use crate::rebalance::rows::RebalanceState;

const SIZE_KIB_MAX: u64 = 100;

/// Workers of these weights, in `zones` zones or in none, of which the last `joining` came after the pins.
fn grown(weights: &[u32], joining: usize, zones: usize, replicas: u16, sizes: &[u64]) -> Cluster {
    let mut cluster = Cluster::with_workers(0);
    cluster.set(Key::RebalanceBandwidth, None);
    for (at, weight) in weights.iter().enumerate() {
        if at == weights.len() - joining {
            for (n, size) in (0..).zip(sizes) {
                cluster.pin(n, size * KIB, replicas);
            }
            cluster.pass(1);
        }
        let zone = at.checked_rem(zones).map(|zone| format!("z{zone}")).unwrap_or_default();
        cluster.join(&zone, *weight);
    }
    cluster
}

/// The bytes on each member, counted without the rebalancer.
fn loads(state: &ClusterState) -> BTreeMap<NodeId, u64> {
    let size = |pin: &SharedPin| pin.read().spec.size_bytes.unwrap();
    state.members().keys().map(|node| (*node, state.holdings(*node).map(size).sum())).collect()
}

/// The number of distinct zones of each pin.
fn spreads(state: &ClusterState) -> Vec<usize> {
    let spread = |pin: &SharedPin| {
        let pin = pin.read();
        let zones = pin.pinned_on().map(|node| &state.members()[&node].spec.zone);
        zones.collect::<BTreeSet<_>>().len()
    };
    state.pins().values().map(spread).collect()
}

#[derive(Clone, Copy, Debug)]
enum Event {
    Pass(u64),
    Lose(u64),
    Away(u64),
    Break(u64),
    Drain(u64),
    Heal,
    ChangeLeader,
    Unpin(u64),
    /// Pins it again with this number of replicas.
    Pin(u64, u16),
    Start,
    Stop,
}

fn event() -> impl Strategy<Value = Event> {
    let worker = || 2..=6u64;
    prop_oneof![
        8 => (1..8u64).prop_map(Event::Pass),
        1 => worker().prop_map(Event::Lose),
        1 => worker().prop_map(Event::Away),
        1 => worker().prop_map(Event::Break),
        1 => worker().prop_map(Event::Drain),
        3 => Just(Event::Heal),
        1 => Just(Event::ChangeLeader),
        1 => (0..30u64).prop_map(Event::Unpin),
        4 => prop_oneof![3 => Just(Event::Start), 1 => Just(Event::Stop)],
        2 => (0..30u64, 1..=3u16).prop_map(|(n, replicas)| Event::Pin(n, replicas)),
    ]
}

fn happen(cluster: &mut Cluster, event: Event) {
    let op = match event {
        Event::Pass(seconds) => return cluster.pass(seconds),
        Event::Lose(node) => Op::SetLiveness { node: NodeId(node), liveness: Liveness::Lost },
        Event::Away(node) => return cluster.set_away([NodeId(node)].into()),
        Event::Break(node) => {
            cluster.broken.insert(NodeId(node));
            return;
        }
        Event::Drain(node) => Op::Cordon { node: NodeId(node), cordon: Some(Cordon::Drained) },
        Event::Heal => {
            cluster.broken.clear();
            cluster.set_away(BTreeSet::new());
            for node in (2..=6).map(NodeId) {
                cluster.commit(Op::SetLiveness { node, liveness: Liveness::Alive });
                cluster.commit(Op::Cordon { node, cordon: None });
            }
            return;
        }
        Event::ChangeLeader => return cluster.change_leader(),
        Event::Unpin(n) => Op::Unpin { cid: cid(n) },
        Event::Pin(n, replicas) => return cluster.pin(n, MIB, replicas),
        Event::Start => return cluster.start(),
        Event::Stop => Op::Rebalance(RebalanceStep::Stop),
    };
    cluster.commit(op);
}

#[test]
fn shares_follow_the_weights_up_to_one_replica_of_each_pin() {
    let shares = |weights: &[u32]| -> Vec<u64> {
        let plan = grown(weights, 1, 0, 2, &[10; 12]).plan();
        plan.members.iter().filter_map(|member| Some(member.share_bytes? / KIB)).collect()
    };
    assert_eq!(shares(&[1, 1, 2, 2]), [40, 40, 80, 80]);
    assert_eq!(shares(&[1, 1, 2, 100]), [30, 30, 60, 120]);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(10))]

    #[test]
    fn a_run_reaches_the_shares_with_little_movement_and_does_not_oscillate(
        weights in vec(1..=3u32, 5..=7),
        joining in 1..=2usize,
        zones in prop_oneof![Just(0usize), 2..=4usize],
        replicas in 1..=3u16,
        sizes in vec(1..=SIZE_KIB_MAX, 300),
    ) {
        let mut cluster = grown(&weights, joining, zones, replicas, &sizes);
        let (before, spread_before) = (loads(cluster.state()), spreads(cluster.state()));
        let plan = cluster.plan();
        let run = cluster.run_to_end();
        prop_assert_eq!(run.state, RebalanceState::Finished);
        prop_assert_eq!((run.moved_replicas, run.moved_bytes), (plan.total.replicas, plan.total.bytes));
        prop_assert_eq!(cluster.reassignments, 0);

        let (after, mut minimum) = (loads(cluster.state()), 0u64);
        for member in &plan.members {
            let (share, load) = (member.share_bytes.unwrap_or(0), after[&member.node]);
            prop_assert_eq!((member.bytes, member.planned_bytes), (before[&member.node], load));
            let allowed = (share / 10).max(SIZE_KIB_MAX * KIB);
            prop_assert!(load.abs_diff(share) <= allowed, "{:?}", member);
            minimum += member.bytes.saturating_sub(share);
        }
        // The bounds above are only as good as the shares, which the rebalancer has computed itself.
        let shares: Vec<u64> = plan.members.iter().filter_map(|it| it.share_bytes).collect();
        let (total, sum): (u64, u64) = (before.values().sum(), shares.iter().sum());
        prop_assert_eq!(shares.len(), weights.len());
        prop_assert!(sum.abs_diff(total) <= shares.len() as u64, "{:?} of {}", shares, total);
        let all_weights: u32 = weights.iter().sum();
        if zones == 0 && weights.iter().all(|weight| weight * u32::from(replicas) <= all_weights) {
            for (share, weight) in shares.iter().zip(&weights) {
                let expected = total * u64::from(*weight) / u64::from(all_weights);
                prop_assert!(share.abs_diff(expected) <= 1, "{:?} for {:?}", shares, weights);
            }
        }
        prop_assert!(run.moved_bytes * 10 <= minimum * 13, "{} of {}", run.moved_bytes, minimum);
        if zones > 0 {
            let spread_after = spreads(cluster.state());
            prop_assert!(spread_after.iter().zip(&spread_before).all(|(now, then)| now >= then));
        }
        cluster.change_leader();
        prop_assert_eq!(cluster.run_to_end().moved_replicas, 0);
    }

    #[test]
    fn sizes_that_cannot_be_balanced_do_not_oscillate_either(
        weights in vec(1..=8u32, 4..=7),
        zones in 0..=3usize,
        replicas in 1..=3u16,
        sizes in vec((0..20u32).prop_map(|bits| 1u64 << bits), 1..30),
    ) {
        let mut cluster = grown(&weights, 1, zones, replicas, &sizes);
        prop_assert_eq!(cluster.run_to_end().state, RebalanceState::Finished);
        prop_assert_eq!(cluster.plan().total.replicas, 0);
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]

    /// `Cluster::commit` checks the replicas after every command.
    #[test]
    fn no_history_takes_a_needed_replica_or_keeps_a_move(events in vec(event(), 0..40)) {
        let mut cluster = grown(&[1; 5], 2, 0, 2, &[1_024; 30]);
        cluster.set(Key::RebalanceBandwidth, Some(2 * MIB));
        cluster.start();
        cluster.pass(7);
        for event in events {
            happen(&mut cluster, event);
        }
        for event in [Event::Heal, Event::Stop, Event::ChangeLeader, Event::Pass(300)] {
            happen(&mut cluster, event);
        }
        prop_assert_eq!(cluster.run_to_end().state, RebalanceState::Finished);
        prop_assert_eq!(cluster.plan().total.replicas, 0);
    }
}
