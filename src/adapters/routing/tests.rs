//! The response parser and the address check as pure functions, and the client against loopback servers.

use ipfs_kit_content::cid::cid_v1_raw;
use ipfs_kit_content::ipns::Record;
use ipfs_kit_content::ipns::key::PrivateKey;
use reqwest::dns::Resolve;
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;

use super::records::{GATEWAY, RECORDS_MAX, RESPONSE_BYTES_MAX};
use super::*;

const PEER: &str = "12D3KooWD3eckifWpRn9wQpMG9R9hX3sD158z7EqHWmweQAJU5SA";
const JSON: &str = "application/json";
const PATIENCE: Duration = Duration::from_secs(20);

fn peer(addr: &str) -> Value {
    json!({ "Schema": "peer", "ID": PEER, "Addrs": [addr] })
}

/// A server with one response. An endless one keeps the connection open after its body.
async fn server(status: u16, kind: &str, body: impl AsRef<[u8]>, is_endless: bool) -> GatewayUrl {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let head = format!("HTTP/1.1 {status} X\r\nContent-Type: {kind}\r\nConnection: close\r\n\r\n");
    let response = [head.as_bytes(), body.as_ref()].concat();
    tokio::spawn(async move {
        // Kept open, because closing with an unread request body would reset the connection.
        let mut open = Vec::new();
        while let Ok((mut stream, _)) = listener.accept().await {
            let mut request = Vec::new();
            while !request.ends_with(b"\r\n\r\n")
                && let Ok(byte) = stream.read_u8().await
            {
                request.push(byte);
            }
            let _ = stream.write_all(&response).await;
            if !is_endless {
                let _ = stream.shutdown().await;
            }
            open.push(stream);
        }
    });
    url.parse().unwrap()
}

fn routers(urls: &[GatewayUrl]) -> Routers {
    Routers::new(urls).unwrap().unwrap()
}

#[test]
fn known_schemas_are_read_and_other_records_are_skipped() {
    let as_cid = Name::parse(PEER).unwrap().to_string();
    let all = [
        json!({ "Schema": "future", "ID": PEER, "Addrs": 7 }),
        json!({ "Schema": "peer", "ID": "nobody" }),
        json!({ "Schema": "peer", "ID": PEER, "Protocols": ["transport-graphsync-filecoinv1"] }),
        json!({ "Schema": "bitswap", "ID": PEER, "Addrs": ["/a"] }),
        json!({ "Schema": "peer", "ID": as_cid, "Addrs": null, "Protocols": [GATEWAY], "x": {} }),
    ];
    let expected = [
        ProviderRecord { peer: PEER.parse().unwrap(), addrs: vec!["/a".into()], is_gateway: false },
        ProviderRecord { peer: PEER.parse().unwrap(), addrs: Vec::new(), is_gateway: true },
    ];
    let lines = all.iter().map(Value::to_string).collect::<Vec<_>>().join("\r\n\n");
    assert_eq!(parse_providers(lines.as_bytes(), true).unwrap(), expected);
    let list = json!({ "Providers": all }).to_string();
    assert_eq!(parse_providers(list.as_bytes(), false).unwrap(), expected);
}

#[test]
fn a_malformed_or_large_response_is_an_error_and_a_long_list_is_cut() {
    assert!(parse_providers(br#"{"Providers":null}"#, false).unwrap().is_empty());
    for (body, is_ndjson) in [("", false), ("{}", false), ("<html>", false), ("{\"Sch", true)] {
        assert!(parse_providers(body.as_bytes(), is_ndjson).is_err(), "{body}");
    }
    let large = parse_providers(&vec![b'\n'; RESPONSE_BYTES_MAX + 1], true);
    assert!(matches!(large, Err(ResponseError::TooLarge(_))));
    let many = format!("{}\n", peer("/a")).repeat(RECORDS_MAX + 1);
    assert_eq!(parse_providers(many.as_bytes(), true).unwrap().len(), RECORDS_MAX);
}

#[test]
fn a_public_router_may_name_only_https_at_public_addresses() {
    // The address, its URL, and whether a public router may name it.
    let cases = [
        ("/dns4/a.example/tcp/443/https", Some("https://a.example"), true),
        ("/dns/a.example/tcp/8/tls/http/p2p/x", Some("https://a.example:8"), true),
        ("/dns/a.example/tcp/8", Some("https://a.example:8"), true),
        ("/ip4/11.0.0.1/https", Some("https://11.0.0.1"), true),
        ("/dns/a.example/tcp/80/http", Some("http://a.example"), false),
        ("/ip4/10.0.0.1/tcp/443/https", Some("https://10.0.0.1"), false),
        ("/dns4/0x7f.1/tcp/443/https", Some("https://127.0.0.1"), false),
        ("/ip6/::ffff:127.0.0.1/https", Some("https://[::ffff:7f00:1]"), false),
        ("/ip4/169.254.0.1/tcp/80/http", None, false),
        ("/ip4/0.0.0.0/tcp/443/https", None, false),
        ("/dns/a.example@b.example/https", None, false),
        ("/dns/a.example/udp/1/quic-v1", None, false),
    ];
    for (addr, url, is_public) in cases {
        let record = ProviderRecord {
            peer: PEER.parse().unwrap(),
            addrs: vec![addr.into()],
            is_gateway: true,
        };
        let found =
            |scope| addresses::gateway_urls(&record, scope).first().map(ToString::to_string);
        assert_eq!(found(Scope::Private).as_deref(), url, "{addr}");
        assert_eq!(found(Scope::Public).as_deref(), url.filter(|_| is_public), "{addr}");
    }
}

#[tokio::test]
async fn a_name_that_resolves_to_loopback_is_allowed_only_for_a_private_router() {
    let url = server(200, "application/vnd.ipld.raw", "x", false).await;
    let named: GatewayUrl = url.to_string().replace("127.0.0.1", "localhost").parse().unwrap();
    let (routers, cid) = (routers(&[url]), cid_v1_raw(b"x"));
    let refused = gateway::provider(named, routers.public).block(cid).await.unwrap_err();
    assert!(refused.reason.contains("no public address"), "{refused}");
    assert!(Scope::Private.resolve("localhost".parse().unwrap()).await.is_ok());
}

#[tokio::test]
async fn a_failed_lookup_differs_from_an_empty_one() {
    let cid = cid_v1_raw(b"x");
    let mut urls = vec![
        server(500, JSON, "", false).await,
        server(200, "text/html", "<html>", false).await,
        server(200, JSON, vec![b' '; RESPONSE_BYTES_MAX + 1], true).await,
    ];
    for has_answered in [false, true] {
        let routers = routers(&urls);
        assert!(routers.find_providers(cid).await.is_empty());
        assert_eq!(routers.has_answered(&cid), has_answered);
        urls.push(server(404, JSON, "", false).await);
    }
}

#[tokio::test]
async fn streamed_providers_arrive_while_routers_are_still_searching() {
    let line = format!("{}\n", peer("/ip4/127.0.0.1/tcp/8/http"));
    let streaming = server(200, "application/x-ndjson", line, true).await;
    let routers = routers(&[server(200, JSON, "", true).await, streaming]);
    let first = routers.gateways_for(cid_v1_raw(b"x")).next().await.unwrap();
    assert_eq!(first.name(), "http://127.0.0.1:8");
}

#[tokio::test]
async fn only_a_record_that_the_name_has_signed_is_taken_or_sent() {
    let key = |seed: u8| PrivateKey::from_seed([seed; 32]).unwrap();
    let value = format!("/ipfs/{}", cid_v1_raw(b"x")).into_bytes();
    let record = Record { value, sequence: 1, ttl_ms: 1000, expires_ms: 8_000_000_000_000 };
    let signed = key(1).sign(&record).unwrap();
    let routers = routers(&[
        server(200, "application/vnd.ipfs.ipns-record", &signed, false).await,
        server(501, "text/plain", "", false).await,
    ]);
    assert_eq!(routers.get_name(key(1).name(), PATIENCE).await, Some(vec![signed.clone()]));
    assert_eq!(routers.get_name(key(2).name(), PATIENCE).await, None);
    assert_eq!(routers.put_name(key(1).name(), signed.clone().into()).await, 1);
    assert_eq!(routers.put_name(key(2).name(), signed.into()).await, 0);
    let other = self::routers(&[server(200, "application/json", "{}", false).await]);
    assert_eq!(other.get_name(key(1).name(), PATIENCE).await, Some(Vec::new()));
}

#[tokio::test]
async fn a_router_that_asks_for_a_pause_gets_no_request_and_counts_as_failed() {
    let (url, requests) = http_client::tests::server("429 X\r\nretry-after: 200", "").await;
    let (routers, cid) = (routers(&[url.parse().unwrap()]), cid_v1_raw(b"a"));
    for _ in 0..5 {
        assert!(routers.find_providers(cid).await.is_empty() && !routers.has_answered(&cid));
    }
    assert_eq!(requests.read(|it| *it), 1);
}
