//! One more API is a folder and a line: the server serves it like the node's own, and has not changed for it.

use std::sync::Arc;

use ipfs_kit_api_v1::V1;
use ipfs_kit_api_v1::handover::Handovers;
use ipfs_kit_client::address::ApiAddress;
use ipfs_kit_client::folder::{ApiToken, TOKEN_FILE};
use ipfs_kit_http::{Api, Apis, Context, Door, Exposure, Listener, MetricsAccess, Tokens, serve};
use reqwest::Response;
use serde_json::{Value, json};

use crate::{FakeNode, PATIENCE, Shared as Fake, a_master, http_client};

mod door;
mod shelf;

use shelf::Shelf;

/// A node whose server offers the made-up API besides those of the table.
struct Place {
    door: Door,
    apis: Arc<Apis>,
    handle: Arc<Fake>,
    node: Arc<FakeNode>,
    address: ApiAddress,
    authorization: String,
}

impl Place {
    async fn new() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let token = ApiToken::create(&folder.path().join(TOKEN_FILE)).unwrap();
        let tokens = Tokens::open(folder.path()).unwrap();
        let any_port = "127.0.0.1:0".parse().unwrap();
        let listener = Listener::bind(&any_port, Exposure::Local, None).await.unwrap();
        let address = listener.address().clone();
        let door = Door::new(Arc::clone(&tokens));
        tokio::spawn(serve(listener, door.router(), Default::default()));
        let handle = Arc::new(Fake::default());
        let context = Context {
            node: Arc::clone(&handle) as _,
            tokens,
            body_idle: PATIENCE,
            listeners: Vec::new(),
        };
        let v1 = V1::new(context.clone(), Handovers::none());
        let apis: Vec<Arc<dyn Api>> = vec![Arc::new(Shelf::new(&context)), Arc::new(v1)];
        let apis = Apis::new(&context, MetricsAccess::Token, apis);
        let (node, authorization) = (Arc::clone(&handle.0), token.authorization());
        Self { door, apis, handle, node, address, authorization }
    }

    async fn get(&self, path: &str, authorization: Option<&str>) -> Response {
        let client = http_client().build().unwrap();
        let mut request = client.get(format!("http://{}{path}", self.address));
        if let Some(authorization) = authorization {
            request = request.header("authorization", authorization);
        }
        request.send().await.unwrap()
    }

    async fn text(&self, path: &str, authorization: Option<&str>) -> (u16, String) {
        let answer = self.get(path, authorization).await;
        (answer.status().as_u16(), answer.text().await.unwrap())
    }
}

#[tokio::test]
async fn a_further_api_is_served_beside_the_nodes_own() {
    let place = Place::new().await;
    place.door.show(Arc::clone(&place.handle) as _, Arc::clone(&place.apis));
    let card = place.authorization.replace("Bearer", "Card");
    let card = Some(card.as_str());
    // Before the node is ready, it says so in its own words.
    let down = json!({"live": true, "ready": false, "reasons": []});
    place.node.answer("health", Ok(down));
    let (status, text) = place.text("/shelf/books", card).await;
    assert_eq!((status, text.lines().next()), (503, Some("sorry: E_NOT_READY")));
    assert_eq!(place.text("/shelf/hours", None).await, (200, "always".into()));

    let _open = place.door.open();
    assert_eq!(place.text("/shelf/books", None).await, (401, "sorry: E_UNAUTHORISED\n".into()));
    let refused = place.get("/shelf/books", Some(&place.authorization)).await;
    assert_eq!(
        (refused.status().as_u16(), &refused.headers()["www-authenticate"]),
        (401, &"Card".parse().unwrap())
    );
    place.node.answer("status", Ok(json!({"name": "a"})));
    assert_eq!(place.text("/shelf/books", card).await, (200, "{\"name\":\"a\"}".into()));
    assert_eq!(place.text("/shelf/nothing", card).await, (404, String::new()));
    let own = place.get("/api/v1/operations", Some(&place.authorization)).await;
    assert!(own.json::<Value>().await.unwrap().is_array());
}

#[tokio::test]
async fn its_requests_are_counted_with_all_others() {
    let place = Place::new().await;
    place.door.show(Arc::clone(&place.handle) as _, Arc::clone(&place.apis));
    let figures = json!(a_master());
    place.node.answer("metrics", Ok(figures));
    place.text("/shelf/hours", None).await;
    let (_, text) = place.text("/metrics", Some(&place.authorization)).await;
    let line = "ipfs_kit_http_requests_total{route=\"/shelf/hours\",status=\"200\"} 1";
    assert!(text.contains(line), "{text}");
}
