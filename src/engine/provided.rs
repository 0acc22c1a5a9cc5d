//! Secrets that the operator provides in files outside the data directory.

use std::fs::File;
use std::io::Read;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use ipfs_kit_actors::ports::ClusterSecrets;
use ipfs_kit_client::folder::{ApiToken, METRICS_TOKEN_FILE, TOKEN_FILE, replace_private};
use ipfs_kit_config::Settings;
use ipfs_kit_core::cluster::secret::{FILE_BYTES_MAX, SecretSet, Secrets};

use crate::error::{EngineError, file_error};

/// Parses the file of a setting; `None` if the setting is empty. Its group may read it, as Kubernetes arranges.
fn parse<T, E: ToString>(
    (section, key): (&'static str, &'static str),
    path: &Path,
    parse: impl FnOnce(&str) -> Result<T, E>,
) -> Result<Option<T>, EngineError> {
    let read = || -> Result<T, Box<dyn std::error::Error>> {
        let (found, mut text) = (path.metadata()?, String::new());
        if !found.is_file() || found.len() > FILE_BYTES_MAX {
            return Err(format!("it is not a file of at most {FILE_BYTES_MAX} bytes").into());
        }
        if found.mode() & 0o007 != 0 {
            return Err(format!(
                "its mode is {:03o}, so every user can access it; use 600 or 440",
                found.mode() & 0o777
            )
            .into());
        }
        File::open(path)?.take(FILE_BYTES_MAX).read_to_string(&mut text)?;
        Ok(parse(&text).map_err(|it| it.to_string())?)
    };
    let value = (!path.as_os_str().is_empty()).then(read).transpose();
    value.map_err(|reason| EngineError::ListenerSetting {
        section,
        key,
        reason: format!("{}: {reason}", path.display()),
    })
}

/// `cluster.secret_file` and `cluster.master_secret_file`.
pub(crate) struct SecretFiles([PathBuf; 2]);

impl SecretFiles {
    pub(crate) fn of(settings: &Settings) -> Self {
        Self([settings.cluster.secret_file.clone(), settings.cluster.master_secret_file.clone()])
    }

    pub(crate) fn load(&self) -> Result<Secrets, EngineError> {
        let (section, key) = ("cluster", "master_secret_file");
        let workers = parse((section, "secret_file"), &self.0[0], SecretSet::parse)?;
        let masters = parse((section, key), &self.0[1], SecretSet::parse)?;
        Secrets::new(workers.unwrap_or_default(), masters.unwrap_or_default())
            .map_err(|it| EngineError::ListenerSetting { section, key, reason: it.to_string() })
    }
}

impl ClusterSecrets for SecretFiles {
    fn read(&self) -> Result<Secrets, String> {
        self.load().map_err(|error| error.to_string())
    }
}

/// Copies `api.token_file` and `api.metrics_token_file` to where the node and its local clients read them.
pub(crate) fn install_tokens(settings: &Settings) -> Result<(), EngineError> {
    let api = &settings.api;
    for (key, source, name) in [
        ("token_file", &api.token_file, TOKEN_FILE),
        ("metrics_token_file", &api.metrics_token_file, METRICS_TOKEN_FILE),
    ] {
        let read = |text: &str| match ApiToken::try_from(text.to_owned())? {
            token if token.is_named() => Err("it has a named token, which is for clients"),
            token => Ok(token),
        };
        let path = settings.folder.join(name);
        if let Some(token) = parse(("api", key), source, read)?
            && !ApiToken::read(&path).is_ok_and(|it| it.matches(token.secret()))
        {
            replace_private(&path, &String::from(token))
                .map_err(|error| file_error(path, error))?;
        }
    }
    Ok(())
}
