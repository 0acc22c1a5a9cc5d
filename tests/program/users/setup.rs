//! Nodes that serve every API on loopback, their tokens, and the claims that the cases refer to.

use serde_json::json;

use super::client::{Api, Case, Client};
use crate::harness::{Node, Place, free_address};

/// The raw block `hello world`, which the registry's examples name too.
pub const CID: &str = "bafkreifzjut3te2nhyekklss27nh3k72ysco7y32koao5eei66wof36n5e";
/// The name of the claims that [`seed`] makes.
pub const CLAIM_NAME: &str = "confidential";
/// Has the form of a named token.
pub const FORGED: &str = "ikt_0000000000000000000000000000000000000000000000000000000000000000";

pub type Settings<'a> = &'a [(&'a str, &'a str)];

pub const REQUIRE_TOKENS: [(&str, &str); 2] =
    [("IPFS_KIT_KUBO_REQUIRE_TOKEN", "true"), ("IPFS_KIT_CLUSTER_API_REQUIRE_TOKEN", "true")];
/// A swarm without peers. Without one, Kubo's `ping` fails before its scope is checked.
pub const SWARM: [(&str, &str); 2] =
    [("IPFS_KIT_IPFS_NETWORK", "local"), ("IPFS_KIT_IPFS_LISTEN", "/ip4/127.0.0.1/tcp/0")];

const ANY_PORT: &str = "127.0.0.1:0";
const LISTENERS: [(&str, &str); 4] = [
    ("IPFS_KIT_KUBO_LISTEN", ANY_PORT),
    ("IPFS_KIT_CLUSTER_API_LISTEN", ANY_PORT),
    ("IPFS_KIT_PINNING_LISTEN", ANY_PORT),
    ("IPFS_KIT_DASHBOARD_LISTEN", ANY_PORT),
];

/// Creates and runs a node. Without options for `init` it is standalone.
pub async fn start(place: &Place, name: &str, init: &[&str], settings: Settings<'_>) -> Node {
    place.node_with(name, init, &[&LISTENERS[..], settings].concat()).await
}

/// A master, and a worker that forwards to it.
pub async fn cluster(place: &Place, settings: Settings<'_>) -> (Node, Node) {
    let address = free_address();
    let init = ["--role", "master", "--listen", &address, "--advertise", &address];
    let master = start(place, "m", &init, settings).await;
    let (join, address) = (master.token(&["--role", "worker"]).await, free_address());
    let init = ["--role", "worker", "--join", &join, "--listen", &address, "--advertise", &address];
    let worker = start(place, "w", &init, settings).await;
    master.until(&["cluster", "config", "get"], |info| info["revision"] == 1).await;
    master.says(&["cluster", "config", "set", "pins.replicas_min", "1"]).await;
    (master, worker)
}

/// Creates a named token, and returns its secret.
pub async fn token(node: &Node, name: &str, options: &[&str]) -> String {
    let created = node.json(&[&["api", "token", "create", name], options].concat()).await;
    created["token"].as_str().unwrap().to_owned()
}

/// Waits until a node accepts a token, and so knows every earlier change of tokens too.
pub async fn until_accepted(place: &Place, node: &Node, token: &str) {
    let file = place.file("accepted.token", token).display().to_string();
    node.until(&["--token-file", &file, "whoami"], |me| me["token"].is_string()).await;
}

/// A forged, an expired and a revoked token. The last two had every scope.
pub async fn invalid_tokens(place: &Place, admin: &Node, node: &Node) -> [String; 3] {
    let expired = token(admin, "expired", &["--scope", "admin", "--expire", "1ms"]).await;
    let revoked = token(admin, "revoked", &["--scope", "admin"]).await;
    until_accepted(place, node, &revoked).await;
    admin.says(&["api", "token", "revoke", "revoked"]).await;
    until_accepted(place, node, &token(admin, "later", &["--scope", "read"]).await).await;
    [FORGED.to_owned(), expired, revoked]
}

/// What the cases refer to.
#[derive(Default)]
pub struct Targets {
    /// A block that is pinned only through the native API.
    pub other: String,
    /// A request of the Pinning Service API.
    pub request: String,
    /// The peer ID of the only master, which cannot be removed.
    pub peer: String,
}

/// Claims [`CID`] through each API but the dashboard, whose claims are those of the native API. Some routes check the scope only after they have found the caller's claim.
pub async fn seed(client: &Client<'_>, master: &Node, token: &str) -> Targets {
    let send = async |api: Api, line: &str, body: &str| {
        client.send(&Case::new(api, line, body), token).await.json()
    };
    assert_eq!(send(Api::Native, "PUT /api/v1/block", "hello world").await["cid"], CID);
    let pin = json!({ "cid": CID, "name": CLAIM_NAME }).to_string();
    send(Api::Native, "POST /api/v1/call/pin.add", &pin).await;
    send(Api::Kubo, &format!("POST /api/v0/pin/add?arg={CID}&name={CLAIM_NAME}"), "").await;
    send(Api::Cluster, &format!("POST /pins/{CID}?name={CLAIM_NAME}"), "").await;
    let request = send(Api::Pinning, "POST /pins", &pin).await;
    let other = send(Api::Native, "PUT /api/v1/block?pin=true", "other").await;
    Targets {
        other: other["cid"].as_str().unwrap().to_owned(),
        request: request["requestid"].as_str().unwrap().to_owned(),
        peer: master.json(&["status"]).await["peer"].as_str().unwrap().to_owned(),
    }
}
