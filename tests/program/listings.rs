//! Listings tell what each entry is and how long, or that it is not known.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::symlink;
use std::path::PathBuf;

use serde_json::{Value, json};

use super::harness::{Place, add, spawn_kit};

/// Names that make a folder of this many entries a HAMT.
const NAME_LEN: usize = 230;
const SHARDED: usize = 1_200;

/// One of each kind; the long file has several blocks.
fn tree(place: &Place) -> PathBuf {
    let root = place.path("tree");
    fs::create_dir_all(root.join("folder/inner")).unwrap();
    fs::write(root.join("folder/a"), "hello").unwrap();
    fs::write(root.join("empty"), "").unwrap();
    fs::write(root.join("short"), "0123456789").unwrap();
    fs::write(root.join("long"), vec![7; 3_000_000]).unwrap();
    symlink("folder/a", root.join("link")).unwrap();
    root
}

/// Kind and size of each entry by name.
fn told(list: &Value) -> BTreeMap<String, (Value, Value)> {
    let entries = list.as_array().unwrap().iter();
    let told = entries.map(|entry| {
        let name = entry["name"].as_str().unwrap().to_owned();
        (name, (entry["kind"].clone(), entry["size_bytes"].clone()))
    });
    told.collect()
}

fn expected() -> BTreeMap<String, (Value, Value)> {
    let expected = [
        ("empty", "file", json!(0)),
        ("folder", "directory", Value::Null),
        ("link", "symlink", json!(8)),
        ("long", "file", json!(3_000_000)),
        ("short", "file", json!(10)),
    ];
    expected.map(|(name, kind, size)| (name.to_owned(), (kind.into(), size))).into()
}

#[tokio::test]
async fn entries_are_told_with_their_kind_and_true_size() {
    let place = Place::new();
    let node = place.node("n", &[]).await;
    let root = tree(&place);
    for options in [&[][..], &["--profile", "unixfs-v0-2015"], &["--preserve-mode"]] {
        let cid = add(&node, &root, options).await;
        let list = node.json(&["ls", &cid]).await;
        assert_eq!(told(&list), expected(), "{options:?}");
        let pin = node.json(&["pin", "status", &cid]).await;
        assert_eq!(pin["size_bytes"], 3_000_015, "the bytes of its files: {options:?}");
        let paged = node.json(&["call", "ls", &json!({"path": cid, "skip": 1}).to_string()]).await;
        assert_eq!(paged["items"], json!(list.as_array().unwrap()[1..]), "{options:?}");
        let table = node.says(&["ls", &cid]).await;
        let row = |name: &str| table.lines().find(|line| line.trim_end().ends_with(name)).unwrap();
        let columns: Vec<&str> = row(" folder").split_whitespace().take(2).collect();
        assert_eq!(columns, ["directory", "-"], "{table}");
        assert!(row(" folder/a").starts_with("symlink"), "{table}");
        // A path to a single file leads to the same.
        let file = node.json(&["ls", &format!("{cid}/long")]).await;
        assert_eq!((&file[0]["kind"], &file[0]["size_bytes"]), (&json!("file"), &json!(3_000_000)));
    }
}

#[tokio::test]
async fn names_alone_are_told_without_a_look_at_the_entries() {
    let place = Place::new();
    let node = place.node("n", &[]).await;
    let cid = add(&node, &tree(&place), &[]).await;
    let list = node.json(&["ls", "--names-only", &cid]).await;
    let names: Vec<_> = expected().into_keys().collect();
    let unknown = |name: &String| {
        let kind = if ["empty", "short"].contains(&&**name) { "file" } else { "unknown" };
        (name.clone(), (kind.into(), Value::Null))
    };
    assert_eq!(told(&list), names.iter().map(unknown).collect(), "what the CIDs say, and no more");
    let request = json!({"path": cid, "names_only": true}).to_string();
    assert_eq!(node.json(&["call", "ls", &request]).await["items"], list);
    let table = node.says(&["ls", "--names-only", &cid]).await;
    assert_eq!(
        table.lines().next().unwrap().split_whitespace().collect::<Vec<_>>(),
        ["CID", "NAME"]
    );
    let shown: Vec<_> = table.lines().skip(1).filter_map(|l| l.split_whitespace().last()).collect();
    assert_eq!(shown, names);
}

#[tokio::test]
async fn a_folder_in_many_blocks_is_told_the_same_way() {
    let place = Place::new();
    let node = place.node("n", &[]).await;
    let root = place.path("many");
    fs::create_dir(&root).unwrap();
    for number in 0..SHARDED {
        let path = root.join(format!("{number:0>NAME_LEN$}"));
        match number % 3 {
            0 => fs::create_dir(path).unwrap(),
            1 => symlink("elsewhere", path).unwrap(),
            _ => fs::write(path, number.to_string()).unwrap(),
        }
    }
    let cid = add(&node, &root, &["--profile", "unixfs-v0-2015"]).await;
    let told = told(&node.json(&["ls", &cid]).await);
    assert_eq!(told.len(), SHARDED);
    for (name, entry) in told {
        let number: usize = name.parse().unwrap();
        let expected = match number % 3 {
            0 => (json!("directory"), Value::Null),
            1 => (json!("symlink"), json!(9)),
            _ => (json!("file"), json!(number.to_string().len())),
        };
        assert_eq!(entry, expected, "{number}");
    }
}

#[tokio::test]
async fn a_member_without_the_content_tells_the_same_and_one_that_can_not_know_says_so() {
    let place = Place::new();
    let master = place.master("m").await;
    let worker = place.worker("w", &master).await;
    let cid = add(&worker, &tree(&place), &["--replicas", "1"]).await;
    assert_eq!(told(&master.json(&["ls", &cid]).await), expected());

    // The folder's own block without what it links to.
    let alone = place.node("alone", &[]).await;
    let get = spawn_kit(&worker.folder, &["block", "get", &cid]).output().await.unwrap();
    let block = place.file("block", get.stdout);
    let list: Value = loop {
        let put = ["-q", "block", "put", "--cid-codec", "dag-pb", block.to_str().unwrap()];
        assert_eq!(alone.says(&put).await.trim(), cid);
        // Nothing keeps it, so a collection may have been faster.
        let ended = alone.run(&["--output", "json", "ls", &cid]).await;
        if ended.status.success() {
            break serde_json::from_str(&ended.stdout).unwrap();
        }
        assert!(ended.stderr.contains("E_NOT_FOUND"), "{ended:?}");
    };
    let known = told(&list);
    assert_eq!(known["short"], (json!("file"), json!(10)), "its CID says that it is one block");
    for name in ["folder", "link", "long"] {
        assert_eq!(known[name], (json!("unknown"), Value::Null), "{name}");
    }
    let long = list.as_array().unwrap().iter().find(|entry| entry["name"] == "long").unwrap();
    assert!(long["dag_size_bytes"].as_u64().unwrap() > 3_000_000, "{long}");
}
