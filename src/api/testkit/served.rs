//! The fake behind a real server, and requests to it.

use std::any::Any;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use ipfs_kit_api_v1::V1;
use ipfs_kit_api_v1::handover::Handovers;
use ipfs_kit_client::address::ApiAddress;
use ipfs_kit_client::folder::{self, ApiToken, TOKEN_FILE};
use ipfs_kit_http::{self as http, Apis, Context, Door, Exposure, Listener, MetricsAccess, Tokens};
use reqwest::{Client, ClientBuilder, Method, RequestBuilder, Response};
use tempfile::TempDir;

use super::{FakeNode, Shared};

/// Longer than any test takes.
pub const PATIENCE: Duration = Duration::from_secs(3600);

/// A plain HTTP client for a local API.
pub fn http_client() -> ClientBuilder {
    // Fails if a provider is already installed, which serves as well.
    let _ = rustls::crypto::ring::default_provider().install_default();
    Client::builder().no_proxy().tls_certs_only([])
}

/// A served fake with its folder; the server ends with the runtime.
pub struct Served {
    pub node: Arc<FakeNode>,
    pub folder: TempDir,
    pub address: ApiAddress,
    /// What lasts as long as it is served.
    _guards: Box<dyn Any + Send>,
}

impl Served {
    /// A request without a token.
    pub fn bare(&self, method: Method, path: &str) -> RequestBuilder {
        let client = http_client().build().unwrap();
        client.request(method, format!("http://{}{path}", self.address))
    }

    /// A request with the token for everything.
    pub fn request(&self, method: Method, path: &str) -> RequestBuilder {
        let token = ApiToken::read(&self.folder.path().join(TOKEN_FILE)).unwrap();
        self.bare(method, path).header("authorization", token.authorization())
    }

    pub async fn get(&self, path: &str) -> Response {
        self.request(Method::GET, path).send().await.unwrap()
    }
}

/// Serves a fake on `address`, as a running node does: token and address lie in its folder.
pub async fn serve_on(make_address: impl FnOnce(&Path) -> String) -> Served {
    serve_with(make_address, MetricsAccess::Token, PATIENCE).await
}

/// The same, with a say about who may read the metrics, and how long clients may say nothing.
pub async fn serve_with(
    make_address: impl FnOnce(&Path) -> String,
    access: MetricsAccess,
    patience: Duration,
) -> Served {
    let folder = tempfile::tempdir().unwrap();
    let address = make_address(folder.path()).parse().unwrap();
    let listener = Listener::bind(&address, Exposure::Local, None).await.unwrap();
    let address = listener.address().clone();
    ApiToken::create(&folder.path().join(TOKEN_FILE)).unwrap();
    let tokens = Tokens::open(folder.path()).unwrap();
    folder::write_address(folder.path(), &address).unwrap();
    let shared = Shared::default();
    let node = Arc::clone(&shared.0);
    let (handovers, listening) = Handovers::listen(folder.path());
    let door = Door::new(Arc::clone(&tokens));
    let context =
        Context { node: Arc::new(shared), tokens, body_idle: patience, listeners: Vec::new() };
    let apis = Apis::new(&context, access, vec![Arc::new(V1::new(context.clone(), handovers))]);
    door.show(context.node, apis);
    let open = door.open();
    tokio::spawn(http::serve(listener, door.router(), Default::default()));
    Served { node, folder, address, _guards: Box::new((listening, open)) }
}

/// Serves a fake on a loopback port.
pub async fn serve() -> Served {
    serve_on(|_| "127.0.0.1:0".to_owned()).await
}
