//! Filters as people write them, checked against a table's columns.
//!
//! ```text
//! any  = all {"or" all}
//! all  = one {"and" one}
//! one  = "not" one | "(" any ")" | column "is-null" | column "in" "(" value {"," value} ")" | column test value
//! test = "==" | "!=" | "<" | "<=" | ">" | ">=" | "contains" | "starts-with" | "ends-with"
//! ```

use std::cmp::Ordering;

use arrow_schema::Fields;
use ipfs_kit_tabular::text::folded;

use super::target::{Target, Word};
use super::{Filter, Test};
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
        let terms: Vec<_> = targets.map(|it| it.with(Test::HasWord(folded(word)))).collect();
        if terms.is_empty() {
            Err(wrong("this table has no names to search"))
        } else {
            Ok(Filter::Any(terms))
        }
    };
    text.split_whitespace().map(anywhere).collect::<Result<_, _>>().map(Filter::All)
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
        let target = Target::find(&name.text, self.fields)?;
        Ok(target.with(self.test(&target)?))
    }

    fn test(&mut self, target: &Target<'_>) -> Result<Test, Error> {
        let (unknown, token) = (self.expected(TESTS), self.peek());
        self.take(token);
        let mut text = || self.text("a value");
        let mut compares = |order| target.compares(order, &text()?);
        Ok(match &*token.to_lowercase().replace('_', "-") {
            "==" | "=" => compares(Ordering::Equal)?,
            "<" => compares(Ordering::Less)?,
            ">" => compares(Ordering::Greater)?,
            "!=" => Test::Not(compares(Ordering::Equal)?.into()),
            ">=" => Test::Not(compares(Ordering::Less)?.into()),
            "<=" => Test::Not(compares(Ordering::Greater)?.into()),
            "contains" if target.is_many => compares(Ordering::Equal)?,
            "contains" => Test::Contains(target.text(&text()?)?),
            "starts-with" => Test::StartsWith(target.text(&text()?)?),
            "ends-with" => Test::EndsWith(target.text(&text()?)?),
            "is-null" => Test::IsNull,
            "in" => self.one_of(target)?,
            _ => return Err(unknown),
        })
    }

    fn one_of(&mut self, target: &Target<'_>) -> Result<Test, Error> {
        let brackets = [("(", ")"), ("[", "]")].into_iter().find(|(open, _)| self.take(open));
        let (_, close) = brackets.ok_or_else(|| self.expected("values in parentheses"))?;
        if self.take(close) {
            return Ok(Test::In(Vec::new()));
        }
        let equals = |parser: &mut Self| target.compares(Ordering::Equal, &parser.text("a value")?);
        let (mut values, mut tests) = (Vec::new(), Vec::new());
        for test in self.several(",", equals)? {
            match test {
                Test::In(some) => values.extend(some),
                Test::Within(range) if range.start() == range.end() => {
                    values.push((*range.end()).into())
                }
                other => tests.push(other),
            }
        }
        values.sort_by(|one, next| Cell::of(one).cmp(&Cell::of(next)));
        tests.push(Test::In(values));
        if self.take(close) { Ok(Test::AnyOf(tests)) } else { Err(self.expected(close)) }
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
    fn text(&mut self, what: &str) -> Result<Word, Error> {
        let Some(quote) = self.rest.chars().next().filter(|first| matches!(first, '"' | '\''))
        else {
            let word = self.peek();
            if word.starts_with(['“', '”', '„', '‘', '’', '«']) {
                return Err(wrong(format!("{word} has a typographic quote; use ' or \"")));
            }
            let is_word = word.starts_with(is_in_word) && self.take(word);
            let word = Word { text: word.into(), is_quoted: false };
            return if is_word { Ok(word) } else { Err(self.expected(what)) };
        };
        let mut parts = Vec::new();
        while let Some(inside) = self.rest.strip_prefix(quote) {
            let (part, rest) =
                inside.split_once(quote).ok_or_else(|| wrong("a quote is not closed"))?;
            parts.push(part);
            self.rest = rest;
        }
        self.rest = self.rest.trim_start();
        Ok(Word { text: parts.join(&quote.to_string()), is_quoted: true })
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
