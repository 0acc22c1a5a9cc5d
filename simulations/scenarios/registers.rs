//! Users that read and overwrite a few shared pins or files through any node, for the linearizability checker.
//!
//! LIN-1: reads and writes of a claim's metadata are linearizable.
//! LIN-2: reads and overwrites of a mutable file are linearizable, and a write that is reported as not applied is never read.

mod files;
mod pins;

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use futures_util::future::{LocalBoxFuture, join};
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use ipfs_kit_core::member::Role;

use super::client;
use crate::cluster::{Cluster, Machine};
use crate::ledger::Ledger;
use crate::linearizability::{Conflict, History, Key};
use crate::rng::Rng;
use crate::stage::Stage;
use crate::world::HostId;

/// Registers of each target. With few, operations meet on the same one.
const KEYS: Key = 2;
/// How often a user may start requests. A deposed leader steps down within about a second.
const TICK_MS: u64 = 50;
/// Unfinished tasks at which a user starts no more, except to probe a deposed leader.
const IN_FLIGHT_MAX: usize = 16;

/// What serves as a register.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Target {
    /// The metadata of the cluster's claim on a root.
    Pins,
    /// The content of a file in the cluster's namespace.
    Files,
}

/// The load of one user.
struct Load {
    /// At each multiple of this, a user writes with a probability of one half. Users share these times, so writes collide.
    write_every_ms: u64,
    /// The longest delay of the read that is meant to overlap a write.
    overlap_ms: u64,
    /// The probability of an independent read in each tick.
    read_per_mille: u32,
}

impl Target {
    fn load(self) -> Load {
        match self {
            Self::Pins => Load { write_every_ms: 2_000, overlap_ms: 20, read_per_mille: 50 },
            Self::Files => Load { write_every_ms: 8_000, overlap_ms: 200, read_per_mille: 25 },
        }
    }
}

/// One or a few related requests.
type Task = LocalBoxFuture<'static, ()>;

/// One user. All users of a target share its registers and their history.
pub struct RegisterUser {
    registers: Registers,
    rng: Rng,
    number: u64,
    /// The newest Raft term in which a deposed leader was probed.
    probed_term: u64,
}

impl RegisterUser {
    /// `number` must be unique among a run's users of `target`.
    #[must_use]
    pub fn new(stage: &Stage, target: Target, number: u64) -> Self {
        if target == Target::Pins {
            stage.ledger.borrow_mut().expect_crowd((0..KEYS).map(pins::root));
        }
        let (cluster, ledger) = (stage.cluster.clone(), stage.ledger.clone());
        let rng = Rng::new(stage.seed, &format!("registers {target:?} {number}"));
        Self { registers: Registers { cluster, ledger, target }, rng, number, probed_term: 0 }
    }

    /// Works until it is dropped, which leaves the outcome of its unfinished writes unknown.
    pub async fn live(mut self) {
        let mut tasks = FuturesUnordered::<Task>::new();
        let mut ticks = tokio::time::interval(Duration::from_millis(TICK_MS));
        let mut elapsed_ms = 0;
        loop {
            tokio::select! {
                biased;
                Some(()) = tasks.next() => continue,
                _ = ticks.tick() => {}
            }
            tasks.extend(self.probe_deposed_leader());
            if tasks.len() < IN_FLIGHT_MAX {
                tasks.extend(self.next_task(elapsed_ms));
            }
            elapsed_ms += TICK_MS;
        }
    }

    fn next_task(&mut self, elapsed_ms: u64) -> Option<Task> {
        let load = self.registers.target.load();
        let may_write = elapsed_ms.is_multiple_of(load.write_every_ms);
        if !self.registers.exist() {
            return if may_write { self.create_directory() } else { None };
        }
        if may_write && self.rng.chance(500) {
            return self.write_with_reads(load.overlap_ms);
        }
        if !self.rng.chance(load.read_per_mille) {
            return None;
        }
        let (registers, key, reader) = (self.registers.clone(), self.any_key(), self.any_reader()?);
        Some(async move { registers.read(key, reader).await }.boxed_local())
    }

    /// A write, one read during it and one right after it, which is when a lagging master would show.
    fn write_with_reads(&mut self, overlap_ms: u64) -> Option<Task> {
        let (registers, key, writer) = (self.registers.clone(), self.any_key(), self.any_writer()?);
        let (during, after) = (self.any_reader()?, self.any_reader()?);
        let delay = Duration::from_millis(self.rng.within(0..=overlap_ms));
        let task = async move {
            let overlapping = async {
                tokio::time::sleep(delay).await;
                registers.read(key, during).await;
            };
            join(registers.write_then_read(key, writer, after), overlapping).await;
        };
        Some(task.boxed_local())
    }

    /// While two masters consider themselves the leader, writes through the new one and then reads through the old one.
    /// Random requests would rarely do both in that short time.
    fn probe_deposed_leader(&mut self) -> Option<Task> {
        let leaders = leaders(&self.registers.cluster.borrow());
        let [.., (_, deposed), (term, leader)] = leaders[..] else { return None };
        if term <= self.probed_term {
            return None;
        }
        self.probed_term = term;
        let (registers, key) = (self.registers.clone(), self.any_key());
        let reader = Reader { host: deposed, lists_claims: false };
        Some(async move { registers.write_then_read(key, leader, reader).await }.boxed_local())
    }

    fn create_directory(&mut self) -> Option<Task> {
        let (registers, host) = (self.registers.clone(), self.any_writer()?);
        let path = format!("/registers-{}-{}", self.number, registers.now_ms());
        Some(async move { registers.create_directory(host, path).await }.boxed_local())
    }

    fn any_key(&mut self) -> Key {
        self.rng.within(0..=u64::from(KEYS - 1)) as Key
    }

    /// A leecher has its own claims and files.
    fn any_writer(&mut self) -> Option<HostId> {
        self.any_running(|machine| machine.role != Role::Leecher)
    }

    fn any_reader(&mut self) -> Option<Reader> {
        let lists_claims = self.rng.chance(500);
        // Only `pin.status` shows a leecher what the cluster has.
        let host = if self.registers.target == Target::Pins && !lists_claims {
            self.any_running(|_| true)
        } else {
            self.any_writer()
        };
        Some(Reader { host: host?, lists_claims })
    }

    fn any_running(&mut self, is_eligible: fn(&Machine) -> bool) -> Option<HostId> {
        let cluster = self.registers.cluster.borrow();
        let running = cluster.running().into_iter().map(|(host, _)| host);
        let hosts: Vec<_> = running.filter(|host| is_eligible(cluster.machine(*host))).collect();
        self.rng.pick(&hosts).copied()
    }
}

/// The masters that consider themselves the leader, ordered by their terms.
fn leaders(cluster: &Cluster) -> Vec<(u64, HostId)> {
    let masters = cluster.machines().iter().filter(|machine| machine.role == Role::Master);
    let leading = masters.filter_map(|machine| {
        let raft = machine.handle()?.raft()?;
        raft.leading.then_some((raft.term, machine.host))
    });
    let mut leaders: Vec<_> = leading.collect();
    leaders.sort_unstable();
    leaders
}

/// Where and how a read is sent.
#[derive(Clone, Copy)]
struct Reader {
    host: HostId,
    /// Whether a pin is read with `claim.ls` instead of `pin.status`.
    lists_claims: bool,
}

/// Sends the requests for one target, and records them in its history.
#[derive(Clone)]
struct Registers {
    cluster: Rc<RefCell<Cluster>>,
    ledger: Rc<RefCell<Ledger>>,
    target: Target,
}

impl Registers {
    fn now_ms(&self) -> u64 {
        self.cluster.borrow().world.trace.now_ms()
    }

    /// Files need their directory first.
    fn exist(&self) -> bool {
        self.target == Target::Pins || self.ledger.borrow().register_directory.is_some()
    }

    /// The CID or path of a register; `None` unless the registers [exist](Self::exist).
    fn name(&self, key: Key) -> Option<String> {
        let ledger = self.ledger.borrow();
        match self.target {
            Target::Pins => Some(pins::root(key).to_string()),
            Target::Files => ledger.register_directory.as_ref().map(|path| format!("{path}/{key}")),
        }
    }

    /// Calls `event` with the history and the current time.
    fn record<T>(&self, event: impl FnOnce(&mut History, u64) -> T) -> T {
        let mut ledger = self.ledger.borrow_mut();
        let history = match self.target {
            Target::Pins => &mut ledger.pin_history,
            Target::Files => &mut ledger.file_history,
        };
        event(history, self.now_ms())
    }

    fn report(&self, name: &str, checked: Result<(), Conflict>) {
        let id = match self.target {
            Target::Pins => "LIN-1",
            Target::Files => "LIN-2",
        };
        if let Err(conflict) = checked {
            self.ledger.borrow_mut().accuse(id, format!("{name} is not linearizable: {conflict}"));
        }
    }

    async fn create_directory(&self, host: HostId, path: String) {
        let (what, requested) = (format!("create {path}"), path.clone());
        let asked = client::ask(&self.cluster, host, &what, |node| async move {
            files::create_directory(&*node, requested).await
        });
        if asked.await.is_ok() {
            // Another user's directory may already be in use.
            self.ledger.borrow_mut().register_directory.get_or_insert(path);
        }
    }

    async fn write_then_read(&self, key: Key, host: HostId, reader: Reader) {
        let Some(name) = self.name(key) else { return };
        let write = self.record(|history, now_ms| history.invoke_write(key, host, now_ms));
        let (target, path, value) = (self.target, name.clone(), write.value());
        let what = format!("write {value:?} to {name}");
        let asked = client::ask(&self.cluster, host, &what, |node| async move {
            match target {
                Target::Pins => pins::write(&*node, key, value).await,
                Target::Files => files::write(&*node, path, value).await,
            }
        });
        match asked.await {
            Ok(()) => {
                self.record(|history, now_ms| history.acknowledge_write(write, now_ms));
                self.read(key, reader).await;
            }
            Err(reason) if target == Target::Files && files::is_definite_failure(&reason) => {
                let checked = self.record(|history, now_ms| history.fail_write(write, now_ms));
                self.report(&name, checked);
            }
            // The outcome is unknown.
            Err(_) => {}
        }
    }

    async fn read(&self, key: Key, reader: Reader) {
        let Some(name) = self.name(key) else { return };
        let read = self.record(|history, now_ms| history.invoke_read(key, reader.host, now_ms));
        let (target, path, what) = (self.target, name.clone(), format!("read {name}"));
        let asked = client::ask(&self.cluster, reader.host, &what, |node| async move {
            match target {
                Target::Pins if reader.lists_claims => {
                    pins::read_claim(&*node, key).await.map(Some)
                }
                Target::Pins => pins::read_status(&*node, key).await,
                Target::Files => files::read(&*node, path).await.map(Some),
            }
        });
        if let Ok(value) = asked.await {
            let checked = self.record(|history, now_ms| history.finish_read(read, value, now_ms));
            self.report(&name, checked);
        }
    }
}
