//! Batches on their way into the log, with and without waiters.

use std::pin::pin;

use futures_util::FutureExt;
use ipfs_kit_core::replicas::right_of_way::{FEW, PAUSE_MS, SINGLE_FILE_MS};

use super::*;

const BULK: usize = FEW + 1;
const ONE: NodeId = NodeId(1);
const OTHER: NodeId = NodeId(2);

fn go_at_once(way: &RightOfWay, count: usize) -> bool {
    let places: Vec<_> = (0..count).map(|_| way.queue(ONE, BULK).now_or_never()).collect();
    places.iter().all(Option::is_some)
}

#[tokio::test(start_paused = true)]
async fn batches_go_side_by_side_unless_somebody_has_waited_lately() {
    let way = RightOfWay::default();
    assert!(go_at_once(&way, 16));
    way.note_waiter();
    assert!(!go_at_once(&way, 1));
    sleep(Duration::from_millis(PAUSE_MS)).await;
    assert!(go_at_once(&way, 1) && !go_at_once(&way, 2));
    sleep(Duration::from_millis(SINGLE_FILE_MS)).await;
    assert!(go_at_once(&way, 16));
}

#[tokio::test(start_paused = true)]
async fn the_end_of_a_bulk_does_not_overtake_it_but_others_do() {
    let way = RightOfWay::default();
    way.note_waiter();
    let (mut batch, mut end) = (pin!(way.queue(ONE, BULK)), pin!(way.queue(ONE, 1)));
    assert!(batch.as_mut().now_or_never().is_none() && end.as_mut().now_or_never().is_none());
    assert!(way.queue(OTHER, 1).now_or_never().is_some());
    let place = batch.await;
    assert!(end.as_mut().now_or_never().is_none());
    drop(place);
    assert!(end.now_or_never().is_some());
}

#[tokio::test(start_paused = true)]
async fn a_batch_that_is_not_committed_holds_the_next_one_up_for_a_while_only() {
    let way = RightOfWay::default();
    way.note_waiter();
    let _stuck = way.queue(ONE, BULK).await;
    assert!(timeout(QUEUED_MAX * 2, way.queue(ONE, BULK)).await.is_ok());
}
