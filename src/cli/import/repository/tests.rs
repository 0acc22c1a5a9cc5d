//! A repository around the database that Kubo wrote.

use serde_json::json;

use super::*;
use crate::import::leveldb::tests::copy_fixture;

const GREETING: &str = "QmZULkCELmmk5XNfCgTnCyFgAVxBRBXyDHGGMVoLFLiXEN";
const GREETING_FILE: &str =
    "blocks/MV/CIQKK2HEATMOVWXMSJNMHPA3GYSZYD3NOAAA24U43EMMI2UDN5EXMVY.data";
const DIRECT: &str = "bafkreiew6vvcnbuogyj4ziezwbcxqqhj4uzlsfve32cxffdo3sslcks2cu";
const PEER_ID: &str = "12D3KooWF8JTtrx9pXrXi9wUNTMKV6ZK3YjpJ7XXgJSdEovbUkMj";

fn write(root: &Path, file: &str, bytes: impl AsRef<[u8]>) {
    let path = root.join(file);
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(path, bytes).unwrap();
}

fn repository() -> tempfile::TempDir {
    let directory = tempfile::tempdir().unwrap();
    let root = directory.path();
    let sharding = "/repo/flatfs/shard/v1/next-to-last/2";
    let spec = json!({"type": "mount", "mounts": [
        {"mountpoint": "/blocks", "path": "blocks", "shardFunc": sharding, "type": "flatfs"},
        {"mountpoint": "/", "path": "datastore", "type": "levelds"},
    ]});
    let config = json!({
        "Identity": {"PeerID": PEER_ID},
        "Bootstrap": ["auto"],
        "Peering": {"Peers": [{"ID": PEER_ID}]},
    });
    write(root, "version", "18\n");
    write(root, "datastore_spec", spec.to_string());
    write(root, "config", config.to_string());
    write(root, "blocks/SHARDING", sharding);
    write(root, GREETING_FILE, "block");
    write(root, "datastore/LOCK", "");
    write(root, "keystore/key_onuxizi", PrivateKey::from_seed([7; 32]).unwrap().to_protobuf());
    write(root, "keystore/key_ojzwc", "not a key");
    copy_fixture(&root.join("datastore"));
    directory
}

#[test]
fn pins_files_keys_and_blocks_are_found() {
    let directory = repository();
    let (mut source, mut inventory) = open(directory.path()).unwrap();
    let pin = |cid: &str, name: &str, direct: bool| Pin {
        cid: cid.parse().unwrap(),
        name: name.to_owned(),
        direct,
    };
    inventory.pins.sort_by_key(|pin| pin.direct);
    assert_eq!(inventory.pins, [pin(GREETING, "greeting", false), pin(DIRECT, "dname", true)]);
    let root = inventory.files_root.unwrap().to_string();
    assert_eq!(root, "Qmf3pSpVda94fYavogDtfXw9KuUb1iD6yurFk7jzzBthbf");

    let labels: Vec<&str> = inventory.keys.iter().map(|key| key.label.as_str()).collect();
    assert_eq!(labels, ["site"]);
    let own = inventory.own_key;
    let record = ipfs_kit_content::ipns::Record::verified(&own.name, &own.record.unwrap()).unwrap();
    assert_eq!(record.value, format!("/ipfs/{DIRECT}").into_bytes());
    let left_out: Vec<_> =
        inventory.left_out.iter().map(|it| (it.item.as_str(), it.lost)).collect();
    assert_eq!(
        left_out,
        [("config", false), ("content blocking", false), ("Peering.Peers", false), ("rsa", true)]
    );

    assert_eq!(source.read(&GREETING.parse().unwrap()), Ok(Ok(b"block".to_vec())));
    assert!(source.read(&DIRECT.parse().unwrap()).unwrap().is_err());
    assert_eq!(source.count(), Ok(1));
}

#[test]
fn a_repository_in_use_is_refused() {
    let directory = repository();
    write(directory.path(), "api", "/ip4/127.0.0.1/tcp/5001");
    let held = File::open(directory.path().join("datastore/LOCK")).unwrap();
    held.lock().unwrap();
    let error = open(directory.path()).err().unwrap();
    assert_eq!(error.code(), Code::Conflict);
    assert!(format!("{error:?}").contains("--api /ip4/127.0.0.1/tcp/5001"));
}

#[test]
fn other_datastores_and_versions_are_refused() {
    for (file, text) in [("datastore_spec", r#"{"type":"pebbleds"}"#), ("version", "11")] {
        let directory = repository();
        write(directory.path(), file, text);
        let error = open(directory.path()).err().unwrap();
        assert!(format!("{error:?}").contains("--api"), "{error:?}");
    }
}

#[test]
fn a_malformed_config_is_not_an_io_error() {
    for text in ["{", "{}"] {
        let directory = repository();
        write(directory.path(), "config", text);
        assert_eq!(open(directory.path()).err().unwrap().code(), Code::Config, "{text}");
    }
}
