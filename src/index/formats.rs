//! Tables as bytes: pages between members, and exports for users.

use std::mem::{replace, take};

use arrow_array::RecordBatch;
use arrow_ipc::reader::StreamReader;
use arrow_ipc::writer::{FileWriter, StreamWriter};
use arrow_schema::{ArrowError, Schema};
use bytes::Bytes;
use ipfs_kit_content::printable::{printable_json, printable_lines};
use ipfs_kit_core::limits;
use ipfs_kit_core::ops::{TableFormat, TableOutput};
use ipfs_kit_tabular::{Number, write_row};
use parquet::arrow::ArrowWriter;
use serde_json::Value;

use crate::cell;
use crate::error::Error;
use crate::segment::writer_properties;

/// As many of some rows as a page has room for, and how many those are.
pub(crate) fn pack(batch: &RecordBatch) -> Result<(Bytes, usize), Error> {
    let mut rows = batch.num_rows();
    loop {
        let mut writer = StreamWriter::try_new(Vec::new(), batch.schema_ref())?;
        writer.write(&batch.slice(0, rows))?;
        let bytes = writer.into_inner()?;
        if bytes.len() <= limits::TABLE_PAGE_BYTES_MAX || rows <= 1 {
            return Ok((bytes.into(), rows));
        }
        rows = rows.div_ceil(bytes.len().div_ceil(limits::TABLE_PAGE_BYTES_MAX));
    }
}

/// The rows of a master's page.
///
/// # Errors
/// It is no Arrow stream.
pub fn unpack(page: &[u8]) -> Result<RecordBatch, Error> {
    let batch = StreamReader::try_new(page, None)?.next();
    Ok(batch.unwrap_or_else(|| Err(ArrowError::IpcError("the page is truncated".into())))?)
}

/// Rows as JSON objects. Times are milliseconds since 1970.
pub fn objects(batch: &RecordBatch) -> impl Iterator<Item = Value> {
    (0..batch.num_rows()).map(|row| cell::object(batch.schema_ref().fields(), batch.columns(), row))
}

/// Writes a table a page at a time.
pub struct Writer(Form);

enum Form {
    Arrow(Box<StreamWriter<Vec<u8>>>),
    Parquet(Box<ArrowWriter<Vec<u8>>>),
    Feather(Box<FileWriter<Vec<u8>>>),
    Csv { header: Option<Vec<String>>, separator: u8, exact: bool },
    Jsonl,
    Json { has_rows: bool },
}

impl Writer {
    /// For rows with these columns. Arrow and Parquet say in their metadata how many records are undescribed.
    ///
    /// # Errors
    /// The format has no place for one of them.
    pub fn new(output: TableOutput, schema: &Schema, undescribed: u64) -> Result<Self, Error> {
        let mut schema = schema.clone();
        schema.metadata.insert("undescribed".to_owned(), undescribed.to_string());
        Ok(Self(match output.format {
            TableFormat::Arrow => Form::Arrow(StreamWriter::try_new(Vec::new(), &schema)?.into()),
            TableFormat::Parquet => Form::Parquet(
                ArrowWriter::try_new(Vec::new(), schema.into(), Some(writer_properties()))?.into(),
            ),
            TableFormat::Feather => Form::Feather(FileWriter::try_new(Vec::new(), &schema)?.into()),
            TableFormat::Csv | TableFormat::Tsv => Form::Csv {
                header: Some(schema.fields().iter().map(|it| it.name().clone()).collect()),
                separator: if output.format == TableFormat::Tsv { b'\t' } else { b',' },
                exact: output.exact,
            },
            TableFormat::Jsonl => Form::Jsonl,
            TableFormat::Json => Form::Json { has_rows: false },
        }))
    }

    /// The next bytes, which may be none; with the last rows, all that are left.
    ///
    /// # Errors
    /// The rows have other columns.
    pub fn write(&mut self, batch: &RecordBatch, is_last: bool) -> Result<Bytes, Error> {
        let bytes = match &mut self.0 {
            Form::Arrow(writer) => {
                writer.write(batch)?;
                is_last.then(|| writer.finish()).transpose()?;
                take(writer.get_mut())
            }
            Form::Parquet(writer) => {
                writer.write(batch)?;
                is_last.then(|| writer.finish()).transpose()?;
                take(writer.inner_mut())
            }
            Form::Feather(writer) => {
                writer.write(batch)?;
                is_last.then(|| writer.finish()).transpose()?;
                take(writer.get_mut())
            }
            Form::Csv { header, separator, exact } => {
                csv(header.take(), batch, *separator, *exact).map_err(ArrowError::from)?
            }
            Form::Jsonl => objects(batch).map(|row| json(&row) + "\n").collect::<String>().into(),
            Form::Json { has_rows } => {
                let mut text = String::new();
                for row in objects(batch) {
                    text += if replace(has_rows, true) { ",\n" } else { "[\n" };
                    text += &json(&row);
                }
                if is_last {
                    text += if *has_rows { "\n]\n" } else { "[]\n" };
                }
                text.into()
            }
        };
        Ok(bytes.into())
    }
}

fn json(value: &Value) -> String {
    printable_json(&value.to_string()).into()
}

fn csv(
    header: Option<Vec<String>>,
    batch: &RecordBatch,
    separator: u8,
    exact: bool,
) -> std::io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    header.map(|names| write_row(&mut bytes, separator, names.iter())).transpose()?;
    for row in 0..batch.num_rows() {
        let cells = batch.columns().iter().map(|column| match cell::json(&**column, row) {
            Value::Null => String::new(),
            Value::String(text) if exact => text,
            Value::String(text) => inert(&text, separator),
            other if exact => other.to_string(),
            // The same JSON, which no spreadsheet splits.
            other => json(&other).replace(';', "\\u003b"),
        });
        write_row(&mut bytes, separator, cells.collect::<Vec<_>>().iter())?;
    }
    Ok(bytes)
}

/// Text that neither a spreadsheet nor a terminal executes.
fn inert(text: &str, separator: u8) -> String {
    let text = printable_lines(text);
    if Number::plain(&text).is_some() {
        return text.into();
    }
    // A spreadsheet that expects another separator begins a cell after each one.
    let ends_cell = |c| matches!(c, ';' | '\n') || c == ',' && separator != b',';
    let guarded = text.split_inclusive(ends_cell).map(|part| {
        let start = part.trim_start_matches(|c: char| c.is_whitespace() || c == '"');
        let is_formula = start.starts_with(['=', '+', '-', '@', '＝', '＋', '－', '＠']);
        [if is_formula { "'" } else { "" }, part]
    });
    guarded.flatten().collect()
}
