//! Delegated routing between two nodes that have no DHT peer.

use axum::http::StatusCode;
use axum::routing::get;
use axum::{Json, Router};
use ipfs_kit_content::cid::cid_v1_raw;
use serde_json::json;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::timeout;

use super::harness::{Node, PATIENCE, Place, free_address};

const SWARM: (&str, &str) = ("IPFS_KIT_IPFS_LISTEN", "/ip4/127.0.0.1/tcp/0");

async fn add(node: &Node, place: &Place, content: &str) -> String {
    let file = place.file("input", content);
    node.says(&["-q", "add", file.to_str().unwrap()]).await.trim().to_owned()
}

/// The whole response, with its head.
async fn request(address: &str, line: &str, host: &str) -> String {
    let mut stream = TcpStream::connect(address).await.unwrap();
    let request = format!("{line} HTTP/1.1\r\nHost: {host}\r\nConnection: close\r\n\r\n");
    stream.write_all(request.as_bytes()).await.unwrap();
    let mut response = String::new();
    timeout(PATIENCE, stream.read_to_string(&mut response)).await.unwrap().unwrap();
    response
}

/// The URL of a router that names a gateway for one CID, and fails for all others.
async fn router_for(cid: &str, peer: &str, gateway: &str) -> String {
    let (ip, port) = gateway.split_once(':').unwrap();
    let addr = format!("/ip4/{ip}/tcp/{port}/http");
    let list = json!({ "Providers": [{ "Schema": "peer", "ID": peer, "Addrs": [addr] }] });
    let router = Router::new()
        .route(&format!("/routing/v1/providers/{cid}"), get(move || async move { Json(list) }))
        .fallback(|| async { StatusCode::BAD_GATEWAY });
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    tokio::spawn(async move { axum::serve(listener, router).await });
    url
}

#[tokio::test]
async fn a_node_finds_and_fetches_through_the_router_of_another() {
    let (place, address) = (Place::new(), free_address());
    let gateway = [("IPFS_KIT_GATEWAY_LISTEN", &*address), ("IPFS_KIT_GATEWAY_ROUTING", "true")];
    let settings = [gateway[0], gateway[1], SWARM, ("IPFS_KIT_IPFS_NETWORK", "local")];
    let a = Node::up(&place.node("a", &[]).await.stopped().await, &settings).await;
    let id = a.json(&["id"]).await["id"].as_str().unwrap().to_owned();
    let (small, denied) = (add(&a, &place, "small").await, add(&a, &place, "denied").await);
    let content: String = (0..300_000).map(|number| format!("{number:07}\n")).collect();
    let large = add(&a, &place, &content).await;
    a.says(&["deny", "add", &format!("/ipfs/{denied}")]).await;
    // It warns that no DHT peer took the record, and stores it.
    a.run(&["name", "publish", &small]).await;

    let (line, site) =
        (format!("GET /routing/v1/providers/{small}"), format!("{small}.ipfs.localhost"));
    let listed = request(&address, &line, &address).await;
    assert!(listed.contains(&id) && listed.contains("access-control-allow-origin: *"), "{listed}");
    for (line, host, status) in [
        (line, &site, "404"),
        (format!("GET /routing/v1/providers/{denied}"), &address, "410"),
        (format!("GET /routing/v1/peers/{id}"), &address, "200"),
        (format!("PUT /routing/v1/ipns/{id}"), &address, "501"),
    ] {
        assert_eq!(&request(&address, &line, host).await[9..12], status, "{line}");
    }

    let routers = format!("http://{address},{}", router_for(&large, &id, &address).await);
    let settings =
        [SWARM, ("IPFS_KIT_IPFS_NETWORK", "public"), ("IPFS_KIT_IPFS_ROUTERS", &*routers)];
    let b = Node::up(&place.node("b", &[]).await.stopped().await, &settings).await;
    let absent = cid_v1_raw(b"absent").to_string();
    assert!(b.json(&["routing", "findprovs", &small]).await.to_string().contains(&id));
    assert!(!b.json(&["routing", "findprovs", &absent]).await.to_string().contains(&id));
    assert!(b.json(&["name", "resolve", &id]).await.to_string().contains(&small));
    assert_eq!(b.says(&["cat", &small]).await, "small");

    // Without its swarm, the first node fails as a router, and has content only as an HTTP provider.
    let a = Node::up(&a.stopped().await, &gateway).await;
    let failed = b.run(&["routing", "findprovs", &absent]).await;
    assert!(failed.stderr.contains("every router failed"), "{failed:?}");
    b.says(&["pin", "add", &large]).await;
    a.stop().await;
    assert!(b.says(&["cat", &large]).await == content);
}
