//! Keeps a member's place known: it looks for unreachable masters at the seeds, and tells the leader its host.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{join, join_all};
use ipfs_kit_core::cluster::bootstrap::{KnownCluster, SeedReply, SeedRequest};
use ipfs_kit_core::id::PeerKey;
use ipfs_kit_core::level::Feature;
use ipfs_kit_core::member::{Member, Role};
use ipfs_kit_core::ops::{HostRequest, NodeHost};
use ipfs_kit_core::records::TableId;

use crate::api;
use crate::cluster::monitoring::Expelled;
use crate::cluster::seeds::Seeds;
use crate::node::parts::Cluster;
use crate::node::registry::Registrar;
use crate::service::{Runner, Service};

const HOST_RETRY: Duration = Duration::from_millis(100);

#[derive(Clone)]
pub(super) struct Discovery {
    pub cluster: Cluster,
    pub seeds: Seeds,
    pub registrar: Registrar,
    /// Empty if it is unknown.
    pub host: String,
    pub node: Arc<dyn api::Node>,
    pub expelled: Arc<dyn Fn(Expelled) + Send + Sync>,
}

impl Service for Discovery {
    const NAME: &'static str = "discovery";

    async fn run(&self, runner: &Runner) {
        let Cluster { lease, outlook, .. } = &self.cluster;
        let pause = |failures| if failures == 0 { *lease / 4 } else { outlook.interval };
        let search = async {
            if !self.seeds.addrs.is_empty() {
                runner.repeat("seeds", pause, async |_| self.search().await).await;
            }
        };
        join(search, self.report_host()).await;
    }
}

impl Discovery {
    /// Whether all masters that this node needs are reached.
    async fn search(&self) -> bool {
        let Cluster { id, node, view, outlook, .. } = &self.cluster;
        let masters: Vec<Member> = view.read(|it| {
            it.members().values().filter(|it| it.spec.role == Role::Master).cloned().collect()
        });
        let connected = self.seeds.peers.connected();
        let is_master = masters.iter().any(|it| it.id == *node);
        let lacks_one = masters.iter().any(|it| it.id != *node && !connected.contains(&it.id));
        // Other members learn a single master's new address from the leader.
        let is_whole = outlook.check_quorum().is_ok() && !(is_master && lacks_one);
        // The leader keeps watching the seeds, which need not be masters any more.
        if is_whole && !self.cluster.consensus.leading() {
            self.registrar.set_found(Vec::new());
            return true;
        }
        let is_known =
            |key: &PeerKey| view.read(|it| it.members().values().any(|it| it.spec.key == *key));
        let (found, unknown): (Vec<_>, Vec<_>) =
            self.seeds.identify().await.0.into_iter().partition(|(key, _)| is_known(key));
        let knows_none = found.iter().all(|(key, _)| masters.iter().all(|it| it.spec.key != *key));
        self.registrar.set_found(if is_whole { Vec::new() } else { found });
        // Masters with empty volumes must not found another cluster.
        let notice = SeedRequest::Exists(KnownCluster::of(*id, masters.iter()));
        let replies = join_all(unknown.iter().map(|to| self.seeds.ask(to, &notice))).await;
        let goes_on = |reply| matches!(reply, Ok(SeedReply::Member { known, has_quorum: true, .. }) if known.cluster == *id);
        if knows_none && outlook.check_quorum().is_err() && replies.into_iter().any(goes_on) {
            // All its masters were replaced meanwhile. It asks for admission again, which names the new ones.
            (self.expelled)(Expelled::NotAMember);
        }
        is_whole
    }

    async fn report_host(&self) {
        let Cluster { node, view, outlook, .. } = &self.cluster;
        let (key, mut pause) = (node.0.to_string(), HOST_RETRY);
        loop {
            let (is_supported, is_current) = view.read(|view| {
                let known =
                    view.records().get(TableId::HOSTS, &key).map_or(&[][..], |row| &row.value);
                (view.level().has(Feature::Hosts), known == self.host.as_bytes())
            });
            let request = HostRequest { host: self.host.clone() };
            if is_current
                || (is_supported && api::run::<NodeHost>(&*self.node, request).await.is_ok())
            {
                return;
            }
            tokio::time::sleep(pause).await;
            pause = outlook.interval.min(2 * pause);
        }
    }
}
