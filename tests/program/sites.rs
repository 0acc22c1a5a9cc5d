//! `publish` and `site`.

use std::fs;

use serde_json::Value;

use crate::harness::{Node, Place, add, collect_garbage, kit, line};

async fn publish(place: &Place, node: &Node, page: &str, more: &[&str]) -> Value {
    fs::create_dir_all(place.path("www/.well-known")).unwrap();
    for name in ["www/index.html", "www/.well-known/a", "www/.env"] {
        place.file(name, page);
    }
    node.json(&[&["publish", "www", "--name", "www"], more].concat()).await
}

async fn page(node: &Node, site: &Value, path: &str) -> String {
    node.run(&["cat", &format!("/ipns/{}/{path}", site["id"].as_str().unwrap())]).await.stdout
}

#[tokio::test]
async fn a_site_keeps_its_last_versions_and_leaves_other_pins_alone() {
    let place = Place::new();
    let node = place.node_with("a", &[], &[("IPFS_KIT_GATEWAY_LISTEN", "127.0.0.1:0")]).await;
    let site = publish(&place, &node, "one", &["--keep", "2"]).await;
    assert!(site["url"].as_str().unwrap().starts_with("http://localhost:"), "{site}");
    assert_eq!(
        [page(&node, &site, ".well-known/a").await, page(&node, &site, ".env").await],
        ["one", ""]
    );
    let own = add(&node, &place.path("www"), &["--hidden", "--ignore", ".env"]).await;
    assert_eq!(publish(&place, &node, "one", &[]).await["root"], own);
    let mut roots = Vec::new();
    for text in ["two", "three", "four"] {
        roots.push(publish(&place, &node, text, &[]).await["root"].as_str().unwrap().to_owned());
    }
    assert!(!node.run(&["pin", "rm", &roots[1]]).await.status.success());
    assert!(!node.run(&["pin", "update", &roots[1], &roots[2]]).await.status.success());
    assert!(!node.run(&["--yes", "pin", "rm", "--all", &roots[1]]).await.status.success());
    node.says(&["deny", "add", &roots[1]]).await;
    assert!(
        node.run(&["publish", "--name", "www", "--rollback"]).await.stderr.contains("denylist")
    );
    node.says(&["deny", "rm", &roots[1]]).await;
    collect_garbage(&node).await;
    assert!(!node.run(&["pin", "status", &roots[0]]).await.status.success());
    node.says(&["publish", "--name", "www", "--rollback"]).await;
    assert_eq!(page(&node, &site, "index.html").await, "three");
    assert!(
        node.run(&["publish", "--name", "www", "--rollback"])
            .await
            .stderr
            .contains("no earlier version")
    );

    let folder = node.folder_after_kill().await;
    assert!(
        kit(&folder, &["init", "--role", "master"], &[])
            .await
            .stderr
            .contains("site www would not move")
    );
    let node = Node::up(&folder, &[]).await;
    node.says(&["--yes", "site", "rm", "www"]).await;
    let pins = node.json(&["pin", "ls"]).await;
    assert_eq!(
        (&pins[0]["cid"], &pins[0]["expires_ms"], pins.get(1)),
        (&own.into(), &Value::Null, None)
    );
}

#[tokio::test]
async fn a_key_moves_to_the_masters_and_is_in_no_backup() {
    let place = Place::new();
    let master = place.master("m").await;
    let worker = place.worker("w", &master).await;
    let id = line(&worker, &["key", "gen", "old"]).await;
    let site = publish(&place, &worker, "one", &["--key", "old"]).await;
    assert_eq!(site["id"], id);
    let audit =
        master.until(&["audit", "ls"], |it| it.to_string().contains("site.key.import")).await;
    assert!(!audit.to_string().contains("CAESQ"), "the log has the key: {audit}");
    assert!(!worker.says(&["key", "ls"]).await.contains(&id));
    assert!(worker.run(&["site", "key", "export", "www"]).await.stderr.contains("only masters"));
    master.says(&["site", "key", "export", "www"]).await;
    master.says(&["cluster", "backup", "backup"]).await;
    let [key, backup] = ["www.key", "backup"].map(|it| fs::read(place.path(it)).unwrap());
    assert!(!backup.windows(32).any(|it| it == &key[4..36]));

    let folder = place.master("new").await.stopped().await;
    let restored = kit(&folder, &["--yes", "cluster", "restore", "backup"], &[]).await;
    assert!(restored.stdout.contains("ipfs-kit site key import www"), "{restored:?}");
    let node = Node::up(&folder, &[]).await;
    node.until(&["site", "ls"], |it| it[0]["has_key"] == false).await;
    assert!(
        node.run(&["publish", "www", "--name", "www", "--hidden"])
            .await
            .stderr
            .contains("lacks the key")
    );
    node.says(&["site", "key", "import", "www", "www.key"]).await;
    publish(&place, &node, "two", &[]).await;
    assert_eq!(page(&node, &site, "index.html").await, "two");
}
