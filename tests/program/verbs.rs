//! What people do to members by hand: another role, no new copies, everything moved away.

use serde_json::Value;

use super::harness::{Ended, Node, Place};

/// A member as a node's cluster shows it.
async fn member(node: &Node, name: &str) -> Value {
    node.json(&["node", "show", name]).await
}

/// Text of a command that went well; it says on standard error what happens.
fn told(ended: &Ended) -> &str {
    assert!(ended.status.success(), "{ended:?}");
    &ended.stderr
}

/// In the order in which they have to be said.
#[track_caller]
fn in_order(text: &str, parts: &[&str]) {
    let mut rest = text;
    for part in parts {
        let at = rest.find(part).unwrap_or_else(|| panic!("{part:?} does not come next in {text}"));
        rest = &rest[at + part.len()..];
    }
}

async fn add(node: &Node, place: &Place, name: &str, options: &[&str]) -> String {
    let file = place.file(name, format!("the content of {name}"));
    let add = [&["-q", "add", "--name", name], options, &[file.to_str().unwrap()]].concat();
    node.says(&add).await.trim().to_owned()
}

#[tokio::test]
async fn members_are_promoted_and_demoted_step_by_step_and_serve_all_the_time() {
    let place = Place::new();
    let first = place.master("m1").await;
    let only = first.run(&["--yes", "node", "demote", "m1"]).await;
    only.refused(
        8,
        "E_CONFLICT",
        &["n1 is the last live master", "cluster token create --role master"],
    );
    let second = place.worker("w1", &first).await;
    let cid = add(&first, &place, "kept", &["--replicas", "1"]).await;

    let unasked = first.run(&["node", "promote", "w1"]).await;
    unasked.refused(2, "E_USAGE", &["w1", "becomes a master", "--yes"]);
    assert_eq!(member(&first, "w1").await["role"], "worker");

    let promoted = first.run(&["--yes", "node", "promote", "w1"]).await;
    let plan = ["1. it is committed as a master", "4. it catches up and becomes a voter"];
    in_order(told(&promoted), &plan);
    in_order(
        told(&promoted),
        &["1 master votes, and none may fail", "an odd number is recommended"],
    );
    let steps =
        ["w1 is committed as a master", "w1 runs the components", "w1 receives", "w1 catches up"];
    in_order(told(&promoted), &steps);
    let now = member(&second, "w1").await;
    assert_eq!((&now["role"], &now["raft"]), (&"master".into(), &"voter".into()));
    assert!(told(&first.run(&["node", "promote", "w1"]).await).contains("nothing to do"));

    // The leader hands over, and is asked itself.
    let leader = first.until(&["node", "ls"], |list| {
        list.as_array().unwrap().iter().any(|node| node["leader"] == true)
    });
    let leader = leader.await;
    let leads = leader.as_array().unwrap().iter().find(|node| node["leader"] == true).unwrap();
    let (old, new) = if leads["name"] == "m1" { (&first, &second) } else { (&second, &first) };
    let name = leads["name"].as_str().unwrap();
    let demoted = old.run(&["--yes", "node", "demote", name]).await;
    let steps = [
        "transfers leadership",
        "gives up its vote",
        "leaves Raft",
        "runs the components of a worker",
    ];
    in_order(told(&demoted), &steps);
    assert_eq!(member(new, name).await["role"], "worker");
    let tree = old.says(&["actors"]).await;
    assert!(!tree.lines().any(|line| line.contains("raft ") && line.contains("running")), "{tree}");
    assert_eq!(new.json(&["node", "ls"]).await.as_array().unwrap().len(), 2);
    for node in [old, new] {
        assert_eq!(node.says(&["cat", &cid]).await, "the content of kept");
    }
    add(old, &place, "later", &["--replicas", "1"]).await;
}

#[tokio::test]
async fn a_change_of_role_succeeds_only_once_the_member_has_made_it_or_is_down() {
    let place = Place::new();
    let first = place.master("m1").await;
    let second = place.worker("w1", &first).await;
    for (node, name, verb, role) in
        [(&second, "w1", "promote", "master"), (&first, "m1", "demote", "worker")]
    {
        let master = if verb == "promote" { &first } else { &second };
        let obstacle = node.folder.join("role.tmp");
        std::fs::create_dir(&obstacle).unwrap();
        for _ in 0..2 {
            let ended = master.run(&["--yes", "--timeout=3s", "node", verb, name]).await;
            assert!(ended.stderr.contains("E_TIMEOUT"), "{ended:?}");
        }
        std::fs::remove_dir(obstacle).unwrap();
        master.says(&["--yes", "node", verb, name]).await;
        node.until(&["status"], |it| it["role"] == role).await;
    }
    second.says(&["--yes", "node", "promote", "m1"]).await;
    let third = place.member("m3", &second, "master").await;
    second.says(&["node", "promote", "m3"]).await;
    third.stop().await;
    assert!(told(&second.run(&["--yes", "node", "demote", "m3"]).await).contains("m3 is down"));

    let fourth = place.worker("w4", &second).await;
    std::fs::create_dir(fourth.folder.join("role.tmp")).unwrap();
    let undo = async {
        second.until(&["node", "show", "w4"], |it| it["role"] == "master").await;
        second.says(&["--yes", "node", "role", "w4", "worker"]).await;
    };
    let (ended, ()) = tokio::join!(second.run(&["--yes", "node", "promote", "w4"]), undo);
    assert!(ended.stderr.contains("was made a worker meanwhile"), "{ended:?}");
}

#[tokio::test]
async fn a_cordoned_member_gets_nothing_new_and_a_drained_one_gives_everything_away() {
    let place = Place::new();
    let master = place.master("m1").await;
    let first = place.worker("w1", &master).await;
    let held = add(&first, &place, "held", &["--replicas", "1"]).await;
    let fixed = add(&first, &place, "fixed", &["--replicas", "1", "--on", "n2"]).await;

    let second = place.worker("w2", &master).await;
    let others = second.run(&["node", "cordon", "w1"]).await;
    others.refused(6, "E_NOT_PERMITTED", &["cordon or drain another member"]);
    master.says(&["node", "cordon", "w1"]).await;
    let shown = master.says(&["node", "ls"]).await;
    assert!(shown.contains("alive, cordoned"), "{shown}");
    let status = second.json(&["status"]).await;
    assert!(status["warnings"].to_string().contains("n2 (cordoned)"), "{status}");
    for n in 0..8 {
        let cid = add(&master, &place, &format!("new{n}"), &["--replicas", "1"]).await;
        let pin = master.json(&["pin", "status", &cid]).await;
        assert!(pin["replicas"].as_array().unwrap().iter().all(|on| on["name"] != "w1"), "{pin}");
    }
    let pin = master.json(&["pin", "status", &held]).await;
    assert_eq!(pin["replicas"][0]["name"], "w1", "what it holds stays: {pin}");

    // One pin has to be there.
    let drained = master.run(&["node", "drain", "w1"]).await;
    let why = ["1 pin can't be moved off n2", &fixed, "it must be in n2", "node uncordon n2"];
    drained.refused(1, "E_TOO_FEW_HOLDERS", &why);
    let pin = master.json(&["pin", "status", &held]).await;
    assert_eq!((&pin["replicas"][0]["name"], &pin["replicas_live"]), (&"w2".into(), &1.into()));
    assert_eq!(master.says(&["cat", &fixed]).await, "the content of fixed");
    master.says(&["pin", "rm", &fixed]).await;
    let done = master.json(&["node", "drain", "w1"]).await;
    assert_eq!((&done["cordon"], &done["pins"]), (&"drained".into(), &0.into()));
    assert_eq!(first.says(&["cat", &held]).await, "the content of held");

    let back = first.json(&["node", "uncordon"]).await;
    assert_eq!(back["cordon"], Value::Null);
    let both = add(&master, &place, "both", &["--replicas", "2"]).await;
    master.until(&["pin", "status", &both], |pin| pin["replicas_live"] == 2).await;
}

#[tokio::test]
async fn the_only_worker_is_drained_to_the_master_and_then_nobody_can_take_what_the_master_has() {
    let place = Place::new();
    let master = place.master("m1").await;
    let worker = place.worker("w1", &master).await;
    let cid = add(&worker, &place, "alone", &["--replicas", "1"]).await;
    master.says(&["node", "cordon", "m1"]).await;
    let stuck = master.run(&["node", "drain", "w1"]).await;
    let why = [&*cid, "no other member can hold it (n1 is cordoned)", "nothing is lost"];
    stuck.refused(1, "E_TOO_FEW_HOLDERS", &why);
    assert_eq!(worker.says(&["cat", &cid]).await, "the content of alone");
    master.says(&["node", "uncordon", "m1"]).await;
    master.says(&["node", "drain", "w1"]).await;
    let told = master.run(&["node", "drain", "m1"]).await;
    assert_eq!(told.status.code(), Some(1), "{told:?}");
    in_order(
        &told.stderr,
        &["n1 is a master and remains a voter", "can't be moved", "n2 is cordoned"],
    );
}
