//! Data directories that releases wrote open whole, and commands print at least what they printed then. See
//! `tests/compat/record-release.sh` for what the archives hold.

use std::net::TcpListener;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use serde_json::Value;

use super::harness::{Node, Place, http_get, kit};

mod bucket;
mod features;
mod interrupted;
mod untyped;

const FIRST: &str = "a71c4bc";
/// Releases without mutable files, users, remotes and the compatible APIs.
const WITHOUT_FEATURES: [&str; 2] = [FIRST, "c91db7b"];
/// The CIDs of `content/small.txt` and `content/tree` in every archive.
const SMALL: &str = "bafkreibihxqyvevzd3fjdolbi2bcefhwhrngucbdrk4kz6lys2tag222wu";
const TREE: &str = "bafybeia4mm6jhotwrmispm2kvmshgpbtygw4jdvjnvj3vwpmuopav4rzcu";
const FORMER_API: &str = "127.0.0.1:4702";
/// Keeps the first release's standalone node off [`FORMER_API`], which one test needs for itself.
const NO_PORT: (&str, &str) = ("IPFS_KIT_API_LISTEN", "127.0.0.1:0");
/// Fields that hold prose, whose wording may change.
const PROSE: [&str; 1] = ["help"];

fn archives() -> PathBuf {
    PathBuf::from(std::env::var_os("CARGO_MANIFEST_DIR").unwrap()).join("tests/compat/releases")
}

fn unpack(release: &str) -> Place {
    let place = Place::new();
    let file = std::fs::File::open(archives().join(format!("{release}.tar.gz"))).unwrap();
    tar::Archive::new(flate2::read::GzDecoder::new(file)).unpack(place.path("")).unwrap();
    place
}

/// The first place where `now` lacks something that `then` has.
fn lost(then: &Value, now: &Value, with_values: bool) -> Option<String> {
    match (then, now) {
        (Value::Object(then), Value::Object(now)) => then.iter().find_map(|(key, then)| {
            let Some(now) = now.get(key) else { return Some(format!(".{key} is gone")) };
            let with_values = with_values && !PROSE.contains(&key.as_str());
            Some(format!(".{key}{}", lost(then, now, with_values)?))
        }),
        (Value::Array(then), Value::Array(now)) if !with_values || then.len() == now.len() => {
            // Without values, items have no identity: any one with these fields will do.
            let missing = |then| {
                let mut differences = now.iter().map(|now| lost(then, now, with_values));
                let first = differences.next()??;
                differences.all(|it| it.is_some()).then(|| format!("[]{first}"))
            };
            then.iter().find_map(missing)
        }
        _ if with_values => (then != now).then(|| format!(" was {then}, and is {now}")),
        (Value::Null, _) | (_, Value::Null) => None,
        _ => (std::mem::discriminant(then) != std::mem::discriminant(now))
            .then(|| format!(" was {then}, and is {now}")),
    }
}

/// The entries of a JSON stream that are about a node. There is at least one.
fn recorded(place: &Place, file: &str, name: &str) -> Vec<Value> {
    let text = std::fs::read_to_string(place.path(file)).unwrap();
    let entries = serde_json::Deserializer::from_str(&text).into_iter::<Value>();
    let entries: Vec<_> = entries.map(Result::unwrap).filter(|it| it["node"] == name).collect();
    assert!(!entries.is_empty(), "{file}: {name}");
    entries
}

/// Runs the commands that were recorded on a node.
async fn answers_as_recorded(place: &Place, name: &str, node: &Node) {
    for answer in recorded(place, "answers.json", name) {
        let command: Vec<&str> = answer["command"].as_str().unwrap().split(' ').collect();
        let mut now = node.json(&command).await;
        if command == ["cluster", "config", "get"] {
            // Later releases add settings. Any other list of stored data keeps its length.
            let then = answer["output"]["items"].as_array().unwrap();
            let existed = |item: &Value| then.iter().any(|it| it["name"] == item["name"]);
            now["items"].as_array_mut().unwrap().retain(existed);
        }
        let mut then = answer["output"].clone();
        if command == ["user", "ls"] {
            // Holders now measure the pins that the release's cluster had not. Its standalone node has the same ones.
            now = node.until(&command, |users| users[0]["usage"]["unfinished_pins"] == 0).await;
            let measured = recorded(place, "answers.json", "standalone");
            let measured = measured.iter().find(|it| it["command"] == "user ls").unwrap();
            then[0]["usage"] = measured["output"][0]["usage"].clone();
        }
        let lost = lost(&then, &now, answer["compare"] == "values");
        assert_eq!(lost, None, "{name}: {command:?}");
    }
}

async fn has_the_content(place: &Place, recorded_on: &str, node: &Node) {
    let pins = node.json(&["pin", "ls"]).await;
    let cids = |pins: &Value| -> Vec<Value> {
        pins.as_array().unwrap().iter().map(|it| it["cid"].clone()).collect()
    };
    let answers = recorded(place, "answers.json", recorded_on);
    let then = &answers.iter().find(|it| it["command"] == "pin ls").unwrap()["output"];
    assert_eq!(cids(&pins), cids(then));
    for (cid, below, file) in [
        (SMALL, "", "small.txt"),
        (TREE, "/large.txt", "tree/large.txt"),
        (TREE, "/deep/table.csv", "tree/deep/table.csv"),
    ] {
        let read = node.says(&["cat", &format!("{cid}{below}")]).await;
        assert!(
            read == std::fs::read_to_string(place.path("content").join(file)).unwrap(),
            "{file}"
        );
    }
    node.says(&["store", "verify"]).await;
}

async fn opens(release: &str) {
    let place = unpack(release);
    let has_features = !WITHOUT_FEATURES.contains(&release);
    if has_features {
        bucket::serve(&place).await;
    }
    let settings = [&features::LISTENERS[..], &[NO_PORT]].concat();
    let standalone = Node::up(&place.path("standalone"), &settings).await;
    answers_as_recorded(&place, "standalone", &standalone).await;
    standalone.says(&["store", "gc"]).await;
    has_the_content(&place, "standalone", &standalone).await;
    assert_eq!(setting(&standalone.folder, "storage.max").await, "2GiB");

    // The master runs by itself at first, so what it reads comes from its own store.
    let master = Node::up(&place.path("master"), &features::LISTENERS).await;
    master.until(&["pin", "ls"], Value::is_array).await;
    has_the_content(&place, "master", &master).await;
    let worker = Node::up(&place.path("worker"), &[]).await;
    let are_pinned =
        |pins: &Value| pins.as_array().unwrap().iter().all(|it| it["status"] == "pinned");
    worker.until(&["pin", "ls"], are_pinned).await;
    // A follow reports that its resolver was down, until the next retry.
    master.until(&["pin", "follows"], |it| !it.to_string().contains("can't be reached")).await;
    answers_as_recorded(&place, "master", &master).await;
    answers_as_recorded(&place, "worker", &worker).await;
    has_the_content(&place, "master", &worker).await;

    let new = place.file("new.txt", "added after the upgrade");
    worker.says(&["add", "--replicas", "2", new.to_str().unwrap()]).await;
    if has_features {
        worker.says(&["store", "gc"]).await;
        master.says(&["store", "gc"]).await;
        features::still_work(&place, "standalone", &standalone).await;
        features::still_work(&place, "master", &master).await;
    }
}

async fn setting(folder: &Path, key: &str) -> Value {
    let shown = kit(folder, &["--output", "json", "config", "show"], &[]).await;
    let all: Vec<Value> = serde_json::from_str(&shown.stdout).unwrap();
    all.iter().find(|row| row["key"] == key).unwrap()["value"].clone()
}

#[tokio::test]
async fn the_data_of_every_release_opens_whole() {
    let mut opened = 0;
    for archive in std::fs::read_dir(archives()).unwrap() {
        let name = archive.unwrap().file_name().into_string().unwrap();
        println!("{name}");
        opens(name.strip_suffix(".tar.gz").unwrap()).await;
        opened += 1;
    }
    assert!(opened >= 3);
    // Not a test of its own, because the members of an archive have fixed addresses.
    untyped::claims_change_during_an_upgrade().await;
}

#[tokio::test]
async fn a_node_of_the_first_release_keeps_its_port() {
    let place = unpack(FIRST);
    let folder = place.path("standalone");
    // Busy either way, through this test or through another program.
    let occupied = TcpListener::bind(FORMER_API);
    for _ in ["at the upgrade", "at a later start"] {
        let node = Node::up(&folder, &[]).await;
        assert!(node.log().contains(&format!("{FORMER_API} is in use")), "{}", node.log());
        node.stop().await;
        assert_eq!(setting(&folder, "api.listen").await, FORMER_API);
    }
    if occupied.map(drop).is_ok() {
        let node = Node::up(&folder, &[]).await;
        let token = std::fs::read_to_string(folder.join("api.token")).unwrap();
        assert_eq!(std::fs::read_to_string(folder.join("api.addr")).unwrap().trim(), FORMER_API);
        assert_eq!(http_get(&node, "/metrics", Some(token.trim())).await.0, 200);
        node.stop().await;
    }
    a_configuration_that_is_read_only_stays_as_it_is().await;
    // An operator who removes the setting is rid of the port.
    std::fs::write(folder.join("config.yaml"), "name: standalone\n").unwrap();
    let node = Node::up(&folder, &[]).await;
    assert!(!node.log().contains(FORMER_API), "{}", node.log());
}

#[tokio::test]
async fn no_other_node_gets_that_port() {
    let place = unpack(FIRST);
    let (explicit, new) = (place.path("standalone"), place.path("new"));
    assert!(kit(&new, &["init"], &[]).await.status.success());
    for (folder, settings) in [(explicit, &[NO_PORT][..]), (new, &[])] {
        let before = std::fs::read(folder.join("config.yaml")).unwrap();
        let node = Node::up(&folder, settings).await;
        assert!(!node.log().contains(FORMER_API), "{}", node.log());
        assert_eq!(std::fs::read(folder.join("config.yaml")).unwrap(), before);
    }
}

/// Not a test of its own, because it may take the port.
async fn a_configuration_that_is_read_only_stays_as_it_is() {
    let place = unpack(FIRST);
    let config = place.path("standalone/config.yaml");
    std::fs::set_permissions(&config, PermissionsExt::from_mode(0o400)).unwrap();
    let before = std::fs::read(&config).unwrap();
    // An override for one start does not settle the matter.
    let folder = Node::up(&place.path("standalone"), &[NO_PORT]).await.stopped().await;
    let node = Node::up(&folder, &[]).await;
    assert!(node.log().contains(&format!("using api.listen: {FORMER_API}")), "{}", node.log());
    assert_eq!(std::fs::read(&config).unwrap(), before);
}
