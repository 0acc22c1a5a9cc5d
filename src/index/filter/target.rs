//! The column that a test names, and what a value means in it.

use std::cmp::Ordering;

use arrow_schema::{DataType, Fields};
use ipfs_kit_core::quantity::parse_size;
use ipfs_kit_tabular::Number;
use ipfs_kit_tabular::text::composed;

use super::literal::{Literal, is_ambiguous};
use super::time::Period;
use super::{Filter, Term, Test};
use crate::error::{Error, wrong};

/// Columns whose values are stored in lower case.
const LOWER_CASE: [&str; 3] = ["kind", "status", "role"];

/// A value as it stands in a filter.
pub(super) struct Word {
    pub(super) text: String,
    pub(super) is_quoted: bool,
}

/// Where a column stands.
pub fn column_place(name: &str, fields: &Fields) -> Result<usize, Error> {
    fields.find(name).map(|(place, _)| place).ok_or_else(|| {
        let names: Vec<&str> = fields.iter().map(|field| field.name().as_str()).collect();
        wrong(format!("there is no column {name:?}; there are {}", names.join(", ")))
    })
}

/// What a name such as `tags` or `metadata.title` means.
pub(super) struct Target<'a> {
    name: &'a str,
    column: usize,
    member: Option<&'a str>,
    /// Of single values.
    kind: &'a DataType,
    /// Whether its values are users' metadata, which may be numbers or times.
    is_metadata: bool,
    /// Whether a row has any number of them.
    pub(super) is_many: bool,
}

impl<'a> Target<'a> {
    pub(super) fn find(name: &'a str, fields: &'a Fields) -> Result<Self, Error> {
        let (first, member) = name.split_once('.').map_or((name, None), |(a, b)| (a, Some(b)));
        let column = column_place(first, fields)?;
        let (kind, is_list) = match fields[column].data_type() {
            DataType::List(item) => (item.data_type(), true),
            other => (other, false),
        };
        let is_metadata = matches!(kind, DataType::Map(..)) && member.is_some();
        let (kind, is_many) = match (kind, member) {
            (DataType::Map(..), key) => (&DataType::Utf8, key.is_none()),
            (DataType::Struct(fields), Some(field)) => {
                (fields[column_place(field, fields)?].data_type(), is_list)
            }
            (DataType::Struct(fields), None) => {
                return Err(wrong(format!("name a field, such as {name}.{}", fields[0].name())));
            }
            (_, Some(_)) => return Err(wrong(format!("{first} has no fields"))),
            (kind, None) => (kind, is_list),
        };
        Ok(Self { name, column, member, kind, is_metadata, is_many })
    }

    /// The test that values stand in this order to a word.
    pub(super) fn compares(&self, order: Ordering, word: &Word) -> Result<Test, Error> {
        let refused =
            |wanted| wrong(format!("{} is compared with {wanted}, not {:?}", self.name, word.text));
        match self.kind {
            DataType::Utf8 => self.compares_text(order, word),
            DataType::Boolean => {
                let with: bool =
                    word.text.to_lowercase().parse().map_err(|_| refused("true or false"))?;
                let passing = [false, true].into_iter().filter(|value| value.cmp(&with) == order);
                Ok(Test::In(passing.map(Into::into).collect()))
            }
            DataType::Timestamp(..) => {
                let wanted = "a time such as 2026, 2026-01-31 or 2026-01-31T12:00Z, or milliseconds since 1970";
                let Period { span, last_ms } =
                    Period::parse(&word.text).ok_or_else(|| refused(wanted))?;
                let last = if order.is_eq() { span.end - 1 } else { last_ms };
                Ok(within(order, span.start.into(), last.into()))
            }
            _ => {
                let size = || Number::plain(&parse_size(&word.text).ok()?.to_string());
                let number = Number::typed(&word.text).ok().or_else(size);
                let number = number.ok_or_else(|| refused("a number, or a size such as 5MiB"))?;
                let (floor, ceiling) = number.floor_and_ceiling();
                Ok(within(order, ceiling, floor))
            }
        }
    }

    fn compares_text(&self, order: Ordering, word: &Word) -> Result<Test, Error> {
        if !word.is_quoted && word.text.eq_ignore_ascii_case("null") {
            return Err(wrong(format!(
                "write {} is-null, or quote the word to mean the text",
                self.name
            )));
        }
        let text = self.text(word)?;
        if order.is_eq() && !word.is_quoted && (text.starts_with('*') || text.ends_with('*')) {
            return Err(wrong(
                "* is not a wildcard; use contains, starts-with or ends-with, or quote the value",
            ));
        }
        if order.is_ne() {
            if self.is_metadata && is_ambiguous(&text) {
                return Err(wrong(format!(
                    "{text} is ambiguous; write numbers as 1200.5 and dates as 2026-01-31"
                )));
            }
            return Ok(Test::Compares(order, Literal::any(&text, !self.is_metadata)));
        }
        let literal = match self.is_metadata && !word.is_quoted && !Number::is_zero_padded(&text) {
            true => Literal::any(&text, false),
            false => Literal::text(&text),
        };
        // ASCII has one spelling, so statistics and bloom filters apply.
        match text.is_ascii() && literal.is_only_text() {
            true => Ok(Test::In(vec![text.into()])),
            false => Ok(Test::Compares(order, literal)),
        }
    }

    /// A word as this column would have it.
    pub(super) fn text(&self, word: &Word) -> Result<String, Error> {
        let text = composed(&word.text);
        match self.name {
            _ if *self.kind != DataType::Utf8 => Err(wrong(format!("{} is not text", self.name))),
            "extension" => Ok(text.trim_start_matches('.').to_lowercase()),
            name if LOWER_CASE.contains(&name) => Ok(text.to_lowercase()),
            _ => Ok(text.into()),
        }
    }

    pub(super) fn with(&self, test: Test) -> Filter {
        Filter::Is(true, Term { column: self.column, member: self.member.map(str::to_owned), test })
    }
}

/// The test for integers below `first`, from `first` to `last`, or above `last`.
fn within(order: Ordering, first: i128, last: i128) -> Test {
    let (min, max) = (i128::from(i64::MIN), i128::from(i64::MAX));
    let (first, last) = match order {
        Ordering::Less => (min, first - 1),
        Ordering::Equal => (first, last),
        Ordering::Greater => (last + 1, max),
    };
    match (i64::try_from(first.max(min)), i64::try_from(last.min(max))) {
        (Ok(first), Ok(last)) if first <= last => Test::Within(first..=last),
        _ => Test::In(Vec::new()),
    }
}
