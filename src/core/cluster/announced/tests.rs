//! A member that says something else with every heartbeat costs no more than one that moves now and then.

use super::*;
use crate::fixture::spec;
use crate::member::Role;

const NOTHING: Wishes = Wishes { register: false, dial: false };
const BOTH: Wishes = Wishes { register: true, dial: true };

#[test]
fn whoever_moves_is_registered_and_dialled_at_once_and_the_next_time_after_a_pause() {
    let (mut announced, known) = (Announced::default(), spec(2, Role::Worker));
    let at = |port: u64| MemberSpec { addrs: vec![format!("10.0.0.1:{port}")], ..known.clone() };
    let mut hear = |now_ms, said: &MemberSpec| announced.hear(now_ms, NodeId(2), &known, said);
    assert_eq!(hear(0, &known), Wishes { register: false, dial: true });
    assert_eq!(hear(1, &known), NOTHING);
    let first = Wishes { register: true, dial: false };
    assert_eq!(hear(2, &at(1)), first, "it was dialled a moment ago");
    let done: Vec<_> =
        (3..60_000).filter(|now_ms| hear(*now_ms, &at(*now_ms)) != NOTHING).collect();
    assert!(done.len() <= 12, "{done:?}");
    assert_eq!(hear(90_000, &at(7)), BOTH);
    let role = MemberSpec { role: Role::Master, ..at(7) };
    assert!(!differs(&at(7), &role), "the role is not its to say");
}
