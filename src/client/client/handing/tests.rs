//! Files go from hand to hand only where a node is.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use axum::routing::{get, post};
use axum::{Json, Router};
use serde_json::{Value, json};
use tokio::net::UnixListener;

use super::*;
use crate::address::ApiAddress;
use crate::{Target, folder};

/// Serves this as the API of the node of `folder`.
async fn serve(folder: &Path, api: Router) -> ApiAddress {
    let socket = folder.join(folder::SOCKET_FILE);
    let listener = UnixListener::bind(&socket).unwrap();
    let address = ApiAddress::Unix(socket);
    tokio::spawn(async move { axum::serve(listener, Router::new().nest(wire::PREFIX, api)).await });
    address
}

fn client_of(folder: &Path, address: ApiAddress) -> Client {
    Client::of(Target { folder: folder.into(), address: Some(address), token_file: None }).unwrap()
}

/// A client of an API that makes this offer, and how often it was asked for one.
async fn offered(offer: Value, folder: &Path) -> (Client, Arc<AtomicUsize>) {
    let asked = Arc::new(AtomicUsize::new(0));
    let counter = Arc::clone(&asked);
    let answer = async move || {
        counter.fetch_add(1, Ordering::Relaxed);
        Json(offer)
    };
    let address = serve(folder, Router::new().route("/handover", post(answer))).await;
    (client_of(folder, address), asked)
}

#[tokio::test(flavor = "multi_thread")]
async fn nobody_says_that_an_output_is_written_but_whom_it_was_lent() {
    let folder = tempfile::tempdir().unwrap();
    let cat = async || ([(wire::WRITTEN_HEADER, "7")], "content");
    let address = serve(folder.path(), Router::new().route("/cat", get(cat))).await;
    let output = tempfile::tempfile().unwrap();
    let client = client_of(folder.path(), address);
    let sent = client.cat_into("a", ByteRange::default(), &output).await.unwrap();
    assert_eq!(sent.expect("bytes").next().await.unwrap().unwrap(), "content");
}

#[tokio::test]
async fn an_answer_leads_to_no_socket_but_a_nodes() {
    let folder = tempfile::tempdir().unwrap();
    let other = folder.path().join("docker.sock");
    let listener = UnixListener::bind(&other).unwrap();
    let hostile = json!({"socket": other, "ticket": "POST /containers/create HTTP/1.1"});
    let (client, asked) = offered(hostile, folder.path()).await;
    tokio::select! {
        biased;
        _ = listener.accept() => panic!("it was spoken to"),
        handing = client.handing() => assert!(handing.is_none()),
    }
    assert_eq!(asked.load(Ordering::Relaxed), 1);
}

#[tokio::test]
async fn only_an_api_on_this_machine_is_asked_for_an_offer() {
    let folder = tempfile::tempdir().unwrap();
    let (mut client, asked) = offered(json!(null), folder.path()).await;
    folder::ApiToken::create(&folder.path().join(folder::TOKEN_FILE)).unwrap();
    client.is_local = client_of(folder.path(), "192.0.2.1:4702".parse().unwrap()).is_local;
    assert!(client.handing().await.is_none());
    assert_eq!(asked.load(Ordering::Relaxed), 0);
}
