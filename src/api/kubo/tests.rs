//! The API over a real listener and a fake node. Requests are written by hand, because HTTP clients hide trailers.

use std::sync::Arc;
use std::time::Duration;

use ipfs_kit_api_testkit::{FakeNode, PATIENCE, Response, Shared};
use ipfs_kit_client::address::ApiAddress;
use ipfs_kit_client::folder::{ApiToken, TOKEN_FILE};
use ipfs_kit_http::limits::{Limiter, Limits};
use ipfs_kit_http::{Exposure, Listener, ListenerMeter, Tokens, Transport, serve};
use ipfs_kit_interface::Failure;
use tempfile::TempDir;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio_util::sync::CancellationToken;

use crate::{Config, NodeConfig, Options, SettingValues, SettingsFile, handler};

mod manual;
mod requests;
mod shutdown;
mod translation;

const MULTIPART: &str = "Content-Type: multipart/form-data; boundary=b\r\n";

struct NoFile;

impl SettingsFile for NoFile {
    fn read(&self) -> Result<SettingValues, Failure> {
        Ok(SettingValues::new())
    }

    fn write(&self, _: &SettingValues, _: &ipfs_kit_model::ops::CallerInfo) -> Result<(), Failure> {
        unreachable!("changes are tested with a real node")
    }
}

struct Api {
    node: Arc<FakeNode>,
    address: String,
    authorization: String,
    shutdown: CancellationToken,
    _directory: TempDir,
}

impl Api {
    async fn start() -> Self {
        Self::start_as("127.0.0.1:5001").await
    }

    /// Listens on loopback, and behaves as if it were bound to `configured`.
    async fn start_as(configured: &str) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let authorization =
            ApiToken::create(&directory.path().join(TOKEN_FILE)).unwrap().authorization();
        let shutdown = CancellationToken::new();
        let options = Options {
            origins: vec!["https://App.example/".to_owned()],
            tokens: Tokens::open(directory.path()).unwrap(),
            requires_token: false,
            body_idle: PATIENCE,
            config: NodeConfig {
                directory: String::new(),
                well_known: [&[]; 2],
                is_offline: false,
                wall_ms: || 0,
            },
            settings: Arc::new(Config::new(Box::new(NoFile), &[]).unwrap()),
            requests: 8,
            waiting: 8,
            shutdown: shutdown.clone(),
        };
        let (node, limiter) =
            (Shared::default(), Limiter::new(Limits::concurrent(8), ListenerMeter::new("kubo")));
        let configured: ApiAddress = configured.parse().unwrap();
        let handler = handler(Arc::new(node.clone()), &configured, options, limiter);
        let any_port: ApiAddress = "127.0.0.1:0".parse().unwrap();
        let listener = Listener::bind(&any_port, Exposure::Local, None).await.unwrap();
        let address = listener.address().to_string();
        let transport = Transport { sends_trailers: true, ..Transport::default() };
        tokio::spawn(serve(40, transport, listener, handler, CancellationToken::new()));
        Self { node: node.0, address, authorization, shutdown, _directory: directory }
    }

    async fn send(&self, method: &str, command: &str, headers: &str, body: &str) -> Response {
        let request = format!(
            "{method} /api/v0/{command} HTTP/1.1\r\nHost: node\r\nConnection: close\r\n\
             Content-Length: {}\r\n{headers}\r\n{body}",
            body.len()
        );
        let mut stream = TcpStream::connect(self.address.as_str()).await.unwrap();
        stream.write_all(request.as_bytes()).await.unwrap();
        let mut text = String::new();
        let reading =
            tokio::time::timeout(Duration::from_secs(120), stream.read_to_string(&mut text));
        reading.await.unwrap().unwrap();
        Response::parse(&text)
    }

    async fn post(&self, command: &str) -> Response {
        self.send("POST", command, "", "").await
    }

    /// Uploads parts: file name, content type and content.
    async fn upload(&self, command: &str, parts: &[(&str, &str, &str)]) -> Response {
        self.send("POST", command, MULTIPART, &multipart(parts)).await
    }
}

fn multipart(parts: &[(&str, &str, &str)]) -> String {
    let mut body = String::new();
    for (name, kind, content) in parts {
        body += &format!(
            "--b\r\nContent-Disposition: form-data; name=\"file\"; filename=\"{name}\"\r\n\
             Content-Type: application/{kind}\r\n\r\n{content}\r\n"
        );
    }
    body + "--b--\r\n"
}
