//! Addresses, and responses that must not pass for results.

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;

use super::*;

/// Answers one call with `response`.
async fn call_answered_with(response: &'static str, max_bytes: usize) -> Attempt<Vec<u8>> {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let rpc = Rpc::new(&listener.local_addr().unwrap().to_string()).unwrap();
    tokio::spawn(async move {
        let (mut stream, _) = listener.accept().await.unwrap();
        let mut request = Vec::new();
        while !request.ends_with(b"\r\n\r\n") {
            request.push(stream.read_u8().await.unwrap());
        }
        stream.write_all(response.as_bytes()).await.unwrap();
    });
    rpc.call("block/get", (max_bytes, Duration::from_secs(120))).await
}

#[test]
fn addresses_are_read_in_kubos_forms() {
    for text in ["127.0.0.1:5001", "http://127.0.0.1:5001/", "/ip4/127.0.0.1/tcp/5001"] {
        assert_eq!(host_and_port(text).as_deref(), Some("127.0.0.1:5001"));
    }
    assert_eq!(host_and_port("/ip6/::1/tcp/5001").as_deref(), Some("[::1]:5001"));
    for text in ["", "localhost", "https://localhost:5001", "/unix/api.sock"] {
        assert_eq!(host_and_port(text), None, "{text}");
    }
}

#[tokio::test]
async fn an_error_in_the_trailer_fails_the_call() {
    let response = "HTTP/1.1 200 OK\r\nTrailer: X-Stream-Error\r\nTransfer-Encoding: chunked\r\n\r\n\
                    2\r\n{}\r\n0\r\nX-Stream-Error: disk failed\r\n\r\n";
    assert_eq!(call_answered_with(response, 100).await, Ok(Err("disk failed".to_owned())));
}

#[tokio::test]
async fn only_kubos_own_errors_concern_a_single_block() {
    let missing = "HTTP/1.1 500 Error\r\nContent-Length: 18\r\n\r\n{\"Message\":\"gone\"}";
    assert_eq!(call_answered_with(missing, 100).await, Ok(Err("gone".to_owned())));
    let forbidden = "HTTP/1.1 403 Forbidden\r\nContent-Length: 0\r\n\r\n";
    assert!(call_answered_with(forbidden, 100).await.is_err());
    let long = "HTTP/1.1 200 OK\r\nContent-Length: 3\r\n\r\nabc";
    assert!(call_answered_with(long, 2).await.unwrap().is_err());
}
