//! The one table of settings: name, form, default and help.
//!
//! The environment variable of a key is `IPFS_KIT_` and the key in upper case with `_` for each dot:
//! `role` is `IPFS_KIT_ROLE`, `cluster.repair_grace` is `IPFS_KIT_CLUSTER_REPAIR_GRACE`. A list is
//! written with commas.

use ipfs_kit_core::limits::REPLICAS_MAX;
use ipfs_kit_core::setting::config as cluster;

use super::form::{AddressUse, Emptiness, Form};
use super::quantity::count_or_auto::AUTO;

/// What every environment variable of ours begins with.
pub const ENVIRONMENT_PREFIX: &str = "IPFS_KIT_";

const MIB: u64 = 1 << 20;
const TIB: u64 = 1 << 40;
const SECOND_MS: u64 = 1000;
const HOUR_MS: u64 = 3600 * SECOND_MS;
const DAY_MS: u64 = 24 * HOUR_MS;

/// One setting.
#[derive(Debug)]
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
#[derive(Debug)]
pub enum DefaultValue {
    /// This text, read like an environment variable.
    Text(&'static str),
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
            Self::Text(text) => text,
            Self::HostName => "the host name",
            Self::HomeFolder => "~/.ipfs-kit",
        }
    }
}

/// Every setting, in the order of help and `config show`.
pub static KEYS: &[Key] = &[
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
    key(
        "api.listen",
        Form::Api,
        "",
        "Address to bind for the API, in addition to api.sock in the data directory: a loopback host:port, or unix:PATH.",
    ),
    key(
        "api.group",
        Form::Name(Emptiness::Allowed),
        "",
        "Group whose members get the same access through api.sock as the node's own user.",
    ),
    key(
        "api.expose",
        Form::Switch,
        "false",
        "Whether api.listen may be an address that other machines can reach; only the token protects it then.",
    ),
    key(
        "api.open_metrics",
        Form::Switch,
        "false",
        "Whether api.listen serves /metrics without a token.",
    ),
    key(
        "api.tls_certificate",
        Form::File,
        "",
        "Certificate chain in PEM format; api.listen then speaks only HTTPS. It is reloaded when it changes.",
    ),
    key("api.tls_key", Form::File, "", "Private key of api.tls_certificate, in PEM format."),
    key(
        "api.origins",
        Form::Texts("origins"),
        "",
        "Origins whose scripts may call api.listen with a token; * means all.",
    ),
    key(
        "api.requests",
        Form::Count(1, 1 << 16),
        "256",
        "Requests in progress on api.listen; api.sock has a separate limit.",
    ),
    key(
        "api.body_idle",
        Form::Duration(SECOND_MS, DAY_MS),
        "5m",
        "Idle timeout of uploads, and of unread responses of the Kubo RPC API.",
    ),
    key(
        "gateway.listen",
        Form::Api,
        "",
        "Address of the read-only HTTP gateway, such as 127.0.0.1:8080; empty means off. It has no authentication.",
    ),
    key(
        "gateway.domains",
        Form::Texts("host names"),
        "localhost",
        "Hosts on which the gateway serves each CID and name from a subdomain of its own.",
    ),
    key(
        "gateway.fetch",
        Form::Switch,
        "false",
        "Whether the gateway also serves content that it has to fetch from outside the cluster.",
    ),
    key(
        "gateway.routing",
        Form::Switch,
        "false",
        "Whether the gateway answers delegated routing requests at /routing/v1.",
    ),
    key(
        "gateway.dns",
        Form::Switch,
        "false",
        "Whether the gateway looks up DNSLink names in the DNS.",
    ),
    key(
        "gateway.dnslink",
        Form::Texts("DOMAIN=PATH"),
        "",
        "DNSLink names that the gateway serves without a lookup, such as example.com=/ipfs/CID.",
    ),
    key(
        "gateway.origins",
        Form::Texts("origins"),
        "*",
        "Origins whose scripts may read the gateway's responses; * means all.",
    ),
    key(
        "gateway.proxies",
        Form::Texts("IP addresses"),
        "127.0.0.1,::1",
        "Reverse proxies whose X-Forwarded-For, -Host and -Proto headers the gateway believes.",
    ),
    key(
        "gateway.tls_certificate",
        Form::File,
        "",
        "Certificate chain in PEM format; the gateway then speaks only HTTPS. It is reloaded when it changes.",
    ),
    key(
        "gateway.tls_key",
        Form::File,
        "",
        "Private key of gateway.tls_certificate, in PEM format.",
    ),
    key(
        "gateway.timeout",
        Form::Duration(SECOND_MS, HOUR_MS),
        "30s",
        "How long the gateway waits for one block, or for a client to read on.",
    ),
    key(
        "gateway.requests",
        Form::Count(1, 1 << 20),
        "2048",
        "Gateway requests in progress; more get status 429.",
    ),
    key(
        "gateway.client_requests",
        Form::Count(0, 1 << 20),
        "1024",
        "Gateway requests in progress for one client address; 0 means no limit.",
    ),
    key(
        "gateway.client_rate",
        Form::Count(0, 1 << 20),
        "0",
        "Gateway requests a second for one client address; 0 means no limit.",
    ),
    key(
        "gateway.bandwidth",
        Form::Size(0, TIB),
        "0B",
        "Bytes a second that the gateway sends in total; 0B means no limit.",
    ),
    key("gateway.access_log", Form::Switch, "false", "Whether every gateway request is logged."),
    key(
        "pinning.listen",
        Form::Api,
        "",
        "Address of the Pinning Service API, such as 127.0.0.1:9097; empty means off. Every request requires a token.",
    ),
    key(
        "pinning.delegates",
        Form::Texts("multiaddrs"),
        "",
        "IPFS addresses of the nodes that store pins, which clients connect to; each ends in /p2p/PEER_ID. Empty means this node's.",
    ),
    key(
        "pinning.origins",
        Form::Texts("origins"),
        "",
        "Web origins whose scripts may call the Pinning Service API; * means all.",
    ),
    key(
        "pinning.tls_certificate",
        Form::File,
        "",
        "Certificate chain in PEM format; the Pinning Service API then speaks only HTTPS. It is reloaded when it changes.",
    ),
    key(
        "pinning.tls_key",
        Form::File,
        "",
        "Private key of pinning.tls_certificate, in PEM format.",
    ),
    key(
        "pinning.requests",
        Form::Count(1, 1 << 20),
        "256",
        "Pinning Service requests in progress; more get status 429.",
    ),
    key(
        "kubo.listen",
        Form::Api,
        "",
        "Address of the Kubo RPC API, such as 127.0.0.1:5001; empty means off. Any address but loopback requires an API token.",
    ),
    key(
        "kubo.require_token",
        Form::Switch,
        "false",
        "Whether the Kubo RPC API requires a token on loopback and unix sockets too.",
    ),
    key(
        "kubo.origins",
        Form::Texts("origins"),
        "",
        "Further origins whose scripts may call the Kubo RPC API, with full control of the node; * means all.",
    ),
    key(
        "kubo.tls_certificate",
        Form::File,
        "",
        "Certificate chain in PEM format; the Kubo RPC API then speaks only HTTPS. It is reloaded when it changes.",
    ),
    key("kubo.tls_key", Form::File, "", "Private key of kubo.tls_certificate, in PEM format."),
    key(
        "kubo.requests",
        Form::Count(1, 1 << 20),
        "256",
        "Kubo RPC requests in progress; more get status 429.",
    ),
    key(
        "cluster_api.listen",
        Form::Api,
        "",
        "Address of the ipfs-cluster REST API, such as 127.0.0.1:9094; empty means off. Any address but loopback requires a token.",
    ),
    key(
        "cluster_api.require_token",
        Form::Switch,
        "false",
        "Whether the ipfs-cluster REST API requires a token on loopback too; set it behind a proxy.",
    ),
    key(
        "cluster_api.origins",
        Form::Texts("origins"),
        "",
        "Further origins whose scripts may call the ipfs-cluster REST API; * means all.",
    ),
    key(
        "cluster_api.tls_certificate",
        Form::File,
        "",
        "Certificate chain in PEM format; the ipfs-cluster REST API then speaks only HTTPS. It is reloaded when it changes.",
    ),
    key(
        "cluster_api.tls_key",
        Form::File,
        "",
        "Private key of cluster_api.tls_certificate, in PEM format.",
    ),
    key(
        "cluster_api.requests",
        Form::Count(1, 1 << 20),
        "1024",
        "ipfs-cluster REST requests in progress; more get status 429.",
    ),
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
        Form::Texts("multiaddrs"),
        "",
        "IPFS peers through which a public node enters the network; each ends in /p2p/PEER_ID.",
    ),
    key(
        "ipfs.peering",
        Form::Texts("multiaddrs"),
        "",
        "IPFS peers to stay connected to; each ends in /p2p/PEER_ID.",
    ),
    key(
        "ipfs.routers",
        Form::Gateways,
        "",
        "Delegated routers (/routing/v1) that are asked for providers and IPNS records, in addition to the DHT.",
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
    key("storage.max", Form::Size(MIB, 1024 * TIB), "100GiB", "Maximum disk space for blocks."),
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
        "tasks.sandbox",
        Form::Choice(&["preferred", "required", "optional"]),
        "preferred",
        "Policy if Landlock or seccomp is unavailable: preferred runs jobs with a warning, required refuses them, optional runs them silently.",
    ),
    key(
        "cache.max",
        Form::Size(0, TIB),
        "256MiB",
        "Memory for caching blocks that were read but are not stored on this node; 0B disables this tier.",
    ),
    key(
        "cache.disk_max",
        Form::Size(0, TIB),
        "1GiB",
        "Disk space for cached blocks, in addition to storage.max, released when disk space runs low; 0B disables this tier.",
    ),
    key(
        "cache.prefetch",
        Form::Size(0, TIB),
        "32MiB",
        "Memory for prefetched blocks; 0B disables prefetching.",
    ),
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
    key(
        "index.memory",
        Form::Size(0, TIB),
        "512MiB",
        "Memory for caching the index columns read by queries on this master.",
    ),
    key(
        "alerts.webhooks_file",
        Form::File,
        "",
        "File with one URL per line, to which this node posts alerts; give every master the same list.",
    ),
    key(
        "log.level",
        Form::LogFilter,
        "info",
        "Lowest level to log, optionally followed by per-module levels.",
    ),
    key("log.format", Form::Choice(&["text", "json"]), "text", "Log format."),
];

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
