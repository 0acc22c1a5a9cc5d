//! Tables with a header and separated fields.

use std::io::Read;

use crate::error::Error;
use crate::layout::{self, Sample, fields};
use crate::lines::{Lines, content};
use crate::marks::Marks;
use crate::number::{Mark, without_format};
use crate::options::{Counts, Format, Options};
use crate::record::{Dialect, Record, unclosed};

/// A column of the file that is part of the table.
struct Column {
    position: usize,
    marks: Marks,
}

impl Column {
    /// Appends its cell of a record to a row.
    fn copy(&self, raw: &Record, row: &mut Record) {
        let cell = raw.get(self.position);
        let converted = self.marks.is_converted.then(|| without_format(cell.trim(), Mark::Comma));
        row.push(converted.flatten().as_deref().unwrap_or(cell));
    }
}

/// Reads CSV or TSV a row at a time.
pub struct Csv<'a> {
    lines: Lines<'a>,
    line: String,
    dialect: Dialect,
    /// The number of fields in the file's header.
    width: usize,
    columns: Vec<Column>,
    /// The positions of columns without a name or a value.
    margins: Vec<usize>,
    header: Record,
    raw: Record,
    counts: Counts,
}

impl<'a> Csv<'a> {
    /// Detects the layout and reads the header.
    ///
    /// # Errors
    /// The input can't be read, is malformed, or is ambiguous.
    pub fn new(input: impl Read + 'a, format: Format, options: &Options) -> Result<Self, Error> {
        Self::of(Lines::new(input, options)?, format, options)
    }

    pub(crate) fn of(
        mut lines: Lines<'a>,
        format: Format,
        options: &Options,
    ) -> Result<Self, Error> {
        let mut options = *options;
        // Excel's way to name the separator.
        let named = lines.sample()?.first().and_then(|line| content(line).strip_prefix("sep="));
        if let Some(&[separator]) = named.map(str::as_bytes) {
            options.separator.get_or_insert(separator);
            lines.skip(1)?;
        }
        lines.skip(options.skip.unwrap_or(0).saturating_sub(lines.number))?;
        let first = lines.number + 1;
        let sample = layout::detect(lines.sample()?, first, format.separator(), &options)?;
        let mut table = Self {
            lines,
            line: String::new(),
            dialect: sample.dialect,
            width: 0,
            columns: Vec::new(),
            margins: Vec::new(),
            header: Record::default(),
            raw: Record::default(),
            counts: Counts::default(),
        };
        if table.next_record()? {
            table.take_header(&sample, &options);
        }
        Ok(table)
    }

    fn take_header(&mut self, sample: &Sample, options: &Options) {
        self.width = self.raw.width();
        self.header.begin(self.raw.line());
        let rows = sample.records.get(1..).unwrap_or_default();
        let has_semicolons = self.dialect.separator == b';';
        let mut of_file = Marks::new(options.decimal);
        if has_semicolons {
            rows.iter().flat_map(Record::iter).for_each(|cell| of_file.observe(cell));
        }
        for (position, name) in self.raw.iter().enumerate() {
            let may_be_margin = options.skip.is_none() && self.width > 1 && name.trim().is_empty();
            if may_be_margin && sample.is_empty(position) {
                self.margins.push(position);
                continue;
            }
            let cells = rows.iter().map(|row| row.get(position).trim()).filter(|it| !it.is_empty());
            let mut marks = Marks::new(options.decimal);
            cells.clone().for_each(|cell| marks.observe(cell));
            if has_semicolons {
                marks = marks.or_of_file(of_file);
            }
            // Elsewhere `1,2` may as well be a list, and without any comma `192.168.100.200` is no number.
            let has_mark = |cell: &str| match options.decimal {
                Some(given) => given == Mark::Comma && cell.contains([',', '.']),
                None => {
                    has_semicolons && cell.contains(',') && marks.mark_of(cell) == Some(Mark::Comma)
                }
            };
            marks.is_converted = cells.clone().any(has_mark)
                && cells.clone().all(|cell| without_format(cell, Mark::Comma).is_some());
            self.columns.push(Column { position, marks });
            self.header.push(name);
        }
    }

    /// The column names. An empty file has none.
    pub fn header(&self) -> &Record {
        &self.header
    }

    /// The header as a row, for a file that has none. Only valid before the first [`Csv::read`].
    pub fn first_row(&self) -> Record {
        let mut row = Record::default();
        self.columns.iter().for_each(|column| column.copy(&self.raw, &mut row));
        row
    }

    /// A reader for the numbers of a column.
    pub fn marks(&self, column: usize) -> Marks {
        self.columns[column].marks
    }

    /// The names of the columns whose decimal commas are replaced by points.
    pub fn converted(&self) -> impl Iterator<Item = &str> {
        self.header
            .iter()
            .zip(&self.columns)
            .filter(|(_, it)| it.marks.is_converted)
            .map(|(name, _)| name)
    }

    /// What has been read so far.
    pub fn counts(&self) -> Counts {
        self.counts
    }

    /// Replaces `row` with the next one, which is as wide as the header. False at the end.
    ///
    /// # Errors
    /// The input can't be read, or the row does not fit the header.
    pub fn read(&mut self, row: &mut Record) -> Result<bool, Error> {
        if !self.next_record()? {
            return Ok(false);
        }
        let (raw, line) = (&self.raw, self.raw.line());
        if raw.width() != self.width {
            let (has, width) = (fields(raw.width()), self.width);
            let problem = format!(
                "has {has}, but the header has {width}; correct it, or give separator= or skip="
            );
            return Err(Error::at(line, problem));
        }
        if self.margins.iter().any(|position| !raw.get(*position).trim().is_empty()) {
            let skip = self.header.line() - 1;
            let problem =
                format!("has a value in a column without a name; give skip={skip} to keep it");
            return Err(Error::at(line, problem));
        }
        row.begin(line);
        self.columns.iter().for_each(|column| column.copy(raw, row));
        self.counts.rows += 1;
        Ok(true)
    }

    /// Reads the next record that is not blank into `raw`.
    fn next_record(&mut self) -> Result<bool, Error> {
        let mut continues = false;
        while self.lines.next(&mut self.line)? {
            if !continues {
                self.raw.begin(self.lines.number);
            }
            continues = !self.dialect.split(&self.line, continues, &mut self.raw)?;
            match continues {
                false if self.raw.is_blank() => self.counts.blank_rows += 1,
                false => return Ok(true),
                true => {}
            }
        }
        if continues { Err(unclosed(self.raw.line())) } else { Ok(false) }
    }
}
