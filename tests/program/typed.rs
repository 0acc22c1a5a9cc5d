//! What people type is accepted, or answered in our own words.

use super::harness::{Place, kit};

#[tokio::test]
async fn a_pin_is_found_by_its_name_if_no_other_has_it() {
    let place = Place::new();
    let node = place.master("m").await;
    let mut cids = Vec::new();
    for (content, name) in [("a", "photos"), ("b", "photos 2"), ("c", "photos 2"), ("a", "other")] {
        place.file("file", content);
        cids.push(node.says(&["add", "-r", "-Q", "file", "--name", name, "--on", "m"]).await);
    }
    assert_eq!(node.json(&["pin", "status", "photos"]).await["cid"], cids[0].trim());
    node.run(&["pin", "rm", "photos 2"]).await.refused(2, "E_USAGE", &["several", cids[2].trim()]);
    for word in ["phot", ""] {
        node.run(&["pin", "rm", word]).await.refused(2, "E_USAGE", &["neither a CID nor"]);
    }
    assert_eq!(node.json(&["pin", "rm", "photos"]).await["claims_left"], 1);
}

#[tokio::test]
async fn stop_ends_the_node_and_never_signals_a_stale_process_id() {
    let place = Place::new();
    let (node, other) = (place.node("n", &[]).await, place.node("other", &[]).await);
    node.says(&["stop"]).await;
    assert!(node.ended().await.0.success());
    place.file("n/lock", other.pid().to_string());
    kit(&place.path("n"), &["stop"], &[]).await.refused(1, "E_NO_NODE", &[]);
    other.works("it runs on").await;
}

#[tokio::test]
async fn a_token_file_may_begin_with_a_byte_order_mark_or_a_blank_line() {
    let place = Place::new();
    let token = place.master("m").await.token(&[]).await;
    for (name, start) in [("a", "\u{feff}"), ("b", "\r\n\n")] {
        place.file("token", format!("{start}{token}\r\n"));
        let made = kit(&place.path(name), &["init", "--join", "@token"], &[]).await;
        assert!(!made.stderr.contains("cannot read the join token"), "{made:?}");
    }
}

#[tokio::test]
async fn errors_name_the_key_or_the_argument() {
    let place = Place::new();
    let node = place.node("n", &[]).await;
    place.file("twice.yaml", "zone: a\nzone: b\n");
    let twice = node.run(&["--config", "twice.yaml", "config", "show"]).await;
    twice.refused(2, "E_CONFIG", &["the key zone is given twice"]);
    place.file("task.yaml", "run: {kind: noop}\nname:\n");
    let empty = node.run(&["task", "run", "--file", "task.yaml"]).await;
    empty.refused(2, "E_USAGE", &["line 2: name has no value"]);
    assert!(node.run(&["--output", "json", "pin", "add"]).await.stderr.contains("<CID>"));
}
