//! Whoever listens where a node was hears nothing, and a node lets nobody in who doesn't know its token.

use std::sync::{Arc, Mutex};

use axum::extract::Request as Asked;
use axum::http::Request;
use ipfs_kit_api_testkit as fake;
use ipfs_kit_client::address::ApiAddress;
use ipfs_kit_client::link::{self, Link};
use tokio::io::AsyncReadExt;
use tokio::net::{TcpListener, TcpStream};

use super::*;

const SECRET: &str = "what only the node may have";

fn token_of(served: &fake::Served) -> ApiToken {
    ApiToken::read(&served.folder.path().join(TOKEN_FILE)).unwrap()
}

fn post(path: &str, body: &str) -> Request<link::Body> {
    Request::post(format!("http://localhost{path}")).body(link::whole(body.to_owned())).unwrap()
}

/// The status of an answer, or why there is none.
async fn send(address: &ApiAddress, token: Option<ApiToken>) -> Result<u16, String> {
    let answer = Link::new(address.clone(), token).send(post("/api/v1/call/status", SECRET)).await;
    answer.map(|answer| answer.status().as_u16()).map_err(|error| format!("{error:?}"))
}

/// All of an answer.
async fn read(answer: axum::http::Response<hyper::body::Incoming>) -> Vec<u8> {
    axum::body::to_bytes(Body::new(answer.into_body()), 1 << 20).await.unwrap().to_vec()
}

/// Somebody who has taken a node's port, and writes down all that comes.
async fn thief(
    answer: impl Fn(&str) -> (StatusCode, String) + Clone + Send + Sync + 'static,
) -> (ApiAddress, Arc<Mutex<String>>) {
    let heard = Arc::new(Mutex::new(String::new()));
    let notes = Arc::clone(&heard);
    let app = Router::new().fallback(move |request: Asked| {
        let (notes, answer) = (Arc::clone(&notes), answer.clone());
        async move {
            let (head, body) = request.into_parts();
            let body = axum::body::to_bytes(body, 1 << 20).await.unwrap();
            let text = format!("{head:?} {}", String::from_utf8_lossy(&body));
            notes.lock().unwrap().push_str(&text);
            answer(head.uri.path())
        }
    });
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string().parse().unwrap();
    tokio::spawn(async move { axum::serve(listener, app).await.unwrap() });
    (address, heard)
}

#[tokio::test]
async fn who_listens_in_a_nodes_place_gets_neither_token_nor_content() {
    let served = fake::serve().await;
    let token = token_of(&served);
    let nonce = "7".repeat(64);
    let pretend = format!(r#"{{"nonce":"{nonce}","proof":"{nonce}"}}"#);
    let answers = [
        (StatusCode::OK, pretend),
        (StatusCode::OK, "{}".into()),
        (StatusCode::NOT_FOUND, "no".into()),
    ];
    for answer in answers {
        let (address, heard) = thief(move |_| answer.clone()).await;
        let error = send(&address, Some(token.clone())).await.unwrap_err();
        assert!(error.contains("Connect"), "{error}");
        let heard = heard.lock().unwrap().clone();
        assert!(heard.contains("nonce"), "it was asked: {heard}");
        assert!(
            !heard.contains(SECRET) && !heard.to_lowercase().contains("authorization"),
            "{heard}"
        );
        assert!(!heard.contains(std::str::from_utf8(token.secret()).unwrap()), "{heard}");
    }
}

/// It may pass on what it hears to the real node; then it has the content of this connection and nothing that is good
/// for another.
#[tokio::test]
async fn what_was_shown_on_one_connection_is_worth_nothing_on_another() {
    let served = fake::serve().await;
    served.node.answer("status", Ok(serde_json::json!({})));
    let ask = async |path: &str, body: String| {
        // Each link makes connections of its own.
        let link = Link::new(served.address.clone(), Some(token_of(&served)));
        link.send(post(path, &body)).await.unwrap()
    };
    let client = Nonce::draw().unwrap();
    let challenge = serde_json::to_string(&Challenge { nonce: client.to_string() }).unwrap();
    let countered: Countered =
        serde_json::from_slice(&read(ask(wire::CHALLENGE, challenge).await).await).unwrap();
    let node = Nonce::from_text(&countered.nonce).unwrap();
    let proof = Challenges { client, node }.answer(End::Client, &token_of(&served));
    let proof = serde_json::to_string(&Proof { proof }).unwrap();
    assert_eq!(ask(wire::PROOF, proof).await.status(), 401);
}

#[tokio::test]
async fn a_node_takes_nothing_from_who_does_not_know_its_token() {
    let (served, other) = (fake::serve().await, fake::serve().await);
    served.node.answer("status", Ok(serde_json::json!({})));
    assert_eq!(send(&served.address, Some(token_of(&served))).await.unwrap(), 400, "it is no JSON");
    let error = send(&served.address, Some(token_of(&other))).await.unwrap_err();
    assert!(error.contains("Unproven"), "{error}");
    let ApiAddress::Tcp(address) = &served.address else { panic!("it is TCP") };
    let mut raw = TcpStream::connect(address.to_string()).await.unwrap();
    let forged = format!(r#"{{"proof":"{}"}}"#, "0".repeat(64));
    let mut answered = String::new();
    for (path, body) in [(wire::PROOF, forged.as_str()), ("/api/v1/call/status", "{}")] {
        let close = if body == "{}" { "close" } else { "keep-alive" };
        let head = format!(
            "POST {path} HTTP/1.1\r\nhost: x\r\nconnection: {close}\r\ncontent-length: {}\r\n\r\n",
            body.len()
        );
        tokio::io::AsyncWriteExt::write_all(&mut raw, (head + body).as_bytes()).await.unwrap();
    }
    raw.read_to_string(&mut answered).await.unwrap();
    assert_eq!(answered.matches("HTTP/1.1 401").count(), 2, "{answered}");
}

#[tokio::test]
async fn a_new_token_ends_what_the_old_one_opened() {
    let served = fake::serve().await;
    served.node.answer("status", Ok(serde_json::json!({})));
    let old = token_of(&served);
    let link = Link::new(served.address.clone(), Some(old.clone()));
    let ask = async |path: &str| {
        let answer = link.send(post(&format!("/api/v1{path}"), "{}")).await.unwrap();
        let status = answer.status().as_u16();
        read(answer).await;
        status
    };
    assert_eq!(ask("/call/status").await, 200);
    assert_eq!(ask("/tokens/api").await, 200);
    assert_eq!(ask("/call/status").await, 401, "on the very connection that had shown it");
    assert!(send(&served.address, Some(old)).await.is_err());
    assert_eq!(send(&served.address, Some(token_of(&served))).await.unwrap(), 400);
}
