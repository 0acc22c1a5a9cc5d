//! Which failures end a wait, and when.

use ipfs_kit_api_testkit::cid;
use ipfs_kit_core::ops::FailingPin;
use ipfs_kit_core::remote::{Remote, RemoteError, RemoteFault, RemoteKind, RemotePolicy};

use super::*;

fn working(name: &str, kind: RemoteKind) -> RemoteUsage {
    RemoteUsage {
        remote: Remote {
            name: name.to_owned(),
            kind,
            url: String::new(),
            endpoint: None,
            region: None,
            service_did: None,
            prefix: String::new(),
            policy: RemotePolicy::of(kind),
        },
        stored_pins: 0,
        pending_pins: 1,
        damaged_pins: 0,
        packs: 0,
        bytes: 0,
        unused_packs: 0,
        unused_bytes: 0,
        backup_ms: None,
        needs_reconcile: false,
        error: None,
        error_is_warning: false,
        failing_pins: Vec::new(),
    }
}

fn failing(name: &str) -> RemoteUsage {
    let error = Some(RemoteError::new(RemoteFault::Endpoint, "connection refused"));
    RemoteUsage { error, ..working(name, RemoteKind::S3) }
}

fn watching(names: &str) -> Watch {
    Watch::adding(&BTreeMap::from([(marks::REMOTE_KEY.to_owned(), names.to_owned())]), Some(0))
}

#[test]
fn a_wait_fails_only_if_no_readable_remote_of_the_pin_works() {
    let usages = [failing("a"), working("b", RemoteKind::S3), working("c", RemoteKind::Pinning)];
    let fails = |names| watching(names).failure(&usages, None).is_some();
    assert_eq!(["a", "b", "a,b", "a,c", "gone"].map(fails), [true, false, false, true, false]);
    let error = watching("a").failure(&usages, None).unwrap();
    assert_eq!(error.code(), "E_REMOTE");
    assert_eq!(error.summary(), "remote a keeps failing: connection refused");
}

#[test]
fn an_add_that_names_no_remote_watches_the_default() {
    let (watch, mut usages) = (Watch::adding(&BTreeMap::new(), Some(0)), [failing("a")]);
    assert_eq!(watch.failure(&usages, None), None);
    usages[0].remote.policy.is_default = true;
    assert!(watch.failure(&usages, None).is_some());
    // With replicas, an add does not wait for the remote.
    assert_eq!(Watch::adding(&BTreeMap::new(), Some(2)).failure(&usages, None), None);
}

#[test]
fn the_failure_of_another_pin_does_not_end_a_wait() {
    let failing_pins = vec![FailingPin { cid: cid("x"), reason: "a block is missing".to_owned() }];
    let usages = [RemoteUsage { failing_pins, ..working("a", RemoteKind::S3) }];
    assert_eq!(watching("a").failure(&usages, Some(&cid("y"))), None);
    let error = watching("a").failure(&usages, Some(&cid("x"))).unwrap();
    assert!(error.summary().ends_with("a block is missing"), "{}", error.summary());
}

#[test]
fn a_success_restarts_the_time_that_a_failure_must_last() {
    let (mut streak, start) = (Streak::default(), Instant::now());
    let mut ends = |fails: bool, periods: u32| {
        let failure = fails.then(|| CliError::new(Code::Remote, "failing"));
        streak.lasting(failure, start + FAILING_MAX / 2 * periods).is_some()
    };
    assert!(!ends(true, 0) && !ends(true, 1));
    assert!(!ends(false, 2));
    assert!(!ends(true, 3) && !ends(true, 4));
    assert!(ends(true, 5));
}
