//! The result of an import: what was carried over, and what was not.

use std::io::Write;

use ipfs_kit_core::error_code::{Class, Code};
use serde::Serialize;
use serde_json::Value;

use crate::error::{CliError, Halt, VerbResult, ended};
use crate::output::{Column, Format, Show};
use crate::progress::Verbosity;
use crate::session::{Session, to_value};

static TOTALS: &[Column] = &[
    Column::shown("PINS", "/pins", Show::Custom(|row| tally(row, "pins"))),
    Column::shown("FILES", "/files", Show::Custom(|row| tally(row, "files"))),
    Column::shown("KEYS", "/keys", Show::Custom(|row| tally(row, "keys"))),
    Column::shown("RECORDS", "/records", Show::Custom(|row| tally(row, "records"))),
    Column::text("PEER ID", "/identity"),
    Column::text("BLOCKS", "/blocks"),
    Column::shown("SIZE", "/bytes", Show::Size),
];

static LEFT_OUT: &[Column] = &[
    Column::text("KIND", "/kind"),
    Column::text("ITEM", "/item"),
    Column::text("LOST", "/lost"),
    Column::text("REASON", "/reason"),
];

fn tally(row: &Value, field: &str) -> String {
    let verb = if row["dry_run"] == true { "to import" } else { "imported" };
    format!("{} {verb}, {} already present", row[field]["imported"], row[field]["present"])
}

/// The type of an item that was not carried over.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Kind {
    /// A recursive or direct pin.
    Pin,
    /// A mutable file or directory.
    File,
    /// An IPNS key.
    Key,
    /// An IPNS record.
    Record,
    /// The peer ID and its key.
    Identity,
    /// Blocks that Kubo's garbage collection would delete; the item is their number.
    UnpinnedBlocks,
    /// A part of Kubo's configuration.
    Setting,
}

/// Something that was not carried over.
#[derive(Clone, Debug, Serialize)]
pub struct LeftOut {
    /// Its type.
    pub kind: Kind,
    /// Its CID, path or name in Kubo.
    pub item: String,
    /// Whether Kubo keeps it durably and the node does not have it, which fails the command.
    pub lost: bool,
    /// Why, and what to do about it.
    pub reason: String,
}

impl LeftOut {
    /// An item whose loss fails the command.
    pub fn lost(kind: Kind, item: impl Into<String>, reason: impl Into<String>) -> Self {
        Self { kind, item: item.into(), lost: true, reason: reason.into() }
    }

    /// An item that is left out by design.
    pub fn noted(kind: Kind, item: impl Into<String>, reason: impl Into<String>) -> Self {
        Self { lost: false, ..Self::lost(kind, item, reason) }
    }
}

/// Counts of one type of item.
#[derive(Clone, Copy, Debug, Default, Serialize)]
pub struct Tally {
    /// Carried over by this run.
    pub imported: u64,
    /// Already on the node.
    pub present: u64,
}

/// The result. In a dry run, it describes what a real run would do.
#[derive(Debug, Default, Serialize)]
pub struct Report {
    /// Whether the node was left unchanged.
    pub dry_run: bool,
    /// Recursive and direct pins.
    pub pins: Tally,
    /// Entries of the mutable file system; a directory that is linked as a whole counts once.
    pub files: Tally,
    /// IPNS keys.
    pub keys: Tally,
    /// IPNS records.
    pub records: Tally,
    /// The peer ID that was taken over.
    pub identity: Option<String>,
    /// Blocks that this run sent.
    pub blocks: u64,
    /// Total size of those blocks, in bytes.
    pub bytes: u64,
    /// Everything that was not carried over.
    pub left_out: Vec<LeftOut>,
}

impl Report {
    /// Adds an item whose loss fails the command.
    pub fn lose(&mut self, kind: Kind, item: impl Into<String>, reason: impl Into<String>) {
        self.left_out.push(LeftOut::lost(kind, item, reason));
    }

    /// Adds an item that is left out by design.
    pub fn note(&mut self, kind: Kind, item: impl Into<String>, reason: impl Into<String>) {
        self.left_out.push(LeftOut::noted(kind, item, reason));
    }

    /// Prints the result, and fails if anything was lost.
    pub fn print<W: Write>(mut self, session: &mut Session<W>) -> VerbResult {
        // Losses come last, next to the error.
        self.left_out.sort_by_key(|item| item.lost);
        let lost = self.left_out.iter().filter(|item| item.lost).count();
        let printed = self.write(session);
        let verb = if self.dry_run { "would not be" } else { "were not" };
        let loss = (lost > 0).then(|| {
            CliError::new(Code::LeftOut, format!("items that {verb} carried over: {lost}"))
                .hint("keep the Kubo repository; fix the items marked as lost, and import again")
        });
        // A closed pipe counts as success, which must not hide a loss.
        ended(loss)?;
        printed?;
        ended(None)
    }

    fn write<W: Write>(&mut self, session: &mut Session<W>) -> Result<(), Halt> {
        let is_table = session.out.format() == Format::Table;
        if is_table && session.verbosity() == Verbosity::Quiet {
            self.left_out.retain(|item| item.lost);
        } else {
            session.out.record(&to_value(&*self)?, TOTALS)?;
        }
        if is_table && !self.left_out.is_empty() {
            session.say("Not carried over:");
            session.print_all(&self.left_out, LEFT_OUT)?;
        }
        Ok(())
    }
}

/// Separates the node's refusal of one item from a failure that would also affect the others.
pub fn refusal<T>(result: Result<T, CliError>) -> Result<Result<T, CliError>, CliError> {
    let concerns_item = |error: &CliError| {
        let codes = [Code::Incomplete, Code::Content, Code::NotUnixfs, Code::NotPermitted];
        matches!(error.class(), Class::Usage | Class::Conflict | Class::NotFound | Class::Degraded)
            || codes.into_iter().any(|code| error.code() == code)
    };
    match result {
        Err(error) if !concerns_item(&error) => Err(error),
        result => Ok(result),
    }
}
