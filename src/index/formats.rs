//! Tables as bytes: pages between members, and exports for users.

use std::mem::take;

use arrow_array::RecordBatch;
use arrow_ipc::reader::StreamReader;
use arrow_ipc::writer::StreamWriter;
use arrow_schema::{ArrowError, Schema};
use bytes::Bytes;
use ipfs_kit_core::limits;
use ipfs_kit_core::ops::TableFormat;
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
    Csv { header: Option<Vec<String>> },
    Jsonl,
}

impl Writer {
    /// For rows with these columns. Arrow and Parquet say in their metadata how many records are undescribed.
    ///
    /// # Errors
    /// The format has no place for one of them.
    pub fn new(format: TableFormat, schema: &Schema, undescribed: u64) -> Result<Self, Error> {
        let mut schema = schema.clone();
        schema.metadata.insert("undescribed".to_owned(), undescribed.to_string());
        Ok(Self(match format {
            TableFormat::Arrow => Form::Arrow(StreamWriter::try_new(Vec::new(), &schema)?.into()),
            TableFormat::Parquet => Form::Parquet(
                ArrowWriter::try_new(Vec::new(), schema.into(), Some(writer_properties()))?.into(),
            ),
            TableFormat::Csv => Form::Csv {
                header: Some(schema.fields().iter().map(|it| it.name().clone()).collect()),
            },
            TableFormat::Jsonl => Form::Jsonl,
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
            Form::Csv { header } => csv(header.take(), batch).map_err(ArrowError::from)?,
            Form::Jsonl => {
                objects(batch).map(|row| row.to_string() + "\n").collect::<String>().into()
            }
        };
        Ok(bytes.into())
    }
}

fn csv(header: Option<Vec<String>>, batch: &RecordBatch) -> std::io::Result<Vec<u8>> {
    let mut writer = csv::Writer::from_writer(Vec::new());
    header.map(|names| writer.write_record(names)).transpose()?;
    for row in 0..batch.num_rows() {
        writer.write_record(batch.columns().iter().map(|column| {
            match cell::json(&**column, row) {
                Value::Null => String::new(),
                Value::String(text) => text,
                other => other.to_string(),
            }
        }))?;
    }
    writer.into_inner().map_err(csv::IntoInnerError::into_error)
}
