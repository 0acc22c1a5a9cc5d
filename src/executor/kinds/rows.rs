//! Tables, a row at a time: CSV with a header, and JSON lines.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, BufRead, ErrorKind, Read, Write};
use std::path::Path;

use csv::StringRecord;
use serde::Serializer;
use serde_json::value::RawValue;

use super::condition::Condition;
use super::files::Input;

/// Values stay as they are written, so that no number loses digits.
type Object<'a> = BTreeMap<String, &'a RawValue>;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Format {
    Csv,
    JsonLines,
}

impl Format {
    pub(super) fn named(name: &str) -> Option<Self> {
        match name.to_ascii_lowercase().as_str() {
            "csv" => Some(Self::Csv),
            "jsonl" | "ndjson" => Some(Self::JsonLines),
            _ => None,
        }
    }

    pub(super) fn of(path: &Path) -> Option<Self> {
        Self::named(path.extension()?.to_str()?)
    }

    pub(super) fn extension(self) -> &'static str {
        match self {
            Self::Csv => "csv",
            Self::JsonLines => "jsonl",
        }
    }
}

pub(super) fn invalid(reason: impl Into<String>) -> io::Error {
    io::Error::new(ErrorKind::InvalidData, reason.into())
}

pub(super) fn count(format: Format, reader: impl BufRead) -> io::Result<u64> {
    let mut rows = 0;
    let mut add = || {
        rows += 1;
        Ok(())
    };
    match format {
        Format::Csv => Csv::new(reader)?.each(|_, _| add())?,
        Format::JsonLines => each_object(reader, |_, _| add())?,
    }
    Ok(rows)
}

/// Without a condition every row is kept.
pub(super) fn filter(
    format: Format,
    condition: Option<&Condition>,
    input: &Input,
    mut output: impl Write,
) -> io::Result<()> {
    if format == Format::Csv {
        return filter_csv(condition, Csv::new(input.open()?)?, output);
    }
    each_object(input.open()?, |line, object| match condition {
        Some(condition) if !condition.holds(&cell(&object, condition.field)?) => Ok(()),
        _ => output.write_all(line).and_then(|()| output.write_all(b"\n")),
    })?;
    output.flush()
}

fn filter_csv(
    condition: Option<&Condition>,
    table: Csv<impl Read>,
    output: impl Write,
) -> io::Result<()> {
    if table.header.is_empty() {
        return Ok(());
    }
    let column = condition.map(|condition| table.column(condition.field)).transpose()?;
    let mut writer = csv::Writer::from_writer(output);
    writer.write_record(&table.header)?;
    table.each(|_, row| match condition.zip(column) {
        Some((condition, column)) if !condition.holds(&row[column]) => Ok(()),
        _ => Ok(writer.write_record(row)?),
    })?;
    writer.flush()
}

pub(super) fn csv_to_json_lines(input: &Input, mut output: impl Write) -> io::Result<()> {
    let table = Csv::new(input.open()?)?;
    if table.header.iter().collect::<BTreeSet<_>>().len() < table.header.len() {
        return Err(invalid("two columns have the same name"));
    }
    table.each(|header, row| {
        serde_json::Serializer::new(&mut output).collect_map(header.iter().zip(row))?;
        output.write_all(b"\n")
    })?;
    output.flush()
}

/// Reads the file twice, since its last row may bring a new column.
pub(super) fn json_lines_to_csv(input: &Input, output: impl Write) -> io::Result<()> {
    let mut columns = BTreeSet::new();
    each_object(input.open()?, |_, object| {
        columns.extend(object.into_keys());
        Ok(())
    })?;
    if columns.is_empty() {
        return Ok(());
    }
    let mut writer = csv::Writer::from_writer(output);
    writer.write_record(&columns)?;
    each_object(input.open()?, |_, object| {
        let cells = columns.iter().map(|column| cell(&object, column));
        Ok(writer.write_record(cells.collect::<io::Result<Vec<_>>>()?)?)
    })?;
    writer.flush()
}

/// A field as text: a string without its quotes, nothing for a null or a missing one, else its JSON.
fn cell(object: &Object, field: &str) -> io::Result<String> {
    match object.get(field).map(|value| value.get()) {
        None | Some("null") => Ok(String::new()),
        Some(json) if json.starts_with('"') => Ok(serde_json::from_str(json)?),
        Some(json) => Ok(json.to_owned()),
    }
}

fn each_object(
    reader: impl BufRead,
    mut visit: impl FnMut(&[u8], Object) -> io::Result<()>,
) -> io::Result<()> {
    for (line, number) in reader.split(b'\n').zip(1u64..) {
        let line = line?;
        if line.trim_ascii().is_empty() {
            continue;
        }
        let object = serde_json::from_slice(&line).map_err(|error| {
            invalid(format!("line {number} is not a json object (column {})", error.column()))
        })?;
        visit(&line, object)?;
    }
    Ok(())
}

struct Csv<R> {
    reader: csv::Reader<R>,
    header: StringRecord,
}

impl<R: Read> Csv<R> {
    fn new(reader: R) -> io::Result<Self> {
        let mut reader = csv::Reader::from_reader(reader);
        let header = reader.headers().map_err(read_error)?.clone();
        Ok(Self { reader, header })
    }

    fn column(&self, name: &str) -> io::Result<usize> {
        let column = self.header.iter().position(|column| column == name);
        column.ok_or_else(|| invalid(format!("it has no column {name:?}")))
    }

    /// Visits the header together with each row, which is as long.
    fn each(
        mut self,
        mut visit: impl FnMut(&StringRecord, &StringRecord) -> io::Result<()>,
    ) -> io::Result<()> {
        let mut row = StringRecord::new();
        while self.reader.read_record(&mut row).map_err(read_error)? {
            visit(&self.header, &row)?;
        }
        Ok(())
    }
}

fn read_error(error: csv::Error) -> io::Error {
    let line = error.position().map_or(1, csv::Position::line);
    match error.into_kind() {
        csv::ErrorKind::Io(error) => error,
        csv::ErrorKind::UnequalLengths { expected_len, len, .. } => {
            invalid(format!("line {line} has {len} fields, but the header has {expected_len}"))
        }
        _ => invalid(format!("line {line} is not csv in utf-8")),
    }
}
