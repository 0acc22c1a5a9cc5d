//! A node under a service manager: what it says, how it stops, and which failures are not worth a
//! restart.

use std::os::unix::net::UnixDatagram;
use std::path::Path;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use super::harness::{Node, PATIENCE, Place, kit, mode_of, read, set_mode, up_ends};

const ANY_PORT: &str = "127.0.0.1:0";

#[tokio::test]
async fn the_service_manager_hears_of_readiness_life_and_the_end() {
    let place = Place::new();
    let folder = place.node("n", &[]).await.stopped().await;
    let path = place.path("notify");
    let manager = UnixDatagram::bind(&path).unwrap();
    manager.set_read_timeout(Some(PATIENCE)).unwrap();
    let heard = || {
        let mut buffer = [0; 1024];
        let len = manager.recv(&mut buffer).unwrap();
        String::from_utf8(buffer[..len].to_vec()).unwrap()
    };
    let settings = [("NOTIFY_SOCKET", path.to_str().unwrap()), ("WATCHDOG_USEC", "200000")];
    let node = Node::up(&folder, &settings).await;
    let ready = heard();
    assert!(ready.starts_with("READY=1\nSTATUS=API at unix:/"), "{ready}");
    for _ in 0..3 {
        assert_eq!(heard(), "WATCHDOG=1");
    }
    node.stop().await;
    let mut last = heard();
    while last == "WATCHDOG=1" {
        last = heard();
    }
    assert!(last.starts_with("STOPPING=1"), "{last}");
}

#[tokio::test]
async fn secrets_are_for_their_owner_and_others_are_refused() {
    let place = Place::new();
    let folder = place.node("n", &[]).await.stopped().await;
    assert_eq!(mode_of(&folder), 0o700);
    for name in ["identity.key", "api.token"] {
        let file = folder.join(name);
        assert_eq!(mode_of(&file), 0o600, "{name}");
        set_mode(&file, 0o640);
        let ended = up_ends(&folder, &[]).await;
        ended.refused(5, "E_EXPOSED", &[name, "its mode is 640", "chmod 600"]);
        assert_eq!(mode_of(&file), 0o640, "it is the operator's to repair");
        set_mode(&file, 0o600);
    }
    let node = Node::up(&folder, &[]).await;
    let limits = std::fs::read_to_string(format!("/proc/{}/limits", node.pid())).unwrap();
    let core = limits.lines().find(|line| line.starts_with("Max core file size")).unwrap();
    assert_eq!(core.split_whitespace().skip(4).take(2).collect::<Vec<_>>(), ["0", "0"], "{core}");
    node.works("after").await;
}

#[tokio::test]
async fn where_others_could_replace_a_nodes_files_there_is_no_node() {
    const STRANGER: u32 = 65534;
    let place = Place::new();
    let node = place.path("above/inner/n");
    let above = place.path("above");
    std::fs::create_dir_all(node.parent().unwrap()).unwrap();
    let link = place.path("link");
    std::os::unix::fs::symlink(node.parent().unwrap(), &link).unwrap();
    let through_link = link.join("n");
    let is_root = rustix::process::geteuid().is_root();
    let own = |path: &Path, owner| {
        if is_root {
            std::os::unix::fs::chown(path, Some(owner), None).unwrap();
        }
    };
    // Nobody's yet, and then a node's.
    for is_made in [false, true] {
        if is_made {
            assert!(kit(&node, &["--api", ANY_PORT, "init"], &[]).await.status.success());
        }
        let refused = async |part: &str| {
            for folder in [&node, &through_link] {
                let ended = match is_made {
                    true => up_ends(folder, &[]).await,
                    false => kit(folder, &["--api", ANY_PORT, "init"], &[]).await,
                };
                ended.refused(5, "E_EXPOSED", &[part]);
            }
            assert!(
                is_made || node.read_dir().map_or(0, Iterator::count) == 0,
                "nothing is written"
            );
        };
        if !is_made {
            std::fs::create_dir(&node).unwrap();
        }
        for mode in [0o777, 0o770, 0o702] {
            set_mode(&node, mode);
            refused(&format!("its mode is {mode:o}, so other users can replace")).await;
        }
        set_mode(&node, 0o700);
        set_mode(&above, 0o777);
        refused("its mode is 777").await;
        set_mode(&above, 0o755);
        if is_root {
            own(&above, STRANGER);
            refused("it is owned by user ID 65534").await;
            // Who was first to take the name in a folder for all.
            own(&above, 0);
            set_mode(&above, 0o1777);
            own(node.parent().unwrap(), STRANGER);
            refused("it is owned by user ID 65534").await;
            own(node.parent().unwrap(), 0);
        } else {
            crate::skip::report("needs root");
        }
        // As in /tmp.
        set_mode(&above, 0o1777);
    }
    Node::up(&node, &[]).await.works("after").await;
}

#[tokio::test]
async fn a_damaged_log_keeps_the_node_down_and_says_where() {
    let place = Place::new();
    let node = place.master("m").await;
    node.until(&["status"], |status| status["view"]["leader"].is_u64()).await;
    let file = place.file("file", "x");
    node.says(&["add", "--replicas", "1", file.to_str().unwrap()]).await;
    let folder = node.stopped().await;
    let log = folder.join("raft/log");
    let mut segments: Vec<_> =
        std::fs::read_dir(&log).unwrap().map(|entry| entry.unwrap().path()).collect();
    segments.sort();
    let mut bytes = std::fs::read(&segments[0]).unwrap();
    // In the first batch: others follow, so this is no torn end.
    bytes[4096 + 64] ^= 0xff;
    std::fs::write(&segments[0], &bytes).unwrap();
    for _ in 0..2 {
        let ended = up_ends(&folder, &[]).await;
        ended.refused(9, "E_CORRUPT", &["segment", "offset", "node rm"]);
    }
    assert!(std::fs::read(&segments[0]).unwrap() == bytes, "nothing was changed");
}

/// An upload of one file, cut in two.
fn upload(token: &str) -> (Vec<u8>, Vec<u8>) {
    let mut archive = tar::Builder::new(Vec::new());
    let mut header = tar::Header::new_ustar();
    header.set_size(6);
    header.set_mode(0o644);
    header.set_cksum();
    archive.append_data(&mut header, "file", &b"inside"[..]).unwrap();
    let body = archive.into_inner().unwrap();
    let head = format!(
        "PUT /api/v1/add HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer {token}\r\n\
         Content-Length: {}\r\nConnection: close\r\n\r\n",
        body.len()
    );
    (head.into_bytes(), body)
}

/// An upload that the node has begun to answer, and what is still to be sent of it.
async fn half_an_upload(node: &Node) -> (TcpStream, Vec<u8>) {
    let (token, address) = (read(node, "api.token"), read(node, "api.addr"));
    let (head, mut body) = upload(&token);
    let rest = body.split_off(700);
    let mut connection = TcpStream::connect(address).await.unwrap();
    connection.write_all(&head).await.unwrap();
    connection.write_all(&body).await.unwrap();
    // The answer begins when the node has taken the request in.
    let mut answer = vec![0; 12];
    connection.read_exact(&mut answer).await.unwrap();
    assert_eq!(answer, b"HTTP/1.1 200");
    (connection, rest)
}

#[tokio::test]
async fn a_request_in_flight_is_answered_before_the_node_ends() {
    let place = Place::new();
    let node = place.node("n", &[]).await;
    let (mut connection, rest_of_body) = half_an_upload(&node).await;
    node.terminate();
    let end = tokio::time::Instant::now() + PATIENCE;
    while !node.run(&["status"]).await.stderr.contains("E_NOT_READY") {
        assert!(tokio::time::Instant::now() < end, "it takes new requests");
    }
    connection.write_all(&rest_of_body).await.unwrap();
    let mut rest = String::new();
    connection.read_to_string(&mut rest).await.unwrap();
    assert!(rest.contains("\"event\":\"added\""), "{rest}");
    let folder = node.folder.clone();
    let (status, log) = node.ended().await;
    assert!(status.success(), "{status}: {log}");
    let node = Node::up(&folder, &[]).await;
    assert_eq!(node.json(&["pin", "ls"]).await.as_array().unwrap().len(), 1, "{rest}");
}

#[tokio::test]
async fn a_second_signal_ends_the_node_at_once() {
    let place = Place::new();
    let node = place.node("n", &[]).await;
    let (connection, _) = half_an_upload(&node).await;
    node.terminate();
    node.has_written("stopping").await;
    node.terminate();
    let folder = node.folder.clone();
    let (status, log) = node.ended().await;
    assert_eq!(status.code(), Some(143), "{log}");
    assert!(log.contains("E_INTERRUPTED"), "{log}");
    drop(connection);
    Node::up(&folder, &[]).await.works("after").await;
}
