//! Exports are what their formats promise, and users' text stays text in them.

use std::io::Cursor;

use arrow_array::RecordBatch;
use arrow_ipc::reader::FileReader;
use ipfs_kit_core::ops::{TableFormat, TableOutput};
use serde_json::{Value, json};

use crate::columns::{Rows, joined};
use crate::formats::Writer;

/// One page for each name.
fn export(format: TableFormat, exact: bool, names: &[&str]) -> Vec<u8> {
    let page = |names: &[&str]| RecordBatch::from(joined(vec![("name", Rows(names).text(Some))]));
    let mut writer = Writer::new(TableOutput { format, exact }, &page(&[]).schema(), 0).unwrap();
    let pages = names.chunks(1).map(|name| (name, false)).chain([(&[][..], true)]);
    pages.flat_map(|(names, is_last)| writer.write(&page(names), is_last).unwrap()).collect()
}

#[test]
fn text_in_csv_is_neither_a_formula_nor_an_escape_sequence_unless_exact_values_are_asked_for() {
    let names = ["=1+1", "@SUM(A1)", " -x", "a;+b", "\u{1b}[2J", "-5"];
    for format in [TableFormat::Csv, TableFormat::Tsv] {
        let text = |exact| String::from_utf8(export(format, exact, &names)).unwrap();
        assert_eq!(text(false), "name\n'=1+1\n'@SUM(A1)\n' -x\n\"a;'+b\"\n\\u{1b}[2J\n-5\n");
        assert_eq!(text(true), "name\n=1+1\n@SUM(A1)\n\" -x\"\n\"a;+b\"\n\u{1b}[2J\n-5\n");
    }
}

#[test]
fn no_other_separator_begins_a_formula() {
    let tags = RecordBatch::from(joined(vec![("tags", Rows(&[["x;=1"]]).texts(|it| *it))]));
    let output = TableOutput { format: TableFormat::Csv, exact: false };
    let bytes = Writer::new(output, &tags.schema(), 0).unwrap().write(&tags, true).unwrap();
    assert_eq!(bytes, "tags\n\"[\"\"x\\u003b=1\"\"]\"\n");
    assert_eq!(export(TableFormat::Tsv, false, &["a,=1"]), b"name\n\"a,'=1\"\n");
}

#[test]
fn json_is_one_array_without_control_characters() {
    let bytes = export(TableFormat::Json, false, &["a", "\u{9b}\u{202e}"]);
    assert!(bytes.is_ascii());
    let read = |bytes: &[u8]| serde_json::from_slice::<Value>(bytes).unwrap();
    assert_eq!(read(&bytes), json!([{ "name": "a" }, { "name": "\u{9b}\u{202e}" }]));
    assert_eq!(read(&export(TableFormat::Json, false, &[])), json!([]));
}

#[test]
fn feather_is_read_by_a_file_reader() {
    let file = Cursor::new(export(TableFormat::Feather, false, &["a", "b"]));
    let batches = FileReader::try_new(file, None).unwrap();
    assert_eq!(batches.map(|batch| batch.unwrap().num_rows()).sum::<usize>(), 2);
}
