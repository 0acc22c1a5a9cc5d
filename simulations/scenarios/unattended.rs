//! A cluster that forms as under an orchestrator: from seeds and secrets, in any order, with volumes that get wiped.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures_util::FutureExt;
use ipfs_kit_actors::cluster::seeds::Seeds;
use ipfs_kit_actors::node::bootstrap::{Applicant, BootstrapError};
use ipfs_kit_actors::node::journal;
use ipfs_kit_actors::node::membership::Admission;
use ipfs_kit_core::id::ClusterId;
use ipfs_kit_core::member::Role;
use tokio::task::JoinHandle;

use super::convergence::REST_MS;
use super::{client, story};
use crate::checkers::at_rest;
use crate::cluster::process::Process;
use crate::rng::Rng;
use crate::stage::{Broken, LATE, Stage};
use crate::world::HostId;
use crate::world::entropy::SimEntropy;
use crate::world::net::Outage;

/// Content numbers that no other user has.
const FIRST_CONTENT: u64 = 670_000;

type Applying = (Process, JoinHandle<Result<Admission, BootstrapError>>);

/// Runs `up --init` on machines, and checks that they all end up in one cluster.
#[derive(Debug)]
pub struct Orchestrator {
    hosts: Vec<HostId>,
    masters: Vec<HostId>,
    applying: BTreeMap<HostId, Applying>,
    cluster: Option<ClusterId>,
    /// The machines whose nodes have given up.
    pub failed: BTreeMap<HostId, BootstrapError>,
}

impl Orchestrator {
    /// Makes the masters the seeds. Nothing is started.
    #[must_use]
    pub fn new(stage: &Stage) -> Self {
        let mut cluster = stage.cluster.borrow_mut();
        let masters = Vec::from_iter(
            cluster.members().filter(|it| it.role == Role::Master).map(|it| it.host),
        );
        cluster.seeds = masters.iter().map(|it| cluster.world.host(*it).addr.clone()).collect();
        let hosts = cluster.members().map(|it| it.host).collect();
        Self { hosts, masters, applying: BTreeMap::new(), cluster: None, failed: BTreeMap::new() }
    }

    /// Starts a machine unless it is up.
    pub fn start(&mut self, stage: &Stage, host: HostId) {
        let mut cluster = stage.cluster.borrow_mut();
        if self.applying.contains_key(&host) {
            return;
        }
        if cluster.machine(host).node().is_some() && cluster.machine(host).is_wanted() {
            return cluster.start(host);
        }
        let (place, process) = (cluster.world.host(host), Process::start());
        let applicant = Applicant {
            spec: cluster.spec(host),
            seeds: Seeds {
                addrs: cluster.seeds.clone(),
                key: place.key,
                peers: place.peers(),
                secrets: cluster.secrets(host),
            },
            masters: self.masters.len(),
            timing: cluster.profile.timing,
            network: place.network(),
            disk: place.disk(),
            clock: place.clock(),
            entropy: Arc::new(SimEntropy::new(stage.seed, host, u64::MAX - stage.now_ms())),
        };
        self.applying.extend(process.spawn(applicant.run()).map(|task| (host, (process, task))));
    }

    fn crash(&mut self, stage: &Stage, host: HostId) {
        self.applying.remove(&host);
        stage.cluster.borrow_mut().crash(host, Outage::Power);
    }

    /// Stops a machine and gives it an empty volume.
    pub fn wipe(&mut self, stage: &mut Stage, host: HostId) {
        self.crash(stage, host);
        stage.wipe(host);
        let cluster = stage.cluster.clone();
        // Nobody else had the genesis, and nothing was committed, so there has been no cluster.
        if stage.checkers().newest() <= 1
            && cluster.borrow().machines().iter().all(|it| it.node().is_none())
        {
            self.cluster = None;
            stage.reset_checkers();
        }
    }

    /// Lets time pass, and starts the nodes that have been admitted.
    pub async fn pass(&mut self, stage: &mut Stage, ms: u64) -> Result<(), Broken> {
        let until_ms = stage.now_ms() + ms;
        while stage.now_ms() < until_ms {
            stage.step().await?;
            for (host, (_, task)) in self.applying.extract_if(.., |_, it| it.1.is_finished()) {
                let ended = task.now_or_never().and_then(Result::ok);
                if let Err(error) = ended.ok_or_else(|| {
                    Broken::new("ACTOR-1", format!("{host} panicked while joining"))
                })? {
                    self.failed.insert(host, error);
                    continue;
                }
                let mut cluster = stage.cluster.borrow_mut();
                let saved =
                    journal::load_membership(&*cluster.world.host(host).disk()).ok().flatten();
                let saved = saved.ok_or_else(|| {
                    Broken::new("BOOT-2", format!("{host} has not saved its membership"))
                })?;
                if *self.cluster.get_or_insert(saved.cluster) != saved.cluster {
                    return Err(Broken::new("BOOT-1", format!("{host} is in a second cluster")));
                }
                cluster.admit(host, saved);
                cluster.start(host);
            }
        }
        Ok(())
    }

    /// Heals the network, and keeps every machine started until all are members and at rest.
    pub async fn settle(&mut self, stage: &mut Stage) -> Result<(), Broken> {
        stage.cluster.borrow().world.net.heal();
        let until_ms = stage.now_ms() + REST_MS;
        loop {
            self.hosts.clone().into_iter().for_each(|host| self.start(stage, host));
            self.pass(stage, 200).await?;
            if let Some((host, error)) = self.failed.pop_first() {
                return Err(Broken::new("BOOT-2", format!("{host} gave up: {error}")));
            }
            match at_rest(&stage.cluster.borrow()) {
                Ok(_) if self.applying.is_empty() => return Ok(()),
                rest if stage.now_ms() > until_ms => {
                    return Err(Broken::new(LATE, format!("the cluster has not formed: {rest:?}")));
                }
                _ => {}
            }
        }
    }

    /// Starts, crashes and partitions machines at random, and wipes one at some point.
    async fn disturb(&mut self, stage: &mut Stage, rng: &mut Rng) -> Result<(), Broken> {
        let steps = rng.within(5..=40);
        let wipe_at = rng.within(0..=steps - 1);
        for step in 0..steps {
            let [host, other] = [(); 2].map(|()| {
                let from = if rng.chance(500) { &self.masters } else { &self.hosts };
                rng.pick(from).copied().unwrap_or(HostId(0))
            });
            match rng.within(0..=9) {
                _ if step == wipe_at
                    && (self.masters.len() > 2 || !self.masters.contains(&host)) =>
                {
                    self.wipe(stage, host)
                }
                0 => self.crash(stage, host),
                1 if host != other => stage.cluster.borrow().world.net.block(host, other),
                1..=3 => stage.cluster.borrow().world.net.heal(),
                _ => [host, other].into_iter().for_each(|it| self.start(stage, it)),
            }
            self.pass(stage, rng.within(20..=3_000)).await?;
        }
        self.settle(stage).await
    }
}

/// Forms the cluster under faults, adds content, and has it survive the same faults.
pub async fn gather(stage: &mut Stage) -> Result<Orchestrator, Broken> {
    let (mut orchestrator, mut rng) =
        (Orchestrator::new(stage), Rng::new(stage.seed, "orchestrator"));
    orchestrator.disturb(stage, &mut rng).await?;
    let root = story::add(stage, HostId(0), FIRST_CONTENT).await?;
    orchestrator.disturb(stage, &mut rng).await?;
    let reader = stage.cluster.borrow().reader();
    client::read_back(stage, reader, &root).await?;
    Ok(orchestrator)
}
