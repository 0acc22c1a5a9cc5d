//! The size of answers.

use super::*;

#[tokio::test(start_paused = true)]
async fn answers_shrink_while_many_are_unsent_and_shortly_after() {
    let (answers, mut unsent) = (BlockAnswers::default(), Vec::new());
    for _ in 0..4 * window::REQUESTS {
        unsent.push(answers.count(async { Bytes::from_static(b"blocks") }).await);
    }
    assert_eq!(answers.bytes_max(), BLOCKS_ANSWER_BYTES_MAX / 4);
    unsent.truncate(window::REQUESTS);
    assert_eq!(answers.bytes_max(), BLOCKS_ANSWER_BYTES_MAX / 4);
    tokio::time::sleep(Duration::from_millis(PEAK_FALLS_EVERY_MS * 3 * window::REQUESTS as u64))
        .await;
    assert_eq!(answers.bytes_max(), BLOCKS_ANSWER_BYTES_MAX);
}

#[tokio::test(start_paused = true)]
async fn hung_reads_delay_the_next_answer_only_briefly() {
    let (answers, begun) = (BlockAnswers::default(), tokio::time::Instant::now());
    let hung = (0..READING_MAX).map(|_| answers.count(std::future::pending()));
    tokio::select! {
        biased;
        _ = futures_util::future::join_all(hung) => unreachable!(),
        _ = answers.count(async { Bytes::new() }) => assert_eq!(begun.elapsed(), READ_WITHIN),
    }
}
