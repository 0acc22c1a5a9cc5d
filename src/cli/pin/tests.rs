//! What a pin looks like in one line.

use ipfs_kit_api_testkit::cid;
use ipfs_kit_core::ops::Ack;
use serde_json::json;

use super::columns::{all_copies, copies, holders};
use super::*;

#[test]
fn copies_say_what_was_asked_for() {
    let row = |min, max| json!({"replicas_live": 1, "replicas_min": min, "replicas_max": max});
    assert_eq!(copies(&row(2, 3)), "1 of 2-3");
    assert_eq!(copies(&row(2, 2)), "1 of 2");
}

#[test]
fn holders_say_how_far_they_are_and_whether_they_are_there() {
    let row = json!({"replicas": [
        {"node": 1, "name": "a", "liveness": "alive", "state": "pinned"},
        {"node": 2, "name": "b", "liveness": "lost", "state": "assigned"},
        {"node": 3, "name": "", "liveness": null, "state": {"failed": {"reason": "disk full"}}},
    ]});
    assert_eq!(holders(&row), "a (pinned), b (assigned, lost), n3 (failed: disk full, gone)");
    assert_eq!(holders(&json!({"replicas": []})), "-");
}

#[test]
fn waiting_ends_where_it_was_told_to() {
    use PinStatusKind::{Failed, Partial, Pinned, Pinning, Surplus};
    let reaches =
        |target| [Pinned, Partial, Pinning, Surplus, Failed].map(|status| reached(status, target));
    assert_eq!(reaches(WaitFor::Min), [true, true, false, true, false]);
    assert_eq!(reaches(WaitFor::Max), [true, false, false, false, false]);
}

#[test]
fn remote_copies_are_shown_with_their_state() {
    let row = json!({"replicas_live": 2, "replicas_min": 2, "replicas_max": 2, "remotes": [
        {"remote": "a", "state": "stored", "stored_ms": 86_400_000},
        {"remote": "b", "state": "pending", "stored_ms": null},
        {"remote": "c", "state": "damaged", "stored_ms": 1000},
    ]});
    assert_eq!(all_copies(&row), "2 of 2 + a + b (pending) + c (damaged)");
    assert_eq!(remotes::detailed(&row), "a (stored 1970-01-02 00:00:00), b (pending), c (damaged)");
    assert_eq!(remotes::detailed(&json!({})), "-");
}

#[test]
fn a_pin_is_shown_as_archived_only_once_its_target_is_zero() {
    let shown = |status: &str, max: u16| {
        let metadata = json!({"ipfs-kit.archived": "2..3"});
        remotes::status(&json!({"status": status, "replicas_max": max, "metadata": metadata}))
    };
    assert_eq!(shown("pinned", 3), "archiving");
    assert_eq!(shown("surplus", 0), "archived");
    assert_eq!(shown("failed", 0), "failed");
    assert_eq!(remotes::status(&json!({"status": "pinned", "replicas_max": 3})), "pinned");
}

#[test]
fn an_add_says_whether_its_remote_copy_is_pending() {
    let note = |names: &str, replicas: u16, ack: Ack| {
        let metadata = BTreeMap::from([(marks::REMOTE_KEY.to_owned(), names.to_owned())]);
        remotes::upload_note(&cid("root"), &metadata, Some(replicas), ack)
    };
    assert!(note("a,b", 2, Ack::Replicated).unwrap().contains("on a and b is pending"));
    assert!(note("a", 0, Ack::Local).unwrap().contains("is pending"));
    assert!(!note("a", 0, Ack::Replicated).unwrap().contains("pending"));
    assert_eq!(note("none", 2, Ack::Replicated), None);
}
