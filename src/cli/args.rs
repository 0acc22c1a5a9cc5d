//! The command line: verbs, arguments and flags, and nothing that acts on them. A file for each family of verbs.

use clap::{Arg, CommandFactory, Parser, Subcommand};

mod alerts;
mod api;
mod cache;
mod cluster;
mod configuration;
mod dag;
mod dashboard;
mod files;
mod follows;
mod gateway;
mod globals;
mod groups;
mod import;
mod index;
mod keys;
mod local;
mod mount;
mod mutable;
mod nodes;
mod pins;
mod private;
mod raft;
mod rebalance;
mod recovery;
mod remote;
mod remote_transfer;
mod roles;
mod sites;
mod swarm;
mod tasks;
mod users;
mod values;

pub use alerts::{AlertsCommand, EventsArgs};
pub use api::{ApiCommand, ApiTokenCommand, CallArgs};
pub use cache::{CacheCommand, TierArg};
pub use cluster::{
    ClusterCommand, LimitsCommand, MemberCommand, SecretCommand, TimeCommand, TokenCommand,
};
pub use configuration::ClusterConfigCommand;
pub use dag::{
    BlockCommand, DagCommand, DagExportArgs, DagGetArgs, DagImportArgs, PutArgs, StoreCommand,
};
pub use dashboard::DashboardArgs;
pub use files::{AckArg, AddArgs, CatArgs, GetArgs, LsArgs};
pub use follows::{FollowArgs, UnfollowArgs};
pub use gateway::{DenyCommand, NameCommand};
pub use globals::Globals;
pub use import::{ImportClusterArgs, ImportCommand, ImportKuboArgs};
pub use index::{IndexCommand, IndexExportArgs, QueryArgs};
pub use keys::{KeyCommand, KeyFormatArg};
pub use local::{ConfigCommand, ContextCommand, HelpArgs};
pub use mount::MountArgs;
pub use mutable::{FilesCommand, FilesWriteArgs, RefsArgs};
pub use nodes::{DemoArgs, InitArgs, UpArgs};
pub use pins::{
    PinAddArgs, PinCommand, PinLsArgs, PinRmArgs, PinSetArgs, PinUpdateArgs, WaitArgs, WaitFor,
};
pub use private::{PrivateCommand, ShareCommand};
pub use raft::{LeaderCommand, RaftCommand};
pub use rebalance::RebalanceCommand;
pub use recovery::{BackupArgs, RestoreArgs};
pub use remote::{
    RemoteAddArgs, RemoteCommand, RemoteKeyCommand, RemoteReconcileArgs, RemoteSetArgs,
};
pub use remote_transfer::{BucketArgs, RemoteDecryptArgs, RemoteExportArgs, RemoteImportArgs};
pub use roles::{PolicyCommand, RoleCommand, SketchArgs};
pub use sites::{PublishArgs, SiteCommand, SiteKeyCommand};
pub use swarm::{BitswapCommand, PubsubCommand, RoutingCommand, SwarmCommand};
pub use tasks::{TaskCommand, TaskRunArgs};
pub use users::{AuditCommand, UserCommand};
pub use values::millis;
pub use values::{PlaceArgs, Replicas, RootArg};

/// Run an IPFS cluster on your own machines
#[derive(Debug, Parser)]
#[command(name = "ipfs-kit", version, max_term_width = 100, disable_help_subcommand = true)]
#[command(after_help = "More: ipfs-kit help config | exit-codes | errors")]
pub struct Cli {
    /// Flags that every command understands.
    #[command(flatten)]
    pub globals: Globals,
    /// What to do.
    #[command(subcommand)]
    pub command: Command,
}

/// Every verb.
#[derive(Debug, Subcommand)]
pub enum Command {
    /// Verbs that make or run nodes on this machine.
    #[command(flatten)]
    Node(NodeCommand),
    /// Verbs that talk to a running node, or to nobody.
    #[command(flatten)]
    Client(ClientCommand),
}

/// Verbs that make or run nodes on this machine.
#[derive(Debug, Subcommand)]
pub enum NodeCommand {
    /// Create a node, or let an existing one create or join a cluster
    Init(InitArgs),
    /// Run the node
    Up(UpArgs),
    /// Run a test cluster on this machine, break it, and check that no data is lost
    Demo(DemoArgs),
}

/// Verbs that talk to a running node, or to nobody.
#[derive(Debug, Subcommand)]
pub enum ClientCommand {
    /// Show the state of the node and its cluster
    Status {
        /// Print nothing, and exit with 1 unless the node is ready; for health checks
        #[arg(long)]
        ready: bool,
    },
    /// Watch the cluster in a terminal: health, members, pins and tasks
    Top,
    /// Print a link that logs a browser in to the web dashboard
    Dashboard(DashboardArgs),
    /// Stop the node that runs in the data directory, and wait until it has exited
    Stop,
    /// Add and pin files and directories
    Add(AddArgs),
    /// Download a file or directory
    Get(GetArgs),
    /// Write a file to standard output
    Cat(CatArgs),
    /// List a directory
    Ls(LsArgs),
    /// Show content as a read-only file system, until Ctrl-C
    Mount(MountArgs),
    /// List the links of a block or a DAG
    Refs(RefsArgs),
    /// Edit a directory tree that all members share
    #[command(subcommand)]
    Files(FilesCommand),
    /// Read, write, export and import DAGs
    #[command(subcommand)]
    Dag(DagCommand),
    /// Take over a Kubo node or the pins of an ipfs-cluster
    #[command(subcommand)]
    Import(ImportCommand),
    /// Read and write single blocks
    #[command(subcommand)]
    Block(BlockCommand),
    /// Publish a directory as a website, under an IPNS name of the cluster
    Publish(PublishArgs),
    /// List and remove published sites, and save their keys
    #[command(subcommand)]
    Site(SiteCommand),
    /// Publish, resolve and store IPNS names
    #[command(subcommand)]
    Name(NameCommand),
    /// Manage the keys that sign IPNS records
    #[command(subcommand)]
    Key(KeyCommand),
    /// Manage the denylist, which blocks content from being served by the gateway or pinned
    #[command(subcommand)]
    Deny(DenyCommand),
    /// Show this node's identity and addresses on the IPFS network
    Id,
    /// Connect to IPFS peers, and list them
    #[command(subcommand)]
    Swarm(SwarmCommand),
    /// Find and announce content on the IPFS network
    #[command(subcommand)]
    Routing(RoutingCommand),
    /// Inspect the exchange of blocks with IPFS peers
    #[command(subcommand)]
    Bitswap(BitswapCommand),
    /// Publish and receive messages on the IPFS network
    #[command(subcommand)]
    Pubsub(PubsubCommand),
    /// Inspect, verify and clean up the node's block store
    #[command(subcommand)]
    Store(StoreCommand),
    /// Inspect, warm and evict the node's cache
    #[command(subcommand)]
    Cache(CacheCommand),
    /// Manage pins
    #[command(subcommand)]
    Pin(PinCommand),
    /// Keep copies of pins on S3, a pinning service or Storacha
    #[command(subcommand)]
    Remote(RemoteCommand),
    /// Run tasks on workers, close to their data
    #[command(subcommand)]
    Task(TaskCommand),
    /// Manage the members of the cluster
    #[command(subcommand)]
    Node(MemberCommand),
    /// Show which roles members are eligible for, and why
    #[command(subcommand)]
    Role(RoleCommand),
    /// Manage the cluster
    #[command(subcommand)]
    Cluster(ClusterCommand),
    /// List and silence alerts
    #[command(subcommand)]
    Alerts(AlertsCommand),
    /// Show or follow what happens in the cluster
    Events(EventsArgs),
    /// Manage access to the node's API
    #[command(subcommand)]
    Api(ApiCommand),
    /// Manage named users and their quotas
    #[command(subcommand)]
    User(UserCommand),
    /// Choose whether new content is private
    #[command(subcommand)]
    Private(PrivateCommand),
    /// Give others a link to private content
    #[command(subcommand)]
    Share(ShareCommand),
    /// Show who made administrative changes, and when
    #[command(subcommand)]
    Audit(AuditCommand),
    /// Show the user, token and scopes that commands run with
    Whoami,
    /// Search pinned content and export the cluster's tables
    #[command(subcommand)]
    Index(IndexCommand),
    /// Show the node's supervision tree
    Actors,
    /// Check the disk, ports, limits, clocks and connections to other members
    Doctor,
    /// Call an operation by name, with a JSON request
    Call(CallArgs),
    /// Save the endpoints and tokens of clusters, and select one
    #[command(subcommand)]
    Context(ContextCommand),
    /// Show or change the node's configuration
    #[command(subcommand)]
    Config(ConfigCommand),
    /// Print the versions of the binary, its protocols and its data formats
    Version,
    /// Print a shell completion script
    Completions {
        /// Shell to generate the script for
        shell: clap_complete::Shell,
    },
    /// Write the man pages to a directory
    Man {
        /// Output directory
        dir: std::path::PathBuf,
    },
    /// Show help for a command or topic (config, exit-codes, errors)
    Help(HelpArgs),
}

/// Stands in the help of each command in the place of the options that all have.
const GLOBAL_OPTIONS: &str =
    "Global options, such as --folder, --api and --output: see ipfs-kit --help";

/// The definition as help shows it: only the program's own help lists the global options.
pub fn for_help() -> clap::Command {
    fn hide(globals: &[Arg], command: clap::Command) -> clap::Command {
        // Those that a command has already are not handed down to it.
        let is_new = |arg: &&Arg| command.get_arguments().all(|own| own.get_id() != arg.get_id());
        let new: Vec<Arg> = globals.iter().filter(is_new).cloned().collect();
        let command = command.args(new).mut_subcommands(|command| hide(globals, command));
        command.after_help(GLOBAL_OPTIONS)
    }
    let command = Cli::command();
    let globals = command.get_arguments().filter(|arg| arg.is_global_set());
    let globals: Vec<Arg> = globals.map(|arg| arg.clone().hide(true)).collect();
    groups::grouped(command.mut_subcommands(|command| hide(&globals, command)))
}

#[cfg(test)]
mod tests;
