//! The promises of the core's `invariant` module, looked at from outside while a cluster runs, and those
//! that only a whole cluster can break.
//!
//! [`Checkers::observe`] runs after every step; [`at_rest`] says what keeps a healed cluster from being at
//! rest; [`mod@last`] is the final scan, block by block.

pub mod alerts;
pub mod last;
mod layouts;
mod leases;
mod moves;
mod raft;
mod releases;
pub mod remotes;
pub mod rest;
mod roles;
mod tasks;
mod views;
mod zones;

use std::cell::Cell;
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use ipfs_kit_actors::consensus::RaftStatus;
use ipfs_kit_content::cid::Codec;
use ipfs_kit_core::cluster::delta::SetHash;
use ipfs_kit_core::id::{Cid, NodeId};
use ipfs_kit_core::invariant::{self, History, Violation};
use ipfs_kit_core::member::Liveness;
use ipfs_kit_core::pin::SharedPin;
use ipfs_kit_core::state::ClusterState;
use ipfs_kit_store::blocks::{BlockStore, Key};
use ipfs_kit_supervision::{Exit, NodeView};

pub use self::last::last;
pub use self::rest::at_rest;
use crate::cluster::Cluster;
use crate::cluster::node::Handle;
use crate::ledger::Ledger;
use crate::trace::Trace;
use crate::world::HostId;
use crate::world::disk::{HostDisk, missing_segments};

/// Virtual time between two looks at a supervision tree, in milliseconds; the machines take turns.
const TREES_EVERY_MS: u64 = 120;
/// Least virtual time between two full checks of a master's state that is not the newest, in milliseconds. Its hash is
/// compared at every step.
const STATES_EVERY_MS: u64 = 2_000;

/// What has been seen so far, to compare with.
#[derive(Debug, Default)]
pub struct Checkers {
    /// LOG-1 over all time: the hash at each index, and who showed it first.
    hashes: BTreeMap<u64, (SetHash, String)>,
    /// RAFT-1: who led each term, and who said so first.
    leaders: BTreeMap<u64, (NodeId, String)>,
    /// RAFT-2: how far each machine's Raft has come.
    rafts: BTreeMap<HostId, raft::Progress>,
    /// LOG-2 along the newest state that anybody shows.
    history: History,
    newest: u64,
    /// LOG-2 within one process: each machine's run, and the index of its state.
    readable: BTreeMap<HostId, (u64, u64)>,
    applied: BTreeMap<HostId, u64>,
    /// The index at which each master's state was last checked in full, and when the next check is due.
    checked: BTreeMap<HostId, (u64, u64)>,
    /// By machine, the index and hash that its view had last.
    viewed: Vec<Option<(u64, SetHash)>>,
    /// The machine whose tree is looked at next.
    next_tree: usize,
    liveness: BTreeMap<NodeId, Liveness>,
    pins: BTreeMap<Cid, SharedPin>,
    trees_at_ms: u64,
    stores_at_ms: u64,
    /// The machine whose store is looked at next.
    next_store: usize,
    /// The blocks of each root that was found whole once. They never change, so that nothing has to be read again.
    below: BTreeMap<Cid, Vec<Key>>,
    roles: roles::Roles,
    alerts: alerts::Unreported,
    moves: moves::Moves,
    leases: leases::Leases,
    copies: remotes::Copies,
    views: views::Views,
    zones: zones::Zones,
}

/// Virtual time between two looks at a store, in milliseconds; the machines take turns.
const STORES_EVERY_MS: u64 = 200;

/// What a child says that panicked because a fault told it to.
const INJECTED: &str = "injected panic";

/// How a child fails whose task was not done in time.
const OVERRUN: &str = "overrun";

fn violation(id: &'static str, detail: String) -> Violation {
    Violation { id, detail }
}

impl Checkers {
    /// Looks at everything once.
    pub fn observe(&mut self, cluster: &Cluster, ledger: &Ledger) -> Vec<Violation> {
        let trace = cluster.world.trace.clone();
        let mut found = Vec::new();
        self.viewed.resize(cluster.machines().len(), None);
        for machine in cluster.machines() {
            let Some(handle) = machine.handle() else { continue };
            let name = cluster.world.host(machine.host).name.as_str();
            if let Some(raft) = handle.raft() {
                self.observe_leader(name, &raft, &trace, &mut found);
                let progress = self.rafts.entry(machine.host).or_default();
                let start = || raft::Start::of(&handle);
                found.extend(progress.observe(name, machine.runs(), &raft, start));
            }
            let now = (machine.runs(), handle.state_index());
            if let Some((_, was)) = self.readable.insert(machine.host, now).filter(|was| *was > now)
            {
                found.push(violation(
                    "LOG-2",
                    format!("the state of {name} went from {was} to {}", now.1),
                ));
            }
            let newest = self.newest;
            self.observe_state(machine.host, name, &handle, ledger, &trace, &mut found);
            if self.newest > newest {
                let jobs = &cluster.world.jobs;
                handle.state(|state| {
                    found.extend(invariant::check_shards(state));
                    found.extend(roles::cooled_down(state, cluster.cooldown_min_ms));
                    jobs.read(|jobs| found.extend(tasks::check(state, ledger, jobs)))
                });
            }
            let view = handle.view(|view| (view.index(), view.hash()));
            let is_new = std::mem::replace(&mut self.viewed[machine.host.0], view) != view;
            if let Some((index, hash)) = view.filter(|_| is_new) {
                // A view that was seeded with its members only has no index yet.
                self.observe_hash(index, hash, &format!("the view of {name}"), &mut found);
            }
        }
        cluster.world.jobs.write(|jobs| found.append(&mut jobs.violations));
        found.extend(releases::check(cluster));
        let now_ms = trace.now_ms();
        self.roles.observe(cluster, now_ms, &mut found);
        self.alerts.observe(cluster, now_ms, &mut found);
        self.leases.observe(cluster, ledger, now_ms, &mut found);
        found.extend(self.views.observe(cluster, now_ms));
        found.extend(self.copies.observe(cluster, self.newest, now_ms));
        found.extend(self.zones.observe(cluster, ledger));
        if now_ms >= self.trees_at_ms {
            self.trees_at_ms = now_ms + TREES_EVERY_MS;
            self.observe_trees(cluster, &mut found);
        }
        if now_ms >= self.stores_at_ms {
            self.stores_at_ms = now_ms + STORES_EVERY_MS;
            self.observe_store(cluster, &mut found);
        }
        if let Some(ms) = trace.busy_loop_ms() {
            found.push(violation("LIVE-2", format!("events without end at {ms} ms")));
        }
        found
    }

    /// GC-2: every block of what a node holds is there at any moment, whatever it collects.
    fn observe_store(&mut self, cluster: &Cluster, found: &mut Vec<Violation>) {
        let machines = cluster.machines();
        let Some(machine) = machines.get(self.next_store % machines.len().max(1)) else { return };
        self.next_store += 1;
        let Some(handle) = machine.handle() else { return };
        if let Some(missing) = missing_segments(handle.blocks()) {
            found.push(violation("GC-2", format!("on {}, {missing}", machine.host)));
        }
        let disk = &cluster.world.host(machine.host).disk;
        for (root, is_shallow) in handle.scopes() {
            let key = Key::from(root.to_cid());
            let is_there = || handle.blocks().has(key) || disk.has_lost(handle.blocks(), &key);
            // What is corrupt or on a failed disk is no collection's fault; it is fetched again.
            let checked = match is_shallow {
                true => is_there().then_some(()).ok_or_else(|| "its block".to_owned()),
                false => self.is_whole(handle.blocks(), disk, &root),
            };
            if let Err(missing) = checked
                && handle.blocks().damaged().is_empty()
            {
                let name = &cluster.world.host(machine.host).name;
                found.push(violation("GC-2", format!("{name} holds {root} without {missing}")));
            }
        }
    }

    /// An error names a missing block that was on no failed disk.
    fn is_whole(&mut self, blocks: &BlockStore, disk: &HostDisk, root: &Cid) -> Result<(), String> {
        match self.below.entry(root.clone()) {
            Entry::Vacant(entry) => {
                let is_lost = Cell::new(false);
                let keys = last::keys_from(root, |cid| {
                    match blocks.get(cid) {
                        Ok(None) | Err(_) if disk.has_lost(blocks, &cid.into()) => {
                            is_lost.set(true);
                            // A block without links stands in, so that its siblings are checked.
                            let is_unixfs =
                                matches!(Codec::of(&cid), Some(Codec::Raw | Codec::DagPb));
                            Ok(Some(if is_unixfs { "" } else { "0" }.into()))
                        }
                        found => found.map_err(|error| error.to_string()),
                    }
                })?;
                if !is_lost.get() {
                    entry.insert(keys.into_iter().collect());
                }
                Ok(())
            }
            Entry::Occupied(entry) => {
                let missing = entry
                    .get()
                    .iter()
                    .find(|key| !blocks.has(**key) && !disk.has_lost(blocks, key));
                missing.map_or(Ok(()), |key| Err(format!("{key:?}")))
            }
        }
    }

    fn observe_leader(
        &mut self,
        name: &str,
        raft: &RaftStatus,
        trace: &Trace,
        found: &mut Vec<Violation>,
    ) {
        let Some(leader) = raft.leader else { return };
        let entry = self.leaders.entry(raft.term);
        let (first, who) = entry.or_insert_with(|| {
            trace.event(format_args!("{name} sees {leader} lead term {}", raft.term));
            (leader, name.to_owned())
        });
        if *first != leader {
            let term = raft.term;
            let detail = format!("term {term} is led by {first} ({who}) and {leader} ({name})");
            found.push(violation("RAFT-1", detail));
        }
    }

    fn observe_state(
        &mut self,
        host: HostId,
        name: &str,
        handle: &Handle,
        ledger: &Ledger,
        trace: &Trace,
        found: &mut Vec<Violation>,
    ) {
        let Some((index, hash)) = handle.state(|state| (state.index(), state.hash())) else {
            return;
        };
        self.observe_hash(index, hash, name, found);
        if self.applied.insert(host, index) != Some(index) {
            trace.message(format_args!("{name} applied {index} {}", hash.short()));
        }
        let (checked, due_ms) = self.checked.get(&host).copied().unwrap_or_default();
        if index <= self.newest && (index == checked || trace.now_ms() < due_ms) {
            return;
        }
        self.checked.insert(host, (index, trace.now_ms() + STATES_EVERY_MS));
        let mut seen = Vec::new();
        handle.state(|state| {
            seen.extend(invariant::check_state(state));
            seen.extend(ledger.check(name, state));
            if index > self.newest {
                self.newest = index;
                seen.extend(self.history.observe(state));
                seen.extend(self.moves.observe(state));
                self.tell_changes(state, trace);
            }
        });
        found.extend(seen);
    }

    /// What changed since the newest state before, for the trace.
    fn tell_changes(&mut self, state: &ClusterState, trace: &Trace) {
        for (node, member) in state.members() {
            if self.liveness.insert(*node, member.liveness) != Some(member.liveness) {
                trace.event(format_args!("{node} is {:?}", member.liveness));
            }
        }
        for (cid, pin) in state.pins().iter() {
            if self.pins.get(&cid) != Some(pin) {
                trace.event(format_args!("{}", rest::describe(&pin.read())));
                self.pins.insert(cid, pin.clone());
            }
        }
        self.pins.retain(|cid, pin| {
            let is_there = state.pins().contains_key(cid);
            if !is_there {
                trace.event(format_args!("{} is pinned no more", pin.read().spec.name));
            }
            is_there
        });
    }

    fn observe_hash(&mut self, index: u64, hash: SetHash, name: &str, found: &mut Vec<Violation>) {
        if index == 0 {
            return;
        }
        let entry = self.hashes.entry(index);
        let (first, who) = entry.or_insert_with(|| (hash, name.to_owned()));
        if *first != hash {
            let detail = format!("{who} and {name} differ at index {index}");
            found.push(violation("LOG-1", detail));
        }
    }

    fn observe_trees(&mut self, cluster: &Cluster, found: &mut Vec<Violation>) {
        let host = HostId(self.next_tree % cluster.machines().len());
        self.next_tree += 1;
        if let Some(handle) = cluster.machine(host).handle() {
            let name = &cluster.world.host(host).name;
            let snapshot = handle.tree().snapshot();
            let nodes = snapshot.nodes();
            roles::one_role(name, &nodes, found);
            if let Some((path, task)) = handle.tree().leftover_task() {
                let detail = format!("{name}{path} restarted while its task {task} was running");
                found.push(violation("ACTOR-5", detail));
            }
            for node in nodes {
                self.observe_child(name, node, found);
            }
        }
        let panics = cluster.world.host(host).executor.panics();
        if panics > 0 {
            found.push(violation("ACTOR-1", format!("{panics} jobs panicked")));
        }
    }

    fn observe_child(&mut self, name: &str, node: &NodeView, found: &mut Vec<Violation>) {
        let path = &node.path;
        if let Some(exit) = &node.last_exit
            && let Exit::Panicked(cause) = &exit.exit
            && !cause.text.ends_with(INJECTED)
        {
            found.push(violation("ACTOR-1", format!("{name}{path} panicked: {cause:?}")));
        }
        // No stall that is drawn lasts as long as any task may take.
        if let Some(exit) = &node.last_exit
            && let Exit::Failed(cause) = &exit.exit
            && cause.kind == OVERRUN
            && !cause.text.ends_with("injected")
        {
            found.push(violation("ACTOR-4", format!("{name}{path}: {}", cause.text)));
        }
        if let Some(mailbox) = node.mailbox
            && mailbox.depth > mailbox.capacity
        {
            let (depth, capacity) = (mailbox.depth, mailbox.capacity);
            let detail = format!("{name}{path} holds {depth} messages, at most {capacity}");
            found.push(violation("ACTOR-2", detail));
        }
        if let (Some(count), Some(limit)) = (node.restarts_in_window, node.restarts_limit)
            && count > limit
        {
            let detail = format!("{name}{path} bore {count} restarts, at most {limit}");
            found.push(violation("ACTOR-3", detail));
        }
    }

    /// A wiped machine is a new member, with a log of its own.
    pub(crate) fn forget(&mut self, host: HostId) {
        self.rafts.remove(&host);
    }

    /// Leaders that were seen.
    #[must_use]
    pub fn terms(&self) -> usize {
        self.leaders.len()
    }

    /// The newest index that anybody has shown.
    #[must_use]
    pub fn newest(&self) -> u64 {
        self.newest
    }
}
