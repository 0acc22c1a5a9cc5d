//! What values of settings look like, and how they are read.

use std::collections::BTreeSet;
use std::time::Duration;

use ipfs_kit_core::limits::{
    ADDRS_MAX, HOST_LEN_BYTES_MAX, LABEL_LEN_BYTES_MAX, LABELS_MAX, NODE_NAME_LEN_BYTES_MAX,
    TASK_PROGRAMS_MAX,
};
use serde_json::Value;

use super::address::{ApiAddress, GatewayUrl, HostPort};
use super::log_filter::LogFilter;
use super::quantity::count_or_auto::AUTO;
use super::quantity::{format_duration, format_size, parse_duration, parse_size};
use super::storage::StorageDir;

const STORAGE_DIRS_MAX: usize = 256;
/// Longest text value; the longest meaningful one is a path.
const TEXT_LEN_BYTES_MAX: usize = 4096;

/// What a value looks like. Every form reads text (flag, environment, default) and JSON values (file).
#[derive(Clone, Copy, Debug)]
pub enum Form {
    /// One of these words.
    Choice(&'static [&'static str]),
    /// `true` or `false`.
    Switch,
    /// A name of letters, digits, dots, underscores and hyphens.
    Name(Emptiness),
    /// Like a name, but as long as a DNS name; it may be empty.
    Host,
    /// A folder; relative ones are resolved by the loader.
    Folder,
    /// A list of `host:port`.
    Addresses(AddressUse),
    /// `host:port`, `unix:PATH` or nothing.
    Api,
    /// A list of URLs of gateways.
    Gateways,
    /// Such a list that may have `auto` among its items, or `auto` alone.
    OrAuto(&'static Form),
    /// A list of short names.
    Labels,
    /// A list of absolute paths.
    Paths,
    /// A list of [`StorageDir`].
    StorageDirs,
    /// An absolute path, or nothing.
    File,
    /// A list of texts, which these words describe.
    Texts(&'static str),
    /// A level, then `module=level` for modules.
    LogFilter,
    /// A size between two bounds, in bytes.
    Size(u64, u64),
    /// A duration between two bounds, in milliseconds.
    Duration(u64, u64),
    /// A whole number between two bounds.
    Count(u64, u64),
    /// A whole number between two bounds, or `auto`.
    CountOrAuto(u64, u64),
}

/// Whether a name may be left empty.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Emptiness {
    /// It may.
    Allowed,
    /// It may not.
    Refused,
}

/// What the addresses of a list are for; it decides which ones make sense.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AddressUse {
    /// Bound on this machine: wildcards and port 0 are fine.
    Listen,
    /// Told to others: it must lead somewhere.
    Advertise,
}

impl Form {
    /// Reads a value from text. The result is canonical: equal values have equal JSON.
    pub fn read_text(&self, text: &str) -> Result<Value, String> {
        let text = text.trim();
        match self {
            Self::Switch => match text {
                "true" => self.read(&Value::Bool(true)),
                "false" => self.read(&Value::Bool(false)),
                _ => Err(self.mismatch(&Value::from(text))),
            },
            Self::Count(..) | Self::CountOrAuto(..) => {
                let value = text.parse::<u64>().map_or_else(|_| Value::from(text), Value::from);
                self.read(&value)
            }
            Self::Addresses(_)
            | Self::Gateways
            | Self::OrAuto(_)
            | Self::Labels
            | Self::Paths
            | Self::StorageDirs
            | Self::Texts(_) => {
                let items = text.split(',').map(str::trim).filter(|item| !item.is_empty());
                self.read(&items.map(Value::from).collect())
            }
            _ => self.read(&Value::from(text)),
        }
    }

    /// Reads a value from JSON. The result is canonical: equal values have equal JSON.
    pub fn read(&self, value: &Value) -> Result<Value, String> {
        match (self, value) {
            (Self::Choice(words), Value::String(text)) if words.contains(&text.as_str()) => {
                Ok(value.clone())
            }
            (Self::Switch, Value::Bool(_)) => Ok(value.clone()),
            (Self::Name(emptiness), Value::String(text)) => read_name(text, *emptiness),
            (Self::Host, Value::String(text)) => read_plain(text, HOST_LEN_BYTES_MAX),
            (Self::Folder, Value::String(text)) => read_folder(text),
            (Self::Addresses(purpose), Value::Array(items)) => read_addresses(items, *purpose),
            (Self::Gateways, Value::Array(items)) => read_gateways(items),
            (Self::OrAuto(_), Value::String(text)) if text == AUTO => Ok(Value::from_iter([AUTO])),
            (Self::OrAuto(list), Value::Array(items)) => {
                let mut read =
                    list.read(&items.iter().filter(|it| *it != AUTO).cloned().collect())?;
                if let Value::Array(read) = &mut read {
                    read.extend(items.iter().find(|it| *it == AUTO).cloned());
                }
                Ok(read)
            }
            (Self::Labels, Value::Array(items)) => read_labels(items),
            (Self::Paths, Value::Array(items)) => read_paths(items),
            (Self::StorageDirs, Value::Array(items))
                if (1..=STORAGE_DIRS_MAX).contains(&items.len()) =>
            {
                read_storage_dirs(items)
            }
            (Self::Texts(_), Value::Array(items)) if items.iter().all(Value::is_string) => {
                Ok(value.clone())
            }
            (Self::File, Value::String(text)) if text.starts_with('/') => read_folder(text),
            (Self::Api | Self::File, Value::String(text)) if text.is_empty() => Ok(value.clone()),
            (Self::Api, Value::String(text)) => {
                let address: ApiAddress = text.parse().map_err(sentence)?;
                Ok(Value::from(address.to_string()))
            }
            (Self::LogFilter, Value::String(text)) => {
                let filter: LogFilter = text.parse().map_err(sentence)?;
                Ok(Value::from(filter.to_string()))
            }
            (Self::Size(min, max), Value::String(text)) => {
                let bytes = parse_size(text).map_err(sentence)?;
                self.bounded(bytes, *min, *max).map(|bytes| Value::from(format_size(bytes)))
            }
            (Self::Duration(min, max), Value::String(text)) => {
                let millis = parse_duration(text).map_err(sentence)?.as_millis();
                let millis = u64::try_from(millis).unwrap_or(u64::MAX);
                let millis = self.bounded(millis, *min, *max)?;
                Ok(Value::from(format_duration(Duration::from_millis(millis))))
            }
            (Self::Count(min, max) | Self::CountOrAuto(min, max), Value::Number(number)) => {
                let count = number.as_u64().ok_or_else(|| self.mismatch(value))?;
                self.bounded(count, *min, *max).map(Value::from)
            }
            (Self::CountOrAuto(..), Value::String(text)) if text == AUTO => Ok(value.clone()),
            _ => Err(self.mismatch(value)),
        }
    }

    /// What a value looks like, in words.
    pub fn describe(&self) -> String {
        let from_to = |min: String, max: String| format!("from {min} to {max}");
        let millis = |ms: u64| format_duration(Duration::from_millis(ms));
        match self {
            Self::Choice(words) => format!("one of {}", words.join(", ")),
            Self::Switch => "true or false".to_owned(),
            Self::Name(_) => format!(
                "a name of at most {NODE_NAME_LEN_BYTES_MAX} letters, digits, '.', '_' and '-'"
            ),
            Self::Host => "a host name".to_owned(),
            Self::Folder => "a directory".to_owned(),
            Self::Addresses(_) => "a list of host:port".to_owned(),
            Self::Gateways => "a list of http or https URLs".to_owned(),
            Self::OrAuto(list) => format!("{}, or auto", list.describe()),
            Self::Labels => format!(
                "a list of at most {LABELS_MAX} labels of letters, digits, '.', '_' and '-'"
            ),
            Self::Paths => format!("a list of at most {TASK_PROGRAMS_MAX} absolute paths"),
            Self::StorageDirs => {
                format!("a list of 1 to {STORAGE_DIRS_MAX} of PATH, PATH=SIZE or PATH=drain")
            }
            Self::File => "an absolute path".to_owned(),
            Self::Texts(what) => format!("a list of {what}"),
            Self::Api => "host:port or unix:PATH".to_owned(),
            Self::LogFilter => {
                "off, error, warn, info, debug or trace, then MODULE=LEVEL with commas, such as \
                 info,net=debug"
                    .to_owned()
            }
            Self::Size(min, max) => {
                format!("a size {}", from_to(format_size(*min), format_size(*max)))
            }
            Self::Duration(min, max) => {
                format!("a duration {}", from_to(millis(*min), millis(*max)))
            }
            Self::Count(min, max) => {
                format!("a number {}", from_to(min.to_string(), max.to_string()))
            }
            Self::CountOrAuto(min, max) => {
                format!("{AUTO}, or a number {}", from_to(min.to_string(), max.to_string()))
            }
        }
    }

    fn bounded(&self, number: u64, min: u64, max: u64) -> Result<u64, String> {
        if (min..=max).contains(&number) {
            Ok(number)
        } else {
            Err(format!("out of range; expected {}", self.describe()))
        }
    }

    fn mismatch(&self, value: &Value) -> String {
        let found = match value {
            Value::Null => "nothing".to_owned(),
            Value::Object(_) => "a mapping".to_owned(),
            Value::Array(_) => "a list".to_owned(),
            Value::String(text) => format!("{:?}", text.chars().take(60).collect::<String>()),
            other => other.to_string(),
        };
        let hint = match (self, value) {
            (Self::Name(_), Value::Number(_) | Value::Bool(_)) => " (put it in quotes)",
            (Self::Size(..) | Self::Duration(..), Value::Number(_)) => " (a unit is missing)",
            (
                Self::Addresses(_)
                | Self::Gateways
                | Self::OrAuto(_)
                | Self::Labels
                | Self::Paths
                | Self::StorageDirs
                | Self::Texts(_),
                Value::String(_),
            ) => " (write it as a list)",
            _ => "",
        };
        format!("expected {}, found {found}{hint}", self.describe())
    }
}

fn sentence(error: impl std::error::Error) -> String {
    error.to_string()
}

fn read_name(text: &str, emptiness: Emptiness) -> Result<Value, String> {
    if text.is_empty() && emptiness == Emptiness::Refused {
        return Err("it must not be empty".to_owned());
    }
    read_plain(text, NODE_NAME_LEN_BYTES_MAX)
}

fn read_plain(text: &str, len_max: usize) -> Result<Value, String> {
    if text.len() > len_max {
        return Err(format!("longer than {len_max} bytes"));
    }
    match text.chars().find(|c| !c.is_ascii_alphanumeric() && !matches!(c, '.' | '_' | '-')) {
        Some(c) => Err(format!("{c:?} is not allowed; use letters, digits, '.', '_' and '-'")),
        None => Ok(Value::from(text)),
    }
}

fn read_folder(text: &str) -> Result<Value, String> {
    if text.is_empty() {
        return Err("it must not be empty".to_owned());
    }
    if text.contains(char::REPLACEMENT_CHARACTER) {
        return Err("the path is not valid UTF-8".to_owned());
    }
    if text.len() > TEXT_LEN_BYTES_MAX || text.contains('\0') {
        return Err("not a valid path".to_owned());
    }
    Ok(Value::from(text))
}

fn read_addresses(items: &[Value], purpose: AddressUse) -> Result<Value, String> {
    let addresses: Vec<HostPort> = read_list(items)?;
    let useless = |address: &&HostPort| address.is_wildcard() || address.port == 0;
    if purpose == AddressUse::Advertise
        && let Some(address) = addresses.iter().find(useless)
    {
        return Err(format!(
            "{address} is not reachable by other nodes; specify an address and a port"
        ));
    }
    Ok(addresses.iter().map(|address| Value::from(address.to_string())).collect())
}

fn read_storage_dirs(items: &[Value]) -> Result<Value, String> {
    let (mut paths, mut has_active) = (BTreeSet::new(), false);
    let read = |item: &Value| {
        let dir: StorageDir =
            item.as_str().ok_or_else(|| Form::StorageDirs.mismatch(item))?.parse()?;
        has_active |= dir.max_bytes != Some(0);
        match paths.insert(dir.path.clone()) {
            true => Ok(Value::from(dir.to_string())),
            false => Err(format!("{} is listed twice", dir.path)),
        }
    };
    let dirs = items.iter().map(read).collect::<Result<Value, _>>()?;
    has_active
        .then_some(dirs)
        .ok_or_else(|| "all directories are draining; list one that takes their blocks".to_owned())
}

fn read_gateways(items: &[Value]) -> Result<Value, String> {
    let urls: Vec<GatewayUrl> = read_list(items)?;
    Ok(urls.iter().map(|url| Value::from(url.to_string())).collect())
}

/// Sorted, and each only once: their order means nothing.
fn read_labels(items: &[Value]) -> Result<Value, String> {
    let mut labels = BTreeSet::new();
    for item in items {
        let label =
            item.as_str().ok_or_else(|| format!("{item} is not a label; put it in quotes"))?;
        read_name(label, Emptiness::Refused)?;
        if label.len() > LABEL_LEN_BYTES_MAX {
            return Err(format!("{label:?} is longer than {LABEL_LEN_BYTES_MAX} bytes"));
        }
        labels.insert(label);
    }
    if labels.len() > LABELS_MAX {
        return Err(format!("more than {LABELS_MAX} labels"));
    }
    Ok(labels.into_iter().map(Value::from).collect())
}

fn read_paths(items: &[Value]) -> Result<Value, String> {
    match items.iter().find(|item| !item.as_str().is_some_and(|path| path.starts_with('/'))) {
        Some(item) => Err(format!("{item} is not an absolute path")),
        None if items.len() > TASK_PROGRAMS_MAX => {
            Err(format!("more than {TASK_PROGRAMS_MAX} paths"))
        }
        None => Ok(items.into()),
    }
}

/// Distinct addresses, not too many.
fn read_list<T>(items: &[Value]) -> Result<Vec<T>, String>
where
    T: std::str::FromStr<Err: std::error::Error> + PartialEq + std::fmt::Display,
{
    if items.len() > ADDRS_MAX {
        return Err(format!("more than {ADDRS_MAX} addresses"));
    }
    let mut list: Vec<T> = Vec::with_capacity(items.len());
    for item in items {
        let text =
            item.as_str().ok_or_else(|| format!("{item} is not an address; put it in quotes"))?;
        let address: T = text.parse().map_err(sentence)?;
        if list.contains(&address) {
            return Err(format!("{address} is listed twice"));
        }
        list.push(address);
    }
    Ok(list)
}

#[cfg(test)]
mod tests;
