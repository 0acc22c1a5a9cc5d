//! Messages to and from seeds, authenticated by the cluster's secrets.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::join_all;
use ipfs_kit_core::cluster::bootstrap::{SeedReply, SeedRequest};
use ipfs_kit_core::cluster::secret::Secrets;
use ipfs_kit_core::id::PeerKey;
use ipfs_kit_core::member::Role;

use crate::ports::{ClusterSecrets, Peers};

/// Longer than an admission takes.
const ANSWER_WITHIN: Duration = Duration::from_secs(10);

/// This node's way to its seeds.
#[derive(Clone)]
pub struct Seeds {
    /// `cluster.seeds`.
    pub addrs: Vec<String>,
    /// This node's identity.
    pub key: PeerKey,
    pub peers: Arc<dyn Peers>,
    pub secrets: Arc<dyn ClusterSecrets>,
}

impl Seeds {
    /// The other nodes at the seeds' addresses, and why some addresses led to no node.
    pub async fn identify(&self) -> (Vec<(PeerKey, String)>, Vec<String>) {
        let (mut found, mut failures) = (Vec::new(), Vec::new());
        let answers =
            join_all(self.addrs.iter().map(|seed| self.peers.identify(seed.clone()))).await;
        for (seed, answer) in self
            .addrs
            .iter()
            .zip(answers)
            .flat_map(|(seed, all)| all.into_iter().map(move |it| (seed, it)))
        {
            match answer {
                Ok(node) => found.extend(Some(node).filter(|(key, _)| *key != self.key)),
                Err(reason) => failures.push(format!("seed {seed}: {reason}")),
            }
        }
        found.sort();
        found.dedup_by_key(|(key, _)| *key);
        (found, failures)
    }

    /// Asks with the strongest secret that this node has, which the answer must prove too.
    pub async fn ask(
        &self,
        (key, addr): &(PeerKey, String),
        request: &SeedRequest,
    ) -> Result<SeedReply, String> {
        let secrets = self.secrets.read()?;
        let role = secrets.role_cap().ok_or("this node has no cluster secret")?;
        let asked =
            self.peers.join(addr.clone(), *key, secrets.sign(role, (self.key, *key), request));
        let answer = tokio::time::timeout(ANSWER_WITHIN, asked)
            .await
            .map_err(|_| format!("{addr} does not answer"))?;
        match secrets.verify((*key, self.key), &answer.map_err(|it| it.to_string())?) {
            Some((proven, reply)) if proven == role => Ok(reply),
            _ => Err(format!("{addr} does not have this node's secret for {role}s")),
        }
    }

    /// Answers a request, which `handle` gets with the role whose secret it proves. Others learn nothing.
    pub async fn answer(
        &self,
        from: PeerKey,
        request: &[u8],
        handle: impl AsyncFnOnce(Role, SeedRequest) -> SeedReply,
    ) -> Bytes {
        let secrets = self.secrets.read().unwrap_or_else(|reason| {
            tracing::warn!(%reason, "no node can be admitted by its secret");
            Secrets::default()
        });
        match secrets.verify((from, self.key), request) {
            Some((role, request)) => {
                secrets.sign(role, (self.key, from), &handle(role, request).await)
            }
            None => Bytes::new(),
        }
    }
}
