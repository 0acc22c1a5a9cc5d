//! The collections against those of the standard library, and what a change copies.

use super::*;

#[test]
fn a_map_and_its_clones_each_match_a_btree() {
    let (mut map, mut model, mut clones) = (CowMap::default(), BTreeMap::new(), Vec::new());
    for step in 0..40_000_u64 {
        let key = step * 7919 % 10_007;
        // The second phase empties whole chunks.
        if step / 13_000 == 1 && key > 300 || step % 5 == 0 {
            assert_eq!(map.remove(&key), model.remove(&key));
        } else {
            assert_eq!(map.insert(key, step), model.insert(key, step));
        }
        if step % 2_500 == 0 {
            clones.push((map.clone(), model.clone()));
        }
    }
    for (map, model) in clones {
        assert!(map.len() == model.len() && map.iter().eq(&model));
        for key in map.bounds.iter().flat_map(|it| [it - 1, *it, it + 1]) {
            assert_eq!(map.get(&key), model.get(&key));
            let range = (Bound::Excluded(key), Bound::Included(key + 2000));
            assert!(map.range(range).eq(model.range(range)));
        }
    }
}

#[test]
fn a_change_after_a_clone_copies_one_chunk() {
    let (mut map, mut vec, value) = (CowMap::default(), CowVec::default(), Arc::new(()));
    for at in 0..20_000 {
        map.insert(at, Arc::clone(&value));
        *vec.get_mut(at) = Some(Arc::clone(&value));
    }
    let before = (map.clone(), vec.clone());
    assert_eq!(Arc::strong_count(&value), 40_001);
    assert!(map.remove(&7000).is_some() && vec.get_mut(7000).take().is_some());
    assert_eq!(Arc::strong_count(&value), 40_001 + 2 * (CHUNK_LEN - 1));
    assert!(before.0.contains_key(&7000) && before.1.get(7000).unwrap().is_some());
}
