//! What counts as use of the node.

use std::time::Duration;

use ipfs_kit_api_testkit::{PATIENCE, Shared as Fake};
use ipfs_kit_client::folder::{ApiToken, TOKEN_FILE};

use super::*;
use crate::{Context, MetricsAccess};

#[tokio::test(start_paused = true)]
async fn a_node_is_in_use_while_somebody_asks_more_than_how_it_is() {
    let (long, folder) = (Duration::from_secs(60), tempfile::tempdir().unwrap());
    ApiToken::create(&folder.path().join(TOKEN_FILE)).unwrap();
    let tokens = Tokens::open(folder.path()).unwrap();
    let (door, node) = (Door::new(Arc::clone(&tokens)), Arc::new(Fake::default()));
    let context = Context { node, tokens, body_idle: PATIENCE, listeners: Vec::new() };
    door.show(context.node.clone(), Apis::new(&context, MetricsAccess::Token, Vec::new()));
    let _open = door.open();
    let user = door.admit("/api/v1/hold");
    let unused = tokio::time::timeout(10 * long, door.unused_for(long));
    assert!(unused.await.is_err(), "it is used");
    drop(user);
    let _probe = door.admit("/healthz");
    let unused = tokio::time::timeout(long + Duration::from_secs(1), door.unused_for(long));
    assert!(unused.await.is_ok());
}
