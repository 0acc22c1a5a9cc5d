//! `log.level`: the least severe level that the log holds, for everything and for single modules.
//!
//! `tracing_subscriber` filters but does not parse: it would accept a typo such as `inof` as a module name.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

/// Modules that one filter may name.
const MODULES_MAX: usize = 32;
/// Longest name of a module.
const MODULE_LEN_BYTES_MAX: usize = 64;
/// Crates that users name without their prefix: `net` is `ipfs_kit_net`.
const CRATES: [&str; 15] = [
    "actors",
    "adapters",
    "api",
    "cli",
    "config",
    "consensus",
    "content",
    "core",
    "engine",
    "frames",
    "http",
    "net",
    "remote",
    "store",
    "supervision",
];
/// The crates that `operations` selects. Each can be named by itself too.
const OPERATIONS: [&str; 10] = [
    "accounts",
    "alerts",
    "files",
    "handlers",
    "joining",
    "standalone",
    "names",
    "operations",
    "overview",
    "remotes",
];

/// Module paths that earlier releases logged under, with the targets that replace them; the longest comes first.
const FORMER: [(&str, &[&str]); 5] = [
    ("actors::names", &["ipfs_kit_actors::naming"]),
    ("ipfs_kit::api::common", &["ipfs_kit_http"]),
    ("ipfs_kit::api::v1", &["ipfs_kit_api_v1"]),
    ("ipfs_kit::api", &["ipfs_kit_http", "ipfs_kit_api"]),
    ("ipfs_kit::", &["ipfs_kit_"]),
];

/// Severity, most severe first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum LogLevel {
    /// Nothing at all.
    Off,
    /// Something failed.
    Error,
    /// Something may fail.
    Warn,
    /// Something changed.
    Info,
    /// What the node does.
    Debug,
    /// Everything.
    Trace,
}

impl LogLevel {
    const ALL: [Self; 6] =
        [Self::Off, Self::Error, Self::Warn, Self::Info, Self::Debug, Self::Trace];

    /// The name in configuration.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Off => "off",
            Self::Error => "error",
            Self::Warn => "warn",
            Self::Info => "info",
            Self::Debug => "debug",
            Self::Trace => "trace",
        }
    }

    fn find(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|level| level.as_str() == name)
    }
}

/// Which lines the log holds: `info`, or `info,net=debug,raft=warn`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct LogFilter {
    /// For every module that is not named.
    pub level: LogLevel,
    /// For modules, as they were named; a later one wins over an earlier one of the same name.
    pub modules: Vec<(String, LogLevel)>,
}

/// Why a text is no filter.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LogFilterError {
    /// A part is neither a level nor a module with one.
    #[error(
        "{part:?} is not a log level; use one of off, error, warn, info, debug, trace, or MODULE=LEVEL"
    )]
    Level {
        /// The part.
        part: String,
    },
    /// The level for everything is missing, or not in front.
    #[error("the default level must come first and only once, such as info,net=debug")]
    Order,
    /// A module can't be called that.
    #[error(
        "{module:?} is not a module name; use letters, digits, '_' and '::', such as net or libp2p_swarm"
    )]
    Module {
        /// The name.
        module: String,
    },
    /// Too many modules.
    #[error("more than {MODULES_MAX} modules")]
    TooMany,
}

impl FromStr for LogFilter {
    type Err = LogFilterError;

    fn from_str(text: &str) -> Result<Self, LogFilterError> {
        let shown = |part: &str| part.chars().take(60).collect::<String>();
        let level_of = |name: &str, part: &str| {
            LogLevel::find(name).ok_or_else(|| LogFilterError::Level { part: shown(part) })
        };
        let mut parts = text.split(',').map(str::trim);
        let first = parts.next().unwrap_or_default();
        if first.contains('=') {
            return Err(LogFilterError::Order);
        }
        let level = level_of(first, first)?;
        let mut modules = Vec::new();
        for part in parts {
            let Some((module, name)) = part.split_once('=') else {
                level_of(part, part)?;
                return Err(LogFilterError::Order);
            };
            let (module, level) = (module.trim(), level_of(name.trim(), part)?);
            let fits = |c: char| c.is_ascii_alphanumeric() || c == '_' || c == ':';
            if module.is_empty() || module.len() > MODULE_LEN_BYTES_MAX || !module.chars().all(fits)
            {
                return Err(LogFilterError::Module { module: shown(module) });
            }
            modules.push((module.to_owned(), level));
        }
        if modules.len() > MODULES_MAX {
            return Err(LogFilterError::TooMany);
        }
        Ok(Self { level, modules })
    }
}

impl fmt::Display for LogFilter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.level.as_str())?;
        self.modules
            .iter()
            .try_for_each(|(module, level)| write!(f, ",{module}={}", level.as_str()))
    }
}

impl TryFrom<String> for LogFilter {
    type Error = LogFilterError;

    fn try_from(text: String) -> Result<Self, LogFilterError> {
        text.parse()
    }
}

impl From<LogFilter> for String {
    fn from(filter: LogFilter) -> Self {
        filter.to_string()
    }
}

impl LogFilter {
    /// The modules with the names that the compiler gives them.
    pub fn targets(&self) -> impl Iterator<Item = (String, LogLevel)> {
        let mut modules: Vec<_> =
            self.modules.iter().map(|(module, level)| (targets(module), *level)).collect();
        // Later ones win, so a name for several crates must not follow the name of one of them.
        modules.sort_by_key(|(targets, _)| std::cmp::Reverse(targets.len()));
        modules
            .into_iter()
            .flat_map(|(targets, level)| targets.into_iter().map(move |target| (target, level)))
    }
}

/// The compiler's names of a module; what is none of ours stays as it is.
fn targets(module: &str) -> Vec<String> {
    let prefixed = |names: &[&str]| names.iter().map(|name| format!("ipfs_kit_{name}")).collect();
    for (former, current) in FORMER {
        if let Some(rest) = module.strip_prefix(former) {
            return current.iter().map(|target| format!("{target}{rest}")).collect();
        }
    }
    // What these names selected before their code was spread over several crates.
    match module {
        "actors" => return prefixed(&[&["actors", "supervision"], &OPERATIONS[..]].concat()),
        "operations" | "ipfs_kit_operations" => return prefixed(&OPERATIONS),
        // Targets are prefixes, and this must not select `remotes`.
        "remote" => return prefixed(&["remote::"]),
        "operations::remotes::verify" => return prefixed(&["remotes::integrity"]),
        "http" => return prefixed(&["http", "api"]),
        _ => {}
    }
    if let Some(rest) = module.trim_start_matches("ipfs_kit_").strip_prefix("operations::") {
        return vec![match rest.split("::").next().unwrap_or_default() {
            "alerts" | "files" | "names" | "overview" | "remotes" => format!("ipfs_kit_{rest}"),
            "announcing" | "follows" | "keys" => format!("ipfs_kit_names::{rest}"),
            "audit" => "ipfs_kit_operations::audit".into(),
            "bringing" => "ipfs_kit_joining::pins".into(),
            "user_claims" => "ipfs_kit_joining::users".into(),
            _ => format!("ipfs_kit_handlers::{rest}"),
        }];
    }
    let first = module.split("::").next().unwrap_or_default();
    vec![if CRATES.contains(&first) || OPERATIONS.contains(&first) {
        format!("ipfs_kit_{module}")
    } else {
        module.to_owned()
    }]
}

#[cfg(test)]
mod tests;
