//! The cache never answers for other bytes.

use super::*;

#[test]
fn only_the_same_bytes_get_a_cached_digest() {
    let mut data = vec![7; 4_096];
    assert_eq!([1, 2].map(|byte| digest(&data, |_| [byte; 32])[0]), [1, 2], "it is off");
    enable();
    assert_eq!([3, 4].map(|byte| digest(&data, |_| [byte; 32])[0]), [3, 3]);
    data[2_000] ^= 1;
    assert_eq!(digest(&data, |_| [5; 32])[0], 5);
}
