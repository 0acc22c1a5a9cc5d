//! Settings: plain values, where each came from, and how the layers merge.
//!
//! A setting is looked up in four layers, strongest first: a command-line flag, an environment
//! variable, the configuration file (YAML or JSON), the default. Layers merge key by key, so a file
//! that sets `raft.tick` leaves `raft.election_ticks` as it was; a list replaces the list below it.
//! [`keys::KEYS`] is the only list of keys: parsing, help, environment names and `config show` are
//! renderings of it.
//!
//! Secrets are no settings. A node's key and its API token are files in its folder.

// Output goes through the log or the CLI, which escape control characters.
#![warn(clippy::print_stderr, clippy::print_stdout)]

use std::path::PathBuf;
use std::time::Duration;

use serde::{Deserialize, Serialize};

pub use address::{ApiAddress, GatewayUrl, HostPort};
pub use cluster_api::ClusterApiSettings;
pub use dashboard::DashboardSettings;
pub use edit::with_setting;
pub use error::{ConfigError, Problem};
pub use file::FILE_LEN_BYTES_MAX;
pub use gateway::GatewaySettings;
pub use ipfs::{IpfsSettings, WELL_KNOWN_PEERS, WELL_KNOWN_ROUTERS};
pub use ipfs_kit_core::machine::SandboxPolicy;
pub use ipfs_kit_core::member::{HoldChoice, Role};
pub use kubo::KuboSettings;
pub use load::{
    Entry, Flag, JOIN_VARIABLE, Loaded, Sources, load, load_edited, locate, unknown_key,
};
pub use log_filter::{LogFilter, LogLevel};
pub use origin::Origin;
pub use pinning::PinningSettings;
pub use remotes::{CREDENTIALS_FILE, CREDENTIALS_PREFIX, RemoteSettings};
pub use storage::StorageDir;
pub use write::{EMPTY_FILE, file_without, help_text, initial_file};

pub mod address;
mod cluster_api;
mod dashboard;
mod edit;
mod error;
mod file;
mod form;
mod gateway;
mod ipfs;
pub mod keys;
mod kubo;
mod load;
mod log_filter;
mod origin;
mod pinning;
pub use ipfs_kit_core::quantity;
mod remotes;
mod storage;
mod suggest;
mod validate;
mod write;

/// The one port to open between machines: members listen here unless told otherwise.
pub const CLUSTER_PORT: u16 = 4701;
/// The configuration file that `init` writes into the node's folder.
pub const FILE_NAME: &str = "config.yaml";

/// Everything that can be set about a node. Values only: nothing here opens, starts or holds anything.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Settings {
    /// Role to ask for when it first joins; later the cluster decides.
    pub role: Role,
    /// Human-readable name.
    pub name: String,
    /// Keys, token, log, blocks and state. Absolute.
    pub folder: PathBuf,
    /// Addresses to bind for other members.
    pub listen: Vec<HostPort>,
    /// Addresses to advertise to other members. Empty: those that `listen` was bound to.
    pub advertise: Vec<HostPort>,
    /// The local API.
    pub api: ApiSettings,
    /// The HTTP gateway.
    pub gateway: GatewaySettings,
    /// The Pinning Service API.
    pub pinning: PinningSettings,
    /// The Kubo RPC API.
    pub kubo: KuboSettings,
    /// ipfs-cluster's REST API.
    pub cluster_api: ClusterApiSettings,
    /// The web dashboard.
    pub dashboard: DashboardSettings,
    /// The IPFS swarm.
    pub ipfs: IpfsSettings,
    /// Disk.
    pub storage: StorageSettings,
    /// How fast pins are fetched.
    pub transfer: TransferSettings,
    /// Sessions and repair.
    pub cluster: ClusterSettings,
    /// Consensus timing.
    pub raft: RaftSettings,
    /// The fast path of news.
    pub gossip: GossipSettings,
    /// What a pin asks for when it does not say.
    pub pins: PinSettings,
    /// Failure domain; copies go to distinct zones where possible. Empty: a domain of its own.
    pub zone: String,
    /// The physical machine; empty means the running kernel.
    pub host: String,
    /// Share of the placement. `None`: one per usable GiB.
    #[serde(with = "quantity::count_or_auto")]
    pub weight: Option<u32>,
    /// What the node has that others may lack, such as `gpu`.
    pub labels: Vec<String>,
    /// Servers outside the cluster to ask for what no member has, best first.
    pub gateways: Vec<GatewayUrl>,
    /// What tasks may use here.
    pub tasks: TaskSettings,
    /// The cache of blocks.
    pub cache: CacheSettings,
    /// How files become blocks.
    pub import: ImportSettings,
    /// The metadata index.
    pub index: IndexSettings,
    /// Where alerts are sent.
    pub alerts: AlertSettings,
    /// Where the credentials of remotes are.
    pub remotes: RemoteSettings,
    /// The node's own log.
    pub log: LogSettings,
}

impl Settings {
    /// Whether a node without a cluster finds or founds one by itself.
    pub fn is_unattended(&self) -> bool {
        !self.cluster.seeds.is_empty() || (self.cluster.masters > 0 && self.role == Role::Master)
    }

    /// The file with the credentials of remotes. It need not exist.
    pub fn credentials_file(&self) -> PathBuf {
        let named = &self.remotes.credentials_file;
        if named.as_os_str().is_empty() {
            self.folder.join(CREDENTIALS_FILE)
        } else {
            named.clone()
        }
    }
}

/// This node's part of alerting; the thresholds are cluster settings.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AlertSettings {
    /// Empty without webhooks. It is a file because their URLs often contain a secret.
    pub webhooks_file: PathBuf,
}

/// The metadata index, while this node is a master.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct IndexSettings {
    /// How long a change may wait for its flush; 0 means until a user asks.
    #[serde(with = "quantity::duration")]
    pub flush: Duration,
    /// Most bytes of decoded columns.
    #[serde(rename = "memory", with = "quantity::size")]
    pub memory_bytes: u64,
}

/// The local API's listener.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ApiSettings {
    /// Address to bind besides the socket in the folder: a loopback address or a unix socket, unless `expose` is set.
    #[serde(with = "address::or_none")]
    pub listen: Option<ApiAddress>,
    /// Name or number of the group whose members may use the node's sockets as its own user may. Empty: nobody.
    pub group: String,
    /// Empty means a generated token.
    pub token_file: PathBuf,
    /// Empty means a generated token.
    pub metrics_token_file: PathBuf,
    /// Whether it may be reached from other machines.
    pub expose: bool,
    /// Whether `/metrics` may be read without the token.
    pub open_metrics: bool,
    /// For `listen`; empty without TLS.
    pub tls_certificate: PathBuf,
    /// Empty without TLS.
    pub tls_key: PathBuf,
    /// For CORS on `listen`.
    pub origins: Vec<String>,
    /// In progress on `listen`.
    pub requests: usize,
    /// Idle timeout of request bodies.
    #[serde(with = "quantity::duration")]
    pub body_idle: Duration,
}

/// How much disk the blocks may take.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct StorageSettings {
    /// Where the blocks are stored.
    pub dirs: Vec<StorageDir>,
    /// Maximum size of all blocks.
    #[serde(rename = "max", with = "quantity::size")]
    pub max_bytes: u64,
    /// Space to keep free on the file system, whatever `max` allows.
    #[serde(rename = "reserve", with = "quantity::size")]
    pub reserve_bytes: u64,
    /// How long it may take until every stored block was read again; 0 means never.
    #[serde(with = "quantity::duration")]
    pub scrub: Duration,
    /// The time between automatic garbage collections.
    #[serde(with = "quantity::duration")]
    pub gc_interval: Duration,
    /// How long they keep blocks that were uploaded without a pin.
    #[serde(with = "quantity::duration")]
    pub gc_grace: Duration,
    /// Whether a data directory on tmpfs or ramfs is treated as durable.
    pub allow_volatile: bool,
}

/// How fast this node fetches what it is to hold; 0 is no limit. Readers are not held up by it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TransferSettings {
    /// Bytes a second, everything together.
    #[serde(rename = "max", with = "quantity::size")]
    pub max_bytes_s: u64,
    /// Bytes a second of pins that another holder has already.
    #[serde(rename = "repair_max", with = "quantity::size")]
    pub repair_max_bytes_s: u64,
}

/// How members notice that one of them is gone, and when they act on it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ClusterSettings {
    /// Where the masters are looked for.
    pub seeds: Vec<HostPort>,
    /// Founders to expect; 0 means that this node founds no cluster.
    pub masters: usize,
    /// Empty if there is none.
    pub secret_file: PathBuf,
    /// Empty if there is none.
    pub master_secret_file: PathBuf,
    /// How often a member renews its session.
    #[serde(with = "quantity::duration")]
    pub heartbeat: Duration,
    /// How long a session lives without renewal; more than twice `heartbeat`.
    #[serde(with = "quantity::duration")]
    pub lease: Duration,
    /// How long after the end of its session a member's copies are replaced.
    #[serde(with = "quantity::duration")]
    pub repair_grace: Duration,
}

/// What tasks may use on this node.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TaskSettings {
    /// Processors. `None`: all.
    #[serde(with = "quantity::count_or_auto")]
    pub cpus: Option<u32>,
    /// Memory; 0 is half of the machine's.
    #[serde(rename = "memory", with = "quantity::size")]
    pub memory_bytes: u64,
    /// Disk space; 0 is half of what is free at the start.
    #[serde(rename = "disk", with = "quantity::size")]
    pub disk_bytes: u64,
    /// Programs that `exec` may run, by their file names.
    pub programs: Vec<PathBuf>,
    /// What those may read beside the system's folders.
    pub readable: Vec<PathBuf>,
    /// Where the device files of GPUs are.
    pub gpu_directories: Vec<PathBuf>,
    /// What to do if Landlock or seccomp is unavailable.
    pub sandbox: SandboxPolicy,
}

/// Raft's clock.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RaftSettings {
    /// One tick.
    #[serde(with = "quantity::duration")]
    pub tick: Duration,
    /// Ticks without a leader before an election; at least twice `heartbeat_ticks`.
    pub election_ticks: u32,
    /// Ticks between a leader's heartbeats.
    pub heartbeat_ticks: u32,
}

/// Gossip between members.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct GossipSettings {
    /// Off, the feed alone carries the news: slower, and just as correct.
    pub enabled: bool,
}

/// What a pin asks for when it does not say, and who may hold it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PinSettings {
    /// Fewest copies.
    pub replicas_min: u16,
    /// Copies aimed at; not below `replicas_min`.
    pub replicas_max: u16,
    /// Whether this node holds pins while it is a master.
    pub masters_hold: HoldChoice,
}

/// The cache of blocks.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CacheSettings {
    /// Most bytes in memory; 0 switches that tier off.
    #[serde(rename = "max", with = "quantity::size")]
    pub max_bytes: u64,
    /// Most bytes on disk; 0 switches that tier off.
    #[serde(rename = "disk_max", with = "quantity::size")]
    pub disk_max_bytes: u64,
    /// Most bytes that are prefetched and not read yet; 0 switches prefetching off.
    #[serde(rename = "prefetch", with = "quantity::size")]
    pub prefetch_bytes: u64,
}

/// How files become blocks.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ImportSettings {
    /// The named set of chunking and layout choices that decides the CID.
    pub profile: ImportProfile,
    /// Threads that hash leaves. `None`: one per processor.
    #[serde(with = "quantity::count_or_auto")]
    pub hash_threads: Option<u32>,
}

/// A published set of import choices (IPIP-499): the same bytes give the same CID everywhere.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ImportProfile {
    /// CIDv1, raw leaves, 1 MiB chunks.
    #[serde(rename = "unixfs-v1-2025")]
    UnixfsV1_2025,
    /// CIDv0, dag-pb leaves, 256 KiB chunks.
    #[serde(rename = "unixfs-v0-2015")]
    UnixfsV0_2015,
}

impl ImportProfile {
    /// The name in configuration, on the command line and in the API.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::UnixfsV1_2025 => "unixfs-v1-2025",
            Self::UnixfsV0_2015 => "unixfs-v0-2015",
        }
    }
}

/// The node's own log, on standard error.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LogSettings {
    /// Which lines are written.
    pub level: LogFilter,
    /// Form of a line.
    pub format: LogFormat,
}

/// Form of a log line.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum LogFormat {
    /// For people.
    Text,
    /// One JSON object per line.
    Json,
}

#[cfg(test)]
mod tests;
