//! The node's settings in the form of Kubo's configuration.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

use ipfs_kit_client::address::{ApiAddress, Host};
use ipfs_kit_interface::Failure;
use ipfs_kit_interface::shared::Shared;
use ipfs_kit_model::access::{Need, Scope};
use ipfs_kit_model::ops::CallerInfo;
use ipfs_kit_model::quantity;
use serde_json::{Map, Value, json};

use crate::access::lacks_admin;
use crate::error::{Error, failed};
use crate::import::{self, Import};

/// Values by the keys of settings, such as `ipfs.bootstrap`.
pub type SettingValues = BTreeMap<&'static str, Value>;

/// The node's configuration file. Both methods block.
pub trait SettingsFile: Send + Sync {
    /// The settings that the next start would have.
    fn read(&self) -> Result<SettingValues, Failure>;

    /// Changes all of these durably, or none. Null stands for the default.
    fn write(&self, changes: &SettingValues, caller: &CallerInfo) -> Result<(), Failure>;
}

/// How Kubo writes the value of a setting.
#[derive(Clone, Copy)]
enum Form {
    Same,
    Size,
    Negated,
    Multiaddr,
    Peers,
    Import,
}

const IMPORT: &str = "kubo.import";

/// Kubo's key, its setting, and who may change it.
const KEYS: [(&str, &str, Form, Need); 17] = [
    ("API.HTTPHeaders.Access-Control-Allow-Origin", "kubo.origins", Form::Same, Need::Admin),
    ("Addresses.API", "kubo.listen", Form::Multiaddr, Need::Admin),
    ("Addresses.AppendAnnounce", "ipfs.advertise", Form::Same, Need::Local),
    ("Addresses.Gateway", "gateway.listen", Form::Multiaddr, Need::Admin),
    ("Addresses.Swarm", "ipfs.listen", Form::Same, Need::Admin),
    ("Bitswap.ServerEnabled", "ipfs.serve", Form::Same, Need::Admin),
    ("Bootstrap", "ipfs.bootstrap", Form::Same, Need::Local),
    ("Datastore.GCPeriod", "storage.gc_interval", Form::Same, Need::Admin),
    ("Datastore.StorageMax", "storage.max", Form::Size, Need::Admin),
    ("Discovery.MDNS.Enabled", "ipfs.mdns", Form::Same, Need::Local),
    ("Gateway.ExposeRoutingAPI", "gateway.routing", Form::Same, Need::Admin),
    ("Gateway.NoFetch", "gateway.fetch", Form::Negated, Need::Admin),
    ("Import", IMPORT, Form::Import, Need::Local),
    ("Peering.Peers", "ipfs.peering", Form::Peers, Need::Local),
    ("Routing.DelegatedRouters", "ipfs.routers", Form::Same, Need::Admin),
    ("Routing.LoopbackAddressesOnLanDHT", "ipfs.loopback_dht", Form::Same, Need::Local),
    ("Swarm.ConnMgr.HighWater", "ipfs.peers", Form::Same, Need::Local),
];

pub(crate) fn texts(list: &Value) -> impl Iterator<Item = &str> {
    list.as_array().into_iter().flatten().filter_map(Value::as_str)
}

pub(crate) fn get<'a>(config: &'a Value, key: &str) -> Option<&'a Value> {
    key.split('.').try_fold(config, |value, name| value.get(name))
}

/// Replaces whatever is in the way with a map.
pub(crate) fn set(config: &mut Value, key: &str, value: Value) {
    let mut place = config;
    // A value is dropped recursively, and no real key is this deep.
    for name in key.splitn(8, '.') {
        if !place.is_object() {
            *place = json!({});
        }
        place = &mut place[name];
    }
    *place = value;
}

pub(crate) fn multiaddr(address: &ApiAddress) -> String {
    let address = match address {
        ApiAddress::Unix(path) => return format!("/unix{}", path.display()),
        ApiAddress::Tcp(address) => address,
    };
    match &address.host {
        Host::Ip(ip) if ip.is_ipv4() => format!("/ip4/{ip}/tcp/{}", address.port),
        Host::Ip(ip) => format!("/ip6/{ip}/tcp/{}", address.port),
        Host::Dns(name) => format!("/dns/{name}/tcp/{}", address.port),
    }
}

impl Form {
    fn show(self, setting: &Value) -> Value {
        match self {
            Self::Same => setting.clone(),
            Self::Size => match setting.as_str().and_then(|it| quantity::parse_size(it).ok()) {
                Some(bytes) if bytes % 1_000_000_000 == 0 => {
                    json!(format!("{}GB", bytes / 1_000_000_000))
                }
                _ => setting.clone(),
            },
            Self::Negated => json!(setting != true),
            Self::Multiaddr => json!(
                setting
                    .as_str()
                    .and_then(|it| it.parse().ok())
                    .as_ref()
                    .map(multiaddr)
                    .unwrap_or_default()
            ),
            Self::Peers => {
                let mut peers = BTreeMap::<&str, Vec<&str>>::new();
                for text in texts(setting) {
                    let (address, id) = text
                        .rsplit_once("/p2p/")
                        .or(text.rsplit_once("/ipfs/"))
                        .unwrap_or(("", text));
                    peers.entry(id).or_default().extend((!address.is_empty()).then_some(address));
                }
                peers
                    .iter()
                    .map(|(id, addresses)| json!({ "ID": id, "Addrs": addresses }))
                    .collect()
            }
            Self::Import => {
                let given = texts(setting).filter_map(|item| item.split_once('='));
                let given = given
                    .map(|(name, value)| (name, value.parse().unwrap_or_else(|_| json!(value))));
                import::NAMES.into_iter().map(|name| (name, Value::Null)).chain(given).collect()
            }
        }
    }

    /// `None` if the value has another form.
    fn setting(self, value: &Value) -> Option<Value> {
        Some(match (self, value) {
            (Self::Same | Self::Size, _) | (_, Value::Null) => value.clone(),
            (Self::Negated, _) => json!(!value.as_bool()?),
            (Self::Multiaddr, Value::Array(list)) if list.len() < 2 => self.setting(&value[0])?,
            (Self::Multiaddr, _) => json!(match Vec::from_iter(value.as_str()?.split('/'))[..] {
                [""] => String::new(),
                ["", "ip6", ip, "tcp", port] => format!("[{ip}]:{port}"),
                ["", "ip4" | "dns" | "dns4" | "dns6", host, "tcp", port] =>
                    format!("{host}:{port}"),
                ["", "unix", ref path @ ..] => format!("unix:/{}", path.join("/")),
                _ => return None,
            }),
            (Self::Peers, _) => {
                let mut all = Vec::new();
                for peer in value.as_array()? {
                    let addresses: Option<Vec<String>> =
                        serde_json::from_value(peer["Addrs"].clone()).ok()?;
                    let suffix = format!("/p2p/{}", peer["ID"].as_str()?);
                    for address in
                        addresses.filter(|it| !it.is_empty()).unwrap_or(vec![String::new()])
                    {
                        let address = format!("{}{suffix}", address.trim_end_matches(&suffix));
                        all.extend((!all.contains(&address)).then_some(address));
                    }
                }
                json!(all)
            }
            (Self::Import, _) => {
                let given = value.as_object()?.iter().filter(|(_, it)| !it.is_null());
                given
                    .map(|(name, it)| format!("{name}={}", it.as_str().unwrap_or(&it.to_string())))
                    .collect()
            }
        })
    }
}

pub(crate) fn check(caller: &CallerInfo, need: Need, what: &str) -> Result<(), Error> {
    let is_allowed =
        caller.scopes.contains(&Scope::Admin) || (need == Need::Local && caller.token.is_none());
    if is_allowed { Ok(()) } else { Err(lacks_admin(&format!("changing {what}"))) }
}

/// Refuses a change that no setting would keep.
fn check_equivalents(key: &str, old: &Value, new: &Value) -> Result<(), Error> {
    match new {
        _ if new == old || new.is_null() || KEYS.iter().any(|it| it.0 == key) => Ok(()),
        Value::Object(fields) if !fields.keys().any(|name| name.contains('.')) => {
            fields.iter().try_for_each(|(name, value)| {
                check_equivalents(
                    format!("{key}.{name}").trim_start_matches('.'),
                    &old[name],
                    value,
                )
            })
        }
        _ => Err(failed(format!(
            "failed to set config value: {key} not found among the keys that this node can change; `ipfs config show` lists them"
        ))),
    }
}

/// See the module.
pub struct Config {
    file: Box<dyn SettingsFile>,
    /// What the file had when it was last valid. Locked from reading it until a change is written.
    settings: Mutex<Result<SettingValues, Failure>>,
    pub(crate) import: Shared<Import>,
}

impl Config {
    /// `import` is the setting `kubo.import`. An error says what is wrong with it.
    pub fn new(file: Box<dyn SettingsFile>, import: &[String]) -> Result<Self, String> {
        Ok(Self {
            settings: Mutex::new(file.read()),
            file,
            import: Shared::new(Import::parse(import.iter().map(String::as_str))?),
        })
    }

    /// Gives the configuration to `edit`, with the read-only sections in `fixed`, and writes what that has changed, if
    /// the caller may. It blocks.
    pub(crate) fn edit<T>(
        &self,
        fixed: Map<String, Value>,
        bound: &ApiAddress,
        caller: &CallerInfo,
        edit: impl FnOnce(&mut Value) -> Result<T, Error>,
    ) -> Result<T, Error> {
        let mut last = self.settings.lock().unwrap_or_else(PoisonError::into_inner);
        *last = self.file.read().or_else(|_| last.clone());
        let (settings, mut old) = (last.clone()?, Value::Object(fixed));
        for (key, setting, form, _) in KEYS {
            set(&mut old, key, form.show(settings.get(setting).unwrap_or_default()));
        }
        if old["Addresses"]["API"].as_str().is_some_and(|it| it.ends_with("/tcp/0")) {
            old["Addresses"]["API"] = json!(multiaddr(bound));
        }
        let (mut new, mut changes) = (old.clone(), SettingValues::new());
        let result = edit(&mut new)?;
        check_equivalents("", &old, &new)?;
        for (key, setting, form, need) in KEYS {
            let value = get(&new, key).unwrap_or_default();
            if Some(value) != get(&old, key) {
                check(caller, need, key)?;
                let invalid = || {
                    failed(format!(
                        "failed to set config value: {key} cannot be {value} (maybe use --json?)"
                    ))
                };
                changes.insert(setting, form.setting(value).ok_or_else(invalid)?);
            }
        }
        let import = changes.get(IMPORT).map(|it| Import::parse(texts(it))).transpose();
        let import =
            import.map_err(|reason| failed(format!("failed to set config value: {reason}")))?;
        if !changes.is_empty() {
            self.file.write(&changes, caller)?;
        }
        if let Some(import) = import {
            self.import.write(|it| *it = import);
        }
        Ok(result)
    }
}
