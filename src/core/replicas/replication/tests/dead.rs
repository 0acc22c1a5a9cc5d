//! Pins that nobody has.

use super::*;
use crate::pin::{PinSpec, ReplicaReport};

#[test]
fn their_retries_take_no_slot_from_a_repair() {
    for (origin, overflows) in [(None, false), (Some(NodeId(1)), false), (Some(NodeId(1)), true)] {
        let (mut cluster, config) = (five_workers(), Config::default());
        if overflows {
            cluster.fill_retries();
        }
        cluster.broken = (1..=6).map(NodeId).collect();
        for n in 10..90 {
            let spec = PinSpec { origin, ..pin_spec(n, 1, 1) };
            cluster.commit(Op::Pin { spec, holders: vec![NodeId(4)] });
        }
        cluster.settle();
        // From now on their fetches hang.
        cluster.away = cluster.broken.clone();
        cluster.pass(config.retry_ms);
        let Status { repairing, is_copying, .. } = cluster.planner.status();
        assert_eq!((repairing, is_copying), (64, false));
        let items = vec![ReplicaReport {
            cid: cid(1),
            granted: cluster.pin(1).revision,
            state: ReplicaState::failed("corrupt"),
        }];
        cluster.commit(Op::Report { node: NodeId(2), items });
        cluster.settle();
        assert_eq!(cluster.pin(1).replicas.len(), 3);
    }
}
