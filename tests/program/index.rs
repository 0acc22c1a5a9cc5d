//! The index and the tables, as users of every role see them.

use serde_json::{Value, json};

use super::harness::{Node, Place, http_get};

/// Adds a folder with records for its files; its CID.
async fn add_survey(place: &Place, node: &Node) -> String {
    std::fs::create_dir_all(place.path("survey/2026")).unwrap();
    place.file("survey/2026/answers.csv", "who,age\nann,31\nbo,45\n");
    place.file("survey/logo", b"\x89PNG\r\n\x1a\n\0");
    let said = ["--tag", "raw", "--meta", "title=Annual poll", "--index", "all", "--replicas", "1"];
    let added =
        node.json(&[&["add", place.path("survey").to_str().unwrap()], &said[..]].concat()).await;
    added["root"].as_str().unwrap().to_owned()
}

async fn names(node: &Node, args: &[&str]) -> Value {
    let found = node.json(&[&["index", "find", "--sort", "name"], args].concat()).await;
    found.as_array().unwrap().iter().map(|record| record["name"].clone()).collect()
}

#[tokio::test]
async fn every_role_finds_the_same_and_it_outlives_the_master() {
    let place = Place::new();
    let master = place.master("m").await;
    let worker = place.worker("w", &master).await;
    let leecher = place.member("l", &master, "leecher").await;
    let root = add_survey(&place, &leecher).await;
    assert_eq!(names(&worker, &["POLL", "--where", "tags contains raw"]).await, json!(["survey"]));
    worker.says(&["index", "flush"]).await;
    let all = master.json(&["index", "find"]).await;
    for node in [&worker, &leecher] {
        assert_eq!(node.json(&["index", "find"]).await, all);
    }
    let derived = ["--where", "rows == 2 or mime_type == image/png"];
    assert_eq!(names(&leecher, &derived).await, json!(["answers.csv", "logo"]));
    assert_eq!(leecher.json(&["index", "show", all[2]["cid"].as_str().unwrap()]).await[0], all[2]);
    assert_eq!(names(&worker, &["--local"]).await, json!(["survey"]));
    assert_eq!(names(&leecher, &["--local"]).await, json!([]));
    assert_eq!(master.json(&["pin", "ls"]).await.as_array().unwrap().len(), 1);
    leecher.run(&["index", "rebuild"]).await.refused(6, "E_NOT_PERMITTED", &[]);
    leecher.run(&["index", "find", "--where", "size > 1"]).await.refused(
        2,
        "E_USAGE",
        &["size_bytes"],
    );

    let master = Node::up(&master.folder_after_kill().await, &[]).await;
    master.until(&["index", "find"], |found| *found == all).await;
    master.says(&["index", "verify"]).await;
    master.says(&["pin", "rm", "--all", &root]).await;
    assert_eq!(names(&master, &[]).await, json!([]));
    master.says(&["index", "flush"]).await;
    assert_eq!(
        master.says(&["index", "export", "pins"]).await.trim(),
        "",
        "nothing is kept for it"
    );
}

#[tokio::test]
async fn the_leader_flushes_by_itself_and_writes_lost_segments_again() {
    let place = Place::new();
    let folder = place.master("m").await.stopped().await;
    let master = Node::up(&folder, &[("IPFS_KIT_INDEX_FLUSH", "100ms")]).await;
    add_survey(&place, &master).await;
    let has_all = |found: &Value| found.as_array().is_some_and(|found| found.len() == 4);
    master.until(&["index", "find"], has_all).await;
    let manifest = |shards: &Value| {
        let mut manifests = shards.as_array()?.iter().map(|shard| &shard["head"]["manifest"]);
        manifests.find_map(Value::as_str).map(str::to_owned)
    };
    let first = manifest(&master.json(&["index", "stats"]).await).unwrap();
    master.run(&["pin", "rm", &first]).await.refused(
        6,
        "E_NOT_PERMITTED",
        &["claimed by the index"],
    );
    master.says(&["pin", "rm", "--all", &first]).await;
    master
        .until(&["index", "stats"], |shards| manifest(shards).is_some_and(|it| it != first))
        .await;
    assert!(has_all(&master.json(&["index", "find"]).await));
}

#[tokio::test]
async fn tables_come_over_http_and_hide_the_specifications_of_others() {
    let place = Place::new();
    let master = place.master("m").await;
    let worker = place.worker("w", &master).await;
    master.says(&["call", "task.run", r#"{"run":{"kind":"noop"}}"#]).await;
    for (node, count) in [(&master, 1), (&worker, 0)] {
        let found = node.says(&["index", "export", "tasks", "--where", "spec contains noop"]).await;
        assert_eq!(found.lines().count(), count);
    }
    let token = std::fs::read_to_string(place.path("w/api.token")).unwrap();
    let answers = [
        (
            "nodes?columns=node,role&format=csv&where=role+!%3D+master",
            200,
            "node,role\nn2,worker\n",
        ),
        ("events.jsonl?columns=detail&where=task%3D1&limit=1", 200, "{\"detail\":\"queued\"}\n"),
        ("blocks", 400, "placements"),
        ("pins?were=x", 400, "where"),
    ];
    for (path, status, part) in answers {
        let answer = http_get(&worker, &format!("/api/v1/tables/{path}"), Some(token.trim())).await;
        assert!(answer.0 == status && answer.1.contains(part), "{path}: {answer:?}");
    }
}

#[tokio::test]
async fn a_node_alone_finds_its_pins_and_says_what_is_missing() {
    let place = Place::new();
    let node = place.node("alone", &[]).await;
    add_survey(&place, &node).await;
    let found = node.run(&["index", "find", "poll"]).await;
    assert!(
        found.stdout.contains("survey") && found.stderr.contains("rows and entries: 1"),
        "{found:?}"
    );
}

#[tokio::test]
async fn an_export_has_the_format_that_its_extension_names() {
    let place = Place::new();
    let master = place.master("m").await;
    master.says(&["add", place.file("=1+1", "x").to_str().unwrap(), "--replicas", "1"]).await;
    let starts: [(&str, &[u8]); 7] = [
        ("x.arrow", b"ARROW1"),
        ("x.Feather", b"ARROW1"),
        ("x.arrows", b"\xff\xff\xff\xff"),
        ("x.tsv", b"name\tstatus\n'=1+1\tpinned\n"),
        ("x.json", b"[\n{"),
        ("x.ndjson", b"{"),
        ("x.xlsx", b"{"),
    ];
    for (file, start) in starts {
        let ended =
            master.run(&["index", "export", "pins", "--columns", "name,status", "-o", file]).await;
        assert!(std::fs::read(place.path(file)).unwrap().starts_with(start), "{file}");
        assert_eq!(ended.stderr.contains("warning"), file == "x.xlsx", "{ended:?}");
    }
    let exact = ["index", "export", "pins", "--columns", "name", "--format", "csv", "--exact"];
    assert_eq!(master.says(&exact).await, "name\n=1+1\n");
    let token = std::fs::read_to_string(place.path("m/api.token")).unwrap();
    let served =
        http_get(&master, "/api/v1/tables/pins.csv?columns=name", Some(token.trim())).await;
    assert_eq!(served, (200, "name\n'=1+1\n".into()));

    let catalogue = master.says(&["-q", "index", "publish"]).await;
    let files = master.json(&["ls", &format!("{}/parquet", catalogue.trim())]).await;
    let names =
        files.as_array().unwrap().iter().map(|file| file["name"].as_str().unwrap().to_owned());
    assert!(names.eq((0..8).map(|shard| format!("content-{shard}.parquet"))));
}
