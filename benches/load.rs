//! A load generator, as a process of its own: requests on one pipelined stream of the HTTP API. It writes them by hand, so
//! that it is not the client whose speed is measured.

use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use cid::Cid;
use cid::multihash::Multihash;
use clap::Args;
use ipfs_kit_client::{folder, wire};
use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{Rng, SeedableRng};
use serde::{Deserialize, Serialize};

use crate::http::Client;
use crate::program::Node;

/// Codec of raw bytes, hash function SHA-256: 36 bytes of CID.
const RAW: u64 = 0x55;
const SHA2_256: u64 = 0x12;
/// An answer that takes longer ends the run.
const ANSWER_WITHIN: Duration = Duration::from_secs(60);

/// What to send where.
#[derive(Args, Clone)]
pub struct Load {
    /// Where the API of the node listens
    #[arg(long)]
    pub address: String,
    /// The file with its token
    #[arg(long)]
    pub token: PathBuf,
    /// What to ask
    #[arg(long, value_enum)]
    pub ask: Ask,
    /// How many requests
    #[arg(long)]
    pub count: u64,
    /// Requests without an answer at a time
    #[arg(long)]
    pub outstanding: u64,
    /// Which CIDs
    #[arg(long)]
    pub seed: u64,
    /// A file of CIDs, a line each, instead of those that nobody has
    #[arg(long)]
    pub cids: Option<PathBuf>,
}

/// What is asked.
#[derive(Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Ask {
    /// Pin CIDs.
    Add,
    /// Look at them.
    Status,
}

impl Ask {
    fn path(self) -> String {
        let route = match self {
            Self::Add => "/pins/add",
            Self::Status => "/pins/status",
        };
        format!("{}{route}", wire::PREFIX)
    }
}

/// What came of it.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub struct Took {
    /// From the first request to the last answer.
    pub seconds: f64,
    /// Requests that were answered with an error.
    pub failed: u64,
}

impl Load {
    /// Requests to a node for CIDs that nobody has.
    pub fn on(node: &Node, ask: Ask, seed: u64, count: u64, outstanding: u64) -> Result<Self> {
        let (address, token) = (node.api_address()?, node.folder.join(folder::TOKEN_FILE));
        Ok(Self { address, token, ask, count, outstanding, seed, cids: None })
    }

    /// Runs it in another process; an error unless every request was answered without one.
    pub fn in_process(&self) -> Result<f64> {
        let text = |value: u64| value.to_string();
        let ask =
            clap::ValueEnum::to_possible_value(&self.ask).context("every value has a name")?;
        let output = Command::new(std::env::current_exe()?)
            .args(["load", "--address", &self.address, "--ask", ask.get_name()])
            .args(["--count", &text(self.count), "--outstanding", &text(self.outstanding)])
            .args(["--seed", &text(self.seed), "--token"])
            .arg(&self.token)
            .args(self.cids.iter().flat_map(|file| [Path::new("--cids"), file]))
            .stderr(Stdio::inherit())
            .output()?;
        ensure!(output.status.success(), "the load generator failed");
        let took: Took = serde_json::from_slice(&output.stdout)?;
        ensure!(took.failed == 0, "{} of {} requests failed", took.failed, self.count);
        Ok(self.count as f64 / took.seconds)
    }

    /// Runs it here.
    pub fn run(&self) -> Result<Took> {
        let token = std::fs::read_to_string(&self.token)?;
        let mut client = Client::connect(&self.address, ANSWER_WITHIN, 1 << 20)?;
        let headers =
            format!("Authorization: Bearer {}\r\nTransfer-Encoding: chunked\r\n", token.trim());
        client.send(&format!("POST {}", self.ask.path()), &headers, &[])?;
        client.head(200)?;
        let cids = self.cids.as_ref().map(std::fs::read_to_string).transpose()?;
        let listed = cids.iter().flat_map(|cids| cids.lines()).map(Cid::try_from);
        let mut requests = Requests::new(self.ask, self.seed).of(listed.collect::<Result<_, _>>()?);
        let (mut sent, mut answered, mut failed) = (0, 0, 0);
        let mut text: Vec<u8> = Vec::new();
        let begun = Instant::now();
        while answered < self.count {
            text.clear();
            while sent < self.count && sent - answered < self.outstanding {
                requests.push(&mut text)?;
                sent += 1;
            }
            if !text.is_empty() {
                let mut chunk = format!("{:x}\r\n", text.len()).into_bytes();
                chunk.extend_from_slice(&text);
                chunk.extend_from_slice(b"\r\n");
                client.stream.get_mut().write_all(&chunk)?;
            }
            text.clear();
            ensure!(client.copy_chunk(&mut text)? > 0, "the answer ends early");
            for line in text.split_inclusive(|byte| *byte == b'\n') {
                answered += 1;
                if line.starts_with(br#"{"error""#) {
                    eprintln!("{}", String::from_utf8_lossy(line).trim());
                    failed += 1;
                }
            }
        }
        let seconds = begun.elapsed().as_secs_f64();
        client.stream.get_mut().write_all(b"0\r\n\r\n")?;
        Ok(Took { seconds, failed })
    }
}

/// Requests for CIDs that nobody has, after those that are listed.
pub struct Requests {
    ask: Ask,
    random: ChaCha8Rng,
    number: u64,
    listed: std::vec::IntoIter<Cid>,
}

impl Requests {
    pub fn new(ask: Ask, seed: u64) -> Self {
        let random = ChaCha8Rng::seed_from_u64(seed);
        Self { ask, random, number: 0, listed: Vec::new().into_iter() }
    }

    fn of(self, listed: Vec<Cid>) -> Self {
        Self { listed: listed.into_iter(), ..self }
    }

    fn next_cid(&mut self) -> Result<Cid> {
        if let Some(cid) = self.listed.next() {
            return Ok(cid);
        }
        let mut digest = [0; 32];
        self.random.fill_bytes(&mut digest);
        Ok(Cid::new_v1(RAW, Multihash::<64>::wrap(SHA2_256, &digest)?))
    }

    pub fn push(&mut self, out: &mut Vec<u8>) -> Result<()> {
        let cid = self.next_cid()?;
        self.number += 1;
        match self.ask {
            Ask::Add => writeln!(
                out,
                r#"{{"cid":"{cid}","name":"pin-{:012}","replicas_min":2,"replicas_max":2}}"#,
                self.number
            )?,
            Ask::Status => writeln!(out, r#"{{"cid":"{cid}"}}"#)?,
        }
        Ok(())
    }
}
