//! Filters. They have SQL's three values: comparing with null is neither true nor false, so that a database which is
//! asked the same of the same rows gives the same answer.

use std::cmp::Ordering;

use arrow_array::Array;
use arrow_array::cast::AsArray;
use arrow_array::types::{Int64Type, TimestampMillisecondType};
use arrow_buffer::BooleanBuffer;
use arrow_schema::DataType;
use serde_json::Value;

use crate::cell::Cell;
use crate::error::Error;
use crate::group::Group;

mod parse;

pub use parse::{column_place, parse, words};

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
    /// Values must be less than, equal to or greater than this one.
    Compares(Ordering, Value),
    Not(Box<Test>),
    /// Sorted.
    In(Vec<Value>),
    Contains(String),
    /// As `Contains`, in either case; itself in lower case.
    HasWord(String),
    StartsWith(String),
    EndsWith(String),
    IsNull,
}

impl Filter {
    /// Lets every row pass.
    pub const NONE: Self = Self::All(Vec::new());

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
                    let at = span(offsets, row).find(|at| keys.value(*at) == key);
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
            Self::Compares(order, with) => value.cmp(&Cell::of(with)) == *order,
            Self::In(values) => values.binary_search_by(|one| Cell::of(one).cmp(&value)).is_ok(),
            Self::Contains(part) => value.text()?.contains(part),
            Self::HasWord(word) => value.text()?.to_lowercase().contains(word),
            Self::StartsWith(start) => value.text()?.starts_with(start),
            Self::EndsWith(end) => value.text()?.ends_with(end),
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
            (Self::Compares(order, with), Some(numbers), _) => {
                let with = with.as_i64().expect("the parser has read it as the column's type");
                match order {
                    Ordering::Less => packed(numbers, |number| number < with),
                    Ordering::Equal => packed(numbers, |number| number == with),
                    Ordering::Greater => packed(numbers, |number| number > with),
                }
            }
            (Self::Compares(Ordering::Equal, Value::String(with)), _, Some(texts)) => {
                BooleanBuffer::collect_bool(len, |row| texts.value(row) == with)
            }
            (.., Some(texts)) => BooleanBuffer::collect_bool(len, |row| {
                self.of(Cell::Text(texts.value(row))) == Some(true)
            }),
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
            Self::Compares(Ordering::Equal, value) if truth => may_have(value),
            Self::Compares(..) => [min, max].iter().any(|end| self.of(*end) == Some(truth)),
            Self::In(values) if truth => values.iter().any(may_have),
            Self::StartsWith(start) if truth => {
                (min..=max).contains(&Cell::Text(start)) || self.of(min) == Some(true)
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
