//! Users: they add, look, read, change and end pins through any node, and keep the ledger honest.

use std::cell::RefCell;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt;
use ipfs_kit_actors::api::{self, Ack, AddEvent, AddOptions, ByteRange, Failure, Node};
use ipfs_kit_actors::ports::WorkLane;
use ipfs_kit_core::access::Credential;
use ipfs_kit_core::claim::Source;
use ipfs_kit_core::claim::options::Predecessor;
use ipfs_kit_core::constraint::Constraint;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::{Audience, Cid, NodeId};
use ipfs_kit_core::index::DEPTH_KEY;
use ipfs_kit_core::layout::LAYOUT_KEY;
use ipfs_kit_core::ops::{
    CidRequest, Nothing, PinAdd, PinAddRequest, PinRm, PinRmRequest, PinSet, PinSetRequest,
    PinStatus, StoreGc,
};
use ipfs_kit_core::remote::marks::REMOTE_KEY;
use tokio::sync::mpsc;

use crate::cluster::Cluster;
use crate::content::Content;
use crate::ledger::{Ends, Item, Known, Ledger};
use crate::rng::Rng;
use crate::stage::{Broken, Stage};
use crate::world::HostId;

type Shared<T> = Rc<RefCell<T>>;

/// How long a user waits for an answer.
const PATIENCE: Duration = Duration::from_secs(60);
/// Pause between two requests of a user, in milliseconds.
const PAUSE_MIN_MS: u64 = 50;
const PAUSE_MAX_MS: u64 = 3_000;
/// When a collection begins at the latest while something is added again, and how long a part of it takes at
/// most, in milliseconds.
const COLLECT_MAX_MS: u64 = 100;
/// How long content lives that ends by itself, in milliseconds.
const LIFE_MIN_MS: u64 = 5_000;
const LIFE_MAX_MS: u64 = 60_000;

/// What became of an add.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Added {
    /// It is pinned.
    Acknowledged(Cid),
    /// It may be pinned, now or later.
    Unknown(String),
}

/// Runs a request inside a node's process; an error says why nothing is known of its outcome.
pub async fn ask<T: 'static, F: Future<Output = Result<T, Failure>> + 'static>(
    cluster: &Shared<Cluster>,
    at: HostId,
    what: &str,
    request: impl FnOnce(Arc<dyn Node>) -> F,
) -> Result<T, String> {
    let trace = cluster.borrow().world.trace.clone();
    trace.event(format_args!("user asks {at} to {what}"));
    let answer = answered(cluster, at, request).await;
    cluster.borrow().count_request(answer.is_ok());
    let outcome = answer.as_ref().map_or_else(String::as_str, |_| "done");
    trace.event(format_args!("user asked {at} to {what}: {outcome}"));
    answer
}

async fn answered<T: 'static, F: Future<Output = Result<T, Failure>> + 'static>(
    cluster: &Shared<Cluster>,
    at: HostId,
    request: impl FnOnce(Arc<dyn Node>) -> F,
) -> Result<T, String> {
    let task = {
        let cluster = cluster.borrow();
        let run = cluster.machine(at).run();
        run.and_then(|run| run.spawn(request(run.handle()?.api())))
    };
    let task = task.ok_or_else(|| format!("{at} is down"))?;
    match tokio::time::timeout(PATIENCE, task).await {
        Ok(Ok(Ok(answer))) => Ok(answer),
        Ok(Ok(Err(failure))) => Err(format!("{}: {}", failure.code, failure.message)),
        Ok(Err(_)) => Err(format!("{at} died meanwhile")),
        Err(_) => Err("no answer in time".to_owned()),
    }
}

/// Adds a tree through a node. The ledger and the result have the internal root of a private one.
pub async fn add(
    cluster: &Shared<Cluster>,
    ledger: &Shared<Ledger>,
    at: HostId,
    content: Content,
    options: AddOptions,
) -> Added {
    let ends = if options.expires_in_ms.is_some() { Ends::ByTime } else { Ends::Never };
    let has_remote = options.metadata.contains_key(REMOTE_KEY);
    let audience = (options.private == Some(true)).then_some(Audience::CLUSTER);
    let (events, mut told) = mpsc::channel(64);
    let source = content.source();
    let what = format!("add {}, {:?}", content.name(), options.ack);
    let add = |node: Arc<dyn Node>| async move { node.add(source, options, events).await };
    let asked = ask(cluster, at, &what, add);
    // From its root on the pin may come to be, whatever becomes of the request: a node may go on with an import
    // for which nobody waits, not even this user.
    let hearing = {
        let ledger = ledger.clone();
        tokio::task::spawn_local(async move {
            while let Some(event) = told.recv().await {
                if let AddEvent::Imported { root, .. } = event {
                    let (root, mut ledger) = (root.for_audience(audience), ledger.borrow_mut());
                    ledger.ask(&root, content.clone(), ends);
                    ledger.remote_roots.extend(has_remote.then_some(root));
                }
            }
        })
    };
    let answer = asked.await;
    match answer {
        Ok(added) => {
            // The events end with the request.
            hearing.await.expect("the ledger takes every event");
            let index = added.index.unwrap_or(u64::MAX);
            let root = added.root.for_audience(audience);
            ledger.borrow_mut().acknowledge(&root, index);
            Added::Acknowledged(root)
        }
        Err(reason) => Added::Unknown(reason),
    }
}

/// Changes the only claim that a node's operator has on a root to a layout, or without a code to whole replicas.
pub async fn convert(
    cluster: &Shared<Cluster>,
    at: HostId,
    cid: &Cid,
    code: Option<&str>,
    replicas: u16,
) -> Result<(), String> {
    let replicas = code.is_none_or(|it| it == "spread").then_some(replicas);
    let request = PinSetRequest {
        cid: cid.public(),
        name: None,
        replicas_min: replicas,
        replicas_max: replicas,
        expires_in_ms: None,
        no_expire: false,
        metadata: code.iter().map(|code| (LAYOUT_KEY.to_owned(), (*code).to_owned())).collect(),
        unset: code.is_none().then(|| LAYOUT_KEY.to_owned()).into_iter().collect(),
        constraint: None,
    };
    let what = format!("convert {cid} to {code:?}");
    ask(cluster, at, &what, |node| async move { api::run::<PinSet>(&*node, request).await })
        .await
        .map(drop)
}

/// The name of claims on what somebody else has added.
const BESIDE: &str = "beside";

/// Reads a tree through a node and compares every byte; an error is why it could not be read.
pub async fn read(
    cluster: &Shared<Cluster>,
    ledger: &Shared<Ledger>,
    at: HostId,
    cid: &Cid,
) -> Result<(), String> {
    let content = ledger.borrow().items().get(cid).map(|item| item.content.clone());
    let content = content.ok_or("it is not in the ledger")?;
    for (name, expected) in content.files() {
        let path = format!("{}/{name}", cid.public());
        let what = format!("read {path}");
        let read = |node: Arc<dyn Node>| async move { read_file(&*node, path).await };
        let bytes = ask(cluster, at, &what, read).await?;
        let mut ledger = ledger.borrow_mut();
        if bytes == expected {
            ledger.verified_bytes += bytes.len() as u64;
        } else {
            let (got, wanted) = (bytes.len(), expected.len());
            let detail = format!("{cid}/{name} through {at}: {got} bytes differ from {wanted}");
            let id = ledger.read_violation(cid, "READ-1");
            ledger.accuse(id, detail);
        }
    }
    Ok(())
}

/// READ-4: a request without a token finds nothing below a private root.
pub async fn read_without_token(
    cluster: &Shared<Cluster>,
    ledger: &Shared<Ledger>,
    at: HostId,
    cid: &Cid,
) -> Result<(), String> {
    let first = |item: &Item| item.content.files().next().map(|(name, _)| name.to_owned());
    let name = ledger.borrow().items().get(cid).and_then(first).ok_or("it has no file")?;
    for root in [cid.public(), cid.clone()] {
        let path = format!("{root}/{name}");
        let what = format!("read {path} without a token");
        let read = |node: Arc<dyn Node>| async move {
            read_file(&*node.acting_as(Credential::Anonymous)?, path).await
        };
        if ask(cluster, at, &what, read).await.is_ok() {
            ledger
                .borrow_mut()
                .accuse("READ-4", format!("{at} shows the private {root} to anybody"));
        }
    }
    Ok(())
}

/// Whether the tree of a number is added as private content. It shares files with public ones.
#[must_use]
pub fn privacy_of(number: u64) -> Option<bool> {
    (number % 5 == 3).then_some(true)
}

/// Some look like claims of the Kubo API, which must leave them alone.
fn name_of(number: u64) -> String {
    format!("{}tree-{number}", if number.is_multiple_of(2) { "kubo:" } else { "" })
}

pub async fn read_file(node: &dyn Node, path: String) -> Result<Vec<u8>, Failure> {
    let mut file = node.cat(path, ByteRange::default()).await?;
    let mut bytes = Vec::new();
    while let Some(part) = file.bytes.next().await {
        bytes.extend_from_slice(&part?);
    }
    Ok(bytes)
}

/// Reads a tree while nothing is wrong, so that it must succeed.
pub async fn read_back(stage: &mut Stage, at: HostId, cid: &Cid) -> Result<(), Broken> {
    let (cluster, ledger) = (stage.cluster.clone(), stage.ledger.clone());
    let result = stage.during(read(&cluster, &ledger, at, cid)).await?;
    let id = ledger.borrow().read_violation(cid, "READ-3");
    result.map_err(|reason| Broken::new(id, format!("{cid} through {at}: {reason}")))
}

/// One user, who does one thing after the other.
pub struct Client {
    cluster: Shared<Cluster>,
    ledger: Shared<Ledger>,
    seed: u64,
    rng: Rng,
    /// What this user added, with the tree's number; nobody else changes it.
    mine: Vec<(Cid, u64)>,
    /// Numbers of trees whose pins ended a moment ago: their blocks lie about until they are collected.
    ended: Vec<u64>,
    /// The next claim may replace this one.
    last_claim: Option<Box<Predecessor>>,
    /// Numbers of the trees that this user adds next, and how far apart they are.
    next: u64,
    stride: u64,
}

impl Client {
    /// The `number`-th of `count` users; trees below `first` are somebody else's.
    #[must_use]
    pub fn new(stage: &Stage, number: u64, count: u64, first: u64) -> Self {
        Self {
            cluster: stage.cluster.clone(),
            ledger: stage.ledger.clone(),
            seed: stage.seed,
            rng: Rng::new(stage.seed, &format!("client {number}")),
            mine: Vec::new(),
            ended: Vec::new(),
            last_claim: None,
            next: first + number,
            stride: count,
        }
    }

    /// Goes on until it is dropped.
    pub async fn live(mut self) {
        loop {
            let pause_ms = self.rng.within(PAUSE_MIN_MS..=PAUSE_MAX_MS);
            tokio::time::sleep(Duration::from_millis(pause_ms)).await;
            let running = self.cluster.borrow().running();
            let Some((at, _)) = self.rng.pick(&running) else { continue };
            let at = *at;
            let mine = self.rng.pick(&self.mine).cloned();
            // Any request may fail; the trace says which.
            let _ = match (self.rng.within(0..=99), mine) {
                (48..=59, Some((cid, _))) => self.convert(&cid).await,
                (60..=69, Some((cid, number))) => self.end(&cid, number).await,
                // A leecher's operator has no private pins, and its claim would make a public one.
                (70..=88, Some((cid, _))) if cid.is_private() => {
                    read_without_token(&self.cluster, &self.ledger, at, &cid).await
                }
                (86..=88, Some((cid, number))) => self.make_private(at, &cid, number).await,
                (70..=74, Some((cid, _))) => self.claim(at, &cid).await,
                (75..=76, Some((cid, _))) => self.withdraw(at, &cid).await,
                (77..=85, Some((cid, _))) => self.look(at, &cid).await,
                (89.., Some((cid, _))) => read(&self.cluster, &self.ledger, at, &cid).await,
                (draw, _) => {
                    let again = if draw < 25 { self.ended.pop() } else { None };
                    if again.is_some() {
                        self.collect_meanwhile();
                    }
                    self.add(at, again).await
                }
            };
        }
    }

    /// Adds the next tree, or one again.
    async fn add(&mut self, at: HostId, again: Option<u64>) -> Result<(), String> {
        let number = again.unwrap_or_else(|| {
            let number = self.next;
            self.next += self.stride;
            number
        });
        let max = self.rng.within(1..=3) as u16;
        let expires = self.rng.chance(100);
        let life_ms = self.rng.within(LIFE_MIN_MS..=LIFE_MAX_MS);
        let options = AddOptions {
            name: name_of(number),
            metadata: [(DEPTH_KEY.into(), (number % 3).to_string())]
                .into_iter()
                .chain(self.layout(200))
                .collect(),
            replicas_min: Some(self.rng.within(1..=u64::from(max)) as u16),
            replicas_max: Some(max),
            expires_in_ms: expires.then_some(life_ms),
            ack: if self.rng.chance(300) { Ack::Local } else { Ack::Replicated },
            private: privacy_of(number),
            ..AddOptions::default()
        };
        let content = Content::of(self.seed, number);
        match add(&self.cluster, &self.ledger, at, content, options).await {
            Added::Acknowledged(cid) => {
                if !expires {
                    self.mine.push((cid, number));
                }
                Ok(())
            }
            Added::Unknown(reason) => Err(reason),
        }
    }

    /// The metadata that asks for a layout, so many times in a thousand.
    fn layout(&mut self, per_mille: u32) -> Option<(String, String)> {
        let code = self
            .rng
            .pick(&["spread", "2+1", "2+1", "2+2"])
            .filter(|_| self.rng.chance(per_mille))?;
        Some((LAYOUT_KEY.to_owned(), (*code).to_owned()))
    }

    async fn convert(&mut self, cid: &Cid) -> Result<(), String> {
        let masters = self.cluster.borrow().running_masters();
        let at = *self.rng.pick(&masters).ok_or("no master runs")?;
        let (code, replicas) = (self.layout(750).map(|it| it.1), self.rng.within(1..=3) as u16);
        convert(&self.cluster, at, cid, code.as_deref(), replicas).await
    }

    /// Has every node collect around the next moments, slowly, whatever is pinned in them.
    fn collect_meanwhile(&mut self) {
        for (at, _) in self.cluster.borrow().running() {
            let executor = self.cluster.borrow().world.host(at).executor.clone();
            let after_ms = self.rng.within(0..=COLLECT_MAX_MS);
            let longest_ms = self.rng.within(1..=COLLECT_MAX_MS);
            let cluster = self.cluster.clone();
            tokio::task::spawn_local(async move {
                tokio::time::sleep(Duration::from_millis(after_ms)).await;
                executor.set_longest_ms(WorkLane::Bulk, longest_ms);
                // It may find another collection under way, or nobody there.
                let _ = ask(&cluster, at, "collect", |node| async move {
                    api::run::<StoreGc>(&*node, Nothing {}).await
                })
                .await;
                executor.set_longest_ms(WorkLane::Bulk, 1);
            });
        }
    }

    /// Ends a pin whoever claims it, for which it takes a master.
    async fn end(&mut self, cid: &Cid, number: u64) -> Result<(), String> {
        let masters = self.cluster.borrow().running_masters();
        let at = *self.rng.pick(&masters).ok_or("no master runs")?;
        self.ledger.borrow_mut().begin(cid);
        self.mine.retain(|(mine, _)| mine != cid);
        let request = PinRmRequest { all: true, ..PinRmRequest::of(cid.public()) };
        let what = format!("end {cid}");
        let asked = ask(&self.cluster, at, &what, |node| async move {
            api::run::<PinRm>(&*node, request).await
        });
        let removed = asked.await?;
        self.ledger.borrow_mut().end(cid, removed.index);
        self.ended.push(number);
        Ok(())
    }

    /// Has a node cache a public tree, and replaces its claim by a private one. Other claims may keep it public.
    async fn make_private(&mut self, reader: HostId, cid: &Cid, number: u64) -> Result<(), String> {
        read(&self.cluster, &self.ledger, reader, cid).await?;
        let masters = self.cluster.borrow().running_masters();
        let at = *self.rng.pick(&masters).ok_or("no master runs")?;
        let private = cid.for_audience(Some(Audience::CLUSTER));
        self.mine.retain(|(mine, _)| mine != cid);
        self.ledger.borrow_mut().begin(cid);
        self.ledger.borrow_mut().ask(&private, Content::of(self.seed, number), Ends::Never);
        let request = PinAddRequest {
            name: name_of(number),
            private: Some(true),
            replicas_min: Some(1),
            replicas_max: Some(2),
            ..PinAddRequest::of(cid.clone())
        };
        let what = format!("make {cid} private");
        let asked = ask(&self.cluster, at, &what, |node| async move {
            api::run::<PinAdd>(&*node, request).await
        });
        let pin = asked.await?;
        self.ledger.borrow_mut().acknowledge(&private, pin.revision);
        Ok(())
    }

    /// Claims what is pinned already, for some time or for ever, or changes such a claim.
    async fn claim(&mut self, at: HostId, cid: &Cid) -> Result<(), String> {
        let max = self.rng.within(1..=3) as u16;
        let life_ms = self.rng.within(LIFE_MIN_MS..=LIFE_MAX_MS);
        let constraint = self.place();
        let (source, name) = match self.rng.within(0..=3) {
            name @ 0..=1 => (Source::Kubo, format!("kubo:{name}")),
            _ => (Source::Native, BESIDE.to_owned()),
        };
        let made = Predecessor {
            cid: cid.clone(),
            source,
            name: name.clone(),
            expected: None,
            has_successor: false,
        };
        let replaces = self.last_claim.replace(Box::new(made)).filter(|_| self.rng.chance(500));
        let request = PinAddRequest {
            constraint,
            metadata: self.layout(200).into_iter().collect(),
            name,
            source,
            replaces,
            expires_in_ms: self.rng.chance(500).then_some(life_ms),
            replicas_min: Some(self.rng.within(1..=u64::from(max)) as u16),
            replicas_max: Some(max),
            ..PinAddRequest::of(cid.clone())
        };
        let what = format!("claim {cid}");
        let asked = ask(&self.cluster, at, &what, |node| async move {
            api::run::<PinAdd>(&*node, request).await
        });
        let answer = asked.await;
        if answer.is_err() {
            // It may take effect at any time, even after this user has ended the pin.
            self.ledger.borrow_mut().begin(cid);
            self.mine.retain(|(mine, _)| mine != cid);
        }
        answer.map(drop)
    }

    /// Where a claim wants its copies: mostly anywhere, now and then in a zone or on a member.
    fn place(&mut self) -> Constraint {
        let (zones, members) = {
            let cluster = self.cluster.borrow();
            (cluster.zones, cluster.members().count() as u64)
        };
        let mut constraint = Constraint::default();
        match self.rng.within(0..=9) {
            0 => drop(constraint.zones.insert(self.rng.within(0..=zones as u64 - 1).to_string())),
            1 => drop(constraint.nodes.insert(NodeId(self.rng.within(1..=members)))),
            _ => {}
        }
        constraint
    }

    /// Ends a claim beside the one of who added it, which has to outlive that.
    async fn withdraw(&mut self, at: HostId, cid: &Cid) -> Result<(), String> {
        let request = match self.rng.chance(500) {
            true => PinRmRequest { source: Some(Source::Kubo), ..PinRmRequest::of(cid.clone()) },
            false => PinRmRequest { name: Some(BESIDE.into()), ..PinRmRequest::of(cid.clone()) },
        };
        let what = format!("withdraw from {cid}");
        let asked = ask(&self.cluster, at, &what, |node| async move {
            api::run::<PinRm>(&*node, request).await
        });
        match asked.await {
            // There was none, or not one of this node's users.
            Err(reason) if reason.starts_with(Code::NotPermitted.name()) => Ok(()),
            answer => answer.map(drop),
        }
    }

    /// Looks a pin up. The answer is linearizable: it shows everything acknowledged before it was asked.
    async fn look(&mut self, at: HostId, cid: &Cid) -> Result<(), String> {
        let known = self.ledger.borrow().items().get(cid).map(|item| item.known);
        let request = CidRequest { cid: cid.clone() };
        let what = format!("look at {cid}");
        let asked = ask(&self.cluster, at, &what, |node| async move {
            api::run::<PinStatus>(&*node, request).await
        });
        let answer = asked.await;
        let is_missing =
            answer.as_ref().is_err_and(|reason| reason.starts_with(Code::NotFound.name()));
        if is_missing && matches!(known, Some(Known::Present { .. })) {
            let detail = format!("{cid} was acknowledged, and {at} answers that it is not pinned");
            self.ledger.borrow_mut().accuse("READ-2", detail);
        }
        answer.map(drop)
    }
}
