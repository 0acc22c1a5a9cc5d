//! What became of a run, as `--json` prints it and the report shows it. All times are virtual milliseconds since the
//! machines were set up.

use serde::Serialize;

/// The result of one scenario with one seed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Outcome {
    /// The scenario's name.
    pub scenario: String,
    /// The scenario's description; may be empty.
    pub description: String,
    /// The seed that was played.
    pub seed: u64,
    /// Whether no invariant was violated and every expectation held.
    pub passed: bool,
    /// The hash over all events, which is the same whenever the scenario is played with this seed.
    pub trace_hash: String,
    /// The number of events in that hash.
    pub events: u64,
    /// When the scenario's own time began; `None` if the run ended while the cluster was being set up.
    pub began_ms: Option<u64>,
    /// When the run ended. A violation ends it at once.
    pub ended_ms: u64,
    /// Invariants that were violated.
    pub violations: Vec<Finding>,
    /// Empty if a violation ended the run before they could be judged.
    pub expectations: Vec<Verdict>,
    /// Totals of the run.
    pub statistics: Statistics,
    /// After a violation, the events before it without those of single network messages, oldest first.
    pub last_events: Vec<TraceLine>,
    /// Only the report has it.
    #[serde(skip)]
    pub timeline: Timeline,
}

/// A violated invariant.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Finding {
    /// Such as `PIN-3`.
    pub id: String,
    /// Which members, pins or tasks violate it, and how.
    pub detail: String,
}

/// An expectation compared with what happened.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Verdict {
    /// Its key in the file, such as `repaired_within`.
    pub name: String,
    /// Its value in the file, such as `10m`.
    pub expected: String,
    /// The worst value of the run, such as `83.4s`.
    pub measured: String,
    /// Whether the measured value is within the expected one.
    pub held: bool,
    /// When the worst value occurred, if at a certain time.
    pub at_ms: Option<u64>,
    /// One sentence on what was measured.
    pub detail: String,
}

/// Totals of a run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Statistics {
    /// Members at the beginning.
    pub members: usize,
    /// Faults that were injected.
    pub faults: usize,
    /// Requests that users and operators made from `began_ms` until the workload ended.
    pub requests: u64,
    /// Those of them that failed or got no answer.
    pub failed_requests: u64,
    /// Roots that users added.
    pub pins: usize,
    /// Bytes that were read back and compared.
    pub verified_bytes: u64,
    /// Terms that had a leader.
    pub terms: usize,
    /// The newest log index.
    pub log_index: u64,
    /// Times that a node was started.
    pub starts: u64,
    /// Times that a node exited by itself.
    pub exits: usize,
}

/// An event of the trace.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct TraceLine {
    /// When it happened.
    pub at_ms: u64,
    /// It may name a member as `w1`, as its machine `h3` or as its node `n4`; each [`Lane`] has all three.
    pub text: String,
}

/// The course of a run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Timeline {
    /// One for each machine, in order.
    pub lanes: Vec<Lane>,
    /// In order of time, about four a second at most, and only when something differs from the one before.
    pub samples: Vec<Sample>,
    /// In order of their beginning.
    pub marks: Vec<Mark>,
}

/// What happened to one machine.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Lane {
    /// Such as `w1`.
    pub name: String,
    /// Such as `h3`.
    pub host: String,
    /// Such as `n4`; `None` if it never joined.
    pub node: Option<String>,
    /// Such as `0`.
    pub zone: String,
    /// In order of their beginning. Spans of one kind don't overlap, and neither do those of roles.
    pub spans: Vec<Span>,
}

/// A time in which a machine was in some state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Span {
    /// The state.
    pub kind: SpanKind,
    /// Its beginning.
    pub from_ms: u64,
    /// Its end, or the run's.
    pub until_ms: u64,
}

/// A state of a machine. It has no role before it joins and after it leaves.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum SpanKind {
    /// Its committed role, whether it runs or not.
    Master,
    /// Likewise.
    Worker,
    /// Likewise.
    Leecher,
    /// It considers itself the leader.
    Leader,
    /// Its process does not run.
    Down,
    /// Its process is paused.
    Frozen,
    /// It is named by a partition or a cut link.
    Partitioned,
    /// It has another lasting fault, such as a slow or full disk or a wrong clock.
    Degraded,
}

/// The cluster from one moment until the next sample.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Sample {
    /// The moment.
    pub at_ms: u64,
    /// Users' pins.
    pub pins: u64,
    /// Those that had a complete replica, and have none on a running member.
    pub unavailable_pins: u64,
    /// Replicas that the pins lack to their targets, counting only complete ones on running members.
    pub missing_replicas: u64,
    /// Requests that have succeeded so far.
    pub succeeded_requests: u64,
    /// Requests that have failed so far.
    pub failed_requests: u64,
    /// Tasks that have succeeded so far.
    pub succeeded_tasks: u64,
}

/// Something that the scenario did, or that the cluster reported.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Mark {
    /// What it is.
    pub kind: MarkKind,
    /// Its beginning.
    pub at_ms: u64,
    /// Its end; `None` if it took no time.
    pub until_ms: Option<u64>,
    /// Such as `crash: w1, w2`.
    pub text: String,
}

/// The kinds of [`Mark`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum MarkKind {
    /// `setup`, `scenario`, `settling` or `final checks`; together they cover the run.
    Phase,
    /// An injected fault.
    Fault,
    /// An operator's action.
    Action,
    /// An alert of the cluster.
    Alert,
}
