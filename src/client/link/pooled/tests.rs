//! A connection that the node has closed.

use std::io::{BufRead, BufReader, Write};
use std::os::unix::net::UnixListener;
use std::sync::mpsc;

use hyper::Request;

use crate::address::ApiAddress;
use crate::link::{ConnectError, Link, whole};

#[tokio::test]
#[expect(clippy::disallowed_methods, reason = "the node must run while the runtime is blocked")]
async fn a_request_is_not_sent_to_a_node_that_has_exited_unnoticed() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("api.sock");
    let listener = UnixListener::bind(&path).unwrap();
    let (exit, exits) = mpsc::channel::<()>();
    let node = std::thread::spawn(move || {
        let (stream, _) = listener.accept().unwrap();
        BufReader::new(&stream).lines().find(|line| line.as_ref().unwrap().is_empty());
        (&stream).write_all(b"HTTP/1.1 204 No Content\r\n\r\n").unwrap();
        exits.recv().unwrap();
    });
    let link = Link::new(ApiAddress::Unix(path), None);
    let request = || Request::get("http://localhost/").body(whole("")).unwrap();
    drop(link.send(request()).await.unwrap());
    // The connection returns to the pool.
    tokio::time::sleep(std::time::Duration::from_millis(20)).await;

    // This blocks the runtime's only thread, so it does not poll the socket.
    exit.send(()).unwrap();
    node.join().unwrap();
    let error = link.send(request()).await.unwrap_err();
    assert!(matches!(ConnectError::of(&error), Some(ConnectError::Absent(_))), "{error:?}");
}
