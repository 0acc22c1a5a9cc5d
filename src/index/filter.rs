//! Filters. They have SQL's three values: comparing with null is neither true nor false, so that a database which is
//! asked the same of the same rows gives the same answer.

use std::cmp::Ordering;
use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use arrow_array::Array;
use arrow_array::cast::AsArray;
use arrow_array::types::{Int64Type, TimestampMillisecondType};
use arrow_buffer::BooleanBuffer;
use arrow_schema::DataType;
use ipfs_kit_tabular::text::{composed, folded, is_same};
use serde_json::Value;

use crate::cell::Cell;
use crate::error::Error;
use crate::group::Group;

mod literal;
mod parse;
mod target;
mod time;

use literal::Literal;
pub use parse::{parse, words};
pub use target::column_place;

/// A condition on rows. Negations have been moved down to the terms.
#[derive(Clone, Debug)]
pub enum Filter {
    All(Vec<Filter>),
    Any(Vec<Filter>),
    /// The term must be true, or must be false.
    Is(bool, Term),
}

/// A test of one column.
#[derive(Clone, Debug)]
pub struct Term {
    column: usize,
    /// A field of a struct, or a key of a map.
    member: Option<String>,
    test: Test,
}

#[derive(Clone, Debug)]
enum Test {
    /// Equal to one of these, byte for byte. Sorted.
    In(Vec<Value>),
    /// Of numbers and times.
    Within(RangeInclusive<i64>),
    /// Text must be less than, equal to or greater than what this means.
    Compares(Ordering, Literal),
    Not(Box<Test>),
    AnyOf(Vec<Test>),
    /// Texts in tests are in normalization form C.
    Contains(String),
    /// As `Contains`, in either case; itself folded.
    HasWord(String),
    StartsWith(String),
    EndsWith(String),
    IsNull,
}

impl Filter {
    /// Lets every row pass.
    pub const NONE: Self = Self::All(Vec::new());

    /// Passes the rows whose text in a column is one of these, or with `false` is another. Null passes neither.
    pub(crate) fn one_of(truth: bool, column: usize, texts: BTreeSet<String>) -> Self {
        let test = Test::In(texts.into_iter().map(Value::String).collect());
        Self::Is(truth, Term { column, member: None, test })
    }

    /// Passes the rows that have no value in a column.
    pub(crate) fn null(column: usize) -> Self {
        Self::Is(true, Term { column, member: None, test: Test::IsNull })
    }

    fn negated(self) -> Self {
        match self {
            Self::All(parts) => Self::Any(parts.into_iter().map(Self::negated).collect()),
            Self::Any(parts) => Self::All(parts.into_iter().map(Self::negated).collect()),
            Self::Is(truth, term) => Self::Is(!truth, term),
        }
    }

    /// Whether any row of a group may pass, by what is known without reading it.
    pub fn may_pass(&self, group: &Group) -> bool {
        match self {
            Self::All(parts) => parts.iter().all(|part| part.may_pass(group)),
            Self::Any(parts) => parts.iter().any(|part| part.may_pass(group)),
            Self::Is(truth, term) => term.test.may_be(*truth, group, term.column),
        }
    }

    /// Which of some rows of a group pass.
    pub fn passing(&self, group: &Group, rows: BooleanBuffer) -> Result<BooleanBuffer, Error> {
        let none = || BooleanBuffer::new_unset(rows.len());
        match self {
            _ if rows.set_indices().next().is_none() || !self.may_pass(group) => Ok(none()),
            Self::All(parts) => parts.iter().try_fold(rows, |rows, part| part.passing(group, rows)),
            Self::Any(parts) => parts
                .iter()
                .try_fold(none(), |passed, part| Ok(&passed | &part.passing(group, rows.clone())?)),
            Self::Is(truth, term) => Ok(&rows & &term.rows(*truth, &*group.column(term.column)?)),
        }
    }
}

impl Term {
    /// The rows of which it is true, or false.
    fn rows(&self, truth: bool, column: &dyn Array) -> BooleanBuffer {
        match (column.data_type(), &self.member) {
            (DataType::Struct(_), Some(field)) => {
                let field = column.as_struct().column_by_name(field);
                self.rows(truth, &**field.expect("the parser has found it in the schema"))
            }
            (DataType::List(_), _) => {
                let lists = column.as_list::<i32>();
                self.of_any(truth, lists.value_offsets(), &**lists.values())
            }
            (DataType::Map(..), None) => {
                self.of_any(truth, column.as_map().value_offsets(), &**column.as_map().keys())
            }
            (DataType::Map(..), Some(key)) => {
                let maps = column.as_map();
                let (keys, offsets) = (maps.keys().as_string::<i32>(), maps.value_offsets());
                BooleanBuffer::collect_bool(maps.len(), |row| {
                    let at = span(offsets, row).find(|at| is_same(keys.value(*at), key));
                    let value = at.map_or(Cell::Null, |at| Cell::at(&**maps.values(), at));
                    self.test.of(value) == Some(truth)
                })
            }
            _ => self.test.rows(truth, column),
        }
    }

    /// A list passes if any of its items does. One without a value counts as null.
    fn of_any(&self, truth: bool, offsets: &[i32], items: &dyn Array) -> BooleanBuffer {
        let sought = !matches!(self.test, Test::IsNull);
        let found = self.rows(sought, items);
        BooleanBuffer::collect_bool(offsets.len() - 1, |row| {
            span(offsets, row).any(|at| found.value(at)) == (truth == sought)
        })
    }
}

fn span(offsets: &[i32], row: usize) -> std::ops::Range<usize> {
    offsets[row] as usize..offsets[row + 1] as usize
}

impl Test {
    fn of(&self, value: Cell<'_>) -> Option<bool> {
        Some(match self {
            Self::IsNull => value == Cell::Null,
            _ if value == Cell::Null => return None,
            Self::Not(test) => !test.of(value)?,
            Self::AnyOf(tests) => tests.iter().any(|test| test.of(value) == Some(true)),
            Self::In(values) => values.binary_search_by(|one| Cell::of(one).cmp(&value)).is_ok(),
            Self::Within(range) => matches!(value, Cell::Int(number) if range.contains(&number)),
            Self::Compares(order, with) => with.holds(*order, value.text()?)?,
            Self::Contains(part) => composed(value.text()?).contains(part),
            Self::HasWord(word) => folded(value.text()?).contains(word),
            Self::StartsWith(start) => composed(value.text()?).starts_with(start),
            Self::EndsWith(end) => composed(value.text()?).ends_with(end),
        })
    }

    /// [`Test::of`] for a whole column, with loops of their own for what is scanned most.
    fn rows(&self, truth: bool, column: &dyn Array) -> BooleanBuffer {
        let len = column.len();
        let known =
            column.nulls().map_or_else(|| BooleanBuffer::new_set(len), |it| it.inner().clone());
        let numbers = column.as_primitive_opt::<Int64Type>().map(|it| it.values());
        let times = column.as_primitive_opt::<TimestampMillisecondType>().map(|it| it.values());
        let passed = match (self, numbers.or(times), column.as_string_opt::<i32>()) {
            (Self::IsNull, ..) => return if truth { !&known } else { known },
            (Self::Not(test), ..) => return test.rows(!truth, column),
            (Self::Within(range), Some(numbers), _) => match (*range.start(), *range.end()) {
                (i64::MIN, last) => packed(numbers, |number| number <= last),
                (first, i64::MAX) => packed(numbers, |number| number >= first),
                (first, last) => packed(numbers, |number| (number >= first) & (number <= last)),
            },
            (Self::In(values), _, Some(texts)) if let [Value::String(with)] = &values[..] => {
                BooleanBuffer::collect_bool(len, |row| texts.value(row) == with)
            }
            (.., Some(texts)) => {
                return BooleanBuffer::collect_bool(len, |row| {
                    known.value(row) && self.of(Cell::Text(texts.value(row))) == Some(truth)
                });
            }
            _ => {
                BooleanBuffer::collect_bool(len, |row| self.of(Cell::at(column, row)) == Some(true))
            }
        };
        &known & &if truth { passed } else { !&passed }
    }

    /// Whether it may be true, or false, of any row, by statistics and bloom filters.
    fn may_be(&self, truth: bool, group: &Group, column: usize) -> bool {
        let Some(bounds) = group.bounds(column) else { return true };
        let Some((min, max)) = bounds.range() else { return truth && matches!(self, Self::IsNull) };
        let may_have = |value: &Value| {
            (min..=max).contains(&Cell::of(value)) && group.may_have(column, Cell::of(value))
        };
        match self {
            Self::IsNull => !truth || bounds.has_nulls,
            Self::Not(test) => test.may_be(!truth, group, column),
            Self::AnyOf(tests) if truth => {
                tests.iter().any(|test| test.may_be(true, group, column))
            }
            Self::In(values) if truth => values.iter().any(may_have),
            Self::In(_) => min != max || self.of(min) == Some(false),
            Self::Within(range) if truth => {
                Cell::Int(*range.start()) <= max && min <= Cell::Int(*range.end())
            }
            Self::Within(_) => [min, max].iter().any(|end| self.of(*end) == Some(false)),
            // The bounds are of the text as it is stored, in whichever normalization form.
            Self::StartsWith(start) if truth && start.is_ascii() => {
                (min..=max).contains(&Cell::Text(start))
                    || min.text().is_some_and(|min| min.starts_with(start))
            }
            _ => true,
        }
    }
}

/// A bit for each number, in a form that the compiler vectorises.
fn packed(numbers: &[i64], passes: impl Fn(i64) -> bool) -> BooleanBuffer {
    let word = |numbers: &[i64]| {
        let bits = numbers.iter().enumerate().map(|(at, number)| u64::from(passes(*number)) << at);
        bits.fold(0, |word, bit| word | bit).to_le()
    };
    let (full, rest) = numbers.as_chunks::<64>();
    let words: Vec<u64> = full.iter().map(|numbers| word(numbers)).chain([word(rest)]).collect();
    BooleanBuffer::new(words.into(), 0, numbers.len())
}
