//! The simulated machines: each has a network port, a disk, a wall clock and an executor.

pub mod clock;
pub mod dht;
pub mod disk;
pub mod entropy;
pub mod executor;
pub mod jobs;
pub mod machine;
pub mod net;
pub mod releases;
pub mod remote;
pub mod webhook;

use std::fmt;
use std::sync::Arc;

use ipfs_kit_actors::ports::{Clock, Executor, Machine, Network, Peers, WorkLane};
use ipfs_kit_actors::shared::Shared;
use ipfs_kit_core::id::PeerKey;
use ipfs_kit_store::disk::Disk;
use tokio::task::AbortHandle;

use self::clock::SimClock;
use self::disk::HostDisk;
use self::executor::SimExecutor;
use self::jobs::{JobRecord, SimJobs};
use self::machine::SimMachine;
use self::net::{Conditions, Outage, SimNetwork, SimPort};
use self::releases::Releases;
use self::remote::SimRemote;
use crate::rng::Rng;
use crate::trace::Trace;

/// A machine, by its number in the world. It is not a member's number: that one is committed at join.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct HostId(pub usize);

impl fmt::Display for HostId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "h{}", self.0)
    }
}

/// One machine. It outlives the processes that run on it.
#[derive(Debug)]
pub struct Host {
    /// Its number.
    pub id: HostId,
    /// Its name for people.
    pub name: String,
    /// The identity of its node.
    pub key: PeerKey,
    /// Where it listens.
    pub addr: String,
    /// Its side of the network.
    pub port: SimPort,
    /// Its disk.
    pub disk: HostDisk,
    /// Its wall clock.
    pub clock: SimClock,
    /// Its blocking work.
    pub executor: SimExecutor,
    /// What it is made of.
    pub machine: SimMachine,
    /// Its child processes.
    pub jobs: SimJobs,
}

impl Host {
    /// The network as its node sees it.
    #[must_use]
    pub fn peers(&self) -> Arc<dyn Peers> {
        Arc::new(self.port.clone())
    }

    /// What starts its network.
    #[must_use]
    pub fn network(&self) -> Arc<dyn Network> {
        Arc::new(self.port.clone())
    }

    /// Its wall clock.
    #[must_use]
    pub fn clock(&self) -> Arc<dyn Clock> {
        Arc::new(self.clock.clone())
    }

    /// What runs its blocking work.
    #[must_use]
    pub fn executor(&self) -> Arc<dyn Executor> {
        Arc::new(self.executor.clone())
    }

    /// What it is made of.
    #[must_use]
    pub fn machine(&self) -> Arc<dyn Machine> {
        Arc::new(self.machine.clone())
    }

    /// Its disk.
    #[must_use]
    pub fn disk(&self) -> Arc<dyn Disk> {
        self.disk.port()
    }
}

/// All machines of a run and what lies between them.
#[derive(Debug)]
pub struct World {
    /// The run's seed.
    pub seed: u64,
    /// What happens.
    pub trace: Trace,
    /// The network.
    pub net: SimNetwork,
    /// The S3 bucket.
    pub remote: SimRemote,
    /// What jobs did, on any machine.
    pub jobs: Shared<JobRecord>,
    /// What conversions gave up, on any master.
    pub releases: Shared<Releases>,
    /// The network without faults; [`World::calm`] applies it.
    pub normal: Conditions,
    /// Likewise the longest time that a disk operation takes, in milliseconds.
    pub disk_latency_ms: u64,
    hosts: Vec<Host>,
    delivery: AbortHandle,
}

impl Drop for World {
    fn drop(&mut self) {
        self.delivery.abort();
    }
}

impl World {
    /// Machines with these names, under healthy conditions. Needs a `LocalSet` on a runtime with paused time.
    #[must_use]
    pub fn new(seed: u64, names: &[&str], trace: Trace) -> Self {
        let net = SimNetwork::new(seed, trace.clone());
        let delivery = tokio::task::spawn_local(net.clone().deliver()).abort_handle();
        let mut rng = Rng::new(seed, "identities");
        let jobs = Shared::default();
        let hosts = names.iter().enumerate().map(|(number, name)| {
            let mut key = PeerKey([0; 32]);
            rng.fill(&mut key.0);
            let id = HostId(number);
            let addr = format!("10.0.{}.{}:4001", number / 250, number % 250 + 1);
            trace.event(format_args!("{id} is {name} at {addr}"));
            Host {
                id,
                name: (*name).to_owned(),
                key,
                port: net.attach(key, addr.clone()),
                addr,
                jobs: SimJobs::new(trace.clone(), jobs.clone()),
                disk: HostDisk::new(seed, id, trace.clone()),
                clock: SimClock::new(trace.clone()),
                executor: SimExecutor::new(seed, id, trace.clone()),
                machine: SimMachine::draw(seed, id),
            }
        });
        let hosts = hosts.collect();
        let (normal, disk_latency_ms) = (Conditions::healthy(), 1);
        let remote = SimRemote::new(seed, trace.clone());
        let releases = Shared::default();
        Self { seed, trace, net, remote, jobs, releases, normal, disk_latency_ms, hosts, delivery }
    }

    /// All machines in order.
    #[must_use]
    pub fn hosts(&self) -> &[Host] {
        &self.hosts
    }

    /// One machine.
    #[must_use]
    pub fn host(&self, id: HostId) -> &Host {
        &self.hosts[id.0]
    }

    /// Takes a machine off the network, before the tasks of its node are dropped.
    pub fn unplug(&self, id: HostId, outage: Outage) {
        self.net.crash(id, outage);
    }

    /// Ends what a machine's process had under way, after the tasks of its node are dropped: jobs that did
    /// not run, and open files. A power cut also loses or tears unsynced writes.
    pub fn power_off(&self, id: HostId, outage: Outage) {
        let host = self.host(id);
        host.executor.crash();
        host.disk.crash(outage);
    }

    /// Replaces a machine's disk and key.
    pub(crate) fn wipe(&mut self, id: HostId) {
        self.trace.event(format_args!("fault {id} is wiped"));
        let host = &mut self.hosts[id.0];
        let mut key = host.key;
        Rng::new(self.seed, &key.to_string()).fill(&mut key.0);
        host.disk = HostDisk::new(self.seed, id, self.trace.clone());
        self.set_key(id, key);
    }

    /// Changes the identity of a machine that is down.
    pub fn set_key(&mut self, id: HostId, key: PeerKey) {
        self.hosts[id.0].key = key;
        self.net.set_key(id, key);
    }

    /// Ends every disturbance: healthy conditions, no partition, quick machines, right clocks, a working remote.
    pub fn calm(&self) {
        self.net.heal();
        self.remote.set_failures(Vec::new());
        self.net.set_conditions(self.normal.clone());
        for host in &self.hosts {
            self.net.set_slowness(host.id, 1);
            for lane in [WorkLane::Log, WorkLane::Files, WorkLane::Bulk, WorkLane::Idle] {
                host.executor.set_longest_ms(lane, self.disk_latency_ms);
            }
            host.clock.set_drift_ppm(0);
            host.clock.set_offset_ms(0);
            host.clock.set_jump_ms(0);
        }
    }
}
