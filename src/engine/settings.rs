//! What the actors of a node are told, from its settings and its place in the cluster.

use std::time::Duration;

use ipfs_kit_actors::content::tiers::Bounds;
use ipfs_kit_actors::node::settings::{Membership, NodeSettings, RaftSettings, Timing};
use ipfs_kit_config::Settings;
use ipfs_kit_core::id::{Incarnation, PeerKey};
use ipfs_kit_core::member::{HoldPolicy, MemberSpec, Role};
use ipfs_kit_core::replicas::replication;
use ipfs_kit_store::blocks::DirSpec;

use super::addresses::advertised;

/// The role of a member, or the one that it is to have.
pub(super) fn role_of(settings: &Settings, membership: Option<&Membership>) -> Role {
    membership.and_then(Membership::role).unwrap_or(settings.role)
}

fn ms(duration: Duration) -> u64 {
    duration.as_millis() as u64
}

pub(super) fn timing_of(settings: &Settings) -> Timing {
    let cluster = &settings.cluster;
    Timing {
        heartbeat_ms: ms(cluster.heartbeat),
        lease_ms: ms(cluster.lease),
        repair_grace_ms: ms(cluster.repair_grace),
        beacon_ms: (ms(cluster.heartbeat) / 2).max(50),
        gc_ms: ms(settings.storage.gc_interval),
        gc_grace_ms: ms(settings.storage.gc_grace),
    }
}

/// All that the actors are told.
pub(super) fn node_settings(
    settings: &Settings,
    key: PeerKey,
    role: Role,
    membership: Option<Membership>,
    incarnation: Incarnation,
) -> NodeSettings {
    let timing = timing_of(settings);
    let hash_threads = settings.import.hash_threads.map_or_else(
        || std::thread::available_parallelism().map_or(1, usize::from),
        |threads| threads as usize,
    );
    let mut seed = [0; 8];
    seed.copy_from_slice(&key.0[..8]);
    NodeSettings {
        spec: match membership {
            Some(_) => spec_of(settings, key, role),
            // A node without a cluster listens to no member.
            None => MemberSpec { addrs: Vec::new(), ..spec_of(settings, key, role) },
        },
        membership,
        seed_addrs: settings.cluster.seeds.iter().map(ToString::to_string).collect(),
        host: Some(settings.host.clone())
            .filter(|it| !it.is_empty())
            .or_else(ipfs_kit_adapters::machine::boot_id)
            // Admission relies on every member reporting one.
            .unwrap_or_else(|| settings.name.clone()),
        incarnation,
        seed: u64::from_le_bytes(seed) ^ incarnation.0,
        timing,
        raft: RaftSettings {
            tick_ms: ms(settings.raft.tick),
            election_ticks: settings.raft.election_ticks as usize,
            heartbeat_ticks: settings.raft.heartbeat_ticks as usize,
            ..RaftSettings::default()
        },
        replication: replication::Config {
            trim_settle_ms: timing.lease_ms.min(5_000),
            ..replication::Config::default()
        },
        replicas_min: settings.pins.replicas_min,
        replicas_max: settings.pins.replicas_max,
        cache: Bounds {
            memory_bytes: settings.cache.max_bytes,
            disk_bytes: settings.cache.disk_max_bytes,
            prefetch_bytes: settings.cache.prefetch_bytes,
        },
        storage_dirs: storage_dirs(settings),
        storage_bytes_max: settings.storage.max_bytes,
        storage_reserve_bytes: settings.storage.reserve_bytes,
        scrub_ms: ms(settings.storage.scrub),
        index_flush_ms: ms(settings.index.flush),
        index_bytes_max: settings.index.memory_bytes,
        transfer_bytes_s: settings.transfer.max_bytes_s,
        repair_bytes_s: settings.transfer.repair_max_bytes_s,
        labels: settings.labels.clone(),
        profile: settings.import.profile.as_str().to_owned(),
        hash_threads,
        block_index_cache_bytes: None,
    }
}

/// What the node says of itself. No address: where it listens, known once it does.
pub(super) fn spec_of(settings: &Settings, key: PeerKey, role: Role) -> MemberSpec {
    let gib = settings.storage.max_bytes >> 30;
    MemberSpec {
        key,
        name: settings.name.clone(),
        role,
        addrs: advertised(&settings.listen, &settings.advertise),
        zone: settings.zone.clone(),
        weight: settings.weight.unwrap_or(u32::try_from(gib).unwrap_or(u32::MAX).max(1)),
        hold: match role {
            Role::Master => settings.pins.masters_hold.into(),
            Role::Worker | Role::Leecher => HoldPolicy::Auto,
        },
    }
}

pub(crate) fn storage_dirs(settings: &Settings) -> Vec<DirSpec> {
    let dirs = settings.storage.dirs.iter();
    dirs.map(|dir| DirSpec { path: dir.path.clone(), max_bytes: dir.max_bytes }).collect()
}
