//! Files go from hand to hand only where a node is, and no add waits for one that says nothing.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, mpsc};
use std::time::Duration;

use axum::body::Body;
use axum::http::StatusCode;
use axum::routing::{get, post, put};
use axum::{Json, Router};
use clap::Parser;
use futures_util::StreamExt;
use ipfs_kit_api_testkit::{self as fake, Item};
use ipfs_kit_client::address::ApiAddress;
use ipfs_kit_client::{folder, wire};
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::UnixListener;

use super::*;
use crate::args::{Cli, Command};
use crate::error::Halt;
use crate::{Output, run_client};

/// How long anything may take on a busy machine.
const PATIENCE: Duration = Duration::from_secs(60);

#[tokio::test(flavor = "multi_thread")]
async fn a_large_file_changes_hands_open_or_else_its_bytes_are_sent() {
    let served = fake::serve().await;
    let client = client(&served);
    let place = tempfile::tempdir().unwrap();
    let path = place.path().join("large");
    let content: Vec<u8> = (0..5_000_000_u32).map(|at| (at % 251) as u8).collect();
    std::fs::write(&path, &content).unwrap();
    let add = async || {
        let steps = Arc::new(AtomicUsize::new(0));
        let counter = Arc::clone(&steps);
        let walk = Walk::new(std::slice::from_ref(&path), Hidden::Skip).unwrap();
        let on_bytes = move |_| {
            counter.fetch_add(1, Ordering::Relaxed);
        };
        client.add_walk(&options(), walk, on_bytes, |_| {}).await.unwrap();
        assert!(served.node.items()["root"] == Item::File(content.clone()));
        steps.load(Ordering::Relaxed)
    };
    assert_eq!(add().await, 1, "it goes in one step");
    std::fs::remove_file(served.folder.path().join("handover.sock")).unwrap();
    assert!(add().await > 1, "its bytes go piece by piece");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_file_is_written_by_the_node_or_else_its_bytes_are_sent() {
    let served = fake::serve().await;
    let client = client(&served);
    let content: Vec<u8> = (0..5_000_000_u32).map(|at| (at % 251) as u8).collect();
    served.node.put("a", Item::File(content.clone()));
    let place = tempfile::tempdir().unwrap();
    let path = place.path().join("out");
    std::fs::write(&path, "before ").unwrap();
    let output = File::options().append(true).open(&path).unwrap();
    let whole = ByteRange::default();
    assert!(client.cat_into("a", whole, &output).await.unwrap().is_none(), "nothing is sent");
    let part = ByteRange { offset: 1, length: Some(2) };
    assert!(client.cat_into("a", part, &output).await.unwrap().is_none());
    let written = std::fs::read(&path).unwrap();
    assert!(written == [b"before ", &*content, &content[1..3]].concat());

    // What its reader may hold up is not the node's to write to, nor a terminal.
    let (_reader, pipe) = std::io::pipe().unwrap();
    let pipe = File::from(std::os::fd::OwnedFd::from(pipe));
    assert!(client.cat_into("a", whole, &pipe).await.unwrap().is_some());
    std::fs::remove_file(served.folder.path().join("handover.sock")).unwrap();
    let mut sent = client.cat_into("a", whole, &output).await.unwrap().expect("bytes");
    let mut bytes = Vec::new();
    while let Some(chunk) = sent.next().await.unwrap() {
        bytes.extend_from_slice(&chunk);
    }
    assert!(bytes == content);
}

#[tokio::test(flavor = "multi_thread")]
async fn what_breaks_off_on_the_way_to_an_output_is_no_success() {
    let served = fake::serve().await;
    let client = client(&served);
    served.node.put("a", Item::File(vec![1; 10_000]));
    let place = tempfile::tempdir().unwrap();
    let path = place.path().join("out");
    let output = File::create(&path).unwrap();
    *served.node.cat_fails_after.lock().unwrap() = Some(2500);
    let broken = client.cat_into("a", ByteRange::default(), &output).await;
    assert_eq!(broken.unwrap_err().code(), "E_NOT_FOUND");
    assert!(std::fs::read(&path).unwrap() == [1; 2500]);
    *served.node.cat_fails_after.lock().unwrap() = None;
    let for_reading = File::open(&path).unwrap();
    let broken = client.cat_into("a", ByteRange::default(), &for_reading).await;
    let error = told(broken.unwrap_err());
    assert!(error.contains("cannot write to the output") && error.contains("E_IO"), "{error}");
}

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

/// What a node says to an upload when its first bytes have come; `None` if it never says anything.
type Saying = Option<(StatusCode, Value)>;

/// Serves a node that welcomes whoever shows a ticket, and takes no file.
async fn serve_without_hands(folder: &Path, saying: Saying) -> ApiAddress {
    let socket = folder.join("handover.sock");
    let listener = UnixListener::bind(&socket).unwrap();
    tokio::spawn(async move {
        let mut welcome = Vec::new();
        loop {
            let (mut client, _) = listener.accept().await.unwrap();
            client.read_exact(&mut [0; 32]).await.unwrap();
            client.write_all(&[1]).await.unwrap();
            welcome.push(client);
        }
    });
    let offer = json!({"socket": socket, "ticket": "0123456789abcdef0123456789abcdef"});
    let add = async |body: Body| {
        body.into_data_stream().next().await.unwrap().unwrap();
        match saying {
            Some((status, said)) => (status, Json(said)),
            None => std::future::pending().await,
        }
    };
    let api = Router::new()
        .route("/operations", get(async || Json(json!([]))))
        .route("/handover", post(async || Json(offer)))
        .route("/add", put(add));
    serve(folder, api).await
}

/// A file that is worth being handed over.
fn large_file(folder: &Path) -> PathBuf {
    let path = folder.join("large");
    std::fs::File::create(&path).unwrap().set_len(5_000_000).unwrap();
    path
}

#[tokio::test]
async fn an_answer_ends_the_add_although_nobody_takes_its_file() {
    let folder = tempfile::tempdir().unwrap();
    let refusal = json!({"code": "E_USAGE", "message": "never heard of it", "retryable": false});
    let saying = Some((StatusCode::BAD_REQUEST, refusal));
    let address = serve_without_hands(folder.path(), saying).await;
    let walk = Walk::new(&[large_file(folder.path())], Hidden::Skip).unwrap();
    let (client, options) = (client_of(folder.path(), address), options());
    let added = client.add_walk(&options, walk, |_| {}, |_| {});
    let added = tokio::time::timeout(PATIENCE, added).await.expect("it ends");
    let error = told(added.unwrap_err());
    assert!(error.contains("never heard of it"), "{error}");
}

#[test]
fn a_node_that_says_nothing_does_not_outlast_the_timeout() {
    let folder = tempfile::tempdir().unwrap();
    let runtime = tokio::runtime::Runtime::new().unwrap();
    runtime.block_on(serve_without_hands(folder.path(), None));
    let (at, file) = (folder.path().to_str().unwrap().to_owned(), large_file(folder.path()));
    let (ended, heard) = mpsc::channel();
    runtime.spawn_blocking(move || {
        let add = ["ipfs-kit", "--timeout", "1s", "--folder", &at, "add", file.to_str().unwrap()];
        let cli = Cli::try_parse_from(add).unwrap();
        let Command::Client(command) = cli.command else { panic!("a client command") };
        let _ = ended.send(run_client(
            &cli.globals,
            command,
            Output::new(std::io::sink(), cli.globals.output),
        ));
    });
    let Err(Halt::Failed(error)) = heard.recv_timeout(PATIENCE).expect("it ends") else {
        panic!("nobody has answered")
    };
    assert_eq!((error.code().name(), error.class().exit_code()), ("E_TIMEOUT", 62));
}
