//! What reads and edits the configuration: `config/*`, `bootstrap/*` and `swarm/peering/*`.

use std::sync::Arc;

use ipfs_kit_content::ipns::Name;
use ipfs_kit_model::access::Need;
use ipfs_kit_model::ops::{self, Nothing};
use serde_json::{Map, Value, json};

use super::network::peer_address;
use crate::call::Call;
use crate::config::{check, get, set, texts};
use crate::error::{Error, failed};
use crate::reply::{Outcome, Reply};

const FILE_BYTES_MAX: usize = 256 << 10;
const AUTO: &str = "auto";

/// Every change needs at least this, so a refusal does not depend on the values.
async fn check_may_edit(call: &Call) -> Result<(), Error> {
    check(&call.run::<ops::Whoami>(Nothing {}).await?, Need::Local, "the configuration")
}

async fn edit<T: Send + 'static>(
    call: &Call,
    change: impl FnOnce(&mut Value, &[String]) -> Result<T, Error> + Send + 'static,
) -> Result<T, Error> {
    // A node that is not on the IPFS network has no identity there.
    let identity = call
        .run::<ops::Id>(Nothing {})
        .await
        .map(|it| ("Identity".to_owned(), json!({ "PeerID": it.id })));
    let caller = call.run::<ops::Whoami>(Nothing {}).await?;
    let (shared, arguments) = (Arc::clone(&call.shared), call.arguments.clone());
    let edit = move || {
        shared.settings.edit(Map::from_iter(identity), &shared.address, &caller, |config| {
            change(config, &arguments)
        })
    };
    tokio::task::spawn_blocking(edit).await.map_err(|error| failed(error.to_string()))?
}

async fn read(call: &Call) -> Result<Value, Error> {
    let mut config = edit(call, |config, _| Ok(config.clone())).await?;
    for (key, known) in
        ["Bootstrap", "Routing.DelegatedRouters"].into_iter().zip(call.shared.config.well_known)
    {
        if let Some(list) = get(&config, key).filter(|_| call.flag("expand-auto")) {
            let expanded = texts(list)
                .flat_map(|it| if it == AUTO { known.to_vec() } else { vec![it] })
                .collect();
            set(&mut config, key, expanded);
        }
    }
    Ok(config)
}

pub(crate) async fn show(call: Call) -> Outcome {
    read(&call).await.map(Reply::Value)
}

pub(crate) async fn config(call: Call) -> Outcome {
    let key = match call.argument(0) {
        // Its name before Kubo 0.35.
        "Internal.UnixFSShardingSizeThreshold" => "Import.UnixFSHAMTDirectorySizeThreshold",
        key => key,
    };
    let reply = |value: &Value| Reply::Value(json!({ "Key": call.argument(0), "Value": value }));
    let value: Value = match call.arguments.get(1) {
        Some(text) if call.flag("json") || call.flag("bool") => {
            text.parse().map_err(|error| failed(format!("failed to unmarshal json. {error}")))?
        }
        Some(text) => json!(text),
        None => {
            let missing = || failed(format!("failed to get config value: \"{key} not found\""));
            return get(&read(&call).await?, key).map(reply).ok_or_else(missing);
        }
    };
    let (key, reply) = (key.to_owned(), reply(&value));
    edit(&call, move |config, _| {
        set(config, &key, value);
        Ok(reply)
    })
    .await
}

fn merge(old: &mut Value, new: Value) {
    match new {
        Value::Object(fields) if old.is_object() => {
            fields.into_iter().for_each(|(name, it)| merge(&mut old[name], it))
        }
        new => *old = new,
    }
}

pub(crate) async fn replace(call: Call) -> Outcome {
    check_may_edit(&call).await?;
    let file = call.upload()?.only_file("the configuration", FILE_BYTES_MAX).await?;
    let new = ipfs_kit_content::text::decode(file.to_vec())
        .and_then(|it| it.trim_start_matches('\u{feff}').parse().ok());
    let new =
        new.filter(Value::is_object).ok_or_else(|| failed("failed to decode file as config"))?;
    edit(&call, |config, _| {
        merge(config, new);
        Ok(Reply::Empty)
    })
    .await
}

pub(crate) async fn apply_profile(call: Call) -> Outcome {
    check_may_edit(&call).await?;
    let any_port = "/ip4/127.0.0.1/tcp/0";
    let changes = match call.argument(0) {
        "unixfs-v0-2015" | "legacy-cid-v0" => json!({ "Import": { "CidVersion": 0 } }),
        "unixfs-v1-2025" => json!({ "Import": {
            "CidVersion": 1, "UnixFSRawLeaves": true, "UnixFSChunker": "size-1048576", "UnixFSFileMaxLinks": 1024,
            "UnixFSHAMTDirectorySizeEstimation": "block",
        } }),
        "local-discovery" => json!({ "Discovery.MDNS.Enabled": true }),
        "test" => json!({
            "Addresses.API": any_port, "Addresses.Gateway": any_port, "Addresses.Swarm": [any_port], "Bootstrap": [],
            "Discovery.MDNS.Enabled": false, "Routing.DelegatedRouters": [], "Routing.LoopbackAddressesOnLanDHT": true,
        }),
        other => {
            return Err(failed(format!(
                "{other} is not a profile of this node, which has local-discovery, test, unixfs-v0-2015 and unixfs-v1-2025"
            )));
        }
    };
    let is_dry = call.flag("dry-run");
    edit(&call, move |config, _| {
        let mut new = config.clone();
        changes
            .as_object()
            .into_iter()
            .flatten()
            .for_each(|(key, value)| set(&mut new, key, value.clone()));
        let reply = json!({ "OldCfg": config, "NewCfg": new });
        if !is_dry {
            *config = new;
        }
        Ok(Reply::Value(reply))
    })
    .await
}

pub(crate) async fn bootstrap_list(call: Call) -> Outcome {
    Ok(Reply::Value(json!({ "Peers": read(&call).await?["Bootstrap"] })))
}

/// The entry of the bootstrap list that an argument stands for.
fn bootstrap_entry(text: &str) -> Result<String, Error> {
    match (text, peer_address(text).1) {
        ("default" | AUTO, _) => Ok(AUTO.to_owned()),
        (_, id) if text.starts_with('/') && Name::parse(id).is_some() => {
            Ok(text.replace("/ipfs/", "/p2p/"))
        }
        _ => Err(failed(format!("invalid bootstrap address: {text}"))),
    }
}

pub(crate) async fn bootstrap_add(call: Call) -> Outcome {
    check_may_edit(&call).await?;
    edit(&call, |config, arguments| {
        let added =
            arguments.iter().map(|it| bootstrap_entry(it)).collect::<Result<Vec<_>, _>>()?;
        if added.is_empty() {
            return Err(failed("no bootstrap peers to add"));
        }
        let mut seen = std::collections::BTreeSet::new();
        let all = added.iter().map(String::as_str).chain(texts(&config["Bootstrap"]));
        config["Bootstrap"] = all.filter(|it| seen.insert((*it).to_owned())).collect();
        Ok(Reply::Value(json!({ "Peers": added })))
    })
    .await
}

pub(crate) async fn bootstrap_rm(call: Call) -> Outcome {
    check_may_edit(&call).await?;
    let (is_all, known) =
        (call.flag("all") || call.arguments == ["all"], call.shared.config.well_known[0]);
    edit(&call, move |config, arguments| {
        let named = arguments.iter().filter(|_| !is_all).map(|it| bootstrap_entry(it)).collect::<Result<Vec<_>, _>>()?;
        let is_named = |entry: &&str| is_all || named.iter().any(|it| entry.replace("/ipfs/", "/p2p/").ends_with(it));
        let (removed, kept): (Vec<_>, Vec<_>) = texts(&config["Bootstrap"]).partition(is_named);
        if kept.contains(&AUTO) && known.iter().any(is_named) {
            return Err(failed("cannot remove individual bootstrap peers when using 'auto' placeholder: remove auto"));
        }
        let reply = json!({ "Peers": removed });
        config["Bootstrap"] = json!(kept);
        Ok(Reply::Value(reply))
    })
    .await
}

pub(crate) async fn peering_ls(call: Call) -> Outcome {
    Ok(Reply::Value(read(&call).await?["Peering"].take()))
}

async fn edit_peering(call: &Call, change: fn(&mut Vec<Value>, &str, &str)) -> Outcome {
    edit(call, move |config, arguments| {
        let (mut peers, mut lines) =
            (config["Peering"]["Peers"].as_array().cloned().unwrap_or_default(), Vec::new());
        for address in arguments {
            let id = Name::parse(peer_address(address).1)
                .ok_or_else(|| failed("invalid p2p multiaddr"))?
                .peer_id();
            change(&mut peers, &id, address.rsplitn(3, '/').nth(2).unwrap_or_default());
            lines.push(json!({ "ID": id, "Status": "success" }));
        }
        config["Peering"]["Peers"] = json!(peers);
        Ok(Reply::values(lines))
    })
    .await
}

pub(crate) async fn peering_add(call: Call) -> Outcome {
    check_may_edit(&call).await?;
    let reply = edit_peering(&call, |peers, id, address| {
        peers.push(json!({ "ID": id, "Addrs": [address] }))
    })
    .await?;
    // As in Kubo, a peer may be down.
    let dials = Vec::from_iter(
        call.arguments.iter().map(|it| call.run::<ops::SwarmConnect>(peer_address(it).0)),
    );
    futures_util::future::join_all(dials).await;
    Ok(reply)
}

pub(crate) async fn peering_rm(call: Call) -> Outcome {
    check_may_edit(&call).await?;
    edit_peering(&call, |peers, id, _| peers.retain(|peer| peer["ID"] != id)).await
}
