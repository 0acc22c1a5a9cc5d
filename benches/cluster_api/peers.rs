//! Three peers of ipfs-cluster in Raft mode. Apart from addresses and logging, they have its default settings.

use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context, Result};
use ipfs_kit_launcher::{free_address, stdout_of};
use serde_json::{Value, json};

use super::stub;
use crate::http::Client;
use crate::program::wait;
use crate::server::Server;

pub(super) const PEERS: usize = 3;

/// Connects to the REST API of either side.
pub(super) fn connect(address: &str) -> Result<Client> {
    // ipfs-cluster sends nothing until it has collected the status of all pins.
    Client::connect(address, Duration::from_secs(600), 64 << 10)
}

/// Starts the peers, whose addresses are those of their REST APIs. The first has elected itself before the others join.
pub(super) fn start(service: &Path, place: &Path) -> Result<Vec<Server>> {
    let (mut peers, mut earlier) = (Vec::<Server>::new(), Vec::<String>::new());
    for number in 1..=PEERS {
        let directory = place.join(format!("peer{number}"));
        stdout_of(command(service, &directory).args(["init", "--consensus", "raft"]))?;
        let api = free_address()?;
        let own = configure(&directory, &api, &earlier)?;
        let mut daemon = command(service, &directory);
        // At its default level it logs several lines for each pin.
        daemon.args(["--loglevel", "error", "daemon"]);
        if let Some(first) = earlier.first() {
            daemon.args(["--bootstrap", first.as_str()]);
        }
        peers.push(Server::start(&mut daemon, &directory, api).context("ipfs-cluster")?);
        earlier.push(own);
        for peer in &peers {
            wait("ipfs-cluster's peers know each other", || Ok(healthy(peer)? == number))?;
        }
    }
    Ok(peers)
}

fn command(service: &Path, directory: &Path) -> Command {
    let mut command = Command::new(service);
    // The user's `CLUSTER_*` variables would override the settings.
    command.env_clear().env("HOME", directory).env("IPFS_CLUSTER_PATH", directory);
    command.env("CLUSTER_SECRET", "5a".repeat(32));
    command.stdin(Stdio::null()).stdout(Stdio::null());
    command
}

fn multiaddr(address: &str) -> String {
    format!("/ip4/{}", address.replace(':', "/tcp/"))
}

fn read_json(file: &Path) -> Result<Value> {
    Ok(serde_json::from_slice(&std::fs::read(file)?)?)
}

/// Gives a new peer its addresses and its Kubo stub, and returns the multiaddr that other peers dial.
fn configure(directory: &Path, api: &str, others: &[String]) -> Result<String> {
    let identity = read_json(&directory.join("identity.json"))?;
    let id = identity["id"].as_str().context("identity.json has no id")?;
    let (file, listen) = (directory.join("service.json"), multiaddr(&free_address()?));
    let mut config = read_json(&file)?;
    config["cluster"]["listen_multiaddress"] = json!(listen);
    // Its DHT does not pass on loopback addresses.
    config["cluster"]["peer_addresses"] = json!(others);
    config["cluster"]["mdns_interval"] = json!("0s");
    let kubo = multiaddr(&stub::start(id)?);
    config["ipfs_connector"]["ipfshttp"]["node_multiaddress"] = json!(kubo);
    // An API without a section is off.
    let mut rest = config["api"]["restapi"].take();
    rest["http_listen_multiaddress"] = json!(multiaddr(api));
    config["api"] = json!({ "restapi": rest });
    std::fs::write(file, config.to_string())?;
    Ok(format!("{listen}/p2p/{id}"))
}

/// The number of peers that this one lists without an error.
fn healthy(peer: &Server) -> Result<usize> {
    let response = connect(&peer.address)?.call("GET /peers", "", &[])?.successful()?;
    let mut count = 0;
    for line in std::str::from_utf8(&response.body)?.lines() {
        let listed: Value = serde_json::from_str(line)?;
        count += usize::from(listed["error"].as_str().is_none_or(str::is_empty));
    }
    Ok(count)
}
