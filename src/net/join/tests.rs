//! What a joining node is told stays readable to nodes of other releases.

use super::*;

#[test]
fn statuses_keep_their_bytes() {
    use Status::*;
    let all = [Answered, ForeignCluster, RateLimited, Busy, Unanswered, TooLarge];
    assert_eq!(all.map(|variant| variant as u8), [0, 1, 2, 3, 4, 5]);
}
