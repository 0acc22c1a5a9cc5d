//! The map answers the same from memory and from scratch space.

use std::cell::RefCell;

use super::*;
use crate::cid::{Codec, Hash, hashed_cid};

fn cid(number: usize) -> Cid {
    hashed_cid(Codec::Raw, Hash::Sha2_256, &number.to_le_bytes())
}

#[test]
fn entries_leave_memory_and_the_last_value_counts() {
    let (mut visited, count) = (Visited::new(RefCell::new(Vec::new())), 20 * RUN_ENTRIES);
    assert!((0..count).all(|n| visited.insert(&cid(n)).unwrap()));
    (0..count).step_by(3).for_each(|n| visited.set(&cid(n), n as u64).unwrap());
    for n in 0..count {
        assert_eq!(visited.insert(&cid(n)), Ok(false));
        assert_eq!(visited.get(&cid(n)), Ok(Some(if n % 3 == 0 { n as u64 } else { 0 })));
    }
    assert!(visited.newest.len() < RUN_ENTRIES);
}

#[test]
fn keys_with_the_same_prefix_are_told_apart() {
    let mut prefixes = BTreeMap::new();
    let collision = |n| Some((prefixes.insert(prefix_of(&key_of(&cid(n))), n)?, n));
    let (a, b) = (RUN_ENTRIES..).find_map(collision).unwrap();
    for keys in [&[a][..], &[a, b]] {
        let mut visited = Visited::new(RefCell::new(Vec::new()));
        keys.iter()
            .copied()
            .chain(0..RUN_ENTRIES)
            .for_each(|n| visited.set(&cid(n), n as u64).unwrap());
        for n in [a, b] {
            assert_eq!(visited.get(&cid(n)), Ok(keys.contains(&n).then_some(n as u64)));
        }
    }
}

#[test]
fn on_a_full_disk_memory_is_used_up_to_a_limit() {
    struct Full;
    impl Scratch for Full {
        fn append(&self, _: &[u8]) -> Result<(), SinkError> {
            Err(SinkError::new("full"))
        }
        fn read_at(&self, _: u64, _: &mut [u8]) -> Result<(), SinkError> {
            panic!("nothing was written")
        }
    }
    let mut visited = Visited::new(Full);
    assert!((0..HELD_ENTRIES_MAX).all(|n| visited.insert(&cid(n)).unwrap()));
    assert_eq!(visited.insert(&cid(0)), Ok(false));
    assert_eq!(visited.insert(&cid(HELD_ENTRIES_MAX)), Err(ScratchError("full".into())));
}
