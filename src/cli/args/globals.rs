//! Flags that every command understands.

use std::ffi::OsString;
use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use ipfs_kit_config::{Flag, Sources};

use super::values::duration;
use crate::output::Format;
use crate::progress::Verbosity;

/// Flags that every command understands.
#[derive(Clone, Debug, Default, Args)]
#[command(next_help_heading = "Global options")]
pub struct Globals {
    /// Output format
    #[arg(long, global = true, value_enum, default_value_t, env = "IPFS_KIT_OUTPUT")]
    pub output: Format,
    /// Data directory of the node [default: ~/.ipfs-kit]
    #[arg(long, global = true, value_name = "FOLDER")]
    pub folder: Option<OsString>,
    /// Configuration file [default: config.yaml in the data directory]
    #[arg(long, global = true, value_name = "FILE")]
    pub config: Option<PathBuf>,
    /// Address of the node's API: https://HOST[:PORT], host:port or unix:PATH [env: IPFS_KIT_API, for commands that talk to a node]
    /// [default: api.sock in the data directory, or the address in api.addr there]
    #[arg(long, global = true, value_name = "ADDRESS")]
    #[expect(rustdoc::broken_intra_doc_links, reason = "the comment is help text")]
    pub api: Option<String>,
    /// Saved cluster to talk to, or local [env: IPFS_KIT_CONTEXT] [default: the one that `context use` selected]
    #[arg(long, global = true, value_name = "NAME")]
    pub context: Option<String>,
    /// Whether the context was `local`, which leaves `context` empty.
    #[arg(skip)]
    pub is_local: bool,
    /// PEM file with a CA to trust for HTTPS, in addition to the system's
    #[arg(long, global = true, value_name = "FILE", env = "IPFS_KIT_CA_FILE")]
    pub ca_file: Option<PathBuf>,
    /// File with a named token, or with the API token for addresses of the form host:port [default: api.token in the data directory]
    #[arg(long, global = true, value_name = "FILE", env = "IPFS_KIT_TOKEN_FILE")]
    pub token_file: Option<PathBuf>,
    /// Give up after this time, such as 30s or 5m
    #[arg(long, global = true, value_name = "DURATION", env = "IPFS_KIT_TIMEOUT", value_parser = duration)]
    pub timeout: Option<Duration>,
    /// Print only data and errors
    #[arg(short, short_alias = 'Q', long, global = true, conflicts_with = "verbose")]
    pub quiet: bool,
    /// Print more details
    #[arg(short, long, global = true)]
    pub verbose: bool,
    /// Do not ask for confirmation
    #[arg(short, long, global = true)]
    pub yes: bool,
}

impl Globals {
    /// Whether the node is selected by an address or a context, and not by its data directory.
    pub fn is_remote(&self) -> bool {
        self.api.is_some() || self.context.is_some()
    }

    /// How much to say on standard error.
    pub fn verbosity(&self) -> Verbosity {
        match (self.quiet, self.verbose) {
            (true, _) => Verbosity::Quiet,
            (_, true) => Verbosity::Verbose,
            _ => Verbosity::Normal,
        }
    }

    /// Where settings come from, with the flags of one command on top.
    pub fn sources(&self, mut flags: Vec<Flag>) -> Sources {
        if let Some(folder) = &self.folder {
            let value = folder.to_string_lossy().into_owned();
            flags.push(Flag { path: "folder", name: "--folder", value });
        }
        Sources {
            memory_bytes: ipfs_kit_adapters::machine::memory_limit(),
            ..Sources::of_process(flags, self.config.clone())
        }
    }

    /// `--api` as a setting, for the commands that run a node rather than talk to one.
    pub fn api_flag(&self) -> Option<Flag> {
        let value = self.api.clone()?;
        Some(Flag { path: "api.listen", name: "--api", value })
    }
}
