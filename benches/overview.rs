//! The overview of a million pins on 100 workers, from a master's state to JSON: no network, no disk, one thread.

use std::collections::BTreeMap;
use std::time::Instant;

use anyhow::{Context, Result, ensure};
use ipfs_kit_core::access::Visibility;
use ipfs_kit_core::command::Op;
use ipfs_kit_core::id::{Cid, ClusterId, NodeId, TokenId};
use ipfs_kit_core::member::{MemberSpec, Role};
use ipfs_kit_core::ops::LeaderReadings;
use ipfs_kit_core::overview::{Contact, Facts, POINT_MS, Recorder};
use ipfs_kit_core::pin::{ContentKind, PinSpec, ReplicaReport, ReplicaState};
use ipfs_kit_core::proto::Usage;
use ipfs_kit_core::state::ClusterState;

use crate::Scale;
use crate::decisions::spec;
use crate::figure::{Figure, Goal, nearest_rank};
use crate::program::Program;
use crate::scheduling::apply;

const LEADER: NodeId = NodeId(1);
const WORKERS: u64 = 100;
const PINS: u64 = 1_000_000;
/// Enough to fill the history.
const ROUNDS: u64 = 200;

/// With all workers up, and with a third of them away.
pub fn overview(_: &Program, scale: &Scale) -> Result<Vec<Figure>> {
    let pins = scale.of(PINS);
    let state = cluster(pins)?;
    Ok(vec![
        measure("overview", &state, pins, 0)?,
        measure("overview_degraded", &state, pins, WORKERS / 3)?,
    ])
}

fn measure(name: &str, state: &ClusterState, pins: u64, away: u64) -> Result<Figure> {
    let usage = Usage { blocks: 1_000_000, used_bytes: 1 << 38, max_bytes: 1 << 40 };
    let usage = state.members().keys().map(|node| (*node, usage)).collect();
    let readings = LeaderReadings { usage, ..LeaderReadings::default() };
    let away = (2..2 + away).map(NodeId).collect();
    let contact = Contact { leader: Some(LEADER), away, ..Contact::default() };
    let (mut recorder, mut times) = (Recorder::default(), Vec::new());
    for round in 0..ROUNDS {
        let (begun, now_ms) = (Instant::now(), round * POINT_MS);
        let facts = Facts::of_master(state, contact.clone(), &readings, Visibility::All);
        recorder.record(now_ms, &facts);
        let overview = recorder.overview(now_ms, now_ms, &facts, true);
        std::hint::black_box(serde_json::to_vec(&overview)?);
        times.push(begun.elapsed().as_secs_f64() * 1e3);
        let counted = overview.pins.context("the overview has no pins")?.by_status.total();
        ensure!(counted == pins, "{counted} of {pins} pins were counted");
    }
    let (value, goals) = (nearest_rank(&times, 99), vec![Goal::AtMost(50.0)]);
    Ok(Figure { name: name.into(), value, unit: "ms", limit: None, goals })
}

/// Each pin has three holders, and one pin in ten is still being fetched by the third.
fn cluster(pins: u64) -> Result<ClusterState> {
    let mut state = ClusterState::default();
    let first = MemberSpec { role: Role::Master, ..spec(LEADER) };
    apply(&mut state, Op::Found { cluster: ClusterId([7; 16]), first })?;
    for node in (2..2 + WORKERS).map(NodeId) {
        let (token, secret_hash) = (TokenId(node.0.to_le_bytes()), [9; 32]);
        let create =
            Op::CreateToken { token, secret_hash, role_cap: Role::Worker, expires_ms: 1_000 };
        apply(&mut state, create)?;
        apply(&mut state, Op::Join { token, secret_hash, spec: spec(node) })?;
    }
    for number in 0..pins {
        let hash = number.wrapping_mul(0x9e37_79b9_7f4a_7c15);
        let cid = Cid::from_bytes(
            &[&[1, 0x55, 0x12, 32][..], &hash.to_be_bytes().repeat(4)[..]].concat(),
        )?;
        let (start, step) = ((hash >> 40) % WORKERS, 1 + (hash >> 20) % (WORKERS / 3));
        let holders = [0, 1, 2].map(|at: u64| NodeId(2 + (start + at * step) % WORKERS));
        let spec = PinSpec {
            cid: cid.clone(),
            name: String::new(),
            metadata: BTreeMap::new(),
            replicas_min: 2,
            replicas_max: 3,
            expires_ms: None,
            size_bytes: Some(1 << 20),
            kind: ContentKind::File,
            origin: None,
        };
        apply(&mut state, Op::Pin { spec, holders: holders.to_vec() })?;
        let report = ReplicaReport { cid, granted: state.index(), state: ReplicaState::Pinned };
        for node in holders.into_iter().take(if number.is_multiple_of(10) { 2 } else { 3 }) {
            apply(&mut state, Op::Report { node, items: vec![report.clone()] })?;
        }
    }
    Ok(state)
}
