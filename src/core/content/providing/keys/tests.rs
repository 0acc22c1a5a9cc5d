//! The keys against a plain model.

use std::collections::BTreeSet;

use proptest::prelude::*;

use super::*;
use crate::fixture::cid;

/// Root `n` has itself and the next two numbers, so neighbours share keys.
fn keys_of(root: u8) -> Vec<(u64, Cid)> {
    (root..root + 3).map(|key| (u64::from(key) << 58, cid(key.into()))).collect()
}

proptest! {
    #[test]
    fn the_keys_are_those_of_the_current_roots(steps: Vec<(bool, u8)>) {
        let (mut keys, mut roots) = (Keys::default(), BTreeSet::new());
        let all = |roots: &BTreeSet<u8>| -> BTreeMap<u64, Cid> {
            roots.iter().flat_map(|root| keys_of(*root)).collect()
        };
        for (is_added, root) in steps {
            let (root, before) = (root % 8, all(&roots));
            if is_added {
                roots.insert(root);
                let new = all(&roots).into_keys().filter(|it| !before.contains_key(it));
                let new: Vec<u64> = new.collect();
                prop_assert_eq!(keys.insert(cid(root.into()), keys_of(root)), new);
            } else {
                roots.remove(&root);
                keys.remove(&cid(root.into()));
            }
            prop_assert!(keys.within(Region::around(0, 0)).eq(all(&roots).values()));
            let sum = roots.iter().map(|root| u64::from(*root) << 58).sum::<u64>();
            prop_assert_eq!(keys.fingerprint(), sum);
        }
    }
}
