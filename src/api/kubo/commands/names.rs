//! `key/*`, `name/*`, and the IPNS records of `routing/get` and `routing/put`.

use data_encoding::BASE64;
use ipfs_kit_content::ipns::key::{MAX_KEY_LEN_BYTES, PrivateKey};
use ipfs_kit_content::ipns::{MAX_RECORD_LEN_BYTES, Name, Record};
use ipfs_kit_model::error_code::Code;
use ipfs_kit_model::ops::{
    self, IpnsKey, KeyImportRequest, KeyRenameRequest, KeyRequest, NameImportRequest, NameInfo,
    NamePublishRequest, NameRequest, Nothing,
};
use rsa::pkcs1::EncodeRsaPrivateKey;
use serde_json::{Value, json};

use crate::call::Call;
use crate::error::{Error, failed};
use crate::formats::{self, PeerStyle};
use crate::paths::ContentPath;
use crate::reply::{Outcome, Reply};

const SELF: &str = "self";
/// The type of a routing event that carries a value.
const VALUE_EVENT: u8 = 5;

fn style(call: &Call) -> Result<PeerStyle, Error> {
    PeerStyle::named(call.text("ipns-base").unwrap_or_default())
}

fn key_value(key: &IpnsKey, style: PeerStyle) -> Value {
    json!({ "Name": key.name, "Id": style.text(&key.id) })
}

/// The name of a key that is to be created, imported or removed.
fn key_name(name: &str, verb: &str) -> Result<String, Error> {
    match name {
        SELF => Err(failed(format!("cannot {verb} key with name 'self'"))),
        name => Ok(name.to_owned()),
    }
}

fn if_exists(error: Error, name: &str) -> Error {
    // Otherwise the same key is stored under another name.
    if error.is(Code::Conflict) && error.to_string().contains(&format!("{name:?}")) {
        failed(format!("key with name '{name}' already exists"))
    } else {
        error
    }
}

/// A new RSA key in base64. Only Kubo's clients ask for one.
async fn rsa_key(call: &Call) -> Result<String, Error> {
    let bits @ (2048 | 3072 | 4096) = call.int("size").filter(|it| *it != -1).unwrap_or(2048)
    else {
        return Err(failed("an RSA key must have 2048, 3072 or 4096 bits"));
    };
    // It takes seconds, so the caller's rights are checked first.
    call.run::<ops::KeyLs>(Nothing {}).await?;
    // It cannot be cancelled, so clients that give up and retry must not start more.
    let turn = call.shared.generating.clone().lock_owned().await;
    let generate = move || {
        let _turn = turn;
        let key = rsa::PrivateKey::new(&mut getrandom::SysRng, bits as usize).ok()?;
        Some(BASE64.encode(
            &PrivateKey::from_pkcs1(key.to_pkcs1_der().ok()?.as_bytes()).ok()?.to_protobuf(),
        ))
    };
    tokio::task::spawn_blocking(generate)
        .await
        .ok()
        .flatten()
        .ok_or_else(|| failed("the RSA key could not be generated"))
}

pub(crate) async fn key_gen(call: Call) -> Outcome {
    let (style, name) = (style(&call)?, key_name(call.argument(0), "create")?);
    let key = match call.text("type").unwrap_or_default().to_ascii_lowercase().as_str() {
        "ed25519" => call.run::<ops::KeyGen>(KeyRequest { name }).await,
        "rsa" => {
            call.run::<ops::KeyImport>(KeyImportRequest { name, key: rsa_key(&call).await? }).await
        }
        other => return Err(failed(format!("unrecognized key type: {other}"))),
    };
    Ok(Reply::Value(key_value(&key.map_err(|error| if_exists(error, call.argument(0)))?, style)))
}

pub(crate) async fn key_import(call: Call) -> Outcome {
    let (style, name) = (style(&call)?, key_name(call.argument(0), "import")?);
    let file = call.upload()?.only_file("the key", MAX_KEY_LEN_BYTES).await?;
    let is_pem = file.trim_ascii_start().starts_with(b"-----BEGIN");
    match (call.text("format").unwrap_or_default(), is_pem) {
        ("libp2p-protobuf-cleartext", false) | ("pem-pkcs8-cleartext", true) => {}
        (format @ ("libp2p-protobuf-cleartext" | "pem-pkcs8-cleartext"), _) => {
            return Err(failed(format!("the key is not in the format {format}")));
        }
        (format, _) => return Err(failed(format!("unrecognized import format: {format}"))),
    }
    let key =
        call.run::<ops::KeyImport>(KeyImportRequest { name, key: BASE64.encode(&file) }).await;
    Ok(Reply::Value(key_value(&key.map_err(|error| if_exists(error, call.argument(0)))?, style)))
}

pub(crate) async fn key_ls(call: Call) -> Outcome {
    let style = style(&call)?;
    let mut keys = call.run::<ops::KeyLs>(Nothing {}).await?.items;
    keys.sort_by_key(|key| key.name != SELF);
    let keys: Vec<Value> = keys.iter().map(|key| key_value(key, style)).collect();
    Ok(Reply::Value(json!({ "Keys": keys })))
}

pub(crate) async fn key_rename(call: Call) -> Outcome {
    let (style, was) = (style(&call)?, call.argument(0));
    let (from, to) = (key_name(was, "rename")?, key_name(call.argument(1), "overwrite")?);
    let request = KeyRenameRequest { from, to, force: call.flag("force") };
    let renamed = match call.run::<ops::KeyRename>(request).await {
        Err(error) if error.is(Code::NotFound) => {
            return Err(failed(format!("no key named {was} was found")));
        }
        Err(error) if error.is(Code::Conflict) => {
            return Err(failed("key by that name already exists, refusing to overwrite"));
        }
        renamed => renamed?,
    };
    let (now, id) = (renamed.key.name, style.text(&renamed.key.id));
    Ok(Reply::Value(json!({ "Was": was, "Now": now, "Id": id, "Overwrite": renamed.replaced })))
}

pub(crate) async fn key_rm(call: Call) -> Outcome {
    let (style, mut keys) = (style(&call)?, Vec::new());
    for name in &call.arguments {
        match call.run::<ops::KeyRm>(KeyRequest { name: key_name(name, "remove")? }).await {
            Err(error) if error.is(Code::NotFound) => {
                return Err(failed(format!("no key named {name} was found")));
            }
            removed => keys.push(key_value(&removed?, style)),
        }
    }
    Ok(Reply::Value(json!({ "Keys": keys })))
}

/// A key by its name or by its ID.
async fn find_key(call: &Call, wanted: &str) -> Result<IpnsKey, Error> {
    let id = Name::parse(wanted);
    let keys = call.run::<ops::KeyLs>(Nothing {}).await?.items;
    let found = keys
        .into_iter()
        .find(|key| key.name == wanted || (id.is_some() && Name::parse(&key.id) == id));
    found.ok_or_else(|| match wanted {
        SELF => failed("the key \"self\" is generated when ipfs.network is first turned on"),
        _ => failed("no key by the given name was found"),
    })
}

/// Like Kubo, a node that can tell nobody publishes only if that is what the caller wants.
fn check_online(call: &Call, verb: &str) -> Result<(), Error> {
    match call.shared.config.is_offline && !call.flag("allow-offline") {
        true => {
            Err(failed(format!("can't {verb} while offline: pass `--allow-offline` to override")))
        }
        false => Ok(()),
    }
}

pub(crate) async fn publish(call: Call) -> Outcome {
    let lifetime = formats::duration(call.text("lifetime").unwrap_or_default());
    let lifetime =
        lifetime.map_err(|error| failed(format!("error parsing lifetime option: {error}")))?;
    // The client always sends a TTL, also with a shorter lifetime.
    let ttl = formats::duration(call.text("ttl").unwrap_or_default())?.min(lifetime);
    let path = ContentPath::parse(call.argument(0))?;
    if call.flag("resolve") {
        let (cid, _) = call.resolve(&path).await?;
        call.block(&cid).await?;
    }
    let key = find_key(&call, call.text("key").unwrap_or_default()).await?;
    check_online(&call, "publish")?;
    let request = NamePublishRequest {
        path: path.text(),
        key: Some(key.name),
        lifetime_ms: Some(lifetime.as_millis() as u64),
        ttl_ms: Some(ttl.as_millis() as u64),
    };
    let published = call.run::<ops::NamePublish>(request).await?;
    if !published.stored && published.dht_peers.unwrap_or(0) == 0 && !call.flag("allow-offline") {
        return Err(failed(format!(
            "the record has reached nobody: {}",
            published.warnings.join("; ")
        )));
    }
    Ok(Reply::Value(json!({ "Name": published.name, "Value": path.text() })))
}

pub(crate) async fn resolve(call: Call) -> Outcome {
    let name = match call.arguments.first() {
        Some(name) => name.clone(),
        None => find_key(&call, SELF).await?.id,
    };
    let path =
        ContentPath::parse(&format!("/ipns/{}", name.strip_prefix("/ipns/").unwrap_or(&name)))?;
    match call.resolve_name(&path, call.flag("recursive")).await {
        // This is how WebUI asks whether a key was ever published, and an error would hide all its keys.
        Err(error) if error.is(Code::NotFound) && call.flag("stream") && call.is_offline() => {
            Ok(Reply::values([]))
        }
        resolved => Ok(Reply::Value(json!({ "Path": resolved? }))),
    }
}

pub(crate) async fn pubsub_state(_: Call) -> Outcome {
    Ok(Reply::Value(json!({ "Enabled": false })))
}

pub(crate) async fn inspect(call: Call) -> Outcome {
    let encoded = call.upload()?.only_file("the record", MAX_RECORD_LEN_BYTES).await?;
    let record = Record::decode(&encoded)
        .map_err(|error| failed(format!("record is malformed: {error}")))?;
    let expires = formats::time(
        Some((record.expires_ms / 1000) as i64),
        Some((record.expires_ms % 1000) as u32 * 1_000_000),
    );
    let mut value = json!({
        "Entry": {
            "Value": String::from_utf8_lossy(&record.value),
            "ValidityType": 0,
            "Validity": expires,
            "Sequence": record.sequence,
            "TTL": record.ttl_ms * 1_000_000,
        },
        "PbSize": encoded.len(),
        // The first field of version 1 is the value.
        "SignatureType": if encoded.starts_with(b"\x0a") { "V1+V2" } else { "V2" },
        "HexDump": if call.flag("dump") { data_encoding::HEXLOWER.encode(&encoded) } else { String::new() },
    });
    if let Some(text) = call.text("verify") {
        let name = Name::parse(text.trim_start_matches("/ipns/"))
            .ok_or_else(|| failed("invalid IPNS name"))?;
        let expired = (record.expires_ms <= (call.shared.config.wall_ms)())
            .then(|| "record is expired".to_owned());
        let reason = Record::verified(&name, &encoded).err().map(|it| it.to_string()).or(expired);
        value["Validation"] = json!({ "Valid": reason.is_none(), "Reason": reason.unwrap_or_default(), "Name": name.to_string() });
    }
    Ok(Reply::Value(value))
}

async fn lookup(call: &Call, name: &str) -> Result<NameInfo, Error> {
    let record = call.run::<ops::NameLookup>(NameRequest { name: name.to_owned() }).await?;
    if record.valid_ms == 0 { Err(failed("the record has expired")) } else { Ok(record) }
}

async fn import(call: &Call) -> Result<NameInfo, Error> {
    let record = call.upload()?.only_file("the record", MAX_RECORD_LEN_BYTES).await?;
    check_online(call, "put")?;
    let request =
        NameImportRequest { name: call.argument(0).to_owned(), record: BASE64.encode(&record) };
    call.run::<ops::NameImport>(request).await
}

pub(crate) async fn get(call: Call) -> Outcome {
    let record = lookup(&call, call.argument(0)).await?.record;
    let record = BASE64.decode(record.as_bytes()).map_err(|error| failed(error.to_string()))?;
    Ok(Reply::bytes(record.into(), "application/vnd.ipfs.ipns-record"))
}

pub(crate) async fn put(call: Call) -> Outcome {
    let record = import(&call).await?;
    Ok(Reply::Value(json!({ "Name": record.name, "Value": record.value })))
}

pub(crate) async fn routing_get(call: Call) -> Outcome {
    let record = match lookup(&call, call.argument(0)).await {
        Err(error) if error.is(Code::NotFound) => return Err(failed("routing: not found")),
        found => found?.record,
    };
    Ok(Reply::values([
        json!({ "Type": VALUE_EVENT, "ID": "", "Responses": null, "Extra": record }),
    ]))
}

pub(crate) async fn routing_put(call: Call) -> Outcome {
    let id = PeerStyle::named("b58mh")?.text(&import(&call).await?.name);
    Ok(Reply::values([json!({ "Type": VALUE_EVENT, "ID": id, "Responses": null, "Extra": "" })]))
}
