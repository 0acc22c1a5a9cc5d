//! The order of builders.

use super::*;

/// The builders of six failing attempts. Member 1 has the content, and member 3 the most free space.
fn turns(is_full: bool) -> [u64; 6] {
    let candidates = [(1, 0), (2, 10), (3, 90), (4, 20)].map(|(node, free_bytes)| Candidate {
        node: NodeId(node),
        is_whole: node == 1,
        is_origin: false,
        is_worker: node != 3,
        free_bytes: Some(free_bytes),
    });
    let mut attempts = Attempts::default();
    std::array::from_fn(|_| {
        let builder = choose(candidates.to_vec(), attempts);
        attempts = Attempts { failures: attempts.failures + 1, was_full: is_full, builder };
        builder.unwrap().0
    })
}

#[test]
fn each_failure_tries_the_next_member() {
    assert_eq!(turns(false), [1, 4, 2, 3, 1, 4]);
    assert_eq!(choose(Vec::new(), Attempts::default()), None);
}

#[test]
fn after_a_lack_of_space_the_emptiest_member_gets_every_other_turn() {
    assert_eq!(turns(true), [1, 3, 4, 3, 2, 3]);
}
