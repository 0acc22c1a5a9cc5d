//! Clients of a Kubo RPC API: the `ipfs` command, and plain HTTP for concurrent writes.

use std::fs::File;
use std::io::Read;
use std::path::PathBuf;
use std::sync::atomic::{AtomicUsize, Ordering};

use anyhow::{Context, Result, ensure};

use crate::gateway::http::Url;
use crate::kubo::Repo;
use crate::program::read_from;
use crate::threads::concurrently;

const BOUNDARY: &str = "ipfs-kit-bench-4f1c9a7e52d03b68";
/// Files in one `ipfs cat`. A server opens all of them before it sends the first.
const CAT_FILES: usize = 16;
const PIECE_BYTES: usize = 1 << 20;

/// A running server, Kubo or ipfs-kit.
pub(super) struct Api {
    pub client: Repo,
    /// `HOST:PORT`.
    pub address: String,
    pub pid: u32,
}

/// A stored file, and the local file that it must equal.
pub(super) struct Stored {
    /// A path below `/ipfs/`.
    pub path: String,
    pub source: PathBuf,
}

/// A prepared `files/write` request.
pub(super) struct WriteRequest {
    path: String,
    body: Vec<u8>,
}

impl WriteRequest {
    /// `path` must need no escaping in a URL.
    pub fn new(path: String, content: &[u8]) -> Self {
        let head = format!(
            "--{BOUNDARY}\r\nContent-Disposition: form-data; name=\"file\"; filename=\"\"\r\n\
             Content-Type: application/octet-stream\r\n\r\n"
        );
        let tail = format!("\r\n--{BOUNDARY}--\r\n");
        Self { path, body: [head.as_bytes(), content, tail.as_bytes()].concat() }
    }
}

impl Api {
    fn flag(&self) -> String {
        format!("--api=/ip4/{}", self.address.replace(':', "/tcp/"))
    }

    /// Runs an `ipfs` command, and returns its trimmed output.
    pub fn run(&self, args: &[&str]) -> Result<String> {
        let flag = self.flag();
        Ok(self.client.run(&[&[flag.as_str()][..], args].concat())?.trim().to_owned())
    }

    pub fn files_root(&self) -> Result<String> {
        self.run(&["files", "stat", "--hash", "/"])
    }

    /// The recursive pins, sorted.
    pub fn pins(&self) -> Result<Vec<String>> {
        let listed = self.run(&["pin", "ls", "--type=recursive", "--quiet"])?;
        let mut pins: Vec<String> = listed.lines().map(str::to_owned).collect();
        pins.sort();
        Ok(pins)
    }

    /// `ipfs cat` to `/dev/null`.
    pub fn cat(&self, path: &str) -> Result<()> {
        let flag = self.flag();
        let status =
            self.client.command(&[flag.as_str(), "cat", "--progress=false", path]).status()?;
        ensure!(status.success(), "ipfs cat {path}: {status}");
        Ok(())
    }

    /// Reads the files with `ipfs cat`, and compares them with their sources.
    pub fn read_back(&self, files: &[Stored]) -> Result<()> {
        files.chunks(CAT_FILES).try_for_each(|batch| self.read_batch(batch))
    }

    fn read_batch(&self, files: &[Stored]) -> Result<()> {
        let flag = self.flag();
        let mut command = self.client.command(&[flag.as_str(), "cat", "--progress=false"]);
        command.args(files.iter().map(|file| &file.path));
        read_from(&mut command, |output| compare(output, files))
    }

    /// Sends every request once. Each client sends its next request when the last has been answered.
    pub fn write_all(&self, requests: &[WriteRequest], clients: u64) -> Result<()> {
        let next = AtomicUsize::new(0);
        let client = || -> Result<()> {
            while let Some(request) = requests.get(next.fetch_add(1, Ordering::Relaxed)) {
                let path = format!("/api/v0/files/write?arg={}&create=true", request.path);
                let header = format!("Content-Type: multipart/form-data; boundary={BOUNDARY}");
                Url::new(&self.address, path).with_header(header).post(&request.body)?;
            }
            Ok(())
        };
        concurrently(0..clients, |_| client()).map(drop)
    }
}

/// Checks that `output` is the concatenation of the files' sources.
fn compare(mut output: impl Read, files: &[Stored]) -> Result<()> {
    let (mut expected, mut actual) = (vec![0_u8; PIECE_BYTES], vec![0_u8; PIECE_BYTES]);
    for Stored { path, source } in files {
        let mut source = File::open(source)?;
        loop {
            let len = source.read(&mut expected)?;
            if len == 0 {
                break;
            }
            output.read_exact(&mut actual[..len]).with_context(|| format!("reading {path}"))?;
            ensure!(actual[..len] == expected[..len], "{path} differs from its source");
        }
    }
    ensure!(output.read(&mut actual)? == 0, "ipfs cat returned more bytes than were stored");
    Ok(())
}
