//! The local API is its user's alone: whoever else is on the machine learns nothing, gets nothing, and is not mistaken
//! for the node.

use std::path::Path;
use std::process::Stdio;
use std::sync::{Arc, Mutex};

use tokio::io::AsyncReadExt;
use tokio::net::TcpListener;

use super::harness::{
    Ended, KIT, Node, PATIENCE, Place, http_get, is_root, kit, kit_through, read,
};

/// Who has no rights here; root may take the place of anybody.
const NOBODY: &str = "65534";

/// Takes a node's port and writes down what comes.
async fn thief(address: &str) -> Arc<Mutex<Vec<u8>>> {
    let listener = TcpListener::bind(address).await.unwrap();
    let heard: Arc<Mutex<Vec<u8>>> = Arc::default();
    let notes = Arc::clone(&heard);
    tokio::spawn(async move {
        while let Ok((mut victim, _)) = listener.accept().await {
            let mut buffer = [0; 65536];
            // One look at each, as a client that gets no answer would wait.
            let len = victim.read(&mut buffer).await.unwrap_or(0);
            notes.lock().unwrap().extend_from_slice(&buffer[..len]);
        }
    });
    heard
}

#[tokio::test]
async fn who_takes_the_port_of_a_dead_node_gets_no_token() {
    let place = Place::new();
    let node = place.node("n", &[]).await;
    let (folder, token, address) =
        (node.folder.clone(), read(&node, "api.token"), read(&node, "api.addr"));
    node.kill().await;
    let heard = thief(&address).await;
    kit(&folder, &["status"], &[]).await.refused(1, "E_NO_NODE", &["no node is running"]);
    assert!(heard.lock().unwrap().is_empty(), "nobody is led there");
    let file = place.file("file", "for the node's eyes");
    let add = ["--api", &address, "add", file.to_str().unwrap()];
    let ended = kit(&folder, &add, &[]).await;
    assert!(!ended.status.success() && ended.stderr.contains("nothing was sent to"), "{ended:?}");
    let heard = String::from_utf8_lossy(&heard.lock().unwrap()).into_owned();
    assert!(heard.contains("nonce") && !heard.contains(&token), "{heard}");
    assert!(!heard.to_lowercase().contains("authorization") && !heard.contains("eyes"), "{heard}");
}

#[tokio::test]
async fn a_node_answers_in_its_folder_and_nowhere_else_unless_told() {
    let place = Place::new();
    let folder = place.path("n");
    let made = kit(&folder, &["init", "--name", "n"], &[]).await;
    assert!(made.status.success(), "{made:?}");
    let node = Node::up(&folder, &[]).await;
    assert!(!folder.join("api.addr").exists());
    node.works("through the socket").await;
    let socket = folder.join("api.sock");
    let client = ipfs_kit_api_testkit::http_client().unix_socket(socket.as_path()).build().unwrap();
    let answer = client.get("http://localhost/metrics").send().await.unwrap();
    assert_eq!(answer.status(), 200, "whoever gets in needs no token");
    assert!(node.log().contains("API at unix:"), "{}", node.log());
}

#[tokio::test]
async fn a_scrapers_token_reads_figures_and_nothing_else_until_it_is_replaced() {
    let place = Place::new();
    let node = place.node("n", &[]).await;
    let old = read(&node, "metrics.token");
    assert_eq!(http_get(&node, "/metrics", Some(&old)).await.0, 200);
    assert_eq!(http_get(&node, "/api/v1/operations", Some(&old)).await.0, 401);
    let file = node.says(&["-q", "api", "token", "rotate", "--metrics"]).await;
    assert_eq!(Path::new(file.trim()), node.folder.join("metrics.token"));
    assert_eq!(http_get(&node, "/metrics", Some(&old)).await.0, 401);
    let (new, all) = (read(&node, "metrics.token"), read(&node, "api.token"));
    assert_eq!(http_get(&node, "/metrics", Some(&new)).await.0, 200);
    node.says(&["api", "token", "rotate"]).await;
    assert_eq!(http_get(&node, "/api/v1/operations", Some(&all)).await.0, 401);
    let folder = node.stopped().await;
    let node = Node::up(&folder, &[]).await;
    assert_eq!(http_get(&node, "/api/v1/operations", Some(&all)).await.0, 401, "for good");
    assert_eq!(http_get(&node, "/api/v1/operations", Some(&read(&node, "api.token"))).await.0, 200);
}

#[tokio::test]
async fn a_deleted_token_is_replaced_at_the_next_start() {
    let place = Place::new();
    let node = place.node("n", &[]).await;
    let old = read(&node, "api.token");
    let folder = node.stopped().await;
    std::fs::remove_file(folder.join("api.token")).unwrap();
    let node = Node::up(&folder, &[]).await;
    assert_eq!(http_get(&node, "/api/v1/operations", Some(&old)).await.0, 401);
    assert_eq!(http_get(&node, "/api/v1/operations", Some(&read(&node, "api.token"))).await.0, 200);
}

/// A command of somebody who is in no group but this one.
async fn as_nobody(node: &Node, group: &str, args: &[&str]) -> Ended {
    let (user, group) = (format!("--reuid={NOBODY}"), format!("--regid={group}"));
    kit_through(&["setpriv", &user, &group, "--clear-groups"], &node.folder, args).await
}

#[tokio::test]
async fn other_users_are_let_in_by_group_only() {
    if !is_root() {
        return crate::skip::report("needs root");
    }
    if !nobody_may_run_it().await {
        return crate::skip::report("setpriv cannot run the binary as another user");
    }
    let place = Place::new();
    place.open_to_all();
    let folder = place.node("n", &[]).await.stopped().await;
    let node = Node::up(&folder, &[]).await;
    let ended = as_nobody(&node, NOBODY, &["status"]).await;
    assert!(!ended.status.success(), "{ended:?}");
    let folder = node.stopped().await;
    let operators = "54321";
    let node = Node::up(&folder, &[("IPFS_KIT_API_GROUP", operators)]).await;
    assert!(!as_nobody(&node, NOBODY, &["status"]).await.status.success());
    let ended = as_nobody(&node, operators, &["status"]).await;
    assert!(ended.status.success(), "{ended:?}");
    let file = place.file("theirs", "by an operator");
    let ended = as_nobody(&node, operators, &["add", file.to_str().unwrap()]).await;
    assert!(ended.status.success(), "{ended:?}");
    for secret in ["identity.key", "api.token", "metrics.token"] {
        let path = folder.join(secret);
        let mut cat = tokio::process::Command::new("setpriv");
        cat.args([&format!("--reuid={NOBODY}"), &format!("--regid={operators}"), "--clear-groups"]);
        cat.arg("cat").arg(path).stdout(Stdio::null()).stderr(Stdio::null());
        assert!(!cat.status().await.unwrap().success(), "{secret} stays its owner's");
    }
}

/// Whether the program lies where others may start it.
async fn nobody_may_run_it() -> bool {
    let mut version = tokio::process::Command::new("setpriv");
    let user = [&format!("--reuid={NOBODY}"), "--clear-groups"].map(ToOwned::to_owned);
    version.args(user).args([KIT, "version"]).stdout(Stdio::null()).stderr(Stdio::null());
    let status = tokio::time::timeout(PATIENCE, version.status()).await;
    status.is_ok_and(|status| status.is_ok_and(|status| status.success()))
}
