//! A running Kubo daemon, read through its RPC API.
//!
//! Blocks are requested with `offline=true`, so that Kubo neither fetches nor stores anything. The API never exports
//! private keys; they are read from the daemon's repository if that is on this machine.

use std::collections::BTreeMap;
use std::error::Error;
use std::path::{Path, PathBuf};
use std::time::Duration;

use bytes::Bytes;
use data_encoding::BASE64;
use http_body_util::{BodyExt, Empty};
use hyper::{Request, StatusCode};
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioExecutor;
use ipfs_kit_content::cid::Cid as ParsedCid;
use ipfs_kit_content::ipns::Name;
use ipfs_kit_content::limits::MAX_BLOCK_LEN_BYTES;
use ipfs_kit_core::error_code::Code;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use tokio::runtime::Handle;
use tokio::sync::oneshot;

use super::report::{Kind, LeftOut};
use super::source::{Attempt, Inventory, Key, Pin, Source};
use super::{repository, settings};
use crate::error::CliError;

#[cfg(test)]
mod tests;

/// Most bytes and time for one response.
type Limits = (usize, Duration);
const BLOCK: Limits = (MAX_BLOCK_LEN_BYTES, Duration::from_secs(120));
/// Room for about 8 million pins. Kubo reads its whole datastore for some listings.
const LISTING: Limits = (1 << 30, Duration::from_secs(3600));
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// Blocks that are requested before they are needed.
const LOOK_AHEAD: usize = 8;
/// Most prefetched blocks that wait to be read.
const PREFETCHED_MAX: usize = 32;

#[derive(Clone)]
struct Rpc {
    client: Client<HttpConnector, Empty<Bytes>>,
    /// `host:port`.
    address: String,
}

/// Accepts `host:port`, the same after `http://`, and a TCP multiaddr.
fn host_and_port(address: &str) -> Option<String> {
    let parts: Vec<&str> = address.trim_end_matches('/').split('/').collect();
    let joined = match parts[..] {
        ["", "ip6", host, "tcp", port] | ["", "ip6", host, "tcp", port, "http"] => {
            format!("[{host}]:{port}")
        }
        ["", "ip4" | "dns" | "dns4" | "dns6", host, "tcp", port]
        | ["", "ip4" | "dns" | "dns4" | "dns6", host, "tcp", port, "http"] => {
            format!("{host}:{port}")
        }
        [joined] | ["http:", "", joined] => joined.to_owned(),
        _ => return None,
    };
    let parsed: hyper::http::uri::Authority = joined.parse().ok()?;
    let is_valid =
        parsed.port_u16().is_some() && !parsed.host().is_empty() && !joined.contains('@');
    is_valid.then_some(joined)
}

impl Rpc {
    fn new(address: &str) -> Result<Self, CliError> {
        let address = host_and_port(address).ok_or_else(|| {
            CliError::new(Code::Usage, "the address of Kubo's RPC API is not valid")
                .hint("use plain HTTP over TCP, as in 127.0.0.1:5001 or /ip4/127.0.0.1/tcp/5001")
        })?;
        let mut connector = HttpConnector::new();
        connector.set_nodelay(true);
        connector.set_connect_timeout(Some(CONNECT_TIMEOUT));
        Ok(Self { client: Client::builder(TokioExecutor::new()).build(connector), address })
    }

    fn failure(&self, code: Code, call: &str, cause: &(dyn Error + 'static)) -> CliError {
        let command = call.split('?').next().unwrap_or(call);
        CliError::new(code, format!("{command} failed on Kubo at {}", self.address))
            .because(cause)
            .hint("check that this is Kubo's RPC address and needs no credentials; import again to resume")
    }

    /// `call` is a command with its query. The inner error is the command's own.
    async fn call(&self, call: &str, (max_bytes, timeout): Limits) -> Attempt<Vec<u8>> {
        let answer = tokio::time::timeout(timeout, self.exchange(call, max_bytes)).await;
        answer.map_err(|error| self.failure(Code::Timeout, call, &error))?
    }

    async fn exchange(&self, call: &str, max_bytes: usize) -> Attempt<Vec<u8>> {
        let request = Request::post(format!("http://{}/api/v0/{call}", self.address))
            .body(Empty::<Bytes>::new())
            .map_err(|error| self.failure(Code::Usage, call, &error))?;
        let response = self.client.request(request).await;
        let response = response.map_err(|error| self.failure(Code::Io, call, &error))?;
        let status = response.status();
        let (mut body, mut bytes) = (response.into_body(), Vec::new());
        while let Some(frame) = body.frame().await {
            let frame = frame.map_err(|error| self.failure(Code::Io, call, &error))?;
            if let Some(data) = frame.data_ref() {
                if bytes.len() + data.len() > max_bytes {
                    return Ok(Err(format!("the response exceeds the limit of {max_bytes} bytes")));
                }
                bytes.extend_from_slice(data);
            }
            // A command that fails after its first output still has status 200.
            let late = frame.trailers_ref().and_then(|trailers| trailers.get("x-stream-error"));
            if let Some(message) = late.filter(|message| !message.is_empty()) {
                return Ok(Err(String::from_utf8_lossy(message.as_bytes()).into_owned()));
            }
        }
        if status == StatusCode::OK {
            return Ok(Ok(bytes));
        }
        match serde_json::from_slice::<Refusal>(&bytes) {
            Ok(refusal) if status == StatusCode::INTERNAL_SERVER_ERROR => Ok(Err(refusal.message)),
            _ => {
                Err(self.failure(Code::Io, call, &std::io::Error::other(format!("HTTP {status}"))))
            }
        }
    }

    async fn json<T: DeserializeOwned>(&self, call: &str) -> Result<T, CliError> {
        let bytes = self.call(call, LISTING).await?;
        let bytes =
            bytes.map_err(|text| self.failure(Code::Io, call, &std::io::Error::other(text)))?;
        serde_json::from_slice(&bytes).map_err(|error| self.failure(Code::Protocol, call, &error))
    }

    async fn pins(&self, left_out: &mut Vec<LeftOut>) -> Result<Vec<Pin>, CliError> {
        let mut pins = Vec::new();
        for (kind, direct) in [("recursive", false), ("direct", true)] {
            let listing: Pins = self.json(&format!("pin/ls?type={kind}&names=true")).await?;
            for (cid, Named { name }) in listing.keys.unwrap_or_default() {
                match cid.parse() {
                    Ok(cid) => pins.push(Pin { cid, name, direct }),
                    Err(_) => left_out.push(LeftOut::lost(Kind::Pin, cid, "unsupported CID")),
                }
            }
        }
        Ok(pins)
    }

    /// Kubo answers from its own datastore and the DHT.
    async fn record(&self, name: Name) -> Attempt<Option<Vec<u8>>> {
        let call = format!("routing/get?arg=/ipns/{name}&timeout=90s");
        Ok(match self.call(&call, BLOCK).await? {
            Err(message) if message.contains("not found") => Ok(None),
            Err(message) => Err(message),
            Ok(bytes) => {
                let event = serde_json::from_slice::<Value>(&bytes).unwrap_or_default();
                let record = event["Extra"].as_str().map(|text| BASE64.decode(text.as_bytes()));
                record.and_then(Result::ok).map(Some).ok_or_else(|| "invalid response".to_owned())
            }
        })
    }

    async fn key(
        &self,
        listed: ListedKey,
        repository: Option<&Path>,
        wants_identity: bool,
        left_out: &mut Vec<LeftOut>,
    ) -> Result<Key, CliError> {
        let label = listed.name;
        let name = Name::parse(&listed.id).ok_or_else(|| self.invalid("key/list"))?;
        let secret = match repository {
            Some(path) => repository::secret(path, &label, name),
            None => Err("Kubo's API exports no keys, and its repository can't be read here; \
                         import on Kubo's machine, or use ipfs key export and ipfs-kit key import"
                .to_owned()),
        };
        let mut record = None;
        if wants_identity || label != "self" {
            match self.record(name).await? {
                Ok(found) => record = found,
                Err(message) => {
                    let reason = format!("Kubo can't look it up: {message}");
                    left_out.push(LeftOut::lost(Kind::Record, name.to_string(), reason));
                }
            }
        }
        Ok(Key { label, name, secret, record })
    }

    fn invalid(&self, call: &str) -> CliError {
        self.failure(Code::Protocol, call, &std::io::Error::other("the response is not valid"))
    }
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Refusal {
    message: String,
}

/// Kubo omits `Keys` if there are no pins.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Pins {
    keys: Option<BTreeMap<String, Named>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Named {
    #[serde(default)]
    name: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Keys {
    keys: Vec<ListedKey>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct ListedKey {
    name: String,
    id: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct RepoStat {
    num_objects: u64,
    repo_path: PathBuf,
}

type Pending = oneshot::Receiver<Attempt<Vec<u8>>>;

/// The blocks of a daemon.
pub struct Daemon {
    rpc: Rpc,
    runtime: Handle,
    prefetched: BTreeMap<ParsedCid, Pending>,
    blocks: u64,
}

impl Daemon {
    fn start(&self, command: &str, cid: &ParsedCid) -> Pending {
        let (rpc, call) = (self.rpc.clone(), format!("{command}?arg={cid}&offline=true"));
        let (done, pending) = oneshot::channel();
        self.runtime.spawn(async move {
            // Nobody waits for a prefetched block that was not needed.
            let _ = done.send(rpc.call(&call, BLOCK).await);
        });
        pending
    }
}

fn wait(pending: Pending) -> Attempt<Vec<u8>> {
    pending
        .blocking_recv()
        .map_err(|_| CliError::new(Code::Interrupted, "the import was stopped"))?
}

impl Source for Daemon {
    fn read(&mut self, cid: &ParsedCid) -> Attempt<Vec<u8>> {
        let pending = self.prefetched.remove(cid);
        wait(pending.unwrap_or_else(|| self.start("block/get", cid)))
    }

    fn size(&mut self, cid: &ParsedCid) -> Attempt<u64> {
        match wait(self.start("block/stat", cid))? {
            Err(message) => Ok(Err(message)),
            Ok(bytes) => {
                let stat = serde_json::from_slice::<Value>(&bytes).unwrap_or_default();
                stat["Size"].as_u64().map(Ok).ok_or_else(|| self.rpc.invalid("block/stat"))
            }
        }
    }

    fn count(&mut self) -> Result<u64, CliError> {
        Ok(self.blocks)
    }

    fn look_ahead(&self) -> usize {
        LOOK_AHEAD
    }

    fn prefetch(&mut self, cid: &ParsedCid) {
        if !self.prefetched.contains_key(cid) {
            if self.prefetched.len() >= PREFETCHED_MAX {
                self.prefetched.clear();
            }
            let pending = self.start("block/get", cid);
            self.prefetched.insert(*cid, pending);
        }
    }
}

/// Connects, and reads everything but the blocks.
pub async fn open(address: &str, wants_identity: bool) -> Result<(Daemon, Inventory), CliError> {
    let rpc = Rpc::new(address)?;
    let config: Value = rpc.json("config/show").await?;
    let stat: RepoStat = rpc.json("repo/stat").await?;
    let listed: Keys = rpc.json("key/list").await?;
    let is_own = |key: &ListedKey| key.name == "self";
    let (own, others): (Vec<_>, Vec<_>) = listed.keys.into_iter().partition(is_own);
    let own = own.into_iter().next().ok_or_else(|| rpc.invalid("key/list"))?;

    // The same path on this machine may belong to another Kubo.
    let own_name = Name::parse(&own.id).ok_or_else(|| rpc.invalid("key/list"))?;
    let path = stat.repo_path.as_path();
    let local = (repository::peer_id(path) == Some(own_name)).then_some(path);
    let mut left_out = settings::left_out(&config, local);
    let own_key = rpc.key(own, local, wants_identity, &mut left_out).await?;
    let mut keys = Vec::new();
    for key in others {
        keys.push(rpc.key(key, local, wants_identity, &mut left_out).await?);
    }

    let pins = rpc.pins(&mut left_out).await?;
    let root: Value = rpc.json("files/stat?arg=/").await?;
    let root = root["Hash"].as_str().and_then(|text| text.parse().ok());
    let files_root = Some(root.ok_or_else(|| rpc.invalid("files/stat"))?);
    let daemon = Daemon {
        rpc,
        runtime: Handle::current(),
        prefetched: BTreeMap::new(),
        blocks: stat.num_objects,
    };
    Ok((daemon, Inventory { pins, files_root, keys, own_key, left_out }))
}
