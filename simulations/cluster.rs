//! A cluster of real nodes on the simulated machines: founded, joined by tokens, crashed, started again.

mod joining;
pub mod machine;
pub mod node;
pub mod process;
mod profile;
mod requests;

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ipfs_kit_actors::cluster::monitoring::Expelled;
use ipfs_kit_actors::content::outside::Outside;
use ipfs_kit_actors::content::tiers::Bounds;
use ipfs_kit_actors::naming::Naming;
use ipfs_kit_actors::node as actors_node;
use ipfs_kit_actors::node::journal;
use ipfs_kit_actors::node::membership;
use ipfs_kit_actors::node::settings::{Membership, NodeSettings};
use ipfs_kit_actors::ports::{Clock, Webhook};
use ipfs_kit_core::cluster::bootstrap::Genesis;
use ipfs_kit_core::cluster::secret::{SecretSet, Secrets};
use ipfs_kit_core::command::Refusal;
use ipfs_kit_core::id::{ClusterId, Incarnation, NodeId};
use ipfs_kit_core::member::{HoldPolicy, MemberSpec, Role};
use ipfs_kit_core::pin::network::Announce;

pub use self::joining::{JoinSite, join};
pub use self::machine::{Machine, Part};
use self::node::{Handle, Phase, Run};
pub use self::profile::{Profile, Sabotage};
pub use self::requests::Requests;
use crate::rng::{self, Rng};
use crate::trace::Trace;
use crate::world::dht::SimDht;
use crate::world::disk::missing_segments;
use crate::world::entropy::SimEntropy;
use crate::world::net::Outage;
use crate::world::webhook::SimWebhook;
use crate::world::{HostId, World};

/// How long an operator's tool waits before it starts a node that ended by itself, in milliseconds.
const RESTART_AFTER_MS: u64 = 2_000;
/// Zones, unless a run has others.
const ZONES: usize = 3;

/// All of them.
#[derive(Debug)]
pub struct Cluster {
    /// The machines underneath.
    pub world: World,
    /// What nodes are told when they start.
    pub profile: Profile,
    /// Among so many zones the machines take turns.
    pub zones: usize,
    /// `cluster.seeds` of nodes that start from now on.
    pub seeds: Vec<String>,
    /// Where nodes send alerts, from their next start on.
    pub webhooks: Vec<SimWebhook>,
    /// With one, nodes that start from now on have IPNS keys, and announce their pins.
    pub dht: Option<SimDht>,
    /// Each node's storage limit, from its next start on.
    pub storage_bytes_max: u64,
    /// The shortest cooldown between automatic changes of role that anybody has set, in milliseconds.
    pub cooldown_min_ms: u64,
    /// The requests of users and operators so far.
    pub requests: Cell<Requests>,
    machines: Vec<Machine>,
    /// Members that were asked to leave, or to be taken out.
    leaving: BTreeSet<NodeId>,
    /// Up to which index the machines' roles are known.
    followed: u64,
    /// Nodes that ended by themselves, with the reason, in order.
    ended: Vec<(HostId, String)>,
}

impl Cluster {
    /// Machines with these names and roles; nothing runs yet.
    #[must_use]
    pub fn new(seed: u64, members: &[(&str, Role)], profile: Profile, trace: Trace) -> Self {
        let names: Vec<&str> = members.iter().map(|(name, _)| *name).collect();
        let world = World::new(seed, &names, trace);
        let machines = members.iter().enumerate();
        let machines = machines.map(|(number, (_, role))| Machine::new(HostId(number), *role));
        let machines = machines.collect();
        Self {
            world,
            profile,
            zones: ZONES,
            seeds: Vec::new(),
            webhooks: Vec::new(),
            dht: None,
            storage_bytes_max: 1 << 30,
            cooldown_min_ms: Profile::COOLDOWN_MS,
            requests: Cell::default(),
            machines,
            leaving: BTreeSet::new(),
            followed: 0,
            ended: Vec::new(),
        }
    }

    /// All machines in order.
    #[must_use]
    pub fn machines(&self) -> &[Machine] {
        &self.machines
    }

    /// One machine.
    #[must_use]
    pub fn machine(&self, host: HostId) -> &Machine {
        &self.machines[host.0]
    }

    /// Nodes that run now, in order.
    #[must_use]
    pub fn running(&self) -> Vec<(HostId, Handle)> {
        let running = self.machines.iter();
        running.filter_map(|machine| Some((machine.host, machine.handle()?))).collect()
    }

    /// One machine, to change what is expected of it.
    pub fn machine_mut(&mut self, host: HostId) -> &mut Machine {
        &mut self.machines[host.0]
    }

    /// Machines whose nodes belong to the cluster, or are about to join, in order.
    pub fn members(&self) -> impl Iterator<Item = &Machine> {
        self.machines.iter().filter(|machine| machine.part == Part::Member)
    }

    /// Whoever reads what others have added: a leecher if there is one, else the last member that holds.
    #[must_use]
    pub fn reader(&self) -> HostId {
        let leecher = self.members().find(|machine| machine.role == Role::Leecher);
        leecher.or_else(|| self.members().last()).map_or(HostId(0), |machine| machine.host)
    }

    /// Machines on which a master runs now.
    #[must_use]
    pub fn running_masters(&self) -> Vec<HostId> {
        let masters = self.machines.iter().filter(|it| it.role == Role::Master && it.is_running());
        masters.map(|machine| machine.host).collect()
    }

    /// The node that leads, by its own word; of several, the one with the highest term.
    #[must_use]
    pub fn leader(&self) -> Option<(HostId, Handle)> {
        let leading = self.machines.iter().filter_map(|machine| {
            let handle = machine.handle()?;
            Some((handle.led_term()?, machine.host, handle))
        });
        leading.max_by_key(|(term, ..)| *term).map(|(_, host, handle)| (host, handle))
    }

    /// A member is asked to leave, or to be taken out.
    pub fn may_go(&mut self, node: NodeId) {
        self.leaving.insert(node);
    }

    /// Whether anybody has asked for that.
    #[must_use]
    pub fn may_be_gone(&self, node: NodeId) -> bool {
        self.leaving.contains(&node)
    }

    /// The masters that a machine's folder names.
    fn known_masters(&self, host: HostId) -> impl Iterator<Item = NodeId> {
        let known = self.recall(host).into_iter().flat_map(|membership| membership.members);
        known.filter(|member| member.spec.role == Role::Master).map(|member| member.id)
    }

    /// Whether some member would know no way into the cluster without this one.
    #[must_use]
    pub fn is_last_contact(&self, node: NodeId) -> bool {
        self.members().filter(|machine| machine.node() != Some(node)).any(|machine| {
            let is_gone =
                |known| known == node || self.may_be_gone(known) || Some(known) == machine.node();
            let mut known = self.known_masters(machine.host);
            known.any(|known| known == node) && self.known_masters(machine.host).all(is_gone)
        })
    }

    /// Whether a former member can't learn of its removal, since only masters know of it.
    fn is_stranded(&self, machine: &Machine) -> bool {
        let is_master =
            |node| self.members().any(|m| m.node() == Some(node) && m.role == Role::Master);
        machine.part == Part::Former
            && machine.node().is_some_and(|node| self.may_be_gone(node))
            && !self.known_masters(machine.host).any(is_master)
    }

    /// The machine of a member.
    #[must_use]
    pub fn host_of(&self, node: NodeId) -> Option<HostId> {
        self.machines.iter().find(|machine| machine.node() == Some(node)).map(|m| m.host)
    }

    /// Nodes that ended by themselves so far, with the reason.
    #[must_use]
    pub fn ended(&self) -> &[(HostId, String)] {
        &self.ended
    }

    /// The number of a machine's zone.
    #[must_use]
    pub fn zone(&self, host: HostId) -> usize {
        host.0 % self.zones
    }

    /// Counts a request that has ended.
    pub fn count_request(&self, has_succeeded: bool) {
        self.requests.update(|requests| requests.and_one(has_succeeded));
    }

    /// What a node says of itself.
    #[must_use]
    pub fn spec(&self, host: HostId) -> MemberSpec {
        let machine = self.world.host(host);
        MemberSpec {
            key: machine.key,
            name: machine.name.clone(),
            role: self.machine(host).role,
            addrs: vec![machine.addr.clone()],
            zone: self.zone(host).to_string(),
            weight: self.machine(host).weight,
            hold: HoldPolicy::Auto,
        }
    }

    /// Those for the role that a machine has.
    #[must_use]
    pub fn secrets(&self, host: HostId) -> Arc<Secrets> {
        let set = |letter: &str| SecretSet::parse(&letter.repeat(32)).unwrap_or_default();
        let masters = if self.machine(host).role == Role::Master { "m" } else { "" };
        Arc::new(Secrets::new(set("w"), set(masters)).unwrap_or_default())
    }

    /// Gives a machine that is down an empty volume, and so a new identity.
    pub(crate) fn wipe(&mut self, host: HostId) {
        self.world.wipe(host);
        let machine = &mut self.machines[host.0];
        self.leaving.extend(machine.membership.take().map(|it| it.node));
        machine.part = Part::Member;
    }

    /// Founds the cluster on a machine and starts its node.
    pub fn found(&mut self, host: HostId) -> Result<(), Refusal> {
        let mut id = ClusterId([0; 16]);
        Rng::new(self.world.seed, "cluster").fill(&mut id.0);
        let spec = self.spec(host);
        let incarnation = self.next_incarnation(host);
        let wall_ms = self.world.host(host).clock.wall_ms();
        let (_, membership) = membership::found(&Genesis::single(id, &spec, wall_ms), spec.key)?;
        self.remember(host, membership);
        self.launch(host, incarnation);
        Ok(())
    }

    /// Remembers what a machine's node was admitted as.
    pub fn admit(&mut self, host: HostId, membership: Membership) {
        let node = membership.node;
        self.world.trace.event(format_args!("{host} joins as {node}"));
        self.remember(host, membership);
    }

    /// Writes the membership into the machine's folder, as `init` and a first start do.
    fn remember(&mut self, host: HostId, membership: Membership) {
        if let Err(reason) = journal::save_membership(&*self.world.host(host).disk(), &membership) {
            self.world.trace.event(format_args!("{host} can't remember its place: {reason}"));
        }
        let machine = &mut self.machines[host.0];
        machine.membership = Some(membership);
        (machine.part, machine.is_expelled) = (Part::Member, false);
    }

    /// What a starting node knows: what its folder says, which the runs before kept up to date.
    fn recall(&self, host: HostId) -> Option<Membership> {
        match journal::load_membership(&*self.world.host(host).disk()) {
            Ok(Some(membership)) => Some(membership),
            Ok(None) => self.machines[host.0].membership.clone(),
            Err(reason) => {
                self.world.trace.event(format_args!("{host} can't recall its place: {reason}"));
                self.machines[host.0].membership.clone()
            }
        }
    }

    /// Learns from the leader who is a member in which role.
    fn follow_members(&mut self) {
        let Some((_, leader)) = self.leader() else { return };
        let followed = self.followed;
        let news = leader.state(|state| {
            let roles = state.members().iter().map(|(node, member)| (*node, member.spec.role));
            let index = state.index();
            (index > followed).then(|| (index, roles.collect::<BTreeMap<NodeId, Role>>()))
        });
        let Some((index, roles)) = news.flatten() else { return };
        self.followed = index;
        for machine in &mut self.machines {
            let Some(node) = machine.node() else { continue };
            match roles.get(&node) {
                Some(role) => (machine.part, machine.role) = (Part::Member, *role),
                None => machine.part = Part::Former,
            }
            self.world.remote.provision(machine.host, machine.role);
        }
    }

    /// Starts a member's node unless it is up.
    pub fn start(&mut self, host: HostId) {
        let machine = &self.machines[host.0];
        if machine.run.is_some() || machine.membership.is_none() || machine.is_wrecked {
            return;
        }
        self.world.trace.event(format_args!("{host} starts"));
        let incarnation = self.next_incarnation(host);
        self.launch(host, incarnation);
    }

    /// Ends a machine's node without a word.
    pub fn crash(&mut self, host: HostId, outage: Outage) {
        self.world.unplug(host, outage);
        let machine = &mut self.machines[host.0];
        machine.restart_at_ms = None;
        if let Some(run) = machine.run.take() {
            run.kill();
        }
        self.world.power_off(host, outage);
    }

    /// Asks a machine's node to stop in order.
    pub fn stop(&self, host: HostId) {
        if let Some(run) = &self.machines[host.0].run {
            run.stop();
        }
    }

    /// Starts again, after a moment, what ended by itself, as an operator's tool does.
    pub fn tend(&mut self) {
        self.restart_for_repaired_disks();
        self.follow_members();
        if self.profile.ignores_tokens {
            self.running().iter().for_each(|(_, handle)| handle.ignore_tokens());
        }
        if self.profile.stays_master {
            for (_, handle) in self.running() {
                handle.stay_master();
            }
        }
        let now_ms = self.world.trace.now_ms();
        for number in 0..self.machines.len() {
            let host = HostId(number);
            if self.machine(host).run.is_some() && self.is_stranded(self.machine(host)) {
                self.crash(host, Outage::Process);
            }
            let machine = &mut self.machines[number];
            if let Some(at_ms) = machine.restart_at_ms {
                if at_ms <= now_ms {
                    machine.restart_at_ms = None;
                    self.start(host);
                }
                continue;
            }
            let Some(Phase::Ended { reason }) = machine.run.as_ref().map(Run::phase) else {
                continue;
            };
            self.world.trace.event(format_args!("{host} ended by itself: {reason}"));
            let is_expelled = reason.contains(&Expelled::NotAMember.to_string());
            self.ended.push((host, reason));
            self.crash(host, Outage::Process);
            let machine = &mut self.machines[number];
            machine.is_expelled = is_expelled;
            machine.restart_at_ms = (!is_expelled).then_some(now_ms + RESTART_AFTER_MS);
        }
    }

    /// Newer than every run before, whatever the machine's wall clock says.
    /// Starts a machine that has joined no cluster.
    pub fn start_standalone(&mut self, host: HostId) {
        let incarnation = self.next_incarnation(host);
        self.launch(host, incarnation);
    }

    fn next_incarnation(&mut self, host: HostId) -> Incarnation {
        let wall_ms = self.world.host(host).clock.wall_ms();
        let machine = &mut self.machines[host.0];
        machine.newest = Incarnation(wall_ms.max(machine.newest.0 + 1));
        machine.newest
    }

    /// A node uses a disk that has failed only after a restart.
    fn restart_for_repaired_disks(&mut self) {
        for (host, handle) in self.running() {
            if let Some(reason) = handle.blocks().dir_failure()
                && !self.world.host(host).disk.has_failed_dir()
                && missing_segments(handle.blocks()).is_none()
            {
                self.ended.push((host, reason));
                self.crash(host, Outage::Process);
                self.start(host);
            }
        }
    }

    fn launch(&mut self, host: HostId, incarnation: Incarnation) {
        let (membership, secrets) = (self.recall(host), self.secrets(host));
        // What was committed is not told here: a node has to know its role by itself.
        let role = membership.as_ref().and_then(Membership::role);
        let spec = self.spec(host);
        let spec = MemberSpec { role: role.unwrap_or(spec.role), ..spec };
        let machine = &mut self.machines[host.0];
        machine.runs += 1;
        let seed = rng::derive(self.world.seed, &format!("node on {host}, run {}", machine.runs));
        let settings = NodeSettings {
            spec,
            membership,
            seed_addrs: self.seeds.clone(),
            host: String::new(),
            incarnation,
            seed,
            timing: self.profile.timing,
            raft: self.profile.raft,
            replication: self.profile.replication,
            replicas_min: 1,
            replicas_max: 2,
            cache: Bounds { memory_bytes: 1 << 20, disk_bytes: 2 << 20, prefetch_bytes: 4 << 20 },
            storage_bytes_max: self.storage_bytes_max,
            storage_dirs: self.world.host(host).disk.dirs(machine.runs),
            storage_reserve_bytes: 0,
            scrub_ms: 60_000,
            index_flush_ms: self.profile.index_flush_ms,
            index_bytes_max: 64 << 10,
            transfer_bytes_s: 0,
            repair_bytes_s: self.profile.repair_bytes_s,
            labels: Vec::new(),
            profile: "unixfs-v1-2025".to_owned(),
            hash_threads: 0,
            // So that small stores read their listings too.
            block_index_cache_bytes: Some(8192),
        };
        self.world.remote.provision(host, machine.role);
        let place = self.world.host(host);
        place.jobs.start_clock();
        let entropy = SimEntropy::new(self.world.seed, host, machine.runs);
        let webhooks = self.webhooks.iter().map(|it| Arc::new(it.clone()) as Arc<dyn Webhook>);
        let releases = self.world.releases.clone();
        let mut world = actors_node::World {
            outside: Outside::default(),
            announce: Announce::None,
            webhooks: webhooks.collect(),
            remote_clients: self.world.remote.clients(host),
            naming: Naming::default(),
            entrance: None,
            secrets,
            network: settings.membership.as_ref().map(|_| (place.network(), place.peers())),
            clock: place.clock(),
            executor: place.executor(),
            machine: place.machine(),
            jobs: Arc::new(place.jobs.clone()),
            disk: place.disk(),
            entropy: Arc::new(entropy),
            service: ipfs_kit_operations::over,
            interfaces: Vec::new(),
            on_entry: Some(Arc::new(move |state| releases.write(|it| it.note(state)))),
        };
        if let Some(dht) = &self.dht {
            dht.connect(&mut world);
        }
        machine.run = Some(Run::launch(settings, world, &self.profile));
    }

    /// Stops a machine where it is, while time goes on.
    pub fn freeze(&self, host: HostId) {
        self.machine(host).run().into_iter().for_each(Run::freeze);
        if self.profile.stops_lease_clock {
            self.world.host(host).jobs.stop_clock();
        }
    }

    /// Lets it go on.
    pub fn thaw(&self, host: HostId) {
        self.world.host(host).jobs.start_clock();
        self.machine(host).run().into_iter().for_each(Run::thaw);
    }
}
