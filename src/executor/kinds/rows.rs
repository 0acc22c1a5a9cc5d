//! Filters and converts tables, a row at a time.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Write};

use ipfs_kit_model::task::job::JobFailure;
use ipfs_kit_tabular::{Error, Format, Marks, Record, text, write_row};
use serde::Serializer;

use super::condition::{Condition, Selection};
use super::files::Input;
use super::reading::{Reading, invalid, report_blank_rows};
use crate::failure::user;

/// How many names an error lists.
const NAMES_MAX: usize = 20;

/// Copies the rows of CSV or TSV that pass a condition, or all of them.
pub(super) fn copy_csv(
    reading: &Reading,
    input: &Input,
    (from, to): (Format, Format),
    condition: Option<&Condition<'_>>,
    mut output: impl Write,
) -> io::Result<()> {
    let mut table = reading.csv(input, from)?;
    if table.header().width() == 0 {
        return Ok(());
    }
    let column = condition.map(|it| column_named(table.header(), it.field)).transpose()?;
    let mut selection =
        condition.zip(column).map(|(it, column)| (Selection::new(it, table.marks(column)), column));
    write_row(&mut output, to.separator(), table.header().iter())?;
    let mut row = Record::default();
    while table.read(&mut row)? {
        if let Some((selection, column)) = &mut selection
            && !selection.keeps(row.line(), row.get(*column), false)?
        {
            continue;
        }
        write_row(&mut output, to.separator(), row.iter())?;
    }
    if let Some((selection, _)) = selection {
        selection.report(input);
    }
    report_blank_rows(input, table.counts());
    output.flush()
}

fn column_named(header: &Record, name: &str) -> io::Result<usize> {
    let named = |clean: fn(&str) -> &str| -> Vec<usize> {
        let is_named = |column: &usize| text::is_same(clean(header.get(*column)), clean(name));
        (0..header.width()).filter(is_named).collect()
    };
    match (&named(|name| name)[..], &named(str::trim)[..]) {
        ([column], _) | ([], [column]) => Ok(*column),
        (_, []) => {
            Err(invalid(format!("it has no column {name:?}, only {}", listed(header.iter()))))
        }
        _ => Err(invalid(format!("two columns are named {name:?}"))),
    }
}

fn listed<'a>(names: impl Iterator<Item = &'a str>) -> String {
    names.take(NAMES_MAX).map(|name| format!("{name:?}")).collect::<Vec<_>>().join(", ")
}

/// The fields that a job has seen in JSON Lines. One file may lack the filter's field, but not all of them.
#[derive(Default)]
pub(super) struct SeenFields {
    has_rows: bool,
    has_wanted: bool,
    others: BTreeSet<String>,
}

impl SeenFields {
    pub(super) fn check(&self, field: &str) -> Result<(), JobFailure> {
        if self.has_rows && !self.has_wanted {
            let seen = listed(self.others.iter().map(String::as_str));
            return Err(user(format!("no row has the field {field:?}; the fields are: {seen}")));
        }
        Ok(())
    }
}

/// Copies the lines that pass a condition, or all of them.
pub(super) fn copy_json_lines(
    reading: &Reading,
    input: &Input,
    mut filter: Option<(&Condition<'_>, &mut SeenFields)>,
    mut output: impl Write,
) -> io::Result<()> {
    let mut table = reading.json_lines(input)?;
    let marks = Marks::new(reading.options.decimal);
    let mut selection = filter.as_ref().map(|(condition, _)| Selection::new(condition, marks));
    while let Some(object) = table.read()? {
        if let (Some((condition, seen)), Some(selection)) = (&mut filter, &mut selection) {
            let json = object.get(condition.field)?;
            seen.has_rows = true;
            seen.has_wanted |= json.is_some();
            if !seen.has_wanted && seen.others.len() < NAMES_MAX {
                seen.others.extend(object.names().map(str::to_owned));
            }
            let json = json.unwrap_or("null");
            if !selection.keeps(object.line, &object.cell(json)?, !json.starts_with('"'))? {
                continue;
            }
        }
        writeln!(output, "{}", object.json)?;
    }
    if let Some(selection) = selection {
        selection.report(input);
    }
    report_blank_rows(input, table.counts());
    output.flush()
}

pub(super) fn csv_to_json_lines(
    reading: &Reading,
    input: &Input,
    from: Format,
    mut output: impl Write,
) -> io::Result<()> {
    let mut table = reading.csv(input, from)?;
    let (header, mut names) = (table.header().clone(), BTreeSet::new());
    if let Some(name) = header.iter().find(|name| !names.insert(*name)) {
        return Err(invalid(format!("two columns have the same name, {name:?}")));
    }
    let mut row = Record::default();
    while table.read(&mut row)? {
        serde_json::Serializer::new(&mut output).collect_map(header.iter().zip(row.iter()))?;
        output.write_all(b"\n")?;
    }
    report_blank_rows(input, table.counts());
    output.flush()
}

/// Reads the file twice, since its last row may bring a new column.
pub(super) fn json_lines_to_csv(
    reading: &Reading,
    input: &Input,
    to: Format,
    mut output: impl Write,
) -> io::Result<()> {
    let (mut table, mut columns) = (reading.json_lines(input)?, BTreeSet::new());
    while let Some(object) = table.read()? {
        columns.extend(object.names().map(str::to_owned));
    }
    report_blank_rows(input, table.counts());
    match (columns.is_empty(), table.counts().rows) {
        (true, 0) => return Ok(()),
        (true, _) => return Err(invalid("its rows have no fields, so there are no columns")),
        (false, _) => write_row(&mut output, to.separator(), columns.iter())?,
    }
    let mut table = reading.json_lines(input)?;
    while let Some(object) = table.read()? {
        let mut cells = BTreeMap::new();
        for (name, json) in object.fields() {
            if cells.insert(name, object.cell(json)?).is_some() {
                return Err(Error::at(object.line, format!("has the field {name:?} twice")).into());
            }
        }
        let row = columns.iter().map(|name| cells.get(name.as_str()).map_or("", |cell| &**cell));
        write_row(&mut output, to.separator(), row)?;
    }
    output.flush()
}
