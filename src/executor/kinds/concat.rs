//! `concat`: joins tables row by row, and other files byte by byte.

use std::io::{self, BufRead, Write};
use std::os::unix::fs::FileExt;
use std::path::Path;

use ipfs_kit_model::task::job::JobFailure;
use ipfs_kit_tabular::{Error, Format, Number, Record, text, write_row};

use super::files::{Input, each_entry, each_file, write_one};
use super::reading::{Reading, format_named_by, invalid, report_blank_rows};

const AS_BYTES: &str = "as=bytes joins the files as they are";

/// Tables are written in the format that `name` has, or else in that of the first one.
pub(super) fn run(name: &str, reading: &Reading, as_bytes: bool) -> Result<(), JobFailure> {
    let mut formats = Vec::new();
    each_entry("concatenate", |input| {
        formats.extend(input.metadata.is_file().then(|| reading.format(input)));
        Ok(())
    })?;
    let is_csv = |format: &Option<Format>| matches!(format, Some(Format::Csv | Format::Tsv));
    let to = [format_named_by(name.as_ref()), formats.first().copied().flatten()];
    let to = to.into_iter().find(is_csv).flatten().filter(|_| formats.iter().all(is_csv));
    let (mut header, mut ends_with_object) = (None, false);
    let is_json = |path: &Path| {
        format_named_by(path) == Some(Format::JsonLines)
            || path.extension().is_some_and(|it| it == "json")
    };
    write_one(name, |output| {
        each_file("concatenate", |input| match (reading.format(input), to) {
            (Some(from), Some(to)) if !as_bytes => {
                append_csv(reading, input, (from, to), &mut header, output)
            }
            (Some(Format::JsonLines), _) if !as_bytes => append_lines(reading, input, output),
            (Some(_), _) if !as_bytes => {
                Err(invalid(format!("other inputs are not CSV; {AS_BYTES}")))
            }
            (None, _) if !as_bytes && (is_json(name.as_ref()) || is_json(&input.name)) => {
                append_json(input, &mut ends_with_object, output)
            }
            _ => io::copy(&mut input.open()?, output).map(drop),
        })
    })
}

/// Copies the bytes, which may be any part of a file, but keeps two objects from sharing a line.
fn append_json(
    input: &Input,
    ends_with_object: &mut bool,
    output: &mut impl Write,
) -> io::Result<()> {
    let (mut file, mut last) = (input.open()?, [0]);
    let Some(last_offset) = input.metadata.len().checked_sub(1) else { return Ok(()) };
    if *ends_with_object && file.fill_buf()?.starts_with(b"{") {
        output.write_all(b"\n")?;
    }
    file.get_ref().read_exact_at(&mut last, last_offset)?;
    *ends_with_object = last == *b"}";
    io::copy(&mut file, output).map(drop)
}

fn append_lines(reading: &Reading, input: &Input, output: &mut impl Write) -> io::Result<()> {
    let mut table = reading.json_lines(input)?;
    while let Some(line) = table.read_value().map_err(with_advice)? {
        writeln!(output, "{line}")?;
    }
    report_blank_rows(input, table.counts());
    Ok(())
}

fn append_csv(
    reading: &Reading,
    input: &Input,
    (from, to): (Format, Format),
    header: &mut Option<Record>,
    output: &mut impl Write,
) -> io::Result<()> {
    let mut table = reading.csv(input, from)?;
    let own = table.header().clone();
    if own.width() == 0 {
        return Ok(());
    }
    let in_order = || (0..own.width()).collect::<Vec<_>>();
    let (order, writes_first_row) = match header {
        None => (in_order(), true),
        Some(header) if is_data(header, &own) => {
            input.report("has no header, so its first line is kept as a row");
            (in_order(), true)
        }
        Some(header) => match order_of(header, &own) {
            Some(order) => (order, false),
            None => {
                return Err(invalid(format!(
                    "its columns differ from those of the first file; {AS_BYTES}"
                )));
            }
        },
    };
    if writes_first_row {
        write_row(output, to.separator(), table.first_row().iter())?;
    }
    header.get_or_insert(own);
    let mut row = Record::default();
    while table.read(&mut row).map_err(with_advice)? {
        write_row(output, to.separator(), order.iter().map(|column| row.get(*column)))?;
    }
    report_blank_rows(input, table.counts());
    Ok(())
}

fn with_advice(error: Error) -> io::Error {
    match error {
        Error::Io(error) => error,
        malformed => invalid(format!("{malformed}; {AS_BYTES}")),
    }
}

/// Where a file has each column of the header; `None` if it has other columns.
fn order_of(header: &Record, own: &Record) -> Option<Vec<usize>> {
    let mut unused: Vec<usize> = (0..own.width()).collect();
    let position = |name| {
        let at = unused.iter().position(|column| text::is_same(own.get(*column), name))?;
        Some(unused.remove(at))
    };
    header.iter().map(position).collect::<Option<_>>().filter(|_| unused.is_empty())
}

/// Whether a first line continues a table that was split, as `split -l` leaves it.
fn is_data(header: &Record, first: &Record) -> bool {
    let is_number = |cell: &str| Number::typed(cell).is_ok();
    let is_name = |cell: &str| !is_number(cell) && header.iter().any(|name| name == cell);
    header.width() == first.width() && first.iter().any(is_number) && !first.iter().any(is_name)
}
