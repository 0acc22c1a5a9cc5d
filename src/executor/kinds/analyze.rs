//! `analyze`: one line of JSON about each file, from one pass over it.

use std::fs::File;
use std::io::{self, BufReader, Read, Write};
use std::path::Path;

use ipfs_kit_model::task::job::JobFailure;
use ipfs_kit_tabular::{Error, Format};
use serde::Serialize;
use sha2::{Digest, Sha256};

use super::arguments::Arguments;
use super::files::{BUFFER_BYTES, Input, each_file, write_one};
use super::reading::{Reading, format_named_by};
use super::text::{Counter, Counts};

/// How much of a file decides its type.
const HEAD_BYTES: usize = 8 << 10;

#[derive(Serialize)]
struct Analysis {
    path: String,
    size: u64,
    mime: &'static str,
    sha256: String,
    #[serde(flatten)]
    table: Option<Table>,
    #[serde(flatten)]
    text: Option<Counts>,
}

#[derive(Serialize)]
#[serde(untagged)]
enum Table {
    Counted {
        rows: u64,
        #[serde(skip_serializing_if = "Option::is_none")]
        blank_rows: Option<u64>,
    },
    /// A finding, not a failure: one odd file must not cost the analysis of a whole tree.
    Malformed { malformed: String },
}

pub(super) fn parse(args: &[String]) -> Result<Reading, JobFailure> {
    Reading::parse(&Arguments::parse(args, &Reading::KEYS)?)
}

pub(crate) fn run(args: &[String]) -> Result<(), JobFailure> {
    let reading = parse(args)?;
    write_one("analysis.jsonl", |output| {
        each_file("analyze", |input| {
            serde_json::to_writer(&mut *output, &analyze(&reading, input)?)?;
            output.write_all(b"\n")
        })
    })
}

fn analyze(reading: &Reading, input: &Input) -> io::Result<Analysis> {
    let file = File::open(&input.path)?;
    let tap = Tap { file, head: Vec::new(), hash: Sha256::new(), text: Counter::default() };
    let mut reader = BufReader::with_capacity(BUFFER_BYTES, tap);
    let count = |format| ipfs_kit_tabular::count(format, &mut reader, &reading.options);
    let table = match reading.format(input).map(count) {
        None => None,
        Some(Ok(counts)) => {
            let blank_rows = Some(counts.blank_rows).filter(|rows| *rows > 0);
            Some(Table::Counted { rows: counts.rows, blank_rows })
        }
        Some(Err(Error::Io(error))) => return Err(error),
        Some(Err(invalid)) => Some(Table::Malformed { malformed: invalid.to_string() }),
    };
    io::copy(&mut reader, &mut io::sink())?;
    let tap = reader.into_inner();
    let text = tap.text.finish();
    Ok(Analysis {
        path: input.name.to_string_lossy().into_owned(),
        size: input.metadata.len(),
        mime: mime(&input.name, &tap.head, text.is_some()),
        sha256: hex::encode(tap.hash.finalize()),
        table,
        text,
    })
}

/// Binary formats are told by their first bytes. Text is told by its name, since it may begin with anything: "BMI" is
/// not a bitmap.
fn mime(name: &Path, head: &[u8], is_text: bool) -> &'static str {
    let by_content = infer::get(head).map(|kind| kind.mime_type());
    let by_name = match format_named_by(name) {
        Some(Format::JsonLines) => Some("application/x-ndjson"),
        _ => mime_guess::from_path(name).first_raw(),
    };
    if is_text {
        by_name.or(by_content.filter(|mime| mime.starts_with("text/"))).unwrap_or("text/plain")
    } else {
        by_content.or(by_name).unwrap_or("application/octet-stream")
    }
}

/// Sees all that is read of a file.
struct Tap {
    file: File,
    head: Vec<u8>,
    hash: Sha256,
    text: Counter,
}

impl Read for Tap {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let read = self.file.read(buffer)?;
        let piece = &buffer[..read];
        self.head.extend_from_slice(&piece[..read.min(HEAD_BYTES - self.head.len())]);
        self.hash.update(piece);
        self.text.update(piece);
        Ok(read)
    }
}
