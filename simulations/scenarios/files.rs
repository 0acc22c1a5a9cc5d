//! Concurrent writers of the cluster's mutable files, each through any master or worker.
//!
//! FILES-1: a listing shows every entry whose creation was acknowledged before it, and a file has what was written.
//! FILES-2: a change is applied at most once, so creating a new directory never finds that it exists.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use ipfs_kit_actors::api::{self, ByteRange, Failure, Node};
use ipfs_kit_core::claim::Owner;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::member::Role;
use ipfs_kit_core::ops::{
    FilesChanged, FilesHeadShow, FilesMkdir, FilesMkdirRequest, FilesRead, FilesWrite,
    FilesWriteOptions, Nothing,
};

use super::client;
use crate::cluster::Cluster;
use crate::ledger::Ledger;
use crate::rng::Rng;
use crate::stage::{Broken, Stage};
use crate::world::HostId;

/// All writers act at multiples of this time, in milliseconds, so that their commits collide.
const BEAT_MS: u64 = 5_000;
/// Names of files begin with it; the other entries are directories.
pub const FILE: &str = "file";
/// How often the final check is tried, since a node may still end because of an earlier disk fault.
const TRIES: usize = 5;

/// See the module.
pub struct FileWriter {
    cluster: Rc<RefCell<Cluster>>,
    ledger: Rc<RefCell<Ledger>>,
    rng: Rng,
    number: u64,
}

impl FileWriter {
    /// One of a run's writers.
    #[must_use]
    pub fn new(stage: &Stage, number: u64) -> Self {
        let (cluster, ledger) = (stage.cluster.clone(), stage.ledger.clone());
        Self { cluster, ledger, rng: Rng::new(stage.seed, &format!("files {number}")), number }
    }

    /// Works until it is dropped. Any request may fail or get no answer.
    pub async fn live(mut self) {
        let (begun, mut step) = (tokio::time::Instant::now(), 0u64);
        loop {
            let past_ms = begun.elapsed().as_millis() as u64 % BEAT_MS;
            tokio::time::sleep(Duration::from_millis(BEAT_MS - past_ms)).await;
            let hosts = self.hosts();
            let Some(&at) = self.rng.pick(&hosts) else { continue };
            step += 1;
            let name = format!("{}-{step}", self.number);
            match self.rng.within(0..=3) {
                0 => drop(self.list(at).await),
                1 => self.mkdir(at, name).await,
                _ => self.write(at, format!("{FILE}-{name}")).await,
            }
        }
    }

    /// A leecher has a namespace of its own.
    fn hosts(&self) -> Vec<HostId> {
        let cluster = self.cluster.borrow();
        let holders = cluster.members().filter(|machine| machine.role != Role::Leecher);
        holders.map(|machine| machine.host).collect()
    }

    async fn mkdir(&self, at: HostId, name: String) {
        let request = FilesMkdirRequest { path: format!("/{name}"), ..Default::default() };
        let what = format!("create /{name}");
        let asked = client::ask(&self.cluster, at, &what, |node| async move {
            is_shared(&*node, api::run::<FilesMkdir>(&*node, request).await?).await
        });
        match asked.await {
            Ok(true) => {
                self.ledger.borrow_mut().files.insert(name);
            }
            Err(reason) if reason.starts_with(&Code::Destination.to_string()) => {
                self.ledger.borrow_mut().accuse("FILES-2", format!("{what}: {reason}"));
            }
            Ok(false) | Err(_) => {}
        }
    }

    /// Creates a file in the root directory whose content is its name.
    pub async fn write(&self, at: HostId, name: String) {
        let path = format!("/{name}");
        let what = format!("write {path}");
        let options = FilesWriteOptions { path, create: true, ..Default::default() };
        let bytes = stream::iter([Ok::<_, Failure>(Bytes::from(name.clone()))]).boxed();
        let asked = client::ask(&self.cluster, at, &what, |node| async move {
            is_shared(&*node, api::open::<FilesWrite>(&*node, (options, bytes)).await?).await
        });
        if asked.await == Ok(true) {
            self.ledger.borrow_mut().files.insert(name);
        }
    }

    async fn list(&self, at: HostId) -> Result<BTreeSet<String>, String> {
        let before = self.ledger.borrow().files.clone();
        let asked = client::ask(&self.cluster, at, "list the files", |node| async move {
            let head = api::run::<FilesHeadShow>(&*node, Nothing {}).await?;
            if head.owner != Owner::Cluster {
                return Err(Failure::new(Code::NotPermitted, "it has become a leecher"));
            }
            let Some(root) = head.namespace.root() else { return Ok(BTreeSet::new()) };
            let entries = node.list(root.to_string(), true);
            entries.map_ok(|entry| entry.name).try_collect::<BTreeSet<String>>().await
        });
        let names = asked.await?;
        if let Some(lost) = before.difference(&names).next() {
            let detail = format!("/{lost} was acknowledged, and {at} does not list it");
            self.ledger.borrow_mut().accuse("FILES-1", detail);
        }
        Ok(names)
    }

    async fn read_all(&self) -> Result<(), String> {
        let (at, _) = self.cluster.borrow().leader().ok_or("nobody leads")?;
        for name in self.list(at).await?.into_iter().filter(|name| name.starts_with(FILE)) {
            let input = (format!("/{name}"), ByteRange::default());
            let asked = client::ask(&self.cluster, at, "read a file", |node| async move {
                let file = api::open::<FilesRead>(&*node, input).await?;
                file.bytes.try_collect::<Vec<Bytes>>().await
            });
            if asked.await?.concat() != name.as_bytes() {
                let detail = format!("/{name} has other bytes than were written");
                self.ledger.borrow_mut().accuse("FILES-1", detail);
            }
        }
        Ok(())
    }
}

/// Whether a change went to the cluster's namespace: the operator may have made the node a leecher meanwhile.
async fn is_shared(node: &dyn Node, changed: FilesChanged) -> Result<bool, Failure> {
    let head = api::run::<FilesHeadShow>(node, Nothing {}).await?;
    let mut roots = head.namespace.revisions.iter().map(|revision| &revision.root);
    Ok(head.owner == Owner::Cluster && roots.any(|root| *root == changed.root))
}

/// Reads every file of a cluster at rest.
pub async fn check(stage: &mut Stage) -> Result<(), Broken> {
    let mut unread = String::new();
    for _ in 0..TRIES {
        let read = stage.during(FileWriter::new(stage, 0).read_all()).await?;
        // Also reports what the reader has found.
        stage.pass(BEAT_MS).await?;
        match read {
            Ok(()) => return Ok(()),
            Err(reason) => unread = reason,
        }
    }
    Err(Broken::new("FILES-1", unread))
}
