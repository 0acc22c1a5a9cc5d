//! Contexts: how to reach a cluster from another machine, saved under a name.

use std::io::{self, Read};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::{fmt, fs};

use ipfs_kit_model::error_code::Code;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use serde::{Deserialize, Serialize};

use crate::address::Endpoint;
use crate::folder::{ApiToken, replace_private};

/// Stands for the node in the data directory.
pub const LOCAL: &str = "local";
const CURRENT_FILE: &str = "current";
const FILE_BYTES_MAX: u64 = 1 << 20;
const NAME_LEN_MAX: usize = 64;

/// A cluster's endpoints and credentials.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Context {
    /// In order of preference.
    pub endpoints: Vec<Endpoint>,
    /// It has to be valid on all of them, as a named token is.
    pub token: ApiToken,
    /// Certificates in PEM format that are trusted in addition to the system's.
    #[serde(default)]
    pub ca: String,
}

/// A context or its CA cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum ContextError {
    #[error(
        "a context's name has 1 to {NAME_LEN_MAX} letters, digits, '.', '_' and '-', and is not {LOCAL}"
    )]
    Name,
    #[error("there is no context {0}")]
    Unknown(String),
    #[error("there is no directory for contexts; set HOME or XDG_CONFIG_HOME")]
    NoHome,
    #[error("{} can't be used: {reason}", path.display())]
    File { path: PathBuf, reason: String },
    #[error("the context can't be used: {0}")]
    Invalid(String),
}

impl ContextError {
    /// The stable code.
    pub fn code(&self) -> Code {
        match self {
            Self::Name => Code::Usage,
            Self::Unknown(_) => Code::NotFound,
            Self::NoHome | Self::File { .. } | Self::Invalid(_) => Code::Config,
        }
    }
}

fn unusable(path: &Path, reason: impl fmt::Display) -> ContextError {
    ContextError::File { path: path.to_owned(), reason: reason.to_string() }
}

/// `None` if there is no such file.
fn read(path: &Path) -> Result<Option<String>, ContextError> {
    let mut text = String::new();
    match fs::File::open(path)
        .and_then(|file| file.take(FILE_BYTES_MAX + 1).read_to_string(&mut text))
    {
        Ok(len) if len as u64 > FILE_BYTES_MAX => Err(unusable(path, "it is larger than 1 MiB")),
        Ok(_) => Ok(Some(text.trim_start_matches('\u{feff}').to_owned())),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(unusable(path, error)),
    }
}

pub(crate) fn certificates(pem: &str) -> Result<Vec<CertificateDer<'static>>, String> {
    let all: Result<_, _> = CertificateDer::pem_slice_iter(pem.as_bytes()).collect();
    all.map_err(|error| format!("a certificate is not valid PEM: {error}"))
}

/// The value for [`Context::ca`] from a file.
pub fn read_ca(path: &Path) -> Result<String, ContextError> {
    let pem = read(path)?.ok_or_else(|| unusable(path, "it does not exist"))?;
    match certificates(&pem).map_err(|reason| unusable(path, reason))?.len() {
        0 => Err(unusable(path, "it has no certificate in PEM format")),
        _ => Ok(pem),
    }
}

/// A user's contexts. Each has a private file of its own, so concurrent changes need no lock.
#[derive(Clone, Debug)]
pub struct Contexts(PathBuf);

impl Contexts {
    /// Those in `ipfs-kit/contexts` below `XDG_CONFIG_HOME` or `~/.config`.
    pub fn of_user() -> Result<Self, ContextError> {
        let given =
            std::env::var_os("XDG_CONFIG_HOME").map(PathBuf::from).filter(|it| it.is_absolute());
        let base = given.or_else(|| Some(std::env::home_dir()?.join(".config")));
        Ok(Self(base.ok_or(ContextError::NoHome)?.join("ipfs-kit/contexts")))
    }

    fn path(&self, name: &str) -> Result<PathBuf, ContextError> {
        let is_plain = name.bytes().all(|it| it.is_ascii_alphanumeric() || b"._-".contains(&it));
        let is_valid = is_plain && (1..=NAME_LEN_MAX).contains(&name.len()) && name != LOCAL;
        is_valid.then(|| self.0.join(format!("{name}.json"))).ok_or(ContextError::Name)
    }

    fn write(&self, path: &Path, text: &str) -> Result<(), ContextError> {
        let made = fs::DirBuilder::new().recursive(true).mode(0o700).create(&self.0);
        made.and_then(|()| replace_private(path, text)).map_err(|error| unusable(path, error))
    }

    pub fn get(&self, name: &str) -> Result<Context, ContextError> {
        let path = self.path(name)?;
        let text = read(&path)?.ok_or_else(|| ContextError::Unknown(name.to_owned()))?;
        serde_json::from_str(&text).map_err(|error| unusable(&path, error))
    }

    /// Replaces one of the same name.
    pub fn put(&self, name: &str, context: &Context) -> Result<(), ContextError> {
        let path = self.path(name)?;
        self.write(&path, &serde_json::to_string_pretty(context).map_err(|it| unusable(&path, it))?)
    }

    /// If it was the current one, none is afterwards.
    pub fn remove(&self, name: &str) -> Result<(), ContextError> {
        let path = self.path(name)?;
        if self.current()?.as_deref() == Some(name) {
            self.select(LOCAL)?;
        }
        fs::remove_file(&path).map_err(|error| match error.kind() {
            io::ErrorKind::NotFound => ContextError::Unknown(name.to_owned()),
            _ => unusable(&path, error),
        })
    }

    /// Sorted.
    pub fn names(&self) -> Result<Vec<String>, ContextError> {
        let entries: Vec<fs::DirEntry> = match fs::read_dir(&self.0).and_then(Iterator::collect) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
            entries => entries.map_err(|error| unusable(&self.0, error))?,
        };
        let name = |entry: &fs::DirEntry| {
            Some(entry.file_name().to_str()?.strip_suffix(".json")?.to_owned())
        };
        let mut names = Vec::from_iter(entries.iter().filter_map(name));
        names.sort();
        Ok(names)
    }

    /// The one that commands use by default. A user who cannot enter the home directory has none.
    pub fn current(&self) -> Result<Option<String>, ContextError> {
        let name = if self.0.is_dir() { read(&self.0.join(CURRENT_FILE))? } else { None };
        Ok(name.map(|it| it.trim().to_owned()).filter(|it| it != LOCAL))
    }

    /// Makes one the current one; [`LOCAL`] selects none.
    pub fn select(&self, name: &str) -> Result<(), ContextError> {
        if name != LOCAL {
            self.get(name)?;
        }
        self.write(&self.0.join(CURRENT_FILE), name)
    }
}
