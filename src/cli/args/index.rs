//! `index …`: the metadata index, and the cluster's other tables.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Subcommand};
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::ops::{Table, TableFormat};
use serde::de::DeserializeOwned;

use super::values::duration;

const FILTERS: &str = "\
Filters:
  Tests are == != < <= > >= in contains starts-with ends-with is-null, joined by and, or, not.
    size_bytes > 1MiB and mime_type starts-with image/
    tags contains raw or properties.camera in (x100, 'z 6')
    created_at >= 2026-01-31 and not metadata.license is-null
  'ipfs-kit index show CID' shows all columns.";

/// `index …`
#[derive(Debug, Subcommand)]
pub enum IndexCommand {
    /// Search pins and their files by keyword and filter
    #[command(after_help = FILTERS)]
    Find {
        /// Text to match in the name, path, title, description or tags; omit to list everything
        words: Vec<String>,
        /// Which rows and columns
        #[command(flatten)]
        query: QueryArgs,
    },
    /// Show the records of a CID with all their columns
    Show {
        /// A pinned CID, or the CID of a file in an indexed directory
        cid: Cid,
    },
    /// Show statistics for each index shard
    Stats,
    /// Write the index or another table as Parquet, Arrow, CSV, TSV or JSON
    #[command(after_help = FILTERS)]
    Export(IndexExportArgs),
    /// Index new content and write it to segments now, without waiting for the index.flush interval
    Flush {
        /// Also merge each shard's segments into one
        #[arg(long)]
        compact: bool,
    },
    /// Pin the index as a directory of Parquet files, and print its CID
    Publish {
        /// Name of the pin [default: catalogue]
        #[arg(long)]
        name: Option<String>,
        /// Remove the pin after this time, such as 30d
        #[arg(long, value_name = "DURATION", value_parser = duration)]
        expire: Option<Duration>,
    },
    /// Rebuild the index from claims and content
    Rebuild,
    /// Read every segment and compare it with the claims
    Verify,
}

/// Arguments of `index export`.
#[derive(Debug, Args)]
pub struct IndexExportArgs {
    /// content, pins, placements, nodes, tasks or events
    #[arg(default_value = "content", value_parser = word::<Table>)]
    pub table: Table,
    /// File to write [default: standard output]
    #[arg(short = 'o', long = "to", value_name = "FILE")]
    pub dest: Option<PathBuf>,
    /// parquet, arrow (an IPC stream), feather (an IPC file), csv, tsv, jsonl or json [default: the file's extension, or jsonl]
    #[arg(long, value_parser = word::<TableFormat>)]
    pub format: Option<TableFormat>,
    /// Write text in CSV and TSV unchanged, also where a spreadsheet or a terminal would execute it
    #[arg(long)]
    pub exact: bool,
    /// Which rows and columns
    #[command(flatten)]
    pub query: QueryArgs,
}

/// Which rows and columns of a table.
#[derive(Debug, Args)]
pub struct QueryArgs {
    /// Show only rows that match this filter; can be repeated
    #[arg(long = "where", value_name = "FILTER")]
    pub filters: Vec<String>,
    /// Columns to show, separated by commas
    #[arg(long, value_name = "NAMES", value_delimiter = ',')]
    pub columns: Vec<String>,
    /// Columns to sort by, separated by commas; -size_bytes puts the largest first
    #[arg(long, value_name = "NAMES", allow_hyphen_values = true)]
    pub sort: Option<String>,
    /// Maximum number of rows
    #[arg(long, value_name = "N")]
    pub limit: Option<usize>,
    /// Continue from the cursor returned by a search with --limit
    #[arg(long, value_name = "CURSOR")]
    pub after: Option<String>,
    /// Search only the pins that this node holds, without querying a master
    #[arg(long)]
    pub local: bool,
}

/// A value by the name that it has in the API.
fn word<T: DeserializeOwned>(text: &str) -> Result<T, String> {
    serde_json::from_value(text.into()).map_err(|error| error.to_string())
}
