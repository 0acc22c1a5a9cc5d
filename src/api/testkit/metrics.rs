//! Metrics of a fake node.

use ipfs_kit_model::cache::figures::{
    CacheFigures, Held, Pattern, PrefetchFigures, Tier, TierFigures,
};
use ipfs_kit_model::member::{Liveness, Role};
use ipfs_kit_model::metrics::{
    ClusterMetrics, CopyTally, MailboxMetrics, MakingMetrics, MemberCount, NodeMetrics,
    PartMetrics, PinTally, RaftMetrics, RemoteMetrics, RepairMetrics, RepairedByRepetition,
    RiskMetrics, StoreMetrics,
};

/// A master that leads; every figure is its own number.
pub fn a_master() -> NodeMetrics {
    NodeMetrics {
        version: "9.8.7".into(),
        role: Role::Master,
        uptime_ms: 61_500,
        live: true,
        ready: false,
        cache: a_cache(),
        remotes: remotes(),
        store: StoreMetrics {
            blocks: 101,
            block_bytes: 102,
            used_bytes: 103,
            max_bytes: Some(104),
            free_bytes: 105,
            disk_free_bytes: 106,
            segments: 107,
            damaged: 108,
            in_trouble: true,
            gc_failing: true,
            disk_failed: true,
            scrub_percent: Some(25),
            scrub_finished_ms: Some(112_500),
        },
        cluster: Some(ClusterMetrics {
            index: 201,
            session_ms_ago: Some(250),
            members: vec![MemberCount { role: Role::Worker, liveness: Liveness::Lost, count: 202 }],
            raft: Some(RaftMetrics {
                term: 203,
                commit: 204,
                applied: 205,
                leading: true,
                has_leader: true,
                voters: 3,
                learners: 206,
                read_rounds: 224,
            }),
            pins: Some(PinTally {
                pinned: 207,
                partial: 208,
                pinning: 209,
                surplus: 210,
                failed: 211,
            }),
            at_risk: Some(RiskMetrics {
                unavailable_pins: 228,
                under_replicated_pins: 229,
                unavailable_files: 230,
                under_replicated_files: 231,
            }),
            copies: CopyTally { assigned: 212, pinned: 213, failed: 214 },
            making: MakingMetrics { fetching: 225, untried: 226, slow: 227 },
            repair: Some(RepairMetrics { queued: 215, under_way: 216, paused: true }),
            repaired: RepairedByRepetition { deltas: 221, outcomes: 222, plans: 223 },
            deltas_by_gossip: 217,
            deltas_by_feed: 218,
            outcomes_by_gossip: 219,
            outcomes_by_heartbeat: 220,
            alerts: [("member-lost".to_owned(), 240)].into(),
        }),
        parts: parts(),
        dead_letters: 401,
    }
}

fn parts() -> Vec<PartMetrics> {
    vec![
        PartMetrics {
            path: "/node".into(),
            running: true,
            restarts: 301,
            swaps: 312,
            stalls: 302,
            mailbox: None,
        },
        PartMetrics {
            path: "/node/store".into(),
            running: false,
            restarts: 303,
            swaps: 313,
            stalls: 304,
            mailbox: Some(MailboxMetrics {
                depth: 305,
                capacity: 306,
                high_water: 307,
                handled: 308,
                rejected: 309,
                expired: 310,
                dead: 311,
            }),
        },
    ]
}

fn remotes() -> Vec<RemoteMetrics> {
    let remote = |name: &str, pending_pins, backup_age_ms, backup_due| RemoteMetrics {
        name: name.into(),
        pending_pins,
        backup_age_ms,
        backup_due,
    };
    vec![remote("offsite", 701, Some(702_000), false), remote("new", 703, None, true)]
}

fn a_cache() -> CacheFigures {
    let held = Some(Held {
        blocks: 601,
        used_bytes: 602,
        max_bytes: 603,
        evictions: 604,
        age_ms: 605_000,
    });
    CacheFigures {
        tiers: vec![TierFigures { tier: Tier::Disk, hits: 606, hit_bytes: 607, misses: 608, held }],
        prefetch: vec![PrefetchFigures {
            pattern: Pattern::File,
            prefetched_bytes: 609,
            used_bytes: 610,
            wasted_bytes: 611,
            stopped: true,
        }],
        unwritten_blocks: 612,
        skipped_blocks: 613,
        stall_us: 2_500_000,
    }
}
