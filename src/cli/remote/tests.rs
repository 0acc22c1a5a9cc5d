//! The commands for remotes and archived pins, against a served node.

use ipfs_kit_api_testkit::failure;
use ipfs_kit_core::remote::RemotePolicy;
use serde_json::json;

use super::*;
use crate::error::Halt;
use crate::output::Format;
use crate::tests::{CID, Room, pin};

fn remote() -> Value {
    json!({
        "name": "a", "kind": "s3", "url": "s3://bucket", "endpoint": null, "region": null,
        "service_did": null, "prefix": "a-0011223344556677",
        "policy": {
            "is_default": false, "grace_ms": 1000, "archive_after_ms": null, "backup_every_ms": null,
            "pack_bytes": 4096,
        },
    })
}

/// A pin that is marked as archived, with one replica and a copy on `a`.
fn archiving(replicas_max: u16, state: &str) -> Value {
    let mut pin = pin(if replicas_max == 0 { "surplus" } else { "pinned" }, 1);
    pin["replicas_min"] = json!(replicas_max);
    pin["replicas_max"] = json!(replicas_max);
    pin["metadata"] = json!({"ipfs-kit.remote": "a", "ipfs-kit.archived": "default"});
    pin["remotes"] = json!([{"remote": "a", "state": state, "stored_ms": null}]);
    pin
}

fn requests(room: &Room, operation: &str) -> Vec<Value> {
    let calls = room.served.node.calls.lock().unwrap();
    calls.iter().filter(|(name, _)| name == operation).map(|(_, request)| request.clone()).collect()
}

#[test]
fn only_the_options_that_were_given_are_sent() {
    let room = Room::new();
    room.served.node.answer("remote.add", Ok(remote()));
    room.served.node.answer("remote.set", Ok(remote()));
    assert_eq!(
        room.json("remote add a s3://bucket --default --grace 2m --pack-size 1MiB"),
        remote()
    );
    let options = json!({
        "endpoint": null, "region": null, "is_default": true, "grace_ms": 120_000,
        "archive_after_ms": null, "backup_every_ms": null, "pack_bytes": 1_048_576,
    });
    assert_eq!(requests(&room, "remote.add")[0]["options"], options);

    room.succeed("remote set a --no-default --backup-every never --archive-after 1s");
    let options = json!({
        "endpoint": null, "region": null, "is_default": false, "grace_ms": null,
        "archive_after_ms": 1000, "backup_every_ms": 0, "pack_bytes": null,
    });
    assert_eq!(requests(&room, "remote.set")[0]["options"], options);
    assert_eq!(room.fail("remote set a").code(), "E_USAGE");
}

#[test]
fn a_failed_check_is_printed_and_fails_with_a_command_in_its_hint() {
    let room = Room::new();
    let error = json!({"fault": "region", "reason": "it is in eu-west-1"});
    let items = json!([
        {"node": 1, "name": "m1", "error": null, "unreachable": null},
        {"node": 2, "name": "m2", "error": error, "unreachable": null},
        {"node": 3, "name": "m3", "error": null, "unreachable": "no response"},
    ]);
    room.served.node.answer("remote.check", Ok(json!({"ok": false, "items": items})));
    let (printed, _) = room.run("remote check a");
    for part in ["m1    ok", "m2    region: it is in eu-west-1", "m3    not checked: no response"] {
        assert!(printed.contains(part), "{part}: {printed}");
    }
    let error = room.fail("remote check a");
    assert_eq!((error.code().name(), error.exit_code()), ("E_REMOTE", 1));
    assert!(error.render(Format::Table).contains("ipfs-kit remote set"));
}

#[test]
fn status_shows_a_failure_and_refuses_an_unknown_name() {
    let room = Room::new();
    let list = json!({"items": [{
        "remote": remote(), "stored_pins": 5, "pending_pins": 1, "damaged_pins": 0, "packs": 2,
        "bytes": 2048, "unused_packs": 0, "unused_bytes": 0, "backup_ms": null,
        "needs_reconcile": true, "error": {"fault": "throttled", "reason": "slow down"},
        "failing_pins": [],
    }]});
    room.served.node.answer("remote.status", Ok(list.clone()));
    for line in ["remote status", "remote status a"] {
        assert!(room.succeed(line).contains("failing (throttled)"), "{line}");
        assert_eq!(room.json(line), list["items"], "{line}");
    }
    assert_eq!(room.fail("remote status b").code(), "E_NOT_FOUND");
}

#[test]
fn verify_adds_up_its_pages_and_fails_on_damage() {
    let room = Room::new();
    let node = &room.served.node;
    let damaged = json!([{"name": "packs/00.car", "reason": "missing"}]);
    let first = json!({"packs": 2, "bytes": 20, "packs_left": 1, "damaged": damaged, "next": "2"});
    let last = json!({"packs": 1, "bytes": 5, "packs_left": 0, "damaged": [], "next": null});
    node.answer("remote.verify", Ok(first));
    node.answer("remote.verify", Err(failure(Code::NoQuorum)));
    node.answer("remote.verify", Ok(last));
    let (printed, result) = room.run("--output json remote verify a --percent 50");
    let total: Value = serde_json::from_str(&printed).unwrap();
    assert_eq!(total, json!({"packs": 3, "bytes": 25, "damaged": damaged}));
    assert!(matches!(result, Err(Halt::Failed(error)) if error.exit_code() == 9));
    let retried = json!({"name": "a", "percent": 50, "after": "2"});
    assert_eq!(requests(&room, "remote.verify")[2], retried);
    assert_eq!(room.json("remote verify a"), json!({"packs": 1, "bytes": 5, "damaged": []}));
}

#[test]
fn reconcile_deletes_only_after_a_yes_and_runs_to_the_last_page() {
    let room = Room::new();
    let pack = json!({"name": "packs/00.car", "bytes": 7});
    for next in [json!("1"), Value::Null] {
        let page = json!({"unknown": [pack], "damaged": [], "pinned": 0, "next": next});
        room.served.node.answer("remote.reconcile", Ok(page));
    }
    if std::io::IsTerminal::is_terminal(&std::io::stdin()) {
        crate::skip::report("needs to run without a terminal");
    } else {
        assert_eq!(room.fail("remote reconcile a --delete").code(), "E_USAGE");
        assert!(requests(&room, "remote.reconcile").is_empty());
    }
    let total = room.json("--yes remote reconcile a --delete");
    assert_eq!(total, json!({"unknown": [pack, pack], "damaged": [], "pinned": 0}));
    room.succeed("remote reconcile a");
    let sent = requests(&room, "remote.reconcile");
    let actions: Vec<&str> = sent.iter().map(|it| it["action"].as_str().unwrap()).collect();
    assert_eq!(actions, ["delete", "delete", "report"]);
}

#[test]
fn the_remote_flags_of_add_become_metadata() {
    let room = Room::new();
    std::fs::write(room.path("a"), "hello").unwrap();
    for (flags, names, replicas) in
        [("--remote a --remote b --replicas 0", "a,b", Some(0)), ("--no-remote", "none", None)]
    {
        room.succeed(&format!("add {} {flags}", room.path("a")));
        let options = room.served.node.added_with.lock().unwrap().clone().unwrap();
        assert_eq!(options.metadata["ipfs-kit.remote"], names);
        assert_eq!((options.replicas_min, options.replicas_max), (replicas, replicas));
    }
}

#[test]
fn archiving_waits_until_the_target_is_zero() {
    for (line, operation) in [
        (format!("pin archive {CID} --remote a"), "pin.archive"),
        (format!("pin add {CID} --replicas 0 --wait"), "pin.add"),
    ] {
        let room = Room::new();
        let node = &room.served.node;
        node.answer(operation, Ok(archiving(1, "pending")));
        node.answer("pin.status", Ok(archiving(1, "stored")));
        node.answer("pin.status", Err(failure(Code::NoQuorum)));
        node.answer("pin.status", Ok(archiving(0, "stored")));
        let printed = room.succeed(&line);
        assert!(printed.contains("archived") && printed.contains("a (stored)"), "{printed}");
    }
}

#[test]
fn archiving_that_was_undone_is_no_success() {
    let room = Room::new();
    let node = &room.served.node;
    let mut restored = archiving(1, "stored");
    restored["metadata"] = json!({"ipfs-kit.remote": "a"});
    node.answer("pin.archive", Ok(archiving(1, "pending")));
    node.answer("pin.status", Ok(restored));
    node.answer("pin.status", Ok(pin("pinned", 3)));
    let line = format!("pin archive {CID}");
    assert!(room.succeed(&format!("{line} --no-wait")).contains("archiving"));
    assert_eq!(room.run(&line).1.unwrap(), Done::Degraded);
    assert_eq!(room.fail(&line).code(), "E_CONFLICT");
}

#[test]
fn restoring_waits_for_the_minimum_of_replicas() {
    let room = Room::new();
    room.served.node.answer("pin.restore", Ok(pin("pinning", 0)));
    room.served.node.answer("pin.wait", Ok(pin("partial", 2)));
    assert_eq!(room.succeed(&format!("-q pin restore {CID} --no-wait")), "pinning\n");
    assert_eq!(room.succeed(&format!("-q pin restore {CID}")), "partial\n");
}

#[test]
fn the_next_steps_name_the_section_the_variables_and_the_check() {
    for (kind, variable) in [
        (RemoteKind::S3, "IPFS_KIT_REMOTE_OFF_SITE_SECRET_ACCESS_KEY"),
        (RemoteKind::Pinning, "IPFS_KIT_REMOTE_OFF_SITE_TOKEN"),
        (RemoteKind::Storacha, "IPFS_KIT_REMOTE_OFF_SITE_DELEGATION_FILE"),
    ] {
        let remote = Remote {
            name: "off-site".to_owned(),
            kind,
            url: String::new(),
            endpoint: None,
            region: None,
            service_did: None,
            prefix: String::new(),
            policy: RemotePolicy::of(kind),
        };
        let text = next_steps(&remote).join("\n");
        for part in ["[off-site]", variable, "ipfs-kit remote check off-site"] {
            assert!(text.contains(part), "{part}: {text}");
        }
    }
}
