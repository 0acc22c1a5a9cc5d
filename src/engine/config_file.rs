//! Changes the configuration file, if it is the node's own.

use std::fs::Metadata;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::sync::Arc;

use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::causes::with_causes;
use ipfs_kit_api_kubo::{SettingValues, SettingsFile};
use ipfs_kit_config::address::{Host, HostPort};
use ipfs_kit_config::{self as config, ApiAddress, ConfigError, Loaded, Origin, Settings, Sources};
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::ops::{CallerInfo, NetworkMode};
use ipfs_kit_store::disk::Disk;
use ipfs_kit_store::files::{read_bounded, write_atomic};

use crate::swarm;

type Reason = Box<dyn std::error::Error>;

/// Replaces the file's text with what `edit` makes of it. `disk` is the data directory.
pub(crate) fn rewrite(
    loaded: &Loaded,
    disk: &dyn Disk,
    edit: impl FnOnce(&Path, String) -> Result<String, Reason>,
) -> Result<(), Reason> {
    let folder = &loaded.settings.folder;
    let path = loaded.file.clone().unwrap_or_else(|| folder.join(config::FILE_NAME));
    let name = path.file_name().and_then(|name| name.to_str());
    let name =
        name.filter(|_| path.parent() == Some(folder)).ok_or("it is outside the data directory")?;
    let before = loaded.file.as_ref().map(std::fs::symlink_metadata).transpose()?;
    let is_own = |file: &Metadata| {
        file.is_file()
            && file.uid() == rustix::process::geteuid().as_raw()
            && !file.permissions().readonly()
    };
    if !before.as_ref().is_none_or(is_own) {
        return Err("it is a link, read-only, or another user's".into());
    }
    // `config set` takes the same lock.
    let directory = std::fs::File::open(folder)?;
    directory.lock()?;
    let old = String::from_utf8(
        read_bounded(disk, name, config::FILE_LEN_BYTES_MAX)?.unwrap_or_default(),
    )?;
    write_atomic(disk, name, edit(&path, old)?.as_bytes())?;
    if let Some(before) = before {
        // The new file is private. If it stays so, the node can still read it.
        let _ = std::os::unix::fs::chown(&path, None, Some(before.gid()))
            .and_then(|()| std::fs::set_permissions(&path, before.permissions()));
    }
    Ok(())
}

/// The file of a running node.
#[derive(Clone)]
pub(crate) struct ConfigFile {
    pub(crate) sources: Sources,
    pub(crate) disk: Arc<dyn Disk>,
}

fn describe(error: &ConfigError) -> String {
    match error {
        ConfigError::Invalid { problems } => {
            Vec::from_iter(problems.iter().map(ToString::to_string)).join("; ")
        }
        other => with_causes(other),
    }
}

/// Whether the two listeners that can be changed have an address of this machine to themselves. Other programs may
/// still free their ports before the next start.
fn check_listeners(settings: &Settings) -> Result<(), Reason> {
    let Settings { kubo, gateway, api, cluster_api, pinning, dashboard, .. } = settings;
    let all = [
        &kubo.listen,
        &gateway.listen,
        &api.listen,
        &cluster_api.listen,
        &pinning.listen,
        &dashboard.listen,
    ];
    let http = all.into_iter().flatten().map(ToString::to_string);
    let swarm = settings.ipfs.listen.iter().filter(|_| settings.ipfs.network != NetworkMode::Off);
    let swarm = swarm.map(|it| it.replace("/ip4/", "").replace("/tcp/", ":"));
    let bound: Vec<HostPort> = http.chain(swarm).flat_map(|it| it.parse()).collect();
    for own in &all[..2] {
        let address = match own {
            Some(ApiAddress::Tcp(address)) => address,
            Some(ApiAddress::Unix(path)) if !path.parent().is_some_and(Path::is_dir) => {
                return Err(format!("the directory of {} does not exist", path.display()).into());
            }
            _ => continue,
        };
        let is_any = |it: &HostPort| matches!(it.host, Host::Ip(ip) if ip.is_unspecified());
        let overlaps = |it: &&HostPort| {
            it.port == address.port && (*it == address || is_any(it) || is_any(address))
        };
        if address.port != 0 && bound.iter().filter(overlaps).count() > 1 {
            return Err(format!("two listeners cannot both have {address}").into());
        }
        if let Host::Ip(ip) = address.host {
            std::net::TcpListener::bind((ip, 0))
                .map_err(|error| format!("{ip} cannot be bound: {error}"))?;
        }
    }
    Ok(())
}

/// Refuses valid settings with which the node would not start.
pub fn check_settings(settings: &Settings) -> Result<(), Reason> {
    macro_rules! check_tls {
($($section:ident)*) => {$(
    let it = &settings.$section;
    if it.listen.is_some() {
        crate::tls::load(stringify!($section), &it.tls_certificate, &it.tls_key)?;
    }
)*};
}
    check_tls!(api gateway kubo cluster_api pinning dashboard);
    swarm::check(&settings.ipfs)?;
    check_listeners(settings)
}

impl ConfigFile {
    pub(crate) fn load(&self) -> Result<Loaded, Failure> {
        config::load(&self.sources).map_err(|it| {
            Failure::new(Code::Config, describe(&it)).hint("correct the configuration file")
        })
    }

    /// Fails unless the next start would accept the new text, and use its values.
    fn edited(
        &self,
        loaded: &Loaded,
        changes: &SettingValues,
        path: &Path,
        mut text: String,
    ) -> Result<String, Reason> {
        for entry in &loaded.entries {
            let (key, origin) = (entry.key.path, &entry.origin);
            let Some(value) = changes.get(key) else { continue };
            let value = match entry.key.default {
                config::keys::DefaultValue::Text(default) if value.is_null() => {
                    entry.key.form.read_text(default)
                }
                _ => entry.key.form.read(value),
            };
            let value = value.map_err(|reason| format!("{key}: {reason}"))?;
            if value == entry.value {
                continue;
            }
            if matches!(origin, Origin::Environment { .. } | Origin::Flag { .. }) {
                return Err(format!("{key} is set by the {origin}").into());
            }
            text = config::with_setting(&text, key, Some(&value))
                .ok_or(format!("the way that {key} is written needs an edit by hand"))?;
        }
        let edited = config::load_edited(&self.sources, path, &text).map_err(|it| describe(&it))?;
        check_settings(&edited.settings)?;
        Ok(text)
    }
}

impl SettingsFile for ConfigFile {
    fn read(&self) -> Result<SettingValues, Failure> {
        Ok(self.load()?.entries.into_iter().map(|it| (it.key.path, it.value)).collect())
    }

    fn write(&self, changes: &SettingValues, caller: &CallerInfo) -> Result<(), Failure> {
        let loaded = self.load()?;
        rewrite(&loaded, &*self.disk, |path, text| self.edited(&loaded, changes, path, text))
            .map_err(|reason| {
                Failure::new(
                    Code::Config,
                    format!("the configuration file was not changed: {}", with_causes(&*reason)),
                )
            })?;
        tracing::info!(
            ?changes,
            token = caller.token,
            "a client of the Kubo RPC API has changed the configuration file"
        );
        Ok(())
    }
}
