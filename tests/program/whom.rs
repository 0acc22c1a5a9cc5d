//! A command acts on the member that was meant, or on none.

use super::harness::{Place, kit};

#[tokio::test]
async fn what_may_mean_another_member_is_refused_with_the_candidates() {
    let place = Place::new();
    let master = place.master("m").await;
    // Number 2 is called n3, which nobody was yet, and number 3 is called w.
    let shadow = place.worker("n3", &master).await;
    let worker = place.worker("w", &master).await;
    master.until(&["node", "ls"], |list| list.as_array().is_some_and(|l| l.len() == 3)).await;
    let count = async || master.json(&["node", "ls"]).await.as_array().unwrap().len();
    for (node, said) in [
        ("n3", &["n3 (w, worker", "n2 (n3, worker", "name:NAME"][..]),
        ("n9", &["no member has the number"]),
        ("W", &["no member has the number", "n3 (w, worker"]),
    ] {
        let args = ["--yes", "node", "rm", node];
        let ended = master.run(&args).await;
        let exit = if node == "n3" { 2 } else { 3 };
        let code = if node == "n3" { "E_USAGE" } else { "E_NOT_FOUND" };
        ended.refused(exit, code, said);
    }
    // A variable that is not set names nobody, least of all the node that is asked.
    let unset = kit(&master.folder, &["--yes", "node", "rm", ""], &[]).await;
    assert_eq!(unset.status.code(), Some(2), "{unset:?}");
    for (operation, request) in [
        ("node.rm", "{}"),
        ("node.rm", r#"{"node":""}"#),
        ("node.role", r#"{"node":"","role":"worker"}"#),
    ] {
        let ended = master.run(&["call", operation, request]).await;
        ended.refused(2, "E_USAGE", &["no member was specified"]);
        let ended = worker.run(&["call", operation, request]).await;
        ended.refused(6, "E_NOT_PERMITTED", &["it is for masters"]);
    }
    let unconfirmed = master.run(&["node", "rm", "name:n3"]).await;
    unconfirmed.refused(2, "E_USAGE", &["n2 (n3, worker, alive", "--yes"]);
    assert_eq!(count().await, 3);
    master.says(&["--yes", "node", "rm", "name:n3"]).await;
    assert_eq!(count().await, 2);
    assert_eq!(shadow.ended().await.0.code(), Some(8));
    // Its namesake is gone, and the number means its owner again.
    assert_eq!(master.json(&["node", "show", "n3"]).await["name"], "w");

    let other = place.member("m2", &master, "master").await;
    let votes = |list: &serde_json::Value| {
        list.as_array()
            .is_some_and(|list| list.iter().filter(|node| node["raft"] == "voter").count() == 2)
    };
    master.until(&["node", "ls"], votes).await;
    // Scripts have always run this one without --yes.
    assert_eq!(other.json(&["node", "role", "m2", "worker"]).await["role"], "worker");
}
