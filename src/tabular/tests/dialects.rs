//! A random table written in a random dialect reads back equal, or is refused.

use proptest::prelude::*;
use proptest::sample::select;

use super::{Rows, read_with, utf16};
use crate::{Encoding, Format, Options, count, write_row};

#[derive(Clone, Debug)]
struct Dialect {
    separator: u8,
    line_end: &'static str,
    encoding: &'static str,
    quotes_all: bool,
    has_blank_rows: bool,
    has_last_line_end: bool,
    title: Option<bool>,
}

fn dialect() -> impl Strategy<Value = Dialect> {
    let encodings = select(&["utf-8", "utf-8 marked", "utf-16le", "utf-16be", "latin1"][..]);
    let titles = prop::option::weighted(0.2, any::<bool>());
    (
        select(&b",;\t|"[..]),
        select(&["\n", "\r\n", "\r"][..]),
        encodings,
        any::<[bool; 3]>(),
        titles,
    )
        .prop_map(|(separator, line_end, encoding, [quotes_all, blank, last], title)| {
            Dialect {
                separator,
                line_end,
                encoding,
                quotes_all,
                has_blank_rows: blank,
                has_last_line_end: last,
                title,
            }
        })
}

/// Numbers have no commas here: those are rewritten on purpose.
fn table() -> impl Strategy<Value = Rows> {
    (2..5_usize).prop_flat_map(|width| {
        let cell = prop_oneof!["[a-cé ,;|\t\"\n]{0,5}", "-?[0-9]{1,4}(\\.[0-9]{1,3})?"];
        let header: Vec<String> = (0..width).map(|column| format!("c{column}")).collect();
        prop::collection::vec(prop::collection::vec(cell, width), 1..8)
            .prop_map(move |rows| [vec![header.clone()], rows].concat())
    })
}

fn written(rows: &Rows, dialect: &Dialect) -> Vec<u8> {
    let separator = char::from(dialect.separator).to_string();
    let margin = separator.repeat(rows[0].len() - 1);
    let mut lines = Vec::new();
    lines.extend(
        dialect.title.map(|is_padded| format!("Title{}", if is_padded { &margin } else { "" })),
    );
    for row in rows {
        let field = |cell: &String| {
            let is_special = cell.contains(['"', '\n']) || cell.contains(&separator);
            match dialect.quotes_all || is_special || row.concat().trim().is_empty() {
                true => format!("\"{}\"", cell.replace('"', "\"\"")),
                false => cell.clone(),
            }
        };
        lines.push(row.iter().map(field).collect::<Vec<_>>().join(&separator));
        lines.extend(dialect.has_blank_rows.then(|| margin.clone()));
    }
    let text = lines.join(dialect.line_end)
        + if dialect.has_last_line_end { dialect.line_end } else { "" };
    let marked = format!("\u{feff}{text}");
    match dialect.encoding {
        "utf-8" => text.into(),
        "utf-8 marked" => marked.into(),
        "utf-16le" => utf16(&marked, u16::to_le_bytes),
        "utf-16be" => utf16(&marked, u16::to_be_bytes),
        _ => text.chars().map(|c| c as u8).collect(),
    }
}

proptest! {
    #[test]
    fn a_table_in_any_dialect_reads_back_equal_or_is_refused(rows in table(), dialect in dialect()) {
        let bytes = written(&rows, &dialect);
        match read_with(&bytes, Format::Csv, &Options::default()) {
            Ok(read) => prop_assert_eq!(&read, &rows),
            Err(said) => {
                let has_cause = dialect.title.is_some() || dialect.encoding == "latin1" || dialect.has_blank_rows;
                prop_assert!(has_cause && said.starts_with("line "), "{}", said);
            }
        }
        let options = Options {
            separator: Some(dialect.separator),
            encoding: Encoding::for_label(dialect.encoding.as_bytes()),
            skip: Some(dialect.title.is_some().into()),
            ..Options::default()
        };
        prop_assert_eq!(read_with(&bytes, Format::Csv, &options), Ok(rows));
    }

    #[test]
    fn what_is_written_reads_back(rows in table(), width in 1..5_usize, format in select(&[Format::Csv, Format::Tsv][..])) {
        let rows: Rows = rows.into_iter().map(|row| row.into_iter().take(width).collect()).collect();
        let mut bytes = Vec::new();
        for row in &rows {
            write_row(&mut bytes, format.separator(), row.iter()).unwrap();
        }
        prop_assert_eq!(read_with(&bytes, format, &Options::default()), Ok(rows));
    }

    #[test]
    fn reading_and_counting_agree_on_any_text(text in "[a1,.;\t\"\r\n \u{feff}]{0,40}") {
        let read = read_with(&text, Format::Csv, &Options::default());
        let counted = count(Format::Csv, &mut text.as_bytes(), &Options::default());
        prop_assert_eq!(read.ok().map(|rows| rows.len() as u64 - 1), counted.ok().map(|it| it.rows));
    }
}
