//! The limits and CORS rules of `api.listen`. `tests/peers/clients.sh tls` tests its TLS.

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::harness::{Node, PATIENCE, Place, read, up_ends};

const ORIGIN: &str = "https://app.example";

async fn send(node: &Node, line: &str, headers: &str) -> TcpStream {
    let mut stream = TcpStream::connect(read(node, "api.addr")).await.unwrap();
    let request = format!("{line} HTTP/1.1\r\nHost: x\r\nConnection: close\r\n{headers}\r\n");
    stream.write_all(request.as_bytes()).await.unwrap();
    stream
}

async fn response(mut stream: TcpStream) -> String {
    let mut text = String::new();
    timeout(PATIENCE, stream.read_to_string(&mut text)).await.unwrap().unwrap();
    text
}

#[tokio::test]
async fn only_listed_origins_are_granted_and_they_still_need_the_token() {
    let place = Place::new();
    let granted = format!("access-control-allow-origin: {ORIGIN}");
    let ask = async |node: &Node, line, origin| {
        let headers = format!("Origin: {origin}\r\nAccess-Control-Request-Method: GET\r\n");
        response(send(node, line, &headers).await).await
    };
    let node = place.node("n", &[]).await;
    let preflight = "OPTIONS /api/v1/ls";
    assert!(!ask(&node, preflight, ORIGIN).await.contains("access-control"));

    let node = Node::up(&node.stopped().await, &[("IPFS_KIT_API_ORIGINS", ORIGIN)]).await;
    let allowed = ask(&node, preflight, ORIGIN).await;
    assert!(allowed.starts_with("HTTP/1.1 204") && allowed.contains(&granted), "{allowed}");
    assert!(!ask(&node, preflight, "https://other.example").await.contains("access-control"));
    let without_token = ask(&node, "GET /api/v1/ls", ORIGIN).await;
    assert!(without_token.starts_with("HTTP/1.1 401") && without_token.contains(&granted));
}

#[tokio::test]
async fn a_full_port_does_not_lock_out_the_socket() {
    let place = Place::new();
    let folder = place.node("n", &[]).await.stopped().await;
    let node = Node::up(&folder, &[("IPFS_KIT_API_REQUESTS", "1")]).await;
    let token = read(&node, "api.token");
    let headers = format!("Authorization: Bearer {token}\r\nContent-Length: 2\r\n");
    // No body follows, so one request stays in progress and the queue fills up.
    let mut responses = JoinSet::new();
    for _ in 0..26 {
        responses.spawn(response(send(&node, "POST /api/v1/call/status", &headers).await));
    }
    let refused = responses.join_next().await.unwrap().unwrap();
    assert!(refused.contains("E_BUSY") && refused.contains("1 requests"), "{refused}");
    std::fs::remove_file(node.folder.join("api.addr")).unwrap();
    node.works("through the socket").await;
}

#[tokio::test]
async fn a_certificate_without_its_key_stops_the_start() {
    let place = Place::new();
    let folder = place.node("n", &[]).await.stopped().await;
    let ended = up_ends(&folder, &[("IPFS_KIT_API_TLS_CERTIFICATE", "/absent.pem")]).await;
    assert!(ended.stderr.contains("E_CONFIG") && ended.stderr.contains("api.tls_key"), "{ended:?}");
}
