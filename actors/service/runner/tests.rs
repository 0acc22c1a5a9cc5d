//! The runner, in virtual time.

use std::cell::RefCell;

use tokio::time::{Instant, sleep, timeout};

use super::*;
use crate::supervision::JobView;

const SECOND: Duration = Duration::from_secs(1);

#[tokio::test(start_paused = true)]
async fn a_job_backs_off_and_is_shown_as_failing_until_it_succeeds() {
    let (runner, began, mut seen) = (
        Runner::new(Jobs::default(), ConsensusHandle::new(Default::default())),
        Instant::now(),
        Vec::new(),
    );
    let pause = |failures| backoff(failures, SECOND, 3 * SECOND);
    let job = runner.repeat("job", pause, async |failures| {
        seen.push((began.elapsed().as_secs(), runner.jobs.view()["job"].failing));
        failures == 3
    });
    timeout(SECOND * 15 / 2, job).await.unwrap_err();
    assert_eq!(seen, [(0, 0), (1, 1), (3, 1), (6, 1), (7, 0)]);
    assert_eq!(runner.jobs.view()["job"], JobView { active: 0, failing: 0, runs: 5 });
}

#[tokio::test(start_paused = true)]
async fn a_follower_drives_nothing_until_it_is_elected_and_then_each_key_once() {
    let consensus = ConsensusHandle::new(Default::default());
    let runner = Runner::new(Jobs::default(), consensus.clone());
    let (began, added, driven) = (Instant::now(), Notify::new(), RefCell::new(Vec::new()));
    let driving = runner.drive_each(
        &added,
        || vec!["a".into(), "b".into()],
        async |key| {
            driven.borrow_mut().push(format!("{key} at {:?}", began.elapsed()));
            std::future::pending().await
        },
    );
    let election = async {
        sleep(7 * SECOND).await;
        consensus.status.write(|status| status.leading = true);
        consensus.tell_leadership();
    };
    tokio::join!(timeout(60 * SECOND, driving), election).0.unwrap_err();
    assert_eq!(*driven.borrow(), ["a at 7s", "b at 7s"]);
}
