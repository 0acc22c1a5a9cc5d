//! Filters as people write them, checked against a table's columns.
//!
//! ```text
//! any  = all {"or" all}
//! all  = one {"and" one}
//! one  = "not" one | "(" any ")" | column "is-null" | column "in" "(" value {"," value} ")" | column test value
//! test = "==" | "!=" | "<" | "<=" | ">" | ">=" | "contains" | "starts-with" | "ends-with"
//! ```

use std::cmp::Ordering;

use arrow_schema::{DataType, Fields};
use chrono::{DateTime, NaiveDate, NaiveTime};
use ipfs_kit_core::quantity::parse_size;
use serde_json::Value;

use super::{Filter, Term, Test};
use crate::cell::Cell;
use crate::error::{Error, wrong};

/// Parentheses and negations inside one another.
const DEPTH_MAX: usize = 32;
/// Terms of a filter, and words of a search: each may be a scan of a column.
const TERMS_MAX: usize = 64;
/// Where words are looked for, as far as a table has these columns.
const WORDY: [&str; 5] = ["name", "path", "metadata.title", "metadata.description", "tags"];
const OPERATORS: &str = "=!<>";
const PUNCTUATION: &str = "()[],";
const TESTS: &str = "one of == != < <= > >= in contains starts-with ends-with is-null";

/// Reads a filter; an empty one lets everything pass.
pub fn parse(text: &str, fields: &Fields) -> Result<Filter, Error> {
    let mut parser = Parser { rest: text.trim(), fields, terms: 0 };
    if parser.rest.is_empty() {
        return Ok(Filter::NONE);
    }
    let filter = parser.any(0)?;
    if parser.rest.is_empty() { Ok(filter) } else { Err(parser.expected("and, or, or the end")) }
}

/// Rows that have each of some words somewhere.
pub fn words(text: &str, fields: &Fields) -> Result<Filter, Error> {
    if text.split_whitespace().count() > TERMS_MAX {
        return Err(wrong(format!("a search has at most {TERMS_MAX} words")));
    }
    let anywhere = |word: &str| {
        let targets = WORDY.iter().filter_map(|name| Target::find(name, fields).ok());
        let terms: Vec<_> = targets.map(|it| it.with(Test::HasWord(word.to_lowercase()))).collect();
        if terms.is_empty() {
            Err(wrong("this table has no names to search"))
        } else {
            Ok(Filter::Any(terms))
        }
    };
    text.split_whitespace().map(anywhere).collect::<Result<_, _>>().map(Filter::All)
}

/// Where a column stands.
pub fn column_place(name: &str, fields: &Fields) -> Result<usize, Error> {
    fields.find(name).map(|(place, _)| place).ok_or_else(|| {
        let names: Vec<&str> = fields.iter().map(|field| field.name().as_str()).collect();
        wrong(format!("there is no column {name:?}; there are {}", names.join(", ")))
    })
}

/// What a name such as `tags` or `metadata.title` means.
struct Target<'a> {
    name: &'a str,
    column: usize,
    member: Option<&'a str>,
    /// Of single values.
    kind: &'a DataType,
    /// Whether a row has any number of them.
    is_many: bool,
}

impl<'a> Target<'a> {
    fn find(name: &'a str, fields: &'a Fields) -> Result<Self, Error> {
        let (first, member) = name.split_once('.').map_or((name, None), |(a, b)| (a, Some(b)));
        let column = column_place(first, fields)?;
        let (kind, is_list) = match fields[column].data_type() {
            DataType::List(item) => (item.data_type(), true),
            other => (other, false),
        };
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
        Ok(Self { name, column, member, kind, is_many })
    }

    fn value(&self, text: &str) -> Result<Value, Error> {
        let number = || text.parse::<i64>().ok();
        let size = || parse_size(text).ok()?.try_into().ok();
        let (value, wanted) = match self.kind {
            DataType::Utf8 => return Ok(text.into()),
            DataType::Boolean => (text.parse::<bool>().ok().map(Value::from), "true or false"),
            DataType::Timestamp(..) => (
                number().or_else(|| time_ms(text)).map(Value::from),
                "a time such as 2026-01-31 or 2026-01-31T12:00:00Z",
            ),
            _ => {
                (number().or_else(size).map(Value::from), "a whole number, or a size such as 5MiB")
            }
        };
        value.ok_or_else(|| wrong(format!("{} is compared with {wanted}, not {text:?}", self.name)))
    }

    fn text(&self, text: String) -> Result<String, Error> {
        match self.kind {
            DataType::Utf8 => Ok(text),
            _ => Err(wrong(format!("{} is not text", self.name))),
        }
    }

    fn with(&self, test: Test) -> Filter {
        Filter::Is(true, Term { column: self.column, member: self.member.map(str::to_owned), test })
    }
}

fn time_ms(text: &str) -> Option<i64> {
    let day = || Some(text.parse::<NaiveDate>().ok()?.and_time(NaiveTime::MIN).and_utc());
    let moment = DateTime::parse_from_rfc3339(text).ok().map(|time| time.to_utc());
    Some(moment.or_else(day)?.timestamp_millis())
}

struct Parser<'a> {
    /// Never begins with a space.
    rest: &'a str,
    fields: &'a Fields,
    terms: usize,
}

impl<'a> Parser<'a> {
    fn any(&mut self, depth: usize) -> Result<Filter, Error> {
        let all = |parser: &mut Self| parser.several("and", |it| it.one(depth)).map(Filter::All);
        self.several("or", all).map(Filter::Any)
    }

    fn one(&mut self, depth: usize) -> Result<Filter, Error> {
        if depth > DEPTH_MAX || self.terms == TERMS_MAX {
            return Err(wrong(format!("a filter has at most {TERMS_MAX} tests, {DEPTH_MAX} deep")));
        }
        if self.take("not") {
            return self.one(depth + 1).map(Filter::negated);
        }
        if self.take("(") {
            let inner = self.any(depth + 1)?;
            return if self.take(")") { Ok(inner) } else { Err(self.expected(")")) };
        }
        self.terms += 1;
        let name = self.text("a column")?;
        let target = Target::find(&name, self.fields)?;
        Ok(target.with(self.test(&target)?))
    }

    fn test(&mut self, target: &Target<'_>) -> Result<Test, Error> {
        let (unknown, token) = (self.expected(TESTS), self.peek());
        self.take(token);
        let mut text = || self.text("a value");
        let mut compares = |order| Ok::<_, Error>(Test::Compares(order, target.value(&text()?)?));
        Ok(match &*token.to_lowercase().replace('_', "-") {
            "==" | "=" => compares(Ordering::Equal)?,
            "<" => compares(Ordering::Less)?,
            ">" => compares(Ordering::Greater)?,
            "!=" => Test::Not(compares(Ordering::Equal)?.into()),
            ">=" => Test::Not(compares(Ordering::Less)?.into()),
            "<=" => Test::Not(compares(Ordering::Greater)?.into()),
            "contains" if target.is_many => compares(Ordering::Equal)?,
            "contains" => Test::Contains(target.text(text()?)?),
            "starts-with" => Test::StartsWith(target.text(text()?)?),
            "ends-with" => Test::EndsWith(target.text(text()?)?),
            "is-null" => Test::IsNull,
            "in" => Test::In(self.values(target)?),
            _ => return Err(unknown),
        })
    }

    fn values(&mut self, target: &Target<'_>) -> Result<Vec<Value>, Error> {
        let brackets = [("(", ")"), ("[", "]")].into_iter().find(|(open, _)| self.take(open));
        let (_, close) = brackets.ok_or_else(|| self.expected("values in parentheses"))?;
        if self.take(close) {
            return Ok(Vec::new());
        }
        let mut values = self.several(",", |parser| target.value(&parser.text("a value")?))?;
        values.sort_by(|one, next| Cell::of(one).cmp(&Cell::of(next)));
        if self.take(close) { Ok(values) } else { Err(self.expected(close)) }
    }

    fn several<T>(
        &mut self,
        separator: &str,
        item: impl Fn(&mut Self) -> Result<T, Error>,
    ) -> Result<Vec<T>, Error> {
        let mut items = vec![item(self)?];
        while self.take(separator) {
            items.push(item(self)?);
        }
        Ok(items)
    }

    /// A bare word, or anything in quotes. A quote inside them is written twice.
    fn text(&mut self, what: &str) -> Result<String, Error> {
        let Some(quote) = self.rest.chars().next().filter(|first| matches!(first, '"' | '\''))
        else {
            let word = self.peek();
            let is_word = word.starts_with(is_in_word) && self.take(word);
            return if is_word { Ok(word.into()) } else { Err(self.expected(what)) };
        };
        let mut parts = Vec::new();
        while let Some(inside) = self.rest.strip_prefix(quote) {
            let (part, rest) =
                inside.split_once(quote).ok_or_else(|| wrong("a quote is not closed"))?;
            parts.push(part);
            self.rest = rest;
        }
        self.rest = self.rest.trim_start();
        Ok(parts.join(&quote.to_string()))
    }

    fn peek(&self) -> &'a str {
        let end = match self.rest.chars().next() {
            Some(first) if PUNCTUATION.contains(first) => Some(1),
            Some(first) if OPERATORS.contains(first) => self.rest.find(|c| !OPERATORS.contains(c)),
            _ => self.rest.find(|c| !is_in_word(c)),
        };
        &self.rest[..end.unwrap_or(self.rest.len())]
    }

    fn take(&mut self, token: &str) -> bool {
        let is_next = self.peek().eq_ignore_ascii_case(token);
        if is_next {
            self.rest = self.rest[token.len()..].trim_start();
        }
        is_next
    }

    fn expected(&self, what: &str) -> Error {
        match self.peek() {
            "" => wrong(format!("the filter ends where it needs {what}")),
            found => wrong(format!("the filter has {found:?} where it needs {what}")),
        }
    }
}

fn is_in_word(c: char) -> bool {
    !c.is_whitespace() && !OPERATORS.contains(c) && !PUNCTUATION.contains(c)
}
