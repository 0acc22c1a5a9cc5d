//! The fake behind a real server, and requests to it.

use std::any::Any;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use ipfs_kit_api_v1::handover::Handovers;
use ipfs_kit_api_v1::{V1, router};
use ipfs_kit_client::address::ApiAddress;
use ipfs_kit_client::folder::{self, ApiToken, TOKEN_FILE};
use ipfs_kit_http::{
    self as http, CONNECTIONS_MAX, Exposure, Gate, Listener, MetricsAccess, Tokens, Transport,
};
use ipfs_kit_interface::Node;
use reqwest::{Client, ClientBuilder, Method, RequestBuilder, Response};
use tempfile::TempDir;

use super::{FakeNode, Shared};

/// Longer than any test takes.
pub const PATIENCE: Duration = Duration::from_secs(3600);

/// A plain HTTP client for a local API.
pub fn http_client() -> ClientBuilder {
    // Fails if a provider is already installed, which serves as well.
    let _ = ipfs_kit_tls::provider().install_default();
    Client::builder().no_proxy().tls_certs_only([])
}

/// A served fake with its folder; the server ends with the runtime.
pub struct Served {
    pub node: Arc<FakeNode>,
    pub folder: TempDir,
    pub address: ApiAddress,
    pub(crate) gate: Gate,
    tokens: Arc<Tokens>,
    /// What lasts as long as it is served.
    _guards: Box<dyn Any + Send>,
}

impl Served {
    /// Listens behind a closed gate, as a node does before its tree starts.
    pub(crate) async fn listen(
        make_address: impl FnOnce(&Path) -> String,
        access: MetricsAccess,
    ) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let address = make_address(folder.path()).parse().unwrap();
        let listener = Listener::bind(&address, Exposure::Local, None).await.unwrap();
        let address = listener.address().clone();
        ApiToken::create(&folder.path().join(TOKEN_FILE)).unwrap();
        let tokens = Tokens::open(folder.path()).unwrap();
        folder::write_address(folder.path(), &address).unwrap();
        let gate = Gate::new(Arc::clone(&tokens), access);
        let (transport, handler) = (Transport::default(), gate.handler(&[]));
        tokio::spawn(http::serve(
            CONNECTIONS_MAX,
            transport,
            listener,
            handler,
            Default::default(),
        ));
        Self { node: Shared::default().0, folder, address, gate, tokens, _guards: Box::new(()) }
    }

    pub(crate) fn attach(&self, body_idle: Duration, handovers: Arc<Handovers>) {
        let node: Arc<dyn Node> = Arc::new(Shared(Arc::clone(&self.node)));
        let api = V1::new(Arc::clone(&node), Arc::clone(&self.tokens), body_idle, handovers);
        self.gate.attach(node, router(api), &[]);
    }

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
    let served = Served::listen(make_address, access).await;
    let (handovers, listening) = Handovers::listen(served.folder.path());
    served.attach(patience, handovers);
    let open = served.gate.open();
    Served { _guards: Box::new((listening, open)), ..served }
}

/// Serves a fake on a loopback port.
pub async fn serve() -> Served {
    serve_on(|_| "127.0.0.1:0".to_owned()).await
}
