//! Claims are renamed, replaced and removed by source at a cluster version without typed claims.

use serde_json::{Value, json};

use crate::harness::{Node, Place, add, text};

pub(super) async fn claims_change_during_an_upgrade() {
    // The worker stays down, so the cluster version cannot rise and no pin gets a second replica.
    let place = super::unpack("8c944272");
    let node = Node::up(&place.path("master"), &[]).await;
    node.until(&["pin", "ls"], Value::is_array).await;
    let a = add(&node, &place.file("a", "first"), &["--pin=false"]).await;
    let b = add(&node, &place.file("b", "second"), &["--pin=false"]).await;
    let run = async |op: &str, body: Value| node.run(&["call", op, &body.to_string()]).await;
    let call = async |op: &str, body: Value| node.json(&["call", op, &body.to_string()]).await;
    let pin = |cid: &str, name: &str, source: &str, min: u16| json!({"cid": cid, "name": name, "source": source, "replicas_min": min, "replicas_max": 2});
    let names = async |cid: &str| -> Vec<Value> {
        let claims = call("pin.claims", json!({"cid": cid})).await;
        claims["items"].as_array().unwrap().iter().map(|it| it["claim"]["name"].clone()).collect()
    };

    for (name, source) in [("own", "native"), ("kubo:old", "kubo"), ("kubo:new", "kubo")] {
        call("pin.add", pin(&a, name, source, 1)).await;
    }
    let direct = json!({"cid": a, "name": "kubo:new", "source": "kubo", "direct": true});
    run("pin.add", direct).await.refused(8, "E_CONFLICT", &["already pinned recursively"]);
    assert_eq!(names(&a).await, ["own", "kubo:new"]);

    call("pin.rm", json!({"cid": a, "source": "kubo"})).await;
    run("pin.rm", json!({"cid": a, "source": "kubo"})).await.refused(3, "E_NOT_FOUND", &[]);
    assert_eq!(names(&a).await, ["own"]);

    call("pin.update", json!({"from": a, "to": b, "unpin": true})).await;
    assert!(names(&a).await.is_empty());
    assert_eq!(names(&b).await, ["own"]);

    // The predecessor is removed while an update waits for a second replica. Lowering the minimum ends the wait.
    call("pin.add", pin(&b, "own", "native", 2)).await;
    let update = run("pin.update", json!({"from": b, "to": a, "unpin": true}));
    let (updated, ()) = tokio::join!(update, async {
        node.until(&["pin", "status", &a], |it| it["replicas_min"] == 2).await;
        call("pin.rm", json!({"cid": b})).await;
        call("pin.add", pin(&a, "own", "native", 1)).await;
    });
    updated.refused(3, "E_NOT_FOUND", &[&format!("{b} is not pinned")]);
    assert_eq!(names(&a).await, ["own"]);
    a_large_denylist_waits_for_the_upgrade(&place, &node).await;
    assert_eq!(call("cluster.programs", json!({})).await["level"], 12);
}

/// At this version it would fill the space that all tables share.
async fn a_large_denylist_waits_for_the_upgrade(place: &Place, master: &Node) {
    let (joiner, before) = (
        place.node("joiner", &["--listen", "127.0.0.1:0"]).await,
        master.json(&["deny", "ls"]).await,
    );
    let rules: String = (0..60_000).map(|n| format!("//{n:064x}\n")).collect();
    joiner.says(&["deny", "import", text(&place.file("list", rules))]).await;
    joiner.says(&["node", "join", &master.token(&["--role", "worker"]).await]).await;
    joiner.has_written("denylist is too large for the cluster version").await;
    assert_eq!(master.json(&["deny", "ls"]).await, before);
}
