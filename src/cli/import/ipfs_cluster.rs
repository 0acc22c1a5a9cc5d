//! `import ipfs-cluster`: makes a claim for each pin in the output of `ipfs-cluster-service state export`.
//!
//! The whole file is parsed first, so that a truncated one changes nothing. Pinning again is harmless, so running the
//! command again resumes it.

use std::io::Write;
use std::path::Path;

use ipfs_kit_actors::ports::Clock;
use ipfs_kit_adapters::clock::SystemClock;
use ipfs_kit_client::Client;
use ipfs_kit_client::ipfs_cluster::{self, Mode, NAME_BYTES_MAX, Pin, PinType};
use ipfs_kit_client::wire::REQUEST_BYTES_MAX;
use ipfs_kit_core::claim;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::limits::{PIN_METADATA_LEN_BYTES_MAX, PIN_METADATA_MAX};
use ipfs_kit_core::ops::{self, Line, Nothing, PinAddRequest, PinsAddRequest};
use ipfs_kit_core::pin::network::{ORIGINS_KEY, ORIGINS_MAX};
use serde::Serialize;

use crate::args::ImportClusterArgs;
use crate::error::{CliError, Halt, VerbResult, ended};
use crate::output::{Column, Format};
use crate::session::{Session, apart};
use crate::source::Source;

#[cfg(test)]
mod tests;

/// About five million pins.
const FILE_BYTES_MAX: u64 = 2 << 30;
/// Pins in one request to a cluster.
const BATCH_PINS_MAX: usize = 512;
/// A batch is sent once its JSON has this size.
const BATCH_BYTES_MAX: usize = REQUEST_BYTES_MAX / 2;

static TOTALS: &[Column] =
    &[Column::text("PINS IN FILE", "/pins"), Column::text("IMPORTED", "/imported")];

static LEFT_OUT: &[Column] = &[
    Column::text("CID", "/cid"),
    Column::text("LOST", "/lost"),
    Column::text("REASON", "/reason"),
];

/// A pin, or a part of one, that was not carried over.
#[derive(Debug, Serialize)]
struct LeftOut {
    cid: Cid,
    /// Whether content that the old cluster keeps has no pin here, which fails the command.
    lost: bool,
    reason: String,
}

#[derive(Debug, Default, Serialize)]
struct Report {
    pins: u64,
    imported: u64,
    left_out: Vec<LeftOut>,
}

/// What applies to every pin.
struct Rules {
    /// Replaces the file's replication factors.
    factors: Option<(i64, i64)>,
    is_standalone: bool,
    now_ms: u64,
}

/// Runs `import ipfs-cluster`.
pub async fn run<W: Write>(
    session: &mut Session<W>,
    client: &Client,
    args: ImportClusterArgs,
) -> VerbResult {
    let file = args.file;
    let pins = apart(move || read(&file)).await??;
    let is_standalone = client.run::<ops::Status>(&Nothing {}).await?.node.is_none();
    let factors = args.replicas.map(|it| (i64::from(it.min), i64::from(it.max)));
    let rules = Rules { factors, is_standalone, now_ms: SystemClock.wall_ms() };
    // A standalone node fetches the content before it responds.
    let batch_pins_max = if is_standalone { 1 } else { BATCH_PINS_MAX };
    let mut report = Report { pins: pins.len() as u64, ..Report::default() };
    let (mut batch, mut batch_bytes) = (Vec::new(), 0);
    for pin in pins {
        let Some(request) = report.request_for(pin, &rules) else { continue };
        let len_bytes = serde_json::to_vec(&request).map_or(0, |json| json.len());
        if len_bytes > BATCH_BYTES_MAX / 2 {
            report.leave_out(&request.cid, true, "its metadata is too large");
            continue;
        }
        batch.push(request);
        batch_bytes += len_bytes;
        if batch.len() == batch_pins_max || batch_bytes >= BATCH_BYTES_MAX {
            report.send(client, std::mem::take(&mut batch)).await?;
            batch_bytes = 0;
        }
    }
    if !batch.is_empty() {
        report.send(client, batch).await?;
    }
    let printed = report.print(session);
    if !is_standalone && report.imported > 0 {
        session.say(
            "The members now fetch the content. Keep the old cluster's Kubo nodes running until ipfs-kit pin ls shows \
             no pin as pinning or failed.",
        );
    }
    // A closed pipe counts as success, which must not hide a loss.
    ended(report.loss())?;
    printed?;
    ended(None)
}

fn read(file: &Path) -> Result<Vec<Pin>, CliError> {
    let bytes = Source::open(file)?.read_bounded(FILE_BYTES_MAX, "an export")?;
    let unusable = || {
        CliError::new(Code::Usage, format!("{} is not an export of pins", file.display()))
            .hint("write it again with ipfs-cluster-service state export, version 1.0 or newer")
    };
    let text = ipfs_kit_content::text::decode(bytes).ok_or_else(unusable)?;
    let pins = parse(text.as_bytes()).map_err(|error| unusable().because(&error))?;
    // The export leaves an empty file if it fails, as it does while the peer runs.
    if pins.is_empty() { Err(unusable()) } else { Ok(pins) }
}

fn parse(bytes: &[u8]) -> Result<Vec<Pin>, serde_json::Error> {
    serde_json::Deserializer::from_slice(bytes).into_iter::<Pin>().collect()
}

impl Report {
    fn leave_out(&mut self, cid: &Cid, lost: bool, reason: impl Into<String>) {
        self.left_out.push(LeftOut { cid: cid.clone(), lost, reason: reason.into() });
    }

    /// The claim for a pin; `None` if it gets none, which the report then says.
    fn request_for(&mut self, pin: Pin, rules: &Rules) -> Option<PinAddRequest> {
        let cid = pin.cid;
        if matches!(pin.pin_type, PinType::ClusterDag | PinType::Shard) {
            self.leave_out(&cid, false, "it belongs to sharded content, which is pinned whole");
            return None;
        }
        if pin.expire_at.0.is_some_and(|end_ms| end_ms <= rules.now_ms) {
            self.leave_out(&cid, false, "it has expired");
            return None;
        }
        let stated = (pin.replication_factor_min, pin.replication_factor_max);
        let replicas = ipfs_cluster::replicas(rules.factors.unwrap_or(stated), rules.is_standalone);
        let (replicas_min, replicas_max) = match replicas {
            Ok(replicas) => replicas,
            Err(failure) => {
                self.leave_out(&cid, true, failure.message);
                return None;
            }
        };
        let name = &pin.name[..pin.name.floor_char_boundary(NAME_BYTES_MAX)];
        if name.len() < pin.name.len() {
            self.leave_out(&cid, false, format!("its name is cut to {NAME_BYTES_MAX} bytes"));
        }
        let mut metadata = pin.metadata.unwrap_or_default();
        let mut origins = pin.origins.unwrap_or_default();
        let count = origins.len();
        // The root of sharded content has no depth of its own.
        let direct = pin.mode == Mode::Direct && pin.pin_type == PinType::Data;
        // Origins are only hints, so they must not make the claim too large.
        let has_room = metadata.len() + usize::from(direct) < PIN_METADATA_MAX;
        origins.truncate(if has_room { ORIGINS_MAX } else { 0 });
        while origins.join(" ").len() > PIN_METADATA_LEN_BYTES_MAX {
            origins.pop();
        }
        if origins.len() < count {
            let reason = format!("only {} of its {count} origins are kept", origins.len());
            self.leave_out(&cid, false, reason);
        }
        if !origins.is_empty() {
            metadata.insert(ORIGINS_KEY.to_owned(), origins.join(" "));
        }
        Some(PinAddRequest {
            name: ipfs_cluster::claim_name(name).unwrap_or_default(),
            source: claim::Source::IpfsCluster,
            replicas_min,
            replicas_max,
            expires_ms: pin.expire_at.0,
            metadata,
            direct,
            ..PinAddRequest::of(cid)
        })
    }

    async fn send(&mut self, client: &Client, pins: Vec<PinAddRequest>) -> Result<(), CliError> {
        let request = PinsAddRequest { pins };
        let lines = client.run::<ops::PinsAdd>(&request).await?.items;
        if lines.len() != request.pins.len() {
            return Err(CliError::new(Code::Protocol, "the node did not answer for every pin"));
        }
        for (pin, line) in request.pins.iter().zip(lines) {
            match line {
                Line::Done(_) => self.imported += 1,
                Line::Failed { error } => {
                    self.leave_out(&pin.cid, true, format!("{} ({})", error.message, error.code));
                }
            }
        }
        Ok(())
    }

    fn print<W: Write>(&mut self, session: &mut Session<W>) -> Result<(), Halt> {
        // Losses come last, next to the error.
        self.left_out.sort_by_key(|item| item.lost);
        session.print(&*self, TOTALS, "/imported")?;
        if session.out.format() == Format::Table && !self.left_out.is_empty() {
            session.say("Not carried over:");
            session.print_all(&self.left_out, LEFT_OUT)?;
        }
        Ok(())
    }

    fn loss(&self) -> Option<CliError> {
        let lost = self.left_out.iter().filter(|item| item.lost).count();
        (lost > 0).then(|| {
            CliError::new(Code::LeftOut, format!("pins that were not imported: {lost}")).hint(
                "keep the old cluster; fix the causes and import again, with --replicas if this cluster is smaller",
            )
        })
    }
}
