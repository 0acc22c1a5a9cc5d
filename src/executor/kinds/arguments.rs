//! The `key=value` words that follow a verb.

use std::collections::BTreeMap;

use ipfs_kit_model::task::job::JobFailure;

use crate::failure::user;

pub(super) struct Arguments<'a>(BTreeMap<&'a str, &'a str>);

impl<'a> Arguments<'a> {
    pub(super) fn parse(words: &'a [String], keys: &[&str]) -> Result<Self, JobFailure> {
        let mut values = BTreeMap::new();
        for word in words {
            let Some((key, value)) = word.split_once('=').filter(|(key, _)| keys.contains(key))
            else {
                let advice = match keys {
                    [] => "leave it out".to_owned(),
                    _ => format!("use {}=", keys.join("=, ")),
                };
                return Err(user(format!("unknown argument {word:?}; {advice}")));
            };
            if values.insert(key, value).is_some() {
                return Err(user(format!("{key}= is given twice; give it once")));
            }
        }
        Ok(Self(values))
    }

    pub(super) fn text(&self, key: &str) -> Option<&'a str> {
        self.0.get(key).copied()
    }

    /// Whether an argument is given that has only one valid value.
    pub(super) fn is(&self, key: &str, word: &str) -> Result<bool, JobFailure> {
        Ok(self
            .value(key, &format!("{key}={word}"), |text| (text == word).then_some(()))?
            .is_some())
    }

    /// The value as `read` understands it; `expected` tells the user what it would understand.
    pub(super) fn value<T>(
        &self,
        key: &str,
        expected: &str,
        read: impl Fn(&'a str) -> Option<T>,
    ) -> Result<Option<T>, JobFailure> {
        let wrong = |text| user(format!("{key}={text} is not valid; give {expected}"));
        self.text(key).map(|text| read(text).ok_or_else(|| wrong(text))).transpose()
    }
}
