//! Query parameters. One that the route does not know is refused by name, so that a misspelt option changes nothing.

use std::collections::BTreeMap;
use std::str::FromStr;

use ipfs_kit_interface::Failure;
use ipfs_kit_model::error_code::Code;
use ipfs_kit_model::id::Cid;
use ipfs_kit_model::limits::QUERY_BYTES_MAX;

/// Begins the name of each parameter that is a metadata entry.
pub(crate) const METADATA_PREFIX: &str = "meta-";

pub(crate) struct Query(BTreeMap<String, String>);

/// A request that is not valid.
pub(crate) fn usage(message: impl Into<String>) -> Failure {
    Failure::new(Code::Usage, message)
}

pub(crate) fn invalid(name: &str, value: &str, expected: &str) -> Failure {
    usage(format!("the parameter {name} has the invalid value {value:?}"))
        .hint(format!("use {expected}"))
}

pub(crate) fn parse_cid(text: &str) -> Result<Cid, Failure> {
    text.parse::<Cid>().map_err(|error| usage(error.to_string()))
}

impl Query {
    /// As in Go, the first value of a repeated parameter counts.
    pub(crate) fn parse(text: &str, accepted: &[&[&str]]) -> Result<Self, Failure> {
        if text.len() > QUERY_BYTES_MAX {
            let message = format!("the query is longer than {QUERY_BYTES_MAX} bytes");
            return Err(Failure::new(Code::TooLarge, message));
        }
        let mut values = BTreeMap::new();
        for (name, value) in url::form_urlencoded::parse(text.as_bytes()) {
            let known: &str =
                if name.starts_with(METADATA_PREFIX) { METADATA_PREFIX } else { &name };
            if !accepted.iter().any(|names| names.contains(&known)) {
                let hint = match accepted.concat().join(", ") {
                    names if names.is_empty() => "this route has none".to_owned(),
                    names => format!("this route has {names}"),
                };
                return Err(usage(format!("unknown parameter {name:?}")).hint(hint));
            }
            values.entry(name.into_owned()).or_insert_with(|| value.into_owned());
        }
        Ok(Self(values))
    }

    /// An empty value counts as absent, because the Go client sends every parameter.
    pub(crate) fn text(&self, name: &str) -> Option<&str> {
        self.0.get(name).map(String::as_str).filter(|value| !value.is_empty())
    }

    /// The items of a comma-separated list.
    pub(crate) fn list(&self, name: &str) -> Vec<&str> {
        let items = self.text(name).unwrap_or_default().split(',');
        items.map(str::trim).filter(|item| !item.is_empty()).collect()
    }

    pub(crate) fn number<T: FromStr>(&self, name: &str) -> Result<Option<T>, Failure> {
        let Some(text) = self.text(name) else { return Ok(None) };
        text.parse::<T>().map(Some).map_err(|_| invalid(name, text, "a whole number"))
    }

    /// A boolean in any of Go's spellings.
    pub(crate) fn choice(&self, name: &str) -> Result<Option<bool>, Failure> {
        match self.text(name) {
            None => Ok(None),
            Some("1" | "t" | "T" | "true" | "True" | "TRUE") => Ok(Some(true)),
            Some("0" | "f" | "F" | "false" | "False" | "FALSE") => Ok(Some(false)),
            Some(other) => Err(invalid(name, other, "true or false")),
        }
    }

    /// A boolean that is false if absent.
    pub(crate) fn flag(&self, name: &str) -> Result<bool, Failure> {
        Ok(self.choice(name)?.unwrap_or(false))
    }

    pub(crate) fn metadata(&self) -> BTreeMap<String, String> {
        let mut metadata = BTreeMap::new();
        for (name, value) in &self.0 {
            if let Some(key) = name.strip_prefix(METADATA_PREFIX).filter(|key| !key.is_empty()) {
                metadata.insert(key.to_owned(), value.clone());
            }
        }
        metadata
    }
}
