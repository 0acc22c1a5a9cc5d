//! The pool grows for a burst, keeps to its limit, and shrinks again.

use std::collections::BTreeSet;
use std::sync::{Barrier, mpsc};

use tokio::time::sleep;

use super::*;

async fn wait_until(pool: &Pool, is_so: impl Fn(&State) -> bool) {
    while !is_so(&pool.state()) {
        sleep(Duration::from_millis(1)).await;
    }
}

/// Returns once that many jobs have run at the same time.
fn burst(pool: &Arc<Pool>, jobs: usize) {
    let all = Arc::new(Barrier::new(jobs + 1));
    for all in std::iter::repeat_n(Arc::clone(&all), jobs) {
        pool.run(Box::new(move || _ = all.wait()));
    }
    all.wait();
}

#[tokio::test]
async fn the_threads_of_a_burst_end_while_jobs_go_on() {
    let pool = Pool::new("test", 16, Handle::current());
    burst(&pool, 8);
    for jobs in 0.. {
        wait_until(&pool, |state| state.idle.len() == state.threads).await;
        if pool.state().threads <= 1 {
            break;
        }
        assert!(jobs < 500, "the jobs keep several threads");
        burst(&pool, 1);
        sleep(IDLE_MAX / 50).await;
    }
    wait_until(&pool, |state| state.threads == 0).await;
    burst(&pool, 16);
}

#[tokio::test]
async fn jobs_beyond_the_limit_wait_and_survive_panics() {
    let pool = Pool::new("test", 2, Handle::current());
    let (gate, (done, results)) = (Arc::new(Mutex::new(())), mpsc::channel());
    let closed = gate.lock().unwrap();
    for number in 0..2000 {
        let (gate, done) = (Arc::clone(&gate), done.clone());
        pool.run(Box::new(move || {
            drop(gate.lock());
            assert!(number >= 2, "on purpose");
            Handle::current();
            done.send(number).unwrap();
        }));
    }
    assert_eq!(pool.state().threads, 2);
    drop((closed, done));
    assert_eq!(BTreeSet::<_>::from_iter(results), BTreeSet::from_iter(2..2000));
}
