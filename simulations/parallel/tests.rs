//! Order and breaks, whatever the threads do.

use std::sync::Barrier;
use std::sync::atomic::AtomicUsize;

use super::*;

#[test]
fn results_come_in_order_although_a_later_job_ends_first() {
    let (second_has_ended, mut taken) = (Barrier::new(2), Vec::new());
    let work = |item: u32| {
        // The thread that has run job 1 goes on with job 2.
        if item == 0 || item == 2 {
            second_has_ended.wait();
        }
        item
    };
    let found: Option<()> = in_order(2, 0..5, work, |item| {
        taken.push(item);
        ControlFlow::Continue(())
    });
    assert_eq!((found, taken), (None, vec![0, 1, 2, 3, 4]));
}

#[test]
fn no_job_begins_after_a_break() {
    let begun = AtomicUsize::new(0);
    let work = |_| begun.fetch_add(1, Ordering::Relaxed);
    let third = |nth| if nth == 2 { ControlFlow::Break(nth) } else { ControlFlow::Continue(()) };
    assert_eq!(in_order(1, 0.., work, third), Some(2));
    assert_eq!(begun.into_inner(), 3);
}
