//! Infers the separator and the header of a table from its first lines.

use std::collections::BTreeMap;

use crate::error::Error;
use crate::number::Number;
use crate::options::Options;
use crate::record::{Dialect, Record};

/// The separators that are detected.
pub(crate) const SEPARATORS: [u8; 4] = *b",;\t|";
/// How far down a header is looked for, in rows.
const TITLE_ROWS_MAX: usize = 20;
/// Larger samples are split only by the most frequent separator of their first line, to limit memory.
const COMPARED_BYTES_MAX: usize = 4 << 20;

/// The first lines, split in one way.
pub(crate) struct Sample {
    pub(crate) dialect: Dialect,
    /// Without blank rows. The first one is the header.
    pub(crate) records: Vec<Record>,
    /// The positions in `records` that follow a blank row.
    after_blank: Vec<usize>,
    has_stray_quote: bool,
}

impl Sample {
    /// `first` is the number of the first line.
    fn of(lines: &[String], first: u64, separator: u8, options: &Options) -> Self {
        let dialect = Dialect { separator, is_unquoted: options.is_unquoted, is_padded: false };
        let exact = Self::split(lines, first, dialect);
        let is_padded = exact.records.first().is_some_and(|header| {
            header.width() > 1 && header.iter().skip(1).all(|name| name.starts_with(' '))
        });
        let header = exact.records.first().map(|header| &lines[(header.line() - first) as usize]);
        // A space inside quotes is the name's own.
        let quoted_space = format!("{}\" ", char::from(separator));
        match is_padded && header.is_some_and(|line| !line.contains(&quoted_space)) {
            true => Self::split(lines, first, Dialect { is_padded, ..dialect }),
            false => exact,
        }
    }

    fn split(lines: &[String], first: u64, dialect: Dialect) -> Self {
        let mut sample =
            Self { dialect, records: Vec::new(), after_blank: Vec::new(), has_stray_quote: false };
        let (mut record, mut continues) = (Record::default(), false);
        for (line, number) in lines.iter().zip(first..) {
            if !continues {
                record.begin(number);
            }
            let Ok(is_complete) = dialect.split(line, continues, &mut record) else {
                sample.has_stray_quote = true;
                break;
            };
            continues = !is_complete;
            match is_complete {
                true if record.is_blank() => sample.after_blank.push(sample.records.len()),
                true => sample.records.push(std::mem::take(&mut record)),
                false => {}
            }
        }
        sample.after_blank.dedup();
        sample
    }

    /// Whether it is a table of several columns.
    fn fits(&self) -> bool {
        let width = self.records.first().map_or(0, Record::width);
        width > 1 && !self.has_stray_quote && self.records.iter().all(|it| it.width() == width)
    }

    /// If most rows, or all from some row on, have the same several fields: how many do, and the first of them.
    fn body(&self) -> Option<(usize, usize)> {
        let mut widths = BTreeMap::new();
        for (at, record) in self.records.iter().enumerate().filter(|(_, it)| it.width() > 1) {
            widths.entry(record.width()).or_insert((0, at)).0 += 1;
        }
        let (count, start) = widths.into_values().max()?;
        let is_tail = start + count == self.records.len() && start <= TITLE_ROWS_MAX;
        (count >= 2 && (is_tail || count * 2 >= self.records.len())).then_some((count, start))
    }

    /// Whether a column has neither a name nor a value, like the margins that spreadsheets save.
    pub(crate) fn is_empty(&self, column: usize) -> bool {
        self.records.iter().all(|record| record.get(column).trim().is_empty())
    }

    /// The real header, if the first row seems to be a title that is padded to the table's width.
    fn header_below_title(&self) -> Option<&Record> {
        let filled = |record: &Record| record.iter().filter(|it| !it.trim().is_empty()).count();
        let top = &self.records[..self.records.len().min(TITLE_ROWS_MAX)];
        let first = top.first()?;
        let widest = top.iter().rev().max_by_key(|record| filled(record))?;
        // The first column may lack a name: pandas and R write their row labels there.
        let margin = (0..first.width()).take_while(|column| self.is_empty(*column)).count();
        let has_labels = first.get(margin).trim().is_empty();
        if filled(widest) > filled(first) + usize::from(has_labels) {
            return Some(widest);
        }
        let positions = self.after_blank.iter().filter(|at| (1..top.len()).contains(at));
        positions.copied().find(|at| self.heads_numbers(*at)).map(|at| &self.records[at])
    }

    /// Whether a row has only words, and a column has numbers in all rows below it and in none above.
    fn heads_numbers(&self, at: usize) -> bool {
        let (row, below) = (&self.records[at], &self.records[at + 1..]);
        let is_numeric = |column| {
            let has_number = |record: &Record| Number::resembles(record.get(column));
            below.iter().all(has_number) && !self.records[1..at].iter().any(has_number)
        };
        !below.is_empty()
            && row.iter().all(|cell| !cell.trim().is_empty() && !Number::resembles(cell))
            && (0..row.width()).any(is_numeric)
    }
}

/// The layout of a table whose first lines these are. `first` is the number of the first one.
pub(crate) fn detect(
    lines: &[String],
    first: u64,
    preferred: u8,
    options: &Options,
) -> Result<Sample, Error> {
    let occurs = |separator: &u8| lines.iter().any(|line| line.as_bytes().contains(separator));
    let others =
        SEPARATORS.into_iter().filter(|it| *it != preferred && options.separator.is_none());
    let separators =
        [options.separator.unwrap_or(preferred)].into_iter().chain(others.filter(occurs));
    let mut separators: Vec<u8> = separators.collect();
    if lines.iter().map(String::len).sum::<usize>() > COMPARED_BYTES_MAX {
        let count = |it: &u8| memchr::memchr_iter(*it, lines[0].as_bytes()).count();
        separators = Vec::from_iter(separators.into_iter().rev().max_by_key(count));
    }
    let sample = |separator| Sample::of(lines, first, separator, options);
    let mut samples: Vec<_> = separators.into_iter().map(sample).collect();
    let mut chosen = samples.swap_remove(choose(&samples)?);
    // The reader stops at the first row that does not fit the header.
    let width = chosen.records.first().map_or(0, Record::width);
    chosen.records.truncate(chosen.records.iter().take_while(|it| it.width() == width).count());
    if options.skip.is_none()
        && let Some(header) = chosen.header_below_title()
    {
        let (line, skip) = (header.line(), header.line() - 1);
        let problem = format!(
            "looks like a title, not a header; give skip={skip} to start at line {line}, or skip=0 to keep it"
        );
        return Err(Error::at(chosen.records[0].line(), problem));
    }
    Ok(chosen)
}

/// The position of the right sample. The preferred one is first.
fn choose(samples: &[Sample]) -> Result<usize, Error> {
    let separator = |at: usize| samples[at].dialect.separator;
    let mut fitting: Vec<usize> = (0..samples.len()).filter(|at| samples[*at].fits()).collect();
    // Tabs rarely occur in values, and bars often do.
    if fitting.first() == Some(&0) {
        fitting.retain(|at| *at == 0 || separator(0) != b'\t' && separator(*at) != b'|');
    }
    match fitting[..] {
        [only] => return Ok(only),
        [one, other, ..] => {
            let (a, b) = (name(separator(one)), name(separator(other)));
            let problem = format!("can be split in two ways; give separator={a} or separator={b}");
            return Err(Error::at(samples[one].records[0].line(), problem));
        }
        [] => {}
    }
    let bodies = samples.iter().enumerate().rev().filter_map(|(at, it)| Some((at, it.body()?)));
    match bodies.max_by_key(|(_, (count, _))| *count) {
        Some((at, (_, 0))) => Ok(at),
        Some((at, (_, start))) => {
            let (first, header) = (&samples[at].records[0], &samples[at].records[start]);
            let mut problem = format!(
                "has {}, but line {} has {}; if the table starts there, give skip={}",
                fields(first.width()),
                header.line(),
                header.width(),
                header.line() - 1,
            );
            if at != 0 || first.width() == 1 {
                let other = if at == 0 { b';' } else { separator(0) };
                problem += &format!(
                    ", and otherwise name the separator, such as separator={}",
                    name(other)
                );
            }
            Err(Error::at(first.line(), problem))
        }
        // The reader reports the row that does not fit the header.
        None => {
            let splits = |it: &Sample| it.records.first().is_some_and(|header| header.width() > 1);
            Ok(samples.iter().position(splits).unwrap_or(0))
        }
    }
}

pub(crate) fn fields(count: usize) -> String {
    format!("{count} field{}", if count == 1 { "" } else { "s" })
}

fn name(separator: u8) -> String {
    match separator {
        b',' => "comma".into(),
        b';' => "semicolon".into(),
        b'\t' => "tab".into(),
        b'|' => "pipe".into(),
        other => char::from(other).into(),
    }
}
