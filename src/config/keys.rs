//! The one table of settings: name, form, default and help.
//!
//! The environment variable of a key is `IPFS_KIT_` and the key in upper case with `_` for each dot:
//! `role` is `IPFS_KIT_ROLE`, `cluster.repair_grace` is `IPFS_KIT_CLUSTER_REPAIR_GRACE`. A list is
//! written with commas.

use ipfs_kit_core::limits::{MASTERS_MAX, REPLICAS_MAX};
use ipfs_kit_core::setting::config as cluster;

use super::form::{AddressUse, Emptiness, Form};
use super::quantity::count_or_auto::AUTO;

mod listeners;

use listeners::LISTENERS;

/// What every environment variable of ours begins with.
pub const ENVIRONMENT_PREFIX: &str = "IPFS_KIT_";

const MIB: u64 = 1 << 20;
const TIB: u64 = 1 << 40;
const SECOND_MS: u64 = 1000;
const HOUR_MS: u64 = 3600 * SECOND_MS;
const DAY_MS: u64 = 24 * HOUR_MS;

/// One setting.
#[derive(Clone, Copy, Debug)]
pub struct Key {
    /// Dotted path, as in the file.
    pub path: &'static str,
    /// What a value looks like, and between which bounds.
    pub form: Form,
    /// The weakest layer.
    pub default: DefaultValue,
    /// One sentence for help and the initial file.
    pub help: &'static str,
}

/// The default of a setting.
#[derive(Clone, Copy, Debug)]
pub enum DefaultValue {
    /// This text, read like an environment variable.
    Text(&'static str),
    /// This size, or the memory limit divided by this number if that is less.
    Memory(&'static str, u64),
    /// The machine's host name.
    HostName,
    /// `.ipfs-kit` in the user's home.
    HomeFolder,
}

impl DefaultValue {
    /// The default as help shows it.
    pub fn describe(&self) -> &'static str {
        match self {
            Self::Text("") => "empty",
            Self::Text(text) | Self::Memory(text, _) => text,
            Self::HostName => "the host name",
            Self::HomeFolder => "~/.ipfs-kit",
        }
    }
}

/// Every setting, in the order of help and `config show`.
pub static KEYS: &[Key] =
    &concat::<{ NODE.len() + LISTENERS.len() + OTHERS.len() }>(&[NODE, LISTENERS, OTHERS]);

const NODE: &[Key] = &[
    key(
        "role",
        Form::Choice(&["leecher", "worker", "master"]),
        "leecher",
        "Role to request when the node first joins a cluster; after that, the cluster decides.",
    ),
    Key {
        path: "name",
        form: Form::Name(Emptiness::Refused),
        default: DefaultValue::HostName,
        help: "Human-readable name of the node.",
    },
    Key {
        path: "folder",
        form: Form::Folder,
        default: DefaultValue::HomeFolder,
        help: "Data directory for the node's key, tokens, blocks and state.",
    },
    key(
        "listen",
        Form::Addresses(AddressUse::Listen),
        "0.0.0.0:4701,[::]:4701",
        "Addresses to bind for connections from other members.",
    ),
    key(
        "advertise",
        Form::Addresses(AddressUse::Advertise),
        "",
        "Addresses to advertise to other members; empty means the addresses in listen.",
    ),
];

/// Those after the listeners'.
const OTHERS: &[Key] = &[
    key(
        "ipfs.network",
        Form::Choice(&["off", "local", "public"]),
        "off",
        "Whether the node is an IPFS peer: local connects only to named peers, public also to bootstrap and discovered ones.",
    ),
    key(
        "ipfs.listen",
        Form::Texts("multiaddrs"),
        "/ip4/0.0.0.0/tcp/4001,/ip4/0.0.0.0/udp/4001/quic-v1,/ip6/::/tcp/4001,/ip6/::/udp/4001/quic-v1",
        "Addresses to bind for IPFS peers, over TCP or QUIC.",
    ),
    key(
        "ipfs.advertise",
        Form::Texts("multiaddrs"),
        "",
        "Further addresses to tell IPFS peers, such as a forwarded port.",
    ),
    key(
        "ipfs.bootstrap",
        Form::OrAuto(&Form::Texts("multiaddrs")),
        "",
        "IPFS peers through which a public node enters the network; each ends in /p2p/PEER_ID, and auto means the well-known ones.",
    ),
    key(
        "ipfs.peering",
        Form::Texts("multiaddrs"),
        "",
        "IPFS peers to stay connected to; each ends in /p2p/PEER_ID.",
    ),
    key(
        "ipfs.routers",
        Form::OrAuto(&Form::Gateways),
        "",
        "Delegated routers (/routing/v1) that are asked for providers and IPNS records, in addition to the DHT; auto means delegated-ipfs.dev.",
    ),
    key(
        "ipfs.serve",
        Form::Switch,
        "true",
        "Whether any IPFS peer that knows a CID can fetch it from this node's store.",
    ),
    key(
        "ipfs.announce",
        Form::Choice(&["none", "public", "all"]),
        "public",
        "Which of the pins that this node holds are announced to the DHT: those marked --public, or all that users have made.",
    ),
    key(
        "ipfs.bandwidth",
        Form::Size(0, TIB),
        "0B",
        "Bytes a second of blocks sent to all IPFS peers; 0B means no limit.",
    ),
    key(
        "ipfs.peers",
        Form::Count(4, 10_000),
        "96",
        "Connected IPFS peers above which idle ones are disconnected.",
    ),
    key(
        "ipfs.timeout",
        Form::Duration(SECOND_MS, 50 * SECOND_MS),
        "30s",
        "How long a read or a pin waits for the next block from the IPFS network.",
    ),
    key(
        "ipfs.mdns",
        Form::Switch,
        "false",
        "Whether the node announces itself to IPFS peers on the local network, and a public one connects to them.",
    ),
    key(
        "ipfs.loopback_dht",
        Form::Switch,
        "false",
        "Whether the LAN DHT accepts loopback addresses; for test networks on one machine.",
    ),
    key(
        "ipfs.swarm_key",
        Form::File,
        "",
        "Key file of a private IPFS network, in Kubo's swarm.key format; it turns QUIC off.",
    ),
    key(
        "storage.dirs",
        Form::StorageDirs,
        "blocks",
        "Directories for blocks, one for each disk; blocks names the one in the data directory.",
    ),
    key(
        "storage.max",
        Form::Size(MIB, 1024 * TIB),
        "100GiB",
        "Maximum disk space for blocks, in all directories together.",
    ),
    key(
        "storage.reserve",
        Form::Size(0, 1024 * TIB),
        "1GiB",
        "Disk space to keep free on the file system, regardless of storage.max.",
    ),
    key(
        "storage.scrub",
        Form::Duration(0, 3650 * DAY_MS),
        "30d",
        "How often every stored block is read and verified; 0s means never.",
    ),
    key(
        "storage.gc_interval",
        Form::Duration(SECOND_MS, DAY_MS),
        "1m",
        "How often garbage collection runs automatically.",
    ),
    key(
        "storage.gc_grace",
        Form::Duration(0, 3650 * DAY_MS),
        "1d",
        "How long blocks uploaded without a pin are kept, unless space runs out or store gc is run.",
    ),
    key(
        "storage.allow_volatile",
        Form::Switch,
        "false",
        "Whether a data directory on tmpfs or ramfs is treated as durable, without a warning; for test clusters.",
    ),
    key(
        "transfer.max",
        Form::Size(0, TIB),
        "0B",
        "Maximum download rate for pins, in bytes per second; 0B means no limit.",
    ),
    key(
        "transfer.repair_max",
        Form::Size(0, TIB),
        "0B",
        "Maximum download rate for repair, that is for pins that another member holds; 0B means no limit.",
    ),
    key(
        "cluster.seeds",
        Form::Addresses(AddressUse::Advertise),
        "",
        "Addresses of the masters, where a node without a cluster asks to join, and a member looks for masters that have moved.",
    ),
    key(
        "cluster.masters",
        Form::Count(0, MASTERS_MAX as u64),
        "0",
        "Number of masters that found a cluster together if no seed has one; 0 means never.",
    ),
    key(
        "cluster.secret_file",
        Form::File,
        "",
        "File with the secrets that admit workers and leechers, one per line; for every member.",
    ),
    key(
        "cluster.master_secret_file",
        Form::File,
        "",
        "File with the secrets that admit masters, one per line; for masters only.",
    ),
    key(
        "cluster.heartbeat",
        Form::Duration(50, HOUR_MS),
        "1s",
        "Interval between a member's heartbeats to the masters.",
    ),
    key(
        "cluster.lease",
        Form::Duration(200, DAY_MS),
        "10s",
        "Time without a heartbeat after which a member counts as away; more than twice cluster.heartbeat.",
    ),
    key(
        "cluster.repair_grace",
        Form::Duration(0, 30 * DAY_MS),
        "1m",
        "How long a member may be away before its replicas are replaced; the initial value for a new cluster.",
    ),
    key(
        "raft.tick",
        Form::Duration(5, 10 * SECOND_MS),
        "50ms",
        "Length of a Raft tick; the other raft settings are in ticks.",
    ),
    key(
        "raft.election_ticks",
        Form::Count(2, 1000),
        "20",
        "Election timeout in ticks; at least twice raft.heartbeat_ticks.",
    ),
    key(
        "raft.heartbeat_ticks",
        Form::Count(1, 500),
        "4",
        "Ticks between heartbeats of the leader.",
    ),
    key(
        "gossip.enabled",
        Form::Switch,
        "true",
        "Whether updates are sent by gossip; without it they arrive later, through the feed.",
    ),
    key(
        "pins.replicas_min",
        Form::Count(1, REPLICAS_MAX as u64),
        "2",
        "Default minimum number of replicas of a pin; the initial value for a new cluster.",
    ),
    key(
        "pins.replicas_max",
        Form::Count(1, REPLICAS_MAX as u64),
        "3",
        "Default target number of replicas of a pin; the initial value for a new cluster.",
    ),
    key(
        "pins.masters_hold",
        Form::Choice(&["auto", "always", "never"]),
        "auto",
        "Whether this node stores pins while it is a master; auto means only when there are too few workers.",
    ),
    key(
        "zone",
        Form::Name(Emptiness::Allowed),
        "",
        "Failure domain, such as a rack; replicas are spread across zones where possible.",
    ),
    key(
        "host",
        Form::Host,
        "",
        "Physical machine; replicas are spread across hosts where possible; empty means that nodes on one running kernel share a host.",
    ),
    key(
        "weight",
        Form::CountOrAuto(1, 1_000_000),
        AUTO,
        "Weight of this node when pins are assigned; auto means 1 per GiB of storage.max.",
    ),
    key(
        "labels",
        Form::Labels,
        "",
        "Labels for the node's capabilities, such as gpu; tasks can require them.",
    ),
    key(
        "gateways",
        Form::Gateways,
        "",
        "Trustless gateways for content that no member has, in order of preference; every block is verified.",
    ),
    key("tasks.cpus", Form::CountOrAuto(1, 4096), AUTO, "CPUs for tasks; auto means all."),
    key(
        "tasks.memory",
        Form::Size(0, 1024 * TIB),
        "0B",
        "Memory for tasks; 0B means half of the machine's.",
    ),
    key(
        "tasks.disk",
        Form::Size(0, 1024 * TIB),
        "0B",
        "Disk space for the files of running tasks; 0B means half of the free space at startup.",
    ),
    key(
        "tasks.programs",
        Form::Paths,
        "",
        "Programs that exec tasks may run on this node; a task selects one by its file name.",
    ),
    key(
        "tasks.readable",
        Form::Paths,
        "",
        "Directories that those programs may read and devices that they may use, in addition to the system directories.",
    ),
    key(
        "tasks.gpu_directories",
        Form::Paths,
        "/dev",
        "Directories with the device files (nvidia0, nvidia1, ...) of the GPUs that tasks may reserve; an empty list offers none.",
    ),
    key(
        "tasks.sandbox",
        Form::Choice(&["preferred", "required", "optional"]),
        "preferred",
        "Policy if Landlock or seccomp is unavailable: preferred runs jobs with a warning, required refuses them, optional runs them silently.",
    ),
    Key {
        path: "cache.max",
        form: Form::Size(0, TIB),
        default: DefaultValue::Memory("256MiB", 8),
        help: "Memory for caching blocks that were read but are not stored on this node; 0B disables this tier; the default is at most an eighth of the memory limit.",
    },
    key(
        "cache.disk_max",
        Form::Size(0, TIB),
        "1GiB",
        "Disk space for cached blocks, in addition to storage.max, released when disk space runs low; 0B disables this tier.",
    ),
    Key {
        path: "cache.prefetch",
        form: Form::Size(0, TIB),
        default: DefaultValue::Memory("32MiB", 32),
        help: "Memory for prefetched blocks; 0B disables prefetching; the default is at most 1/32 of the memory limit.",
    },
    key(
        "import.profile",
        Form::Choice(&["unixfs-v1-2025", "unixfs-v0-2015"]),
        "unixfs-v1-2025",
        "How files are split into blocks; the same profile always gives the same CID.",
    ),
    key(
        "import.hash_threads",
        Form::CountOrAuto(1, 256),
        AUTO,
        "Number of threads that hash added files; auto means one per CPU.",
    ),
    key(
        "index.flush",
        Form::Duration(0, 30 * DAY_MS),
        "1m",
        "How soon new content is indexed while this node is the leader; 0s means only on request.",
    ),
    Key {
        path: "index.memory",
        form: Form::Size(0, TIB),
        default: DefaultValue::Memory("512MiB", 8),
        help: "Memory for caching the index columns read by queries on this master; the default is at most an eighth of the memory limit.",
    },
    key(
        "alerts.webhooks_file",
        Form::File,
        "",
        "File with one URL per line, optionally after its format, to which this node posts alerts; give every master the same list.",
    ),
    key(
        "remotes.credentials_file",
        Form::File,
        "",
        "INI file with the credentials of remotes, one section for each; empty means remotes.credentials in the data directory.",
    ),
    key(
        "log.level",
        Form::LogFilter,
        "info",
        "Lowest level to log, optionally followed by per-module levels.",
    ),
    key("log.format", Form::Choice(&["text", "json"]), "text", "Log format."),
];

const fn concat<const N: usize>(parts: &[&[Key]]) -> [Key; N] {
    let (mut all, mut filled, mut part) = ([parts[0][0]; N], 0, 0);
    while part < parts.len() {
        let (_, free) = all.split_at_mut(filled);
        free.split_at_mut(parts[part].len()).0.copy_from_slice(parts[part]);
        filled += parts[part].len();
        part += 1;
    }
    all
}

const fn key(path: &'static str, form: Form, default: &'static str, help: &'static str) -> Key {
    Key { path, form, default: DefaultValue::Text(default), help }
}

/// The setting of that path.
pub fn find(path: &str) -> Option<&'static Key> {
    KEYS.iter().find(|key| key.path == path)
}

/// Whether settings lie below that path (`raft`, `storage`, …).
pub fn is_section(path: &str) -> bool {
    KEYS.iter().any(|key| key.path.strip_prefix(path).is_some_and(|rest| rest.starts_with('.')))
}

/// What is set for a whole cluster in place of a node's own setting.
pub fn cluster_wide(path: &str) -> Option<&'static str> {
    let key = match path {
        "cluster.repair_grace" => cluster::Key::RepairGrace,
        "pins.replicas_min" => cluster::Key::ReplicasMin,
        "pins.replicas_max" => cluster::Key::ReplicasMax,
        _ => return None,
    };
    Some(key.info().name)
}

impl Key {
    /// The environment variable that sets it.
    pub fn environment_name(&self) -> String {
        format!("{ENVIRONMENT_PREFIX}{}", self.path.to_ascii_uppercase().replace('.', "_"))
    }
}

#[cfg(test)]
mod tests;
