//! `cluster describe`: the cluster in the format that `ipfs-kit-sim plan` reads.

use std::io::Write;
use std::time::Duration;

use ipfs_kit_config::TransferSettings;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::level::Feature;
use ipfs_kit_core::member::HoldChoice;
use ipfs_kit_core::ops::{
    ClusterDescribe, ClusterDescription, ClusterPrograms, DescribedMember, DescribedPins, Nothing,
};
use ipfs_kit_core::quantity::{format_duration, format_size};
use ipfs_kit_core::setting::config::Key;
use serde_json::{Value, json};

use super::error::{CliError, Done, VerbResult};
use super::output::Format;
use super::session::Session;

#[cfg(test)]
mod tests;

const NOTE_ON_RATES: &str = "Members do not report their link speed or transfer limits. Each was given the \
    bandwidth of --bandwidth, and the transfer settings of the local configuration.";

/// The entries of a mapping, in the order in which they are printed.
type Mapping = Vec<(&'static str, Value)>;

/// The file, before it is written as YAML or JSON.
struct Document {
    notes: Vec<String>,
    members: Vec<Mapping>,
    settings: Mapping,
    pins: Vec<Mapping>,
}

impl Document {
    fn new(cluster: &ClusterDescription, bandwidth: u64, transfer: &TransferSettings) -> Self {
        let time = |ms: u64| json!(format_duration(Duration::from_millis(ms)));
        let rebalance = Key::RebalanceBandwidth.info();
        Self {
            notes: notes(cluster),
            members: cluster.members.iter().map(|it| member(it, bandwidth, transfer)).collect(),
            settings: vec![
                ("cluster.lease", time(cluster.lease_ms)),
                (Key::RepairGrace.info().name, time(cluster.repair_grace_ms)),
                (rebalance.name, json!(rebalance.show(cluster.rebalance_bytes_s))),
            ],
            pins: cluster.pins.iter().map(pins).collect(),
        }
    }

    fn to_json(&self) -> Value {
        let object = |mapping: &Mapping| -> Value { mapping.iter().cloned().collect() };
        json!({
            "notes": self.notes,
            "members": self.members.iter().map(object).collect::<Value>(),
            "settings": object(&self.settings),
            "pins": self.pins.iter().map(object).collect::<Value>(),
        })
    }

    /// Values are written as JSON, whose quotes keep a name such as `007` or `no` a string.
    fn to_yaml(&self) -> String {
        let flow = |mapping: &Mapping| {
            let entries = mapping.iter().map(|(key, value)| format!("{key}: {value}"));
            format!("{{{}}}", entries.collect::<Vec<_>>().join(", "))
        };
        let settings = self.settings.iter().map(|(key, value)| format!("\n  {key}: {value}"));
        [
            "# Input for `ipfs-kit-sim plan`. Rates are in bytes per second.".to_owned(),
            list("notes", self.notes.iter().map(|note| json!(note).to_string())),
            "# bandwidth, transfer.max and transfer.repair_max are assumed: correct them."
                .to_owned(),
            list("members", self.members.iter().map(flow)),
            format!("settings:{}", settings.collect::<String>()),
            list("pins", self.pins.iter().map(flow)),
            String::new(),
        ]
        .join("\n")
    }
}

fn list(key: &str, items: impl Iterator<Item = String>) -> String {
    let items: Vec<String> = items.collect();
    if items.is_empty() {
        format!("{key}: []")
    } else {
        format!("{key}:\n  - {}", items.join("\n  - "))
    }
}

fn size(bytes: u64) -> Value {
    json!(format_size(bytes))
}

fn member(member: &DescribedMember, bandwidth: u64, transfer: &TransferSettings) -> Mapping {
    let entries = [
        Some(("name", json!(member.name))),
        Some(("role", json!(member.role))),
        (!member.zone.is_empty()).then(|| ("zone", json!(member.zone))),
        (!member.host.is_empty()).then(|| ("host", json!(member.host))),
        Some(("weight", json!(member.weight))),
        member.capacity_bytes.map(|bytes| ("capacity", size(bytes))),
        (member.holds != HoldChoice::Auto).then(|| ("holds", json!(member.holds))),
        member.cordoned.then_some(("cordoned", Value::Bool(true))),
        Some(("bandwidth", size(bandwidth))),
        Some(("transfer.max", size(transfer.max_bytes_s))),
        Some(("transfer.repair_max", size(transfer.repair_max_bytes_s))),
    ];
    entries.into_iter().flatten().collect()
}

fn pins(pins: &DescribedPins) -> Mapping {
    vec![
        ("count", json!(pins.count)),
        ("size", size(pins.size_bytes)),
        pins.erasure.map_or(("replicas", json!(pins.replicas)), |code| ("erasure", json!(code))),
    ]
}

/// Where the file differs from the cluster. `plan` repeats these with its answers.
fn notes(cluster: &ClusterDescription) -> Vec<String> {
    let unmeasured = cluster.members.iter().filter(|it| it.capacity_bytes.is_none()).count();
    let counts = [
        (cluster.omitted_members, "Members that are lost or leaving, and were left out"),
        (unmeasured as u64, "Members that have not reported a capacity, and count as unlimited"),
        (cluster.unsized_pins, "Pins of unknown size, which count as 1 MiB each"),
        (cluster.constrained_pins, "Pins whose placement constraints were left out"),
    ];
    let counted = counts.into_iter().filter(|(count, _)| *count > 0);
    let counted = counted.map(|(count, what)| format!("{what}: {count}."));
    std::iter::once(NOTE_ON_RATES.to_owned()).chain(counted).collect()
}

/// Prints YAML, unless `--output` asks for JSON. `bandwidth` is in bytes per second.
pub async fn run<W: Write>(session: &mut Session<W>, bandwidth: u64) -> VerbResult {
    // A request that an older leader does not know would be retried until it times out.
    let level = session.client.run::<ClusterPrograms>(&Nothing {}).await?.level;
    if !level.has(Feature::Describing) {
        let error = CliError::new(Code::Conflict, "not all members support this command yet");
        let hint =
            "upgrade the other members first; `ipfs-kit cluster programs` shows their versions";
        return Err(error.hint(hint).into());
    }
    let cluster = session.client.run::<ClusterDescribe>(&Nothing {}).await?;
    let document = Document::new(&cluster, bandwidth, &session.settings().transfer);
    match session.out.format() {
        Format::Table => session.out.prose(&document.to_yaml())?,
        Format::Json | Format::Ndjson => session.out.record(&document.to_json(), &[])?,
    }
    Ok(Done::Fully)
}
