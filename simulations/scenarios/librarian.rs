//! A user of the index: searches through any node, and has it flushed, compacted, rebuilt and verified.
//!
//! INDEX-1: a search shows every pin that was acknowledged before it, once, and none whose end was.
//! INDEX-2: segments and tail come to what the claims say.
//! INDEX-3: at rest the leader has flushed and described everything by itself, and every node finds the same.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

use ipfs_kit_actors::api;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::index::ShardId;
use ipfs_kit_core::ops::{IndexFind, IndexShard, ShardRequest, ShardWork, TableQuery};
use ipfs_kit_core::state::ClusterState;

use super::client;
use crate::checkers::at_rest;
use crate::cluster::Cluster;
use crate::ledger::{Known, Ledger};
use crate::rng::Rng;
use crate::stage::{Broken, Stage};
use crate::world::HostId;

/// Longest pause between two requests, in milliseconds.
const PAUSE_MAX_MS: u64 = 4_000;
/// Records of a page: few, so that things happen between two of them.
const PAGE: usize = 60;
/// Nodes that are compared at rest.
const COMPARED: usize = 8;
/// How often that is tried, since a pin may expire meanwhile.
const TRIES: usize = 5;

/// See the module.
pub struct Librarian {
    cluster: Rc<RefCell<Cluster>>,
    ledger: Rc<RefCell<Ledger>>,
    rng: Rng,
}

impl Librarian {
    /// The one of a run.
    #[must_use]
    pub fn new(stage: &Stage) -> Self {
        let (cluster, ledger) = (stage.cluster.clone(), stage.ledger.clone());
        Self { cluster, ledger, rng: Rng::new(stage.seed, "index") }
    }

    /// Works until it is dropped. Any request may be refused or get lost; the trace says which.
    pub async fn live(mut self) {
        use ShardWork::{Compact, Flush, Rebuild, Verify};
        let shards: Vec<ShardId> = ShardId::all().collect();
        loop {
            tokio::time::sleep(Duration::from_millis(self.rng.within(0..=PAUSE_MAX_MS))).await;
            let hosts = self.hosts();
            let Some((at, shard)) = self.rng.pick(&hosts).zip(self.rng.pick(&shards)) else {
                continue;
            };
            match [Flush, Flush, Compact, Rebuild, Verify].get(self.rng.within(0..=9) as usize) {
                Some(work) => drop(self.step(*at, *shard, *work).await),
                None => drop(self.search(*at).await),
            }
        }
    }

    fn hosts(&self) -> Vec<HostId> {
        self.cluster.borrow().members().map(|machine| machine.host).collect()
    }

    async fn step(&self, at: HostId, shard: ShardId, work: ShardWork) -> Result<(), String> {
        let what = format!("{work:?} {shard:?}");
        let asked = client::ask(&self.cluster, at, &what, |node| async move {
            api::run::<IndexShard>(&*node, ShardRequest { shard, work }).await
        });
        asked.await.map(drop).inspect_err(|reason| {
            if reason.starts_with(&Code::Corrupt.to_string()) {
                self.ledger.borrow_mut().accuse("INDEX-2", format!("{what}: {reason}"));
            }
        })
    }

    /// All records, as text.
    async fn search(&self, at: HostId) -> Result<Vec<String>, String> {
        let before: Vec<_> =
            self.ledger.borrow().items().iter().map(|(cid, it)| (cid.clone(), it.known)).collect();
        let asked = client::ask(&self.cluster, at, "search the index", |node| async move {
            let columns = "root,path,claim,blocks,storage_locations,version".into();
            let mut query = TableQuery { columns, limit: Some(PAGE), ..TableQuery::default() };
            let mut records = Vec::new();
            loop {
                let page = api::run::<IndexFind>(&*node, query.clone()).await?;
                records.extend(page.items);
                let Some(next) = page.next else { return Ok(records) };
                query.after = Some(next);
            }
        });
        let records = asked.await?;
        let mut ledger = self.ledger.borrow_mut();
        let keys = records
            .iter()
            .map(|it| (it["root"].as_str(), it["path"].as_str(), it["claim"].as_u64()));
        if !keys.clone().is_sorted_by(|one, next| one < next) {
            ledger.accuse("INDEX-1", format!("{at} finds a record twice, or out of order"));
        }
        let roots: BTreeSet<&str> = keys.filter_map(|(root, ..)| root).collect();
        for (cid, known) in before {
            let is_sure = known != Known::Unknown && ledger.items()[&cid].known == known;
            let is_indexed = matches!(known, Known::Present { .. }) && !cid.is_private();
            let is_listed = |root: &Cid| roots.contains(&*root.to_string());
            // A tree that was made private has its own item for the public pin.
            let is_found = is_listed(&cid)
                || !ledger.items().contains_key(&cid.public()) && is_listed(&cid.public());
            if is_sure && is_found != is_indexed {
                ledger.accuse("INDEX-1", format!("{cid} is {known:?}, and {at} finds otherwise"));
            }
        }
        Ok(records.iter().map(ToString::to_string).collect())
    }

    async fn compare(&self) -> Result<(), String> {
        let (leader, _) = self.cluster.borrow().leader().ok_or("nobody leads")?;
        for shard in ShardId::all() {
            self.step(leader, shard, ShardWork::Verify).await?;
        }
        let expected = self.search(leader).await?;
        for at in self.hosts().into_iter().take(COMPARED) {
            if self.search(at).await? != expected {
                return Err(format!("{at} finds other records than the leader"));
            }
        }
        Ok(())
    }
}

/// Waits up to `within_ms` for a flushed index, then checks it.
pub async fn check(stage: &mut Stage, within_ms: u64) -> Result<(), Broken> {
    let flushed = |cluster: &Cluster| {
        at_rest(cluster)?;
        let (_, leader) = cluster.leader().ok_or("nobody leads")?;
        let due = |state: &ClusterState| ShardId::all().find(|shard| state.wants_flush(*shard));
        let due = leader.state(due).flatten().filter(|_| cluster.profile.index_flush_ms > 0);
        due.map_or(Ok(()), |shard| Err(format!("{shard:?} is not flushed")))
    };
    let mut differs = String::new();
    for _ in 0..TRIES {
        stage.until_every(1_000, "a flushed index", within_ms, flushed).await?;
        match stage.during(Librarian::new(stage).compare()).await? {
            Ok(()) => return Ok(()),
            Err(reason) => differs = reason,
        }
        stage.pass(PAUSE_MAX_MS).await?;
    }
    Err(Broken::new("INDEX-3", differs))
}
