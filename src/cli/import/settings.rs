//! The parts of Kubo's configuration that an operator must set again. No value is shown, because some are secret.

use std::path::Path;

use serde_json::Value;

use super::report::{Kind, LeftOut};

/// Settings that are empty by default, with their counterparts.
const SETTINGS: &[(&str, &str)] = &[
    (
        "API.Authorizations",
        "create a named token for each with ipfs-kit api token create, and set kubo.require_token",
    ),
    ("API.HTTPHeaders", "set kubo.origins for cross-origin requests"),
    ("Addresses.Announce", "set ipfs.advertise"),
    ("Addresses.AppendAnnounce", "set ipfs.advertise"),
    ("Addresses.NoAnnounce", "set ipfs.advertise"),
    ("Bootstrap", "set ipfs.bootstrap"),
    ("DNS.Resolvers", "see gateway.dns"),
    ("Experimental.FilestoreEnabled", "files added with --nocopy can be imported only with --api"),
    ("Experimental.UrlstoreEnabled", "URLs added with --nocopy can be imported only with --api"),
    ("Gateway.NoFetch", "set gateway.fetch"),
    ("Gateway.PublicGateways", "set gateway.domains"),
    ("Import", "pass these options to each add, or new content gets other CIDs"),
    ("Peering.Peers", "set ipfs.peering"),
    ("Pinning.RemoteServices", "remote pinning services are not used"),
    ("Provide.Strategy", "set ipfs.announce"),
    ("Reprovider.Strategy", "set ipfs.announce"),
    ("Routing.DelegatedRouters", "set ipfs.routers"),
    ("Swarm.AddrFilters", "filter addresses with a firewall"),
];

/// Files of the repository, with their counterparts.
const FILES: &[(&str, &str)] = &[
    ("swarm.key", "Kubo is in a private network; set ipfs.swarm_key before ipfs.network"),
    ("denylists", "load each list with ipfs-kit deny import"),
];

const GENERAL: &str = "no setting is imported; see ipfs.network, ipfs.listen, kubo.listen, \
                       gateway.listen and storage.max in ipfs-kit help config. Kubo's default peers \
                       and routers are auto in ipfs.bootstrap and ipfs.routers";

/// Always reported, because Kubo may run as another user or on another machine.
const BLOCKING: &str = "no denylist is imported; use ipfs-kit deny import for those in the \
                        repository's denylists/, ~/.config/ipfs/denylists (or below \
                        XDG_CONFIG_HOME) and /etc/ipfs/denylists";

fn is_set(value: &Value) -> bool {
    match value {
        Value::Null => false,
        Value::Bool(is_on) => *is_on,
        Value::Number(_) => true,
        Value::String(text) => !text.is_empty() && text != "auto",
        Value::Array(items) => items.iter().any(is_set),
        Value::Object(fields) => fields.values().any(is_set),
    }
}

/// Lists the configuration as a whole, and each part of it that was customised and affects content or access.
pub fn left_out(config: &Value, repository: Option<&Path>) -> Vec<LeftOut> {
    let settings =
        SETTINGS.iter().filter(|row| is_set(row.0.split('.').fold(config, |at, key| &at[key])));
    let files = FILES.iter().filter(|row| repository.is_some_and(|at| at.join(row.0).exists()));
    let always = [("config", GENERAL), ("content blocking", BLOCKING)];
    let rows = always.into_iter().chain(settings.chain(files).copied());
    rows.map(|(item, advice)| LeftOut::noted(Kind::Setting, item, advice)).collect()
}
