//! What counts as use of the node.

use std::time::Duration;

use ipfs_kit_api_testkit::Shared as Fake;
use ipfs_kit_client::folder::{ApiToken, TOKEN_FILE};

use super::*;

#[tokio::test(start_paused = true)]
async fn a_node_is_in_use_while_somebody_asks_more_than_how_it_is() {
    let (long, folder) = (Duration::from_secs(60), tempfile::tempdir().unwrap());
    ApiToken::create(&folder.path().join(TOKEN_FILE)).unwrap();
    let tokens = Tokens::open(folder.path()).unwrap();
    let gate = Gate::new(tokens, MetricsAccess::Token);
    gate.attach(Arc::new(Fake::default()), Router::new(), &[]);
    let _open = gate.open();
    let user = gate.admit("/api/v1/hold");
    let unused = tokio::time::timeout(10 * long, gate.unused_for(long));
    assert!(unused.await.is_err(), "it is used");
    drop(user);
    let _probe = gate.admit("/healthz");
    let unused = tokio::time::timeout(long + Duration::from_secs(1), gate.unused_for(long));
    assert!(unused.await.is_ok());
}
