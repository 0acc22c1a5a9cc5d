//! Tables with a JSON object on each line.

use std::borrow::Cow;
use std::fmt;
use std::io::Read;

use serde::de::{IgnoredAny, MapAccess, Visitor};
use serde::{Deserialize, Deserializer};
use serde_json::value::RawValue;

use crate::error::Error;
use crate::lines::{Lines, content};
use crate::options::{Counts, Options};
use crate::text;

/// Reads JSON Lines a row at a time.
pub struct JsonLines<'a> {
    lines: Lines<'a>,
    line: String,
    counts: Counts,
}

impl<'a> JsonLines<'a> {
    /// Detects the encoding.
    ///
    /// # Errors
    /// The input can't be read.
    pub fn new(input: impl Read + 'a, options: &Options) -> Result<Self, Error> {
        Self::of(Lines::new(input, options)?, options)
    }

    pub(crate) fn of(mut lines: Lines<'a>, options: &Options) -> Result<Self, Error> {
        lines.skip(options.skip.unwrap_or(0))?;
        Ok(Self { lines, line: String::new(), counts: Counts::default() })
    }

    /// What has been read so far.
    pub fn counts(&self) -> Counts {
        self.counts
    }

    /// The next line that is not blank, without its end.
    fn read_line(&mut self) -> Result<Option<(u64, &str)>, Error> {
        while self.lines.next(&mut self.line)? {
            if !content(&self.line).trim().is_empty() {
                self.counts.rows += 1;
                return Ok(Some((self.lines.number, content(&self.line))));
            }
            self.counts.blank_rows += 1;
        }
        Ok(None)
    }

    /// The next row.
    ///
    /// # Errors
    /// The input can't be read, or the line is not an object.
    pub fn read(&mut self) -> Result<Option<Object<'_>>, Error> {
        let Some((line, json)) = self.read_line()? else { return Ok(None) };
        let Fields(fields) = serde_json::from_str(json).map_err(|error| malformed(line, &error))?;
        Ok(Some(Object { line, json, fields }))
    }

    /// The next line that is not blank, which may hold any JSON value, also with Python's `NaN` and `Infinity`.
    ///
    /// # Errors
    /// The input can't be read, or the line is not JSON.
    pub fn read_value(&mut self) -> Result<Option<&str>, Error> {
        let Some((line, json)) = self.read_line()? else { return Ok(None) };
        let check = |json: &str| serde_json::from_str::<IgnoredAny>(json);
        let as_python_writes = |_| check(&json.replace("NaN", "0").replace("Infinity", "0"));
        check(json).or_else(as_python_writes).map_err(|error| malformed(line, &error))?;
        Ok(Some(json))
    }
}

fn malformed(line: u64, error: &serde_json::Error) -> Error {
    Error::at(line, format!("is not a json object (column {})", error.column()))
}

/// One row. Values stay as they are written, so that no number loses digits.
pub struct Object<'a> {
    /// Its line in the file, from 1.
    pub line: u64,
    /// Its text, without the line end.
    pub json: &'a str,
    fields: Vec<(String, &'a RawValue)>,
}

impl<'a> Object<'a> {
    /// The names of its fields.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.fields.iter().map(|(name, _)| name.as_str())
    }

    /// A field's JSON; `None` if there is no such field.
    ///
    /// # Errors
    /// Two fields have the name.
    pub fn get(&self, name: &str) -> Result<Option<&'a str>, Error> {
        let mut found = self.fields.iter().filter(|(key, _)| text::is_same(key, name));
        match (found.next(), found.next()) {
            (first, None) => Ok(first.map(|(_, value)| value.get())),
            _ => Err(Error::at(self.line, format!("has the field {name:?} twice"))),
        }
    }

    /// All fields as names and JSON, in the order of the line.
    pub fn fields(&self) -> impl Iterator<Item = (&str, &'a str)> {
        self.fields.iter().map(|(name, value)| (name.as_str(), value.get()))
    }

    /// One of its values as a cell: a string without its quotes, nothing for a null, and otherwise the JSON.
    ///
    /// # Errors
    /// The string has half of a surrogate pair.
    pub fn cell(&self, json: &'a str) -> Result<Cow<'a, str>, Error> {
        match json {
            "null" => Ok("".into()),
            _ if json.starts_with('"') => serde_json::from_str::<String>(json)
                .map(Cow::Owned)
                .map_err(|error| malformed(self.line, &error)),
            _ => Ok(json.into()),
        }
    }
}

/// A map would keep only the last of two fields with one name.
struct Fields<'a>(Vec<(String, &'a RawValue)>);

impl<'de> Deserialize<'de> for Fields<'de> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(Fields(Vec::new()))
    }
}

impl<'de> Visitor<'de> for Fields<'de> {
    type Value = Self;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut map: A) -> Result<Self, A::Error> {
        while let Some(field) = map.next_entry()? {
            self.0.push(field);
        }
        Ok(self)
    }
}
