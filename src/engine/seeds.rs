//! Joining or founding a cluster by `cluster.seeds` and a secret.

use std::sync::Arc;
use std::time::Duration;

use ipfs_kit_actors::cluster::seeds::Seeds;
use ipfs_kit_actors::node::bootstrap::Applicant;
use ipfs_kit_actors::node::membership::Admission;
use ipfs_kit_actors::node::{history, journal};
use ipfs_kit_adapters::clock::SystemClock;
use ipfs_kit_adapters::entropy::SystemEntropy;
use ipfs_kit_adapters::executor::Threads;
use ipfs_kit_adapters::network::Libp2pNetwork;
use ipfs_kit_config::Settings;
use ipfs_kit_core::id::{ClusterId, Incarnation, PeerKey};
use ipfs_kit_core::level::Level;
use ipfs_kit_core::member::Role;
use ipfs_kit_store::disk::Disk;

use crate::addresses::{check_listen, net_config};
use crate::error::EngineError;
use crate::provided::SecretFiles;
use crate::settings::{spec_of, timing_of};
use crate::{files, init};

/// After this a member starts as it was, because the cluster may need its vote.
const RENEW_WITHIN: Duration = Duration::from_secs(30);

/// What a start does with an existing membership.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Start {
    /// It uses it.
    Normal,
    /// It asks the seeds for admission again, since the cluster has rejected it.
    Rejoin,
}

/// Refuses settings with which the node could never be admitted.
pub fn check(settings: &Settings) -> Result<(), EngineError> {
    let cap = SecretFiles::of(settings).load()?.role_cap();
    let key = if settings.role == Role::Master { "master_secret_file" } else { "secret_file" };
    if settings.cluster.seeds.is_empty() || cap >= Some(settings.role) {
        return Ok(());
    }
    let reason = format!("a {} needs it to join through cluster.seeds", settings.role);
    Err(EngineError::ListenerSetting { section: "cluster", key, reason })
}

/// Gives the node its membership, if it needs one and its settings say where from.
pub(crate) async fn join(
    settings: &Settings,
    start: Start,
    incarnation: Incarnation,
    disk: &Arc<dyn Disk>,
    threads: &Threads,
) -> Result<Option<Admission>, EngineError> {
    SecretFiles::of(settings).load()?;
    history::finish_readmission(&**disk)?;
    let is_member = journal::load_membership(&**disk)?.is_some();
    if !settings.is_unattended()
        || (is_member && start == Start::Normal)
        || files::read_join_token(&settings.folder)?.is_some()
    {
        return Ok(None);
    }
    check(settings)?;
    check_listen(&settings.listen).await?;
    let keypair = files::read_key(&settings.folder.join(files::KEY_FILE))?;
    let key = PeerKey(keypair.peer_key().into());
    if !is_member {
        init::refuse_unmovable(disk, &key, settings.role, Level::KNOWN)?;
    }
    let mut config = net_config(settings, keypair, incarnation, (ClusterId::ANY, 1));
    // Its answers cost nothing, and waiting workers must not crowd out the other founders.
    (config.limits.join.refill_ms, config.limits.join.refill_per_ip_ms) = (1, 5);
    let network = Arc::new(Libp2pNetwork::new(
        config,
        tokio::runtime::Handle::current(),
        threads.apart_runtime(),
    ));
    let addrs = settings.cluster.seeds.iter().map(ToString::to_string).collect();
    let applicant = Applicant {
        spec: spec_of(settings, key, settings.role),
        seeds: Seeds {
            addrs,
            key,
            peers: network.clone(),
            secrets: Arc::new(SecretFiles::of(settings)),
        },
        masters: settings.cluster.masters,
        timing: timing_of(settings),
        network: network.clone(),
        disk: Arc::clone(disk),
        clock: Arc::new(SystemClock),
        entropy: Arc::new(SystemEntropy),
    };
    let admitted =
        tokio::time::timeout(if is_member { RENEW_WITHIN } else { Duration::MAX }, applicant.run())
            .await;
    network.stopped().await;
    Ok(admitted.ok().transpose()?)
}
