//! A whole node in this process, so that its actors can be made to panic.

use std::io::Read;

use ipfs_kit_actors::api::{self, AddOptions, Attributes, ImportError, ImportSink, ImportSource};
use ipfs_kit_config::{Flag, Sources};
use ipfs_kit_core::ops;
use ipfs_kit_supervision::{ActorPath, Injection, State};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use super::*;

/// Far more than the buffers of a loopback connection hold.
const FILE_BYTES: usize = 64 << 20;

struct Sevens;

impl ImportSource for Sevens {
    fn drive(self: Box<Self>, sink: &mut dyn ImportSink) -> Result<(), ImportError> {
        sink.file(b"", Attributes::default(), &mut std::io::repeat(7).take(FILE_BYTES as u64))
    }
}

async fn master(directory: &std::path::Path) -> Running {
    let address =
        std::net::TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().to_string();
    let flags = [
        ("folder", directory.to_str().unwrap()),
        ("role", "master"),
        ("listen", &address),
        ("advertise", &address),
        ("api.listen", "127.0.0.1:0"),
        ("gateway.listen", "127.0.0.1:0"),
        ("kubo.listen", "127.0.0.1:0"),
        ("ipfs.network", "local"),
        ("ipfs.listen", "/ip4/127.0.0.1/tcp/0"),
        ("ipfs.mdns", "false"),
        ("ipfs.serve", "true"),
        ("ipfs.announce", "all"),
    ];
    let flags = flags.map(|(path, value)| Flag { path, name: path, value: value.into() }).into();
    let sources = Sources { flags, host_name: "m".into(), ..Sources::default() };
    let settings = ipfs_kit_config::load(&sources).unwrap().settings;
    init::init(&settings, &init::Place::Found, "").unwrap();
    start(&settings, files::real_disk).await.unwrap()
}

async fn download_through_panics() {
    let directory = tempfile::tempdir().unwrap();
    let running = master(&directory.path().join("m")).await;
    let (node, tree) = (running.node.api(), running.node.parts().tree.clone());
    let (events, _progress) = tokio::sync::mpsc::channel(4096);
    let cid = node.add(Box::new(Sevens), AddOptions::default(), events).await.unwrap().root;
    let address = running.gateway.as_ref().unwrap().split('/').nth(2).unwrap();
    let mut download = tokio::net::TcpStream::connect(address).await.unwrap();
    let request =
        format!("GET /ipfs/{cid} HTTP/1.1\r\nHost: {address}\r\nConnection: close\r\n\r\n");
    download.write_all(request.as_bytes()).await.unwrap();
    let mut received = vec![download.read_u8().await.unwrap()];

    // More panics than the root's window allows.
    let names =
        "accounts files overview remotes republisher follows announcer cluster/alerts kubo api";
    let paths: Vec<_> =
        names.split(' ').map(|it| ActorPath::parse(&format!("/node/{it}")).unwrap()).collect();
    for path in &paths {
        tree.inject(path, Injection::Panic).unwrap();
        while !tree.view(path).is_some_and(|it| it.restarts > 0 && it.state == State::Running) {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }
    download.read_to_end(&mut received).await.unwrap();
    assert_eq!(received.iter().rev().take_while(|byte| **byte == 7).count(), FILE_BYTES);
    for child in tree.snapshot().nodes() {
        assert_eq!(child.incarnation, 1 + u64::from(paths.contains(&child.path)), "{}", child.path);
    }
    for name in ["files.mkdir", "key.gen", "user.add", "alerts.silence", "cluster.overview"] {
        node.call(name.into(), ops::find(name).unwrap().example.into()).await.expect(name);
    }
    api::run::<ops::RemoteReads>(&*node, ops::RemoteCids { cids: vec![cid] }).await.unwrap();
    running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_panic_in_each_service_leaves_a_gateway_download_intact() {
    let test = tokio::time::timeout(Duration::from_secs(300), download_through_panics());
    tokio::task::LocalSet::new().run_until(test).await.unwrap();
}
