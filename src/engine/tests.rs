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

fn settings(directory: &std::path::Path, role: &str) -> Settings {
    let address = ipfs_kit_launcher::free_address().unwrap();
    let flags = [
        ("folder", directory.to_str().unwrap()),
        ("role", role),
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
    ipfs_kit_config::load(&sources).unwrap().settings
}

/// `more` names the services that only this kind of node runs.
async fn download_through_panics(settings: &Settings, more: &str) {
    let running =
        start(settings, Default::default(), files::real_disk, seeds::Start::Normal).await.unwrap();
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
        format!("accounts files overview remotes republisher follows announcer kubo api {more}");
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
    let unique = settings.role;
    for (name, request) in [
        ("files.mkdir", format!(r#"{{"path":"/{unique}"}}"#)),
        ("key.gen", format!(r#"{{"name":"{unique}"}}"#)),
        ("user.add", format!(r#"{{"name":"{unique}"}}"#)),
        ("alerts.silence", ops::find("alerts.silence").unwrap().example.into()),
        ("cluster.overview", "{}".into()),
        ("remote.ls", "{}".into()),
    ] {
        node.call(name.into(), request.into()).await.expect(name);
    }
    if settings.role == ipfs_kit_core::member::Role::Master {
        api::run::<ops::RemoteReads>(&*node, ops::RemoteCids { cids: vec![cid] }).await.unwrap();
    }
    running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_panic_in_each_service_leaves_a_gateway_download_intact() {
    let directory = tempfile::tempdir().unwrap();
    let [alone, master] =
        ["leecher", "master"].map(|role| settings(&directory.path().join("m"), role));
    let test = async {
        init::init(&alone, &init::Place::Alone, "").unwrap();
        download_through_panics(&alone, "alerts standalone").await;
        init::enter(&master, &init::Place::Found, None).unwrap();
        download_through_panics(&master, "cluster/alerts own-pins").await;
    };
    let test = tokio::time::timeout(Duration::from_secs(300), test);
    tokio::task::LocalSet::new().run_until(test).await.unwrap();
}
