//! How a machine joins, before its node runs.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use ipfs_kit_actors::node::membership::{self, JoinFailure};
use ipfs_kit_actors::node::settings::Membership;
use ipfs_kit_actors::ports::{Network, Peers};
use ipfs_kit_core::cluster::token::JoinToken;
use ipfs_kit_core::codec::Kind;
use ipfs_kit_core::member::MemberSpec;

use crate::world::Host;

/// How long a node tries to join.
const JOIN_WITHIN: Duration = Duration::from_secs(60);

/// Asks for admission with a token, listening meanwhile, as `init --join` does.
pub async fn join(
    host: &JoinSite,
    spec: &MemberSpec,
    token: &JoinToken,
) -> Result<Membership, JoinFailure> {
    let run = host.network.start().await;
    let listening = async {
        if let Ok(run) = run {
            let _inbound = run.inbound;
            // A network that fails leaves the join to its own deadline.
            let _ = run.driver.await;
        }
        std::future::pending::<Infallible>().await
    };
    tokio::select! {
        biased;
        admission = membership::join(&*host.peers, Kind::Join, token, spec, JOIN_WITHIN) => {
            admission.map(|admission| admission.membership)
        }
        never = listening => match never {},
    }
}

/// What a machine needs to join.
pub struct JoinSite {
    peers: Arc<dyn Peers>,
    network: Arc<dyn Network>,
}

impl JoinSite {
    /// Of a machine.
    #[must_use]
    pub fn of(host: &Host) -> Self {
        Self { peers: host.peers(), network: host.network() }
    }
}
