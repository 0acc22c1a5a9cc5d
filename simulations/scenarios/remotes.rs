//! A user of a remote, and the final checks of what is stored there.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use ipfs_kit_actors::api::{self, Ack, AddOptions};
use ipfs_kit_content::pack;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::member::Role;
use ipfs_kit_core::ops::{
    CidRequest, Nothing, Operation, PinArchive, PinArchiveRequest, PinRestore, PinRm, PinRmRequest,
    RemoteAdd, RemoteAddRequest, RemoteKeyReencrypt, RemoteKeyRequest, RemoteKeyRotate, RemoteLs,
    RemoteOptions, RemoteRequest,
};
use ipfs_kit_core::remote::marks::REMOTE_KEY;
use ipfs_kit_core::remote::objects::PackId;

use super::client::{self, Added};
use crate::checkers::remotes::{self, REMOTE_3};
use crate::cluster::Cluster;
use crate::content::Content;
use crate::ledger::Ledger;
use crate::rng::Rng;
use crate::stage::{Broken, LATE, Stage};
use crate::world::HostId;
use crate::world::remote::KEYS;

/// The name of the remote.
pub const NAME: &str = "cold";
/// The number of this user's first tree, far from those of all others.
const FIRST_TREE: u64 = 1 << 31;
/// Longest pause between two requests, in milliseconds.
const PAUSE_MAX_MS: u64 = 2_000;
/// How long uploads, rewrites and deletions may take after the faults, in milliseconds. It covers the back-offs, a few
/// grace periods, and cluster time that waits for a clock that was ahead.
const SETTLE_MS: u64 = 300_000;

/// The request that adds the simulated bucket as a remote.
#[must_use]
pub fn add_request(options: RemoteOptions) -> RemoteAddRequest {
    let (name, url) = (NAME.to_owned(), "s3://bucket".to_owned());
    RemoteAddRequest { name, url, kind: None, service_did: None, encrypt: false, options }
}

/// The options of an add that asks for a copy on the remote; 0 replicas keep it only there.
#[must_use]
pub fn add_options(content: &Content, replicas: u16) -> AddOptions {
    AddOptions {
        name: content.name(),
        metadata: [(REMOTE_KEY.to_owned(), NAME.to_owned())].into(),
        replicas_min: Some(replicas),
        replicas_max: Some(replicas),
        ..AddOptions::default()
    }
}

/// Waits until the remotes have nothing left to do, which is REMOTE-3.
pub async fn settle(stage: &mut Stage) -> Result<(), Broken> {
    let settled = stage.until_every(500, "the remotes settle", SETTLE_MS, remotes::settled).await;
    settled.map_err(|mut broken| {
        broken.found.iter_mut().filter(|it| it.id == LATE).for_each(|it| it.id = REMOTE_3);
        broken
    })
}

/// Adds the remote, and then adds, archives, restores, reads and unpins small trees. It also makes the bucket lose
/// packs, and replaces the key of an encrypted remote.
pub struct RemoteUser {
    cluster: Rc<RefCell<Cluster>>,
    ledger: Rc<RefCell<Ledger>>,
    seed: u64,
    rng: Rng,
    /// Its acknowledged pins, with the number of the tree.
    pinned: Vec<(Cid, u64)>,
    /// Trees that it has unpinned. Adding one again races with the deletion of its packs.
    unpinned: Vec<u64>,
    next_tree: u64,
    is_encrypted: bool,
}

impl RemoteUser {
    /// A run has at most one.
    #[must_use]
    pub fn new(stage: &Stage) -> Self {
        Self {
            cluster: stage.cluster.clone(),
            ledger: stage.ledger.clone(),
            seed: stage.seed,
            rng: Rng::new(stage.seed, "remote user"),
            pinned: Vec::new(),
            unpinned: Vec::new(),
            next_tree: FIRST_TREE,
            is_encrypted: Rng::new(stage.seed, "encrypted remote").chance(400),
        }
    }

    /// Works until it is dropped.
    pub async fn live(mut self) {
        self.add_remote().await;
        loop {
            self.pause().await;
            let running = self.cluster.borrow().running();
            let Some(at) = self.rng.pick(&running).map(|(host, _)| *host) else { continue };
            let pin = self.rng.pick(&self.pinned).cloned();
            // Any request may fail; the trace says which.
            let _ = match (self.rng.within(0..=99), pin) {
                (0..=14, Some((cid, _))) => {
                    let request = PinArchiveRequest { cid: cid.public(), remote: None };
                    self.operate::<PinArchive>(request).await.map(drop)
                }
                (15..=24, Some((cid, _))) => {
                    self.operate::<PinRestore>(CidRequest { cid: cid.public() }).await.map(drop)
                }
                (25..=39, Some((cid, number))) => self.unpin(cid, number).await,
                (40..=64, Some((cid, _))) => {
                    client::read(&self.cluster, &self.ledger, at, &cid).await
                }
                (65..=69, _) if self.is_encrypted => self.replace_key().await,
                (90..=99, _) => self.archive_after_loss().await,
                _ => self.add().await,
            };
        }
    }

    async fn pause(&mut self) {
        tokio::time::sleep(Duration::from_millis(self.rng.within(1..=PAUSE_MAX_MS))).await;
    }

    /// Asks through any master, because these operations need its users' rights.
    async fn operate<O: Operation>(&mut self, request: O::Request) -> Result<O::Response, String>
    where
        O::Request: std::fmt::Debug,
    {
        let masters = self.cluster.borrow().running_masters();
        let at = *self.rng.pick(&masters).ok_or("no master runs")?;
        let what = format!("{} {request:?}", O::NAME);
        let asked = client::ask(&self.cluster, at, &what, |node| async move {
            api::run::<O>(&*node, request).await
        });
        asked.await
    }

    async fn add_remote(&mut self) {
        let mut request = add_request(RemoteOptions {
            pack_bytes: Some(self.rng.within(4 << 10..=16 << 10)),
            grace_ms: Some(self.rng.within(10_000..=20_000)),
            backup_every_ms: Some(30_000),
            ..RemoteOptions::default()
        });
        if self.is_encrypted {
            request.encrypt = true;
            self.cluster.borrow().world.remote.provision_keys();
        }
        while self.operate::<RemoteAdd>(request.clone()).await.is_err() {
            self.pause().await;
            // A request without an answer may have taken effect.
            if self.operate::<RemoteLs>(Nothing {}).await.is_ok_and(|it| !it.items.is_empty()) {
                return;
            }
        }
    }

    async fn replace_key(&mut self) -> Result<(), String> {
        let (name, key) = (NAME.to_owned(), KEYS[self.rng.within(0..=1) as usize]);
        self.operate::<RemoteKeyRotate>(RemoteKeyRequest { name: name.clone(), key }).await?;
        self.operate::<RemoteKeyReencrypt>(RemoteRequest { name }).await.map(drop)
    }

    /// Adds through a master or a worker, because a leecher's users cannot choose a remote.
    async fn add(&mut self) -> Result<(), String> {
        let hosts: Vec<HostId> = {
            let cluster = self.cluster.borrow();
            let members =
                cluster.members().filter(|it| it.role != Role::Leecher && it.is_running());
            members.map(|machine| machine.host).collect()
        };
        let at = *self.rng.pick(&hosts).ok_or("no master or worker runs")?;
        let again = if self.rng.chance(300) { self.unpinned.pop() } else { None };
        let number = again.unwrap_or(self.next_tree);
        self.next_tree += 1;
        let content = Content::small(self.seed, number);
        let ack = if self.rng.chance(500) { Ack::Local } else { Ack::Replicated };
        let options = add_options(&content, self.rng.within(0..=2) as u16);
        let options = AddOptions { ack, private: client::privacy_of(number), ..options };
        match client::add(&self.cluster, &self.ledger, at, content, options).await {
            Added::Acknowledged(cid) => {
                self.pinned.push((cid, number));
                Ok(())
            }
            Added::Unknown(reason) => Err(reason),
        }
    }

    /// Adds a tree, has the bucket lose its pack, and archives it. A pack with other blocks is spared, since it may
    /// have their only copy.
    async fn archive_after_loss(&mut self) -> Result<(), String> {
        let masters = self.cluster.borrow().running_masters();
        let at = *self.rng.pick(&masters).ok_or("no master runs")?;
        let number = self.next_tree;
        self.next_tree += 1;
        let content = Content::of_size(self.seed, number, 1_000);
        let options = add_options(&content, 2);
        // For the uploads of earlier trees, and then for this one's.
        let upload = Duration::from_millis(PAUSE_MAX_MS);
        tokio::time::sleep(upload).await;
        let cid = match client::add(&self.cluster, &self.ledger, at, content, options).await {
            Added::Acknowledged(cid) => cid,
            Added::Unknown(reason) => return Err(reason),
        };
        self.pinned.push((cid.clone(), number));
        tokio::time::sleep(upload).await;
        let remote = self.cluster.borrow().world.remote.clone();
        let own = remote.objects(|objects| {
            objects.iter().find_map(|(key, bytes)| {
                let id = PackId::from_name(key.split_once('/')?.1)?;
                let blocks = pack::scan(id.0, bytes).ok()?;
                (blocks.len() == 2 && blocks[0].cid == cid.to_cid()).then(|| key.clone())
            })
        });
        remote.lose(&own.ok_or("it has no pack of its own")?);
        self.operate::<PinArchive>(PinArchiveRequest { cid, remote: None }).await.map(drop)
    }

    async fn unpin(&mut self, cid: Cid, number: u64) -> Result<(), String> {
        self.ledger.borrow_mut().begin(&cid);
        self.pinned.retain(|(pinned, _)| *pinned != cid);
        let request = PinRmRequest { all: true, ..PinRmRequest::of(cid.public()) };
        let removed = self.operate::<PinRm>(request).await?;
        self.ledger.borrow_mut().end(&cid, removed.index);
        self.unpinned.push(number);
        Ok(())
    }
}
