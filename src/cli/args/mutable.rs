//! The arguments of `files` and `refs`.

use std::path::PathBuf;

use clap::{Args, Subcommand};

use super::values::size;

/// `files …`
#[derive(Debug, Subcommand)]
pub enum FilesCommand {
    /// List a directory
    Ls {
        /// Absolute path
        #[arg(default_value = "/")]
        path: String,
        /// Show only names and CIDs, which is faster: the entries themselves are not read
        #[arg(long)]
        names_only: bool,
    },
    /// Show the CID, type and size of a path
    Stat {
        /// Absolute path, or /ipfs/CID/PATH
        #[arg(default_value = "/")]
        path: String,
    },
    /// Write a file to standard output
    Read {
        /// Absolute path
        path: String,
        /// Number of bytes to skip
        #[arg(long, default_value_t = 0, value_name = "BYTES", value_parser = size)]
        offset: u64,
        /// Maximum number of bytes to write
        #[arg(long, value_name = "BYTES", value_parser = size)]
        length: Option<u64>,
    },
    /// Write to a file
    Write(FilesWriteArgs),
    /// Create a directory
    Mkdir {
        /// Absolute path
        path: String,
        /// Create missing parents, and accept a directory that exists
        #[arg(short, long)]
        parents: bool,
        /// CID version of the new directories [default: that of their parent]
        #[arg(long, value_name = "0|1", value_parser = clap::value_parser!(u8).range(0..=1))]
        cid_version: Option<u8>,
    },
    /// Copy a file or directory, without copying its blocks
    Cp {
        /// Absolute path, or /ipfs/CID/PATH
        from: String,
        /// Absolute path; if it ends in /, the source keeps its name in that directory
        to: String,
        /// Create missing parents
        #[arg(short, long)]
        parents: bool,
        /// Replace an existing file
        #[arg(long)]
        force: bool,
    },
    /// Move a file or directory
    Mv {
        /// Absolute path
        from: String,
        /// New path, or a directory to move it into
        to: String,
    },
    /// Remove a file or directory
    Rm {
        /// Absolute path
        path: String,
        /// Remove a directory with its contents
        #[arg(short, long)]
        recursive: bool,
        /// Remove any kind of entry, and accept a path that does not exist
        #[arg(long)]
        force: bool,
    },
    /// Print the CID of a path; every acknowledged change is already durable
    Flush {
        /// Absolute path
        #[arg(default_value = "/")]
        path: String,
    },
    /// Make a path equal to a local directory, and print the new root
    Sync {
        /// Local directory
        dir: PathBuf,
        /// Absolute path; an existing file or directory is replaced
        path: String,
        /// Include hidden files; otherwise they are removed from the destination
        #[arg(long)]
        hidden: bool,
    },
    /// List the latest roots, and whether each is still retained
    History,
    /// Make all your files private, or with false, readable by anybody who knows their CIDs
    Private {
        /// true or false
        #[arg(action = clap::ArgAction::Set, default_value = "true")]
        private: bool,
    },
    /// Replace lost files with their newest remote copy, or with an empty directory. Asks for confirmation
    Reset {
        /// Also discard the files that can still be read
        #[arg(long)]
        force: bool,
    },
}

/// Arguments of `files write`.
#[derive(Clone, Debug, Args)]
pub struct FilesWriteArgs {
    /// Absolute path
    pub path: String,
    /// Local file with the data; - reads standard input
    #[arg(default_value = "-")]
    pub file: PathBuf,
    /// Create the file if it does not exist
    #[arg(short = 'e', long)]
    pub create: bool,
    /// Create missing parents
    #[arg(short, long)]
    pub parents: bool,
    /// Empty the file before writing
    #[arg(long)]
    pub truncate: bool,
    /// Position in the file at which to begin
    #[arg(long, default_value_t = 0, value_name = "BYTES", value_parser = size)]
    pub offset: u64,
    /// CID version of a new file [default: that of its directory]
    #[arg(long, value_name = "0|1", value_parser = clap::value_parser!(u8).range(0..=1))]
    pub cid_version: Option<u8>,
}

/// Arguments of `refs`.
#[derive(Clone, Debug, Args)]
pub struct RefsArgs {
    /// CID, optionally followed by a path below it
    #[arg(value_name = "CID[/PATH]")]
    pub path: String,
    /// Also list the links of linked blocks, depth first
    #[arg(short, long)]
    pub recursive: bool,
    /// List each CID once
    #[arg(short, long)]
    pub unique: bool,
    /// Number of levels to list [default: all]
    #[arg(long, value_name = "N", requires = "recursive")]
    pub max_depth: Option<u32>,
}
