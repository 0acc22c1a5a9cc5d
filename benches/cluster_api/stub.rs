//! The part of Kubo's RPC API that an ipfs-cluster peer needs, with its pins in memory, so that Kubo is not measured.

use std::collections::BTreeSet;
use std::io::{self, BufRead, BufReader, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, Mutex, PoisonError};

use serde_json::json;

const OK: &str = "200 OK";
const FAILED: &str = "500 Internal Server Error";

struct Stub {
    id: String,
    pins: Mutex<BTreeSet<String>>,
}

/// Serves as the Kubo node with this peer ID until the process exits, and returns its `HOST:PORT`.
pub(super) fn start(id: &str) -> io::Result<String> {
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let address = listener.local_addr()?.to_string();
    let stub = Arc::new(Stub { id: id.to_owned(), pins: Mutex::default() });
    std::thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            let stub = Arc::clone(&stub);
            // A connection that fails is the peer's to report: its pins then never complete.
            std::thread::spawn(move || stub.serve(&stream));
        }
    });
    Ok(address)
}

fn error(message: &str) -> String {
    json!({ "Message": message, "Code": 0, "Type": "error" }).to_string()
}

fn pin_line(cid: &str) -> String {
    format!("{{\"Cid\":\"{cid}\",\"Type\":\"recursive\"}}\n")
}

impl Stub {
    /// None of the requests has a body.
    fn serve(&self, mut stream: &TcpStream) -> io::Result<()> {
        stream.set_nodelay(true)?;
        let mut lines = BufReader::new(stream).lines();
        while let Some(request) = lines.next().transpose()? {
            while lines.next().transpose()?.is_some_and(|header| !header.is_empty()) {}
            let (status, body) = self.respond(request.split(' ').nth(1).unwrap_or_default());
            let response = format!(
                "HTTP/1.1 {status}\r\nContent-Type: application/json\r\nContent-Length: {}\r\n\r\n{body}",
                body.len()
            );
            stream.write_all(response.as_bytes())?;
        }
        Ok(())
    }

    fn respond(&self, target: &str) -> (&'static str, String) {
        let (path, query) = target.split_once('?').unwrap_or((target, ""));
        let cid = query.split('&').find_map(|pair| pair.strip_prefix("arg="));
        let mut pins = self.pins.lock().unwrap_or_else(PoisonError::into_inner);
        let body = match (path.trim_start_matches("/api/v0/"), cid) {
            ("id", _) => json!({ "ID": self.id, "Addresses": [] }).to_string(),
            ("repo/stat", _) => json!({ "RepoSize": 0, "StorageMax": 1_u64 << 40 }).to_string(),
            ("swarm/peers", _) => json!({ "Peers": [] }).to_string(),
            ("pin/add", Some(cid)) => {
                pins.insert(cid.to_owned());
                json!({ "Pins": [cid] }).to_string()
            }
            ("pin/ls", Some(cid)) if pins.contains(cid) => pin_line(cid),
            ("pin/ls", Some(cid)) => {
                return (FAILED, error(&format!("path '{cid}' is not pinned")));
            }
            ("pin/ls", None) if query.contains("type=direct") => String::new(),
            ("pin/ls", None) => pins.iter().map(String::as_str).map(pin_line).collect(),
            _ => return (FAILED, error(&format!("the stub does not implement {path}"))),
        };
        (OK, body)
    }
}
