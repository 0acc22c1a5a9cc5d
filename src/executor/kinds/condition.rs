//! What `filter` asks of a row.

use ipfs_kit_core::task::job::JobFailure;

use super::arguments::Arguments;
use crate::failure::user;

/// Tests of one field, all of which must hold.
pub(super) struct Condition<'a> {
    pub(super) field: &'a str,
    equals: Option<&'a str>,
    not: Option<&'a str>,
    contains: Option<&'a str>,
    min: Option<f64>,
    max: Option<f64>,
}

impl<'a> Condition<'a> {
    pub(super) const TESTS: [&'static str; 5] = ["equals", "not", "contains", "min", "max"];

    pub(super) fn parse(arguments: &Arguments<'a>) -> Result<Self, JobFailure> {
        let field = arguments.text("field");
        let field = field.ok_or_else(|| user("filter needs a field; name it with field="))?;
        if Self::TESTS.iter().all(|test| arguments.text(test).is_none()) {
            return Err(user(format!("filter needs a test; use {}=", Self::TESTS.join("=, "))));
        }
        Ok(Self {
            field,
            equals: arguments.text("equals"),
            not: arguments.text("not"),
            contains: arguments.text("contains"),
            min: arguments.value("min", "a number", number)?,
            max: arguments.value("max", "a number", number)?,
        })
    }

    pub(super) fn holds(&self, value: &str) -> bool {
        self.equals.is_none_or(|text| value == text)
            && self.not.is_none_or(|text| value != text)
            && self.contains.is_none_or(|text| value.contains(text))
            && self.min.is_none_or(|min| number(value).is_some_and(|value| value >= min))
            && self.max.is_none_or(|max| number(value).is_some_and(|value| value <= max))
    }
}

fn number(text: &str) -> Option<f64> {
    text.trim().parse().ok().filter(|number: &f64| number.is_finite())
}
