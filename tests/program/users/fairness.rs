//! One user's slow requests hold up nobody else, and do not outlast the user's token.

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use super::client::{Api, Case, Client};
use super::{User, setup};
use crate::harness::{Node, Place, eventually, read, spawn_kit, text};

const PART: &str = "--b\r\nContent-Disposition: form-data; name=\"file\"; filename=\"f\"\r\n\r\n";
const END: &str = "the rest\r\n--b--\r\n";

/// Sends all of an upload but [`END`].
async fn begin_upload(node: &Node, address_file: &str, line: &str, token: &str) -> TcpStream {
    let address = read(node, address_file);
    let mut stream = TcpStream::connect(address.trim()).await.unwrap();
    let head = format!(
        "{line} HTTP/1.1\r\nHost: {}\r\nAuthorization: Bearer {token}\r\nConnection: close\r\n\
         Content-Type: multipart/form-data; boundary=b\r\nContent-Length: {}\r\n\r\n{PART}",
        address.trim(),
        PART.len() + END.len()
    );
    stream.write_all(head.as_bytes()).await.unwrap();
    stream
}

#[tokio::test]
async fn stalled_uploads_of_one_token_leave_slots_to_others() {
    let place = Place::new();
    let settings =
        ["API", "KUBO", "CLUSTER_API", "PINNING"].map(|it| format!("IPFS_KIT_{it}_REQUESTS"));
    let node = setup::start(&place, "n", &[], &settings.each_ref().map(|it| (&it[..], "4"))).await;
    let alice = User::add(&place, &node, &node, "alice", &[]).await.token();
    let bob = User::add(&place, &node, &node, "bob", &[]).await.token();
    let client = Client::of(&node);
    for (api, address_file, upload, other) in [
        (Api::Native, "api.addr", "PUT /api/v1/block", "GET /api/v1/operations"),
        (Api::Kubo, "kubo.addr", "POST /api/v0/add", "POST /api/v0/version"),
        (Api::Cluster, "cluster_api.addr", "POST /add", "GET /version"),
        (Api::Pinning, "pinning.addr", "POST /pins", "GET /pins"),
    ] {
        let mut stalled = Vec::new();
        for _ in 0..16 {
            stalled.push(begin_upload(&node, address_file, upload, &alice).await);
        }
        for _ in 0..4 {
            client.send(&Case::new(api, other, ""), &bob).await.text();
        }
    }
}

#[tokio::test]
async fn a_token_that_is_revoked_during_an_add_pins_nothing() {
    let place = Place::new();
    let (master, worker) = setup::cluster(&place, &[]).await;
    let standalone = setup::start(&place, "n", &[], &[]).await;
    for (name, admin, node) in
        [("a", &master, &master), ("b", &master, &worker), ("c", &standalone, &standalone)]
    {
        let token = User::add(&place, admin, node, name, &[]).await.token();
        let mut upload = begin_upload(node, "kubo.addr", "POST /api/v0/add", &token).await;
        // A later request on the same listener, so that the upload has been admitted.
        let version = Case::new(Api::Kubo, "POST /api/v0/version", "");
        Client::of(node).send(&version, &token).await.text();
        admin.says(&["api", "token", "revoke", name]).await;
        upload.write_all(END.as_bytes()).await.unwrap();
        let mut response = String::new();
        upload.read_to_string(&mut response).await.unwrap();
        assert!(response.contains("revoked") || response.contains("Denied"), "{name}: {response}");
        assert_eq!(admin.json(&["pin", "ls"]).await, serde_json::json!([]), "{name}");
    }
}

#[tokio::test]
async fn namespaces_do_not_wait_for_each_other() {
    let place = Place::new();
    let (master, holder) = setup::cluster(&place, &[]).await;
    let alice = User::add(&place, &master, &holder, "alice", &[]).await;
    let bob = User::add(&place, &master, &master, "bob", &[]).await;
    master.says(&["cluster", "config", "set", "pins.replicas_max", "1"]).await;
    alice.says(&["files", "write", "--create", "/a", text(&place.file("a", "a"))]).await;
    let _other = place.worker("other", &master).await;
    master.says(&["node", "cordon", "w"]).await;
    let signal = async |signal: &str| {
        let mut kill = tokio::process::Command::new("kill");
        assert!(kill.args([signal, &holder.pid().to_string()]).status().await.unwrap().success());
    };

    // Her edit waits for blocks that only the stopped holder has.
    signal("-STOP").await;
    let mkdir = ["--token-file", &alice.token_file, "files", "mkdir", "/b"];
    let mut waiting = spawn_kit(&master.folder, &mkdir).kill_on_drop(true).spawn().unwrap();
    let is_waiting = async || master.json(&["actors"]).await.to_string().contains(r#""find""#);
    assert!(eventually(is_waiting).await);
    bob.says(&["files", "mkdir", "/c"]).await;
    let ended = waiting.try_wait().unwrap();
    signal("-CONT").await;
    assert_eq!(ended, None, "his edit has waited for hers");
}
