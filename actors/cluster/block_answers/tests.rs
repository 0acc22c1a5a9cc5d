//! The size of answers.

use super::*;

#[tokio::test]
async fn answers_shrink_while_many_are_unsent() {
    let (answers, mut unsent) = (BlockAnswers::default(), Vec::new());
    for _ in 0..4 * window::REQUESTS {
        unsent.push(answers.count(async { Bytes::from_static(b"blocks") }).await);
    }
    assert_eq!(answers.bytes_max(), BLOCKS_ANSWER_BYTES_MAX / 4);
    unsent.truncate(window::REQUESTS);
    assert_eq!(answers.bytes_max(), BLOCKS_ANSWER_BYTES_MAX);
}
