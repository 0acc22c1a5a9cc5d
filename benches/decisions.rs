//! What the leader decides in memory, for a cluster of a thousand members: no network, no disk, one thread.

use std::time::Instant;

use anyhow::{Result, ensure};
use ipfs_kit_core::cluster::announced::{Announced, differs};
use ipfs_kit_core::cluster::failure::{Config, Effect, FailureDetector, HeartbeatAnswer, Input};
use ipfs_kit_core::codec::{self, Kind};
use ipfs_kit_core::id::{Incarnation, NodeId, PeerKey};
use ipfs_kit_core::limits::REQUEST_BYTES_MAX;
use ipfs_kit_core::member::{HoldPolicy, Liveness, Member, MemberSpec, RaftStanding, Role};
use ipfs_kit_core::proto::{Heartbeat, Request, Usage};
use ipfs_kit_core::role::decision::Decisions;
use ipfs_kit_core::role::floors::Floors;
use ipfs_kit_core::role::policy::{Facts, Plan};
use ipfs_kit_core::role::probe::Probe;
use ipfs_kit_core::setting::config::Config as Setting;

use crate::Scale;
use crate::figure::{Figure, Goal};
use crate::program::Program;

const LEADER: NodeId = NodeId(1);
const WORKERS: u64 = 1_000;
/// Heartbeats of each worker, one a second.
const ROUNDS: u64 = 1_000;
const HOUR_MS: u64 = 3_600_000;

/// Heartbeats of a thousand workers, from the bytes that came to the verdict.
pub fn heartbeats(_: &Program, scale: &Scale) -> Result<Vec<Figure>> {
    let nodes = || (2..2 + WORKERS).map(NodeId);
    let mut detector = FailureDetector::new(Config::default());
    let members = [LEADER].into_iter().chain(nodes()).map(|node| (node, Liveness::Alive)).collect();
    detector.step(
        0,
        Input::BecameLeader { own: LEADER, members, away: [].into() },
        &mut Vec::new(),
    );
    let specs: Vec<MemberSpec> = nodes().map(spec).collect();
    // One in sixty carries what the worker has measured.
    let words: Vec<(Vec<u8>, Vec<u8>)> = nodes()
        .zip(&specs)
        .map(|(node, spec)| (word(node, spec, false), word(node, spec, true)))
        .collect();
    let mut announced = Announced::default();
    let (rounds, mut welcome) = (scale.of(ROUNDS), 0);
    let mut out = Vec::new();
    let begun = Instant::now();
    for round in 0..rounds {
        for (number, (plain, measured)) in words.iter().enumerate() {
            let now_ms = round * 1_000 + number as u64;
            let is_full = (round + number as u64).is_multiple_of(60);
            let bytes = if is_full { measured } else { plain };
            let heartbeat = match codec::open(Kind::Request, bytes, REQUEST_BYTES_MAX)? {
                Request::Measured(heartbeat, probe) if probe.is_bounded() => heartbeat,
                Request::Heartbeat(heartbeat) => heartbeat,
                other => anyhow::bail!("{other:?} is no heartbeat"),
            };
            let Heartbeat { node, incarnation, spec, .. } = heartbeat;
            ensure!(!differs(&specs[number], &spec));
            announced.hear(now_ms, node, &specs[number], &spec);
            detector.step(
                now_ms,
                Input::Heartbeat { node, incarnation, addrs: spec.addrs },
                &mut out,
            );
            let is_welcome = |effect: &Effect| {
                matches!(effect, Effect::Answer { answer: HeartbeatAnswer::Welcome, .. })
            };
            welcome += out.drain(..).filter(is_welcome).count() as u64;
        }
    }
    let value = (rounds * WORKERS) as f64 / begun.elapsed().as_secs_f64();
    ensure!(welcome == rounds * WORKERS, "only {welcome} heartbeats were welcome");
    ensure!(detector.away().is_empty(), "a worker that was heard is away");
    Ok(vec![Figure::new("heartbeats", value, "/s").goal(Goal::AtLeast(50_000.0))])
}

/// A thousand members, one of five masters lost: who takes its place.
pub fn roles(_: &Program, scale: &Scale) -> Result<Vec<Figure>> {
    let members = (1..=WORKERS).map(NodeId).map(|id| {
        let is_master = id.0 <= 5;
        let member = Member {
            id,
            spec: MemberSpec {
                role: if is_master { Role::Master } else { Role::Worker },
                ..spec(id)
            },
            raft: if is_master { RaftStanding::Voter } else { RaftStanding::None },
            liveness: if id == LEADER { Liveness::Lost } else { Liveness::Alive },
            joined_index: id.0,
            since_ms: 0,
        };
        (id, member)
    });
    let (members, config, decisions) =
        (members.collect(), Setting::default(), Decisions::default());
    let floors = Floors::of(&config);
    let probe =
        Probe { processors: Some(8), sync_us: Some(900), uptime_ms: 60_000, ..Probe::default() };
    let facts =
        Facts { members: &members, config: &config, decisions: &decisions, now_ms: HOUR_MS };
    let rounds = scale.of(ROUNDS);
    let begun = Instant::now();
    for _ in 0..rounds {
        let plan = facts.plan(|_| floors.suitability(&probe, Role::Master).ok());
        ensure!(matches!(plan, Plan::Next(_)), "nobody takes the place: {plan:?}");
    }
    let value = begun.elapsed().as_secs_f64() * 1e3 / rounds as f64;
    let goals = vec![Goal::AtMost(5.0)];
    Ok(vec![Figure { name: "roles".into(), value, unit: "ms", limit: None, goals }])
}

/// What a worker says of itself.
pub fn spec(node: NodeId) -> MemberSpec {
    let mut key = [0; 32];
    key[..8].copy_from_slice(&node.0.to_le_bytes());
    MemberSpec {
        key: PeerKey(key),
        name: format!("worker-{}", node.0),
        role: Role::Worker,
        addrs: vec![
            format!("10.0.{}.{}:4701", node.0 / 250, node.0 % 250),
            "[fd00::1]:4701".into(),
        ],
        zone: "rack-1".into(),
        weight: 100,
        hold: HoldPolicy::Auto,
    }
}

fn word(node: NodeId, spec: &MemberSpec, is_measured: bool) -> Vec<u8> {
    let heartbeat = Heartbeat {
        node,
        incarnation: Incarnation(1_767_225_600_000),
        spec: spec.clone(),
        index: 1_000_000,
        wall_ms: 1_767_225_600_000,
        usage: Usage { blocks: 1_000_000, used_bytes: 1 << 38, max_bytes: 1 << 40 },
        reports: Vec::new(),
    };
    let probe = || Probe { processors: Some(8), sync_us: Some(900), ..Probe::default() };
    let request = match is_measured {
        true => Request::Measured(heartbeat, probe()),
        false => Request::Heartbeat(heartbeat),
    };
    codec::seal(Kind::Request, &request)
}
