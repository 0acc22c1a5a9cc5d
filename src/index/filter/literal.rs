//! Values in filters that are compared with text which users have written, such as metadata.

use std::cmp::Ordering;

use ipfs_kit_core::quantity::parse_size;
use ipfs_kit_tabular::text::composed;
use ipfs_kit_tabular::{Number, NumberError};

use super::time::Period;

/// A value in each of its meanings.
#[derive(Clone, Debug)]
pub(super) struct Literal {
    text: String,
    number: Option<Number>,
    time: Option<Period>,
    /// Whether other text is ordered against a number or a time, as names are. Otherwise the result is unknown.
    orders_any_text: bool,
}

impl Literal {
    /// A value that is only text.
    pub(super) fn text(text: &str) -> Self {
        Self { text: composed(text).into(), number: None, time: None, orders_any_text: true }
    }

    /// A value that is also a number or a time, if it can be read as one.
    pub(super) fn any(text: &str, orders_any_text: bool) -> Self {
        Self { number: number(text), time: time(text), orders_any_text, ..Self::text(text) }
    }

    pub(super) fn is_only_text(&self) -> bool {
        self.number.is_none() && self.time.is_none()
    }

    /// Whether a value stands in this order to the literal; `None` if they can't be compared.
    pub(super) fn holds(&self, order: Ordering, value: &str) -> Option<bool> {
        let is_identifier = order.is_eq() && Number::is_zero_padded(value);
        if let Some(own) = self.number.as_ref().filter(|_| !is_identifier)
            && let Some(value) = number(value)
        {
            return Some(value.cmp(own) == order);
        }
        if let Some(own) = self.time.as_ref().filter(|_| !is_identifier)
            && let Some(value) = time(value)
        {
            return Some(match order {
                Ordering::Less => value.span.start < own.span.start,
                Ordering::Equal => own.span.contains(&value.span.start),
                Ordering::Greater => value.span.start > own.last_ms,
            });
        }
        let is_comparable = order.is_eq() || self.orders_any_text || self.is_only_text();
        is_comparable.then(|| (*composed(value)).cmp(&self.text) == order)
    }
}

/// Sizes need a full unit here: `7B` and `350M` may as well count parameters.
fn number(text: &str) -> Option<Number> {
    let unit = text.trim_start_matches(|c: char| !c.is_alphabetic());
    let size = || parse_size(text).ok().filter(|_| unit.len() > 1);
    Number::typed(text).ok().or_else(|| Number::plain(&size()?.to_string()))
}

/// A number is a time only if it is a year, a day, or as long as today's milliseconds.
fn time(text: &str) -> Option<Period> {
    Period::parse(text).filter(|_| text.parse::<i64>().is_err() || matches!(text.len(), 4 | 8 | 13))
}

/// Whether a text is a number like `1,000` or a date like `01/02/2026`, which countries read differently.
pub(super) fn is_ambiguous(text: &str) -> bool {
    let parts: Vec<&str> = text.split(['.', '/', '-']).collect();
    let is_date =
        matches!(parts[..], [a, b, year] if a.len() <= 2 && b.len() <= 2 && year.len() == 4);
    is_date && parts.iter().all(|part| part.parse::<u16>().is_ok())
        || Number::typed(text) == Err(NumberError::Ambiguous)
}
