//! The answers, as `--json` prints them and as tables.

use std::fmt;

use ipfs_kit_content::printable::printable;
use ipfs_kit_core::quantity::display_size;
use serde::Serialize;

/// The described cluster, and what each question would do to it. Counts are of all pins, also if they were sampled.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Answers {
    /// Number of members, of all roles.
    pub members: u64,
    /// Number of pins.
    pub pins: u64,
    /// The size of one replica of every pin.
    pub content_bytes: u64,
    /// The size of all replicas that found a holder.
    pub stored_bytes: u64,
    /// Pins that have fewer replicas than they want before anything is lost.
    pub under_replicated_pins: u64,
    /// `None` if every question was played with every pin.
    pub sample: Option<Sample>,
    /// In the order of the questions.
    pub losses: Vec<Loss>,
    /// In the order of the questions.
    pub growth: Vec<Growth>,
    /// Those of the description.
    pub notes: Vec<String>,
}

/// How many pins stood for all of them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Sample {
    /// For the bytes on each member, and for the pins that a loss affects.
    pub placed_pins: u64,
    /// The limit for each run of repair or rebalancing.
    pub pins_per_question: u64,
}

/// What is lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Target {
    /// One master or worker.
    Member,
    /// All members of a failure domain.
    Zone,
}

/// The repair after a permanent loss.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Loss {
    /// What `name` is the name of.
    pub target: Target,
    /// As in the description.
    pub name: String,
    /// The size of the replicas that were there.
    pub held_bytes: u64,
    /// Replicas that repair creates.
    pub moved_replicas: u64,
    /// The bytes that are transferred for them.
    pub moved_bytes: u64,
    /// From the failure until repair begins: the lease and the repair grace.
    pub detection_ms: u64,
    /// From the failure until the last new replica is complete, without any wait for an operator; `None` if there is none.
    pub time_ms: Option<u64>,
    /// Pins that have no replica left.
    pub lost_pins: u64,
    /// The size of one replica of each of them.
    pub lost_bytes: u64,
    /// Pins that don't get all their replicas back, because the members that were tried are full.
    pub pins_without_space: u64,
    /// Pins that don't get all their replicas back, because too few members are left.
    pub pins_without_members: u64,
    /// Whether no majority of the masters is left, so that nothing is repaired until the cluster is recovered.
    pub loses_quorum: bool,
    /// Whether so many holders are lost that repair waits until an operator removes them.
    pub pauses_repair: bool,
}

/// The rebalancing after members have joined.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Growth {
    /// The names of the new members.
    pub members: Vec<String>,
    /// Replicas that change their holder.
    pub moved_replicas: u64,
    /// Their total size.
    pub moved_bytes: u64,
    /// From the join until the last move is complete; `None` if nothing moves or `paused` is set.
    pub time_ms: Option<u64>,
    /// Whether `rebalance.bandwidth` is 0.
    pub paused: bool,
}

impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Member => "member",
            Self::Zone => "zone",
        })
    }
}

impl Loss {
    const HEADINGS: [&str; 7] =
        ["LOSS", "HELD", "COPIED", "REPLICAS", "TIME", "LOST PINS", "UNREPAIRED PINS"];

    fn row(&self) -> [String; 7] {
        [
            format!("{} {}", self.target, self.name),
            display_size(self.held_bytes),
            display_size(self.moved_bytes),
            self.moved_replicas.to_string(),
            display_time(self.time_ms),
            self.lost_pins.to_string(),
            (self.pins_without_space + self.pins_without_members).to_string(),
        ]
    }

    fn remarks(&self) -> Vec<String> {
        let Self { target, name, lost_pins, pins_without_space, pins_without_members, .. } = self;
        let lost_size = display_size(self.lost_bytes);
        let remarks = [
            (*lost_pins > 0, format!("pins without any replica: {lost_pins} ({lost_size})")),
            (
                *pins_without_space > 0,
                format!("pins that lack a replica for lack of space: {pins_without_space}"),
            ),
            (
                *pins_without_members > 0,
                format!("pins that lack a replica for lack of members: {pins_without_members}"),
            ),
            (
                self.loses_quorum,
                "the masters have no quorum; repair waits until the cluster is recovered"
                    .to_owned(),
            ),
            (
                self.pauses_repair,
                "repair pauses until the lost members are removed with `node rm`".to_owned(),
            ),
        ];
        let remarks = remarks.into_iter().filter(|(applies, _)| *applies);
        remarks.map(|(_, text)| format!("After losing {target} {name}, {text}.")).collect()
    }
}

impl Growth {
    const HEADINGS: [&str; 4] = ["ADDED", "MOVED", "REPLICAS", "TIME"];

    fn row(&self) -> [String; 4] {
        let members = match self.members.as_slice() {
            [first, _, .., last] => format!("{} members, {first} to {last}", self.members.len()),
            few => few.join(", "),
        };
        let time = if self.paused { "paused".to_owned() } else { display_time(self.time_ms) };
        [members, display_size(self.moved_bytes), self.moved_replicas.to_string(), time]
    }
}

impl Answers {
    fn remarks(&self) -> Vec<String> {
        let mut remarks: Vec<String> = self.losses.iter().flat_map(Loss::remarks).collect();
        if self.under_replicated_pins > 0 {
            remarks.push(format!(
                "Pins that lack a replica before any loss, for lack of space or members: {}.",
                self.under_replicated_pins
            ));
        }
        if let Some(Sample { placed_pins, pins_per_question }) = self.sample {
            remarks.push(format!(
                "The results are scaled from samples: {placed_pins} pins for placement, and up to \
                 {pins_per_question} for each question. Set `sample` higher for more exact ones."
            ));
        }
        remarks.extend(self.notes.iter().map(|note| printable(note).into_owned()));
        remarks
    }
}

impl fmt::Display for Answers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { members, pins, .. } = self;
        let (content, stored) = (display_size(self.content_bytes), display_size(self.stored_bytes));
        writeln!(
            f,
            "{members} members, {pins} pins, {content} of content, {stored} with replicas"
        )?;
        table(f, Loss::HEADINGS, self.losses.iter().map(Loss::row))?;
        table(f, Growth::HEADINGS, self.growth.iter().map(Growth::row))?;
        let remarks = self.remarks();
        if remarks.is_empty() { Ok(()) } else { writeln!(f, "\n{}", remarks.join("\n")) }
    }
}

/// Writes nothing if there are no rows.
fn table<const N: usize>(
    f: &mut fmt::Formatter<'_>,
    headings: [&str; N],
    rows: impl Iterator<Item = [String; N]>,
) -> fmt::Result {
    let rows: Vec<[String; N]> = std::iter::once(headings.map(str::to_owned)).chain(rows).collect();
    if rows.len() == 1 {
        return Ok(());
    }
    let widths: [usize; N] =
        std::array::from_fn(|column| rows.iter().map(|row| row[column].len()).max().unwrap_or(0));
    writeln!(f)?;
    for row in &rows {
        let cells = row.iter().zip(widths).map(|(cell, width)| format!("{cell:width$}"));
        writeln!(f, "{}", cells.collect::<Vec<_>>().join("  ").trim_end())?;
    }
    Ok(())
}

/// The two largest units, such as `3d 4h`.
fn display_time(ms: Option<u64>) -> String {
    let Some(seconds) = ms.map(|ms| ms.div_ceil(1_000)) else { return "-".to_owned() };
    let (minutes, hours) = (seconds / 60, seconds / 3_600);
    match seconds {
        0..60 => format!("{seconds}s"),
        60..3_600 => format!("{minutes}m {}s", seconds % 60),
        3_600..86_400 => format!("{hours}h {}m", minutes % 60),
        _ => format!("{}d {}h", hours / 24, hours % 24),
    }
}
