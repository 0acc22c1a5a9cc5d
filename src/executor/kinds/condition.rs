//! What `filter` asks of a row.

use std::borrow::Cow;

use ipfs_kit_model::task::job::JobFailure;
use ipfs_kit_tabular::text::composed;
use ipfs_kit_tabular::{Error, Mark, Marks, Number, NumberError};

use super::arguments::Arguments;
use super::files::Input;
use crate::failure::user;

/// How much of a cell an error quotes.
const QUOTED_CHARS_MAX: usize = 40;

/// The argument of `equals=` or `not=`.
struct Operand<'a> {
    text: Cow<'a, str>,
    /// Unless it is compared as text only.
    number: Option<Number>,
}

impl Operand<'_> {
    /// Its value, unless the cell is an identifier or in another currency.
    fn number_for(&self, cell: &str) -> Option<&Number> {
        let is_same_currency = Number::currency(&self.text).is_none_or(|it| cell.contains(it));
        self.number.as_ref().filter(|_| is_same_currency && !Number::is_zero_padded(cell))
    }
}

/// Tests of one field, all of which must hold.
pub(super) struct Condition<'a> {
    pub(super) field: &'a str,
    equals: Option<Operand<'a>>,
    not: Option<Operand<'a>>,
    contains: Option<Cow<'a, str>>,
    min: Option<Number>,
    max: Option<Number>,
    /// Whether `equals=` and `not=` take cells literally: not as numbers, and with their surrounding spaces.
    is_text: bool,
    skips_invalid: bool,
}

impl<'a> Condition<'a> {
    const TESTS: [&'static str; 5] = ["equals", "not", "contains", "min", "max"];

    pub(super) fn keys() -> Vec<&'static str> {
        [&["field"][..], &Self::TESTS, &["as", "invalid"]].concat()
    }

    pub(super) fn parse(arguments: &Arguments<'a>, mark: Option<Mark>) -> Result<Self, JobFailure> {
        let field = arguments.text("field");
        let field = field.ok_or_else(|| user("filter needs a field; name it with field="))?;
        if Self::TESTS.iter().all(|test| arguments.text(test).is_none()) {
            return Err(user(format!("filter needs a test; use {}=", Self::TESTS.join("=, "))));
        }
        let is_text = arguments.is("as", "text")?;
        let number = |text: &str| {
            mark.and_then(|mark| Number::with_mark(text, mark)).or_else(|| Number::typed(text).ok())
        };
        let operand = |text: &'a str| {
            let number = number(text).filter(|_| !is_text && !Number::is_zero_padded(text));
            Operand { text: composed(text), number }
        };
        let bound = |key| arguments.value(key, "a number such as 1200.5", number);
        Ok(Self {
            field,
            equals: arguments.text("equals").map(operand),
            not: arguments.text("not").map(operand),
            contains: arguments.text("contains").map(composed),
            min: bound("min")?,
            max: bound("max")?,
            is_text,
            skips_invalid: arguments.is("invalid", "skip")?,
        })
    }
}

/// A condition as it is applied to the rows of one file.
pub(super) struct Selection<'a> {
    condition: &'a Condition<'a>,
    marks: Marks,
    empty_rows: u64,
    invalid_rows: u64,
}

impl<'a> Selection<'a> {
    pub(super) fn new(condition: &'a Condition<'a>, marks: Marks) -> Self {
        Self { condition, marks, empty_rows: 0, invalid_rows: 0 }
    }

    /// Whether the row with this cell is kept. `is_plain`: it is a JSON number, which has no other reading.
    pub(super) fn keeps(&mut self, line: u64, cell: &str, is_plain: bool) -> Result<bool, Error> {
        match self.test(cell, is_plain) {
            Ok(holds) => Ok(holds),
            Err(_) if self.condition.skips_invalid => {
                self.invalid_rows += 1;
                Ok(false)
            }
            Err(error) => {
                let cell: String = cell.chars().take(QUOTED_CHARS_MAX).collect();
                let problem =
                    format!("has {cell:?}, which {error}; invalid=skip leaves such rows out");
                Err(Error::at(line, problem))
            }
        }
    }

    fn test(&mut self, cell: &str, is_plain: bool) -> Result<bool, NumberError> {
        let Condition { equals, not, contains, min, max, .. } = self.condition;
        let text = composed(cell);
        let mut number = || match is_plain {
            true => Number::plain(cell).ok_or(NumberError::Invalid),
            false => self.marks.read(cell),
        };
        let is_text = self.condition.is_text;
        let mut is_equal = |operand: &Operand<'_>| {
            if operand.text == text || !is_text && operand.text == text.trim() {
                return Ok(true);
            }
            let Some(wanted) = operand.number_for(cell) else { return Ok(false) };
            let may_be = |mark| Number::with_mark(cell, mark).as_ref() == Some(wanted);
            match number() {
                Err(NumberError::Ambiguous) if may_be(Mark::Point) || may_be(Mark::Comma) => {
                    Err(NumberError::Ambiguous)
                }
                read => Ok(read.as_ref() == Ok(wanted)),
            }
        };
        if equals.as_ref().map(&mut is_equal).transpose()? == Some(false)
            || not.as_ref().map(&mut is_equal).transpose()? == Some(true)
            || contains.as_ref().is_some_and(|part| !text.contains(&**part))
        {
            return Ok(false);
        }
        if min.is_none() && max.is_none() {
            return Ok(true);
        }
        if cell.trim().is_empty() {
            self.empty_rows += 1;
            return Ok(false);
        }
        let value = number()?;
        Ok(min.as_ref().is_none_or(|min| value >= *min)
            && max.as_ref().is_none_or(|max| value <= *max))
    }

    /// Reports the rows that were left out without being compared.
    pub(super) fn report(&self, input: &Input) {
        let field = self.condition.field;
        for (rows, why) in [(self.empty_rows, "is empty"), (self.invalid_rows, "is not a number")] {
            if rows > 0 {
                input.report(format_args!("rows left out because {field:?} {why}: {rows}"));
            }
        }
    }
}
