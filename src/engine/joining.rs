//! What a node does before it is part of its cluster: it makes sure that it is the only one of its name, and asks to be
//! admitted.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use ipfs_kit_actors::node::journal;
use ipfs_kit_actors::node::membership::{self, Admission};
use ipfs_kit_actors::node::settings::Membership;
use ipfs_kit_actors::ports::{Network, NetworkError, Peers};
use ipfs_kit_adapters::executor::Threads;
use ipfs_kit_adapters::network::Libp2pNetwork;
use ipfs_kit_adapters::rival;
use ipfs_kit_config::Settings;
use ipfs_kit_core::cluster::token::JoinToken;
use ipfs_kit_core::codec::Kind;
use ipfs_kit_core::id::{Incarnation, PeerKey};
use ipfs_kit_core::member::{MemberSpec, Role};
use ipfs_kit_store::disk::Disk;

use super::addresses::{advertised, check_listen, net_config};
use super::error::EngineError;
use super::files;
use super::settings::spec_of;

/// How long the first `up` of a joining node asks the masters.
const JOIN_WITHIN: Duration = Duration::from_secs(30);

/// Refuses to start while another run of this node answers where the cluster reaches it.
pub(super) async fn refuse_rival(
    settings: &Settings,
    disk: &Arc<dyn Disk>,
    membership: Option<&Membership>,
    key: PeerKey,
) -> Result<(), EngineError> {
    let Some(membership) = membership else { return Ok(()) };
    let view = journal::load_view(&**disk);
    let known = view.iter().flat_map(|view| view.members().values()).chain(&membership.members);
    let own = known.filter(|member| member.id == membership.node);
    let mut addrs: BTreeSet<String> = own.flat_map(|member| member.spec.addrs.clone()).collect();
    addrs.extend(advertised(&settings.listen, &settings.advertise));
    match rival::answers_at(membership.cluster, key, addrs.into_iter().collect()).await {
        Some(addr) => Err(EngineError::IdentityInUse { addr }),
        None => Ok(()),
    }
}

/// [`join`] for a node that has no network of the token's cluster.
pub(super) async fn ask(
    settings: &Settings,
    incarnation: Incarnation,
    (threads, runtime): (&Threads, &tokio::runtime::Handle),
    (kind, token): (Kind, &JoinToken),
    role: Role,
) -> Result<Admission, EngineError> {
    check_listen(&settings.listen).await?;
    let keypair = files::read_key(&settings.folder.join(files::KEY_FILE))?;
    let key = PeerKey(keypair.peer_key().into());
    let config = net_config(settings, keypair, incarnation, (token.cluster, token.epoch));
    let network = Arc::new(Libp2pNetwork::new(config, runtime.clone(), threads.apart_runtime()));
    join(spec_of(settings, key, role), kind, token, &network).await
}

/// Asks the token's masters over a network run of its own, before there is anything to supervise.
pub(super) async fn join(
    mut spec: MemberSpec,
    kind: Kind,
    token: &JoinToken,
    network: &Arc<Libp2pNetwork>,
) -> Result<Admission, EngineError> {
    let run = network.start().await?;
    if spec.addrs.is_empty() {
        spec.addrs = network.listening();
    }
    // Nobody knows this node yet; whatever comes in is not for it.
    let _inbound = run.inbound;
    tokio::select! {
        biased;
        ended = run.driver => {
            ended?;
            Err(NetworkError { reason: "the network stopped while joining".into() }.into())
        }
        joined = membership::join(&**network, kind, token, &spec, JOIN_WITHIN) => Ok(joined?),
    }
}
