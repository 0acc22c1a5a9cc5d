//! The pages of `top` as text: some fields and a table. The text is not yet escaped; `draw` does that.

use ipfs_kit_core::id::{Cid, NodeId};
use ipfs_kit_core::member::{Liveness, RaftStanding};
use ipfs_kit_core::ops::{
    ItemInfo, ItemPage, MemberOverview, MemberState, Overview, PinInfo, PinPage, PinStatusKind,
    ReplicaInfo, TaskInfo, TaskPage,
};
use ipfs_kit_core::pin::ReplicaState;
use ipfs_kit_core::quantity::display_size;
use ipfs_kit_core::task::TaskId;
use ipfs_kit_core::task::job::JobFailure;
use ipfs_kit_core::task::row::TaskState;

use crate::output::display_time;
use crate::pin::columns::layouts_text;

/// What `top` can show. Lists carry the cursor of their page.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Page {
    Overview,
    Members,
    /// `None` is a standalone node.
    Member(Option<NodeId>),
    Pins(Option<Cid>),
    Pin(Cid),
    Tasks(Option<TaskId>),
    /// A task, with its items from this number.
    Task(TaskId, u32),
}

/// How much attention something needs. It is always said in words too.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Tone {
    Normal,
    Warning,
    Bad,
}

#[derive(Clone, Debug)]
pub(super) struct Row {
    pub cells: Vec<String>,
    pub tone: Tone,
    /// The page that Enter opens.
    pub target: Option<Page>,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Listing {
    pub note: Option<String>,
    pub fields: Vec<(&'static str, String)>,
    pub header: &'static [&'static str],
    pub rows: Vec<Row>,
    /// The next page of a long list.
    pub next: Option<Page>,
    /// Whether the node has applied the filter.
    is_filtered: bool,
}

impl Listing {
    pub(super) fn note(text: String) -> Self {
        Self { note: Some(text), ..Self::default() }
    }

    pub(super) fn marked_stale(mut self, is_stale: bool) -> Self {
        if is_stale {
            self.note = Some("The cluster has no quorum. Last known state:".into());
        }
        self
    }

    /// Keeps the rows that have the text in a cell, in any case.
    pub(super) fn filter(&mut self, text: &str) {
        if !self.is_filtered && !text.is_empty() {
            let text = text.to_lowercase();
            self.rows
                .retain(|row| row.cells.iter().any(|cell| cell.to_lowercase().contains(&text)));
        }
    }
}

fn or_dash(value: Option<impl ToString>) -> String {
    let text = value.map(|value| value.to_string());
    text.filter(|text| !text.is_empty()).unwrap_or_else(|| "-".into())
}

pub(super) fn size(bytes: Option<u64>) -> String {
    or_dash(bytes.map(display_size))
}

fn time(unix_ms: Option<u64>) -> String {
    or_dash(unix_ms.map(|unix_ms| format!("{} UTC", display_time(unix_ms))))
}

fn is_leader(overview: &Overview, member: &MemberOverview) -> bool {
    member.node.is_some() && overview.quorum.is_some_and(|quorum| quorum.leader == member.node)
}

fn role(overview: &Overview, member: &MemberOverview) -> String {
    match member.node {
        None => "standalone".into(),
        Some(_) if is_leader(overview, member) => format!("{}*", member.role),
        Some(_) => member.role.to_string(),
    }
}

pub(super) fn members(overview: &Overview) -> Listing {
    let row = |member: &MemberOverview| Row {
        cells: vec![
            or_dash(member.node),
            member.name.clone(),
            role(overview, member),
            or_dash(Some(&member.zone)),
            member.state.to_string(),
            or_dash(member.raft_lag),
            or_dash(member.replicas),
            size(member.space.map(|space| space.used_bytes)),
            size(member.space.map(|space| space.free_bytes)),
        ],
        tone: match member.state {
            MemberState::Up => Tone::Normal,
            MemberState::Cordoned | MemberState::Draining | MemberState::Away => Tone::Warning,
            MemberState::Lost => Tone::Bad,
        },
        target: Some(Page::Member(member.node)),
    };
    Listing {
        header: &["NODE", "NAME", "ROLE", "ZONE", "STATE", "LAG", "REPLICAS", "USED", "FREE"],
        rows: overview.members.iter().map(row).collect(),
        ..Listing::default()
    }
}

pub(super) fn member(overview: &Overview, node: Option<NodeId>) -> Listing {
    let Some(member) = overview.members.iter().find(|member| member.node == node) else {
        return Listing::note(format!("{} is no longer a member", or_dash(node)));
    };
    let raft = match member.raft {
        RaftStanding::None => "-",
        RaftStanding::Learner => "learner",
        RaftStanding::Voter if is_leader(overview, member) => "leader",
        RaftStanding::Voter => "voter",
    };
    let fields = vec![
        ("Member", or_dash(node)),
        ("Name", member.name.clone()),
        ("Role", role(overview, member)),
        ("Zone", or_dash(Some(&member.zone))),
        ("State", member.state.to_string()),
        ("Raft", raft.to_owned()),
        ("Raft lag", or_dash(member.raft_lag.map(|lag| format!("{lag} entries")))),
        ("Replicas", or_dash(member.replicas)),
        ("To fetch", or_dash(member.pending)),
        ("Used", size(member.space.map(|space| space.used_bytes))),
        ("Promised", size(member.space.and_then(|space| space.promised_bytes))),
        ("Free", size(member.space.map(|space| space.free_bytes))),
    ];
    Listing { fields, ..Listing::default() }
}

fn pin_status(pin: &PinInfo) -> (&'static str, Tone) {
    match pin.status {
        _ if pin.unavailable => ("unavailable", Tone::Bad),
        PinStatusKind::Pinned => ("pinned", Tone::Normal),
        PinStatusKind::Surplus => ("surplus", Tone::Normal),
        PinStatusKind::Partial => ("partial", Tone::Normal),
        PinStatusKind::Pinning => ("pinning", Tone::Warning),
        PinStatusKind::Failed => ("failed", Tone::Bad),
    }
}

pub(super) fn pins(page: &PinPage) -> Listing {
    let row = |pin: &PinInfo| {
        let (status, tone) = pin_status(pin);
        let cells = vec![
            or_dash(Some(&pin.name)),
            status.to_owned(),
            match pin.layouts.first().filter(|_| pin.split) {
                Some(layout) => layout.code.to_string(),
                None => format!("{}/{}", pin.replicas_live, pin.replicas_max),
            },
            size(pin.size_bytes),
            pin.cid.to_string(),
        ];
        Row { cells, tone, target: Some(Page::Pin(pin.cid.clone())) }
    };
    Listing {
        header: &["NAME", "STATUS", "REPLICAS", "SIZE", "CID"],
        rows: page.items.iter().map(row).collect(),
        next: page.next.clone().map(|after| Page::Pins(Some(after))),
        is_filtered: true,
        ..Listing::default()
    }
}

fn replica(replica: &ReplicaInfo) -> Row {
    let (holder, is_up) = match replica.liveness {
        None => ("removed", false),
        Some(Liveness::Lost) => ("lost", false),
        Some(_) if replica.away => ("away", false),
        Some(Liveness::Draining) => ("draining", true),
        Some(Liveness::Alive) => ("up", true),
    };
    let (state, tone) = match &replica.state {
        ReplicaState::Pinned => {
            ("pinned".to_owned(), if is_up { Tone::Normal } else { Tone::Warning })
        }
        ReplicaState::Assigned => ("assigned".to_owned(), Tone::Warning),
        ReplicaState::Failed { reason } => (format!("failed: {reason}"), Tone::Bad),
    };
    let cells = vec![replica.node.to_string(), replica.name.clone(), holder.to_owned(), state];
    Row { cells, tone, target: Some(Page::Member(Some(replica.node))) }
}

pub(super) fn pin(pin: &PinInfo) -> Listing {
    let (live, min, max) = (pin.replicas_live, pin.replicas_min, pin.replicas_max);
    let fields = vec![
        ("CID", pin.cid.to_string()),
        ("Name", or_dash(Some(&pin.name))),
        ("Status", pin_status(pin).0.to_owned()),
        match pin.split {
            true => ("Layout", layouts_text(&pin.layouts)),
            false => ("Replicas", format!("{live} live, minimum {min}, target {max}")),
        },
        ("Placement", pin.constraint.to_string()),
        ("Size", size(pin.size_bytes)),
        ("Claims", pin.claim_count.to_string()),
        ("Created", time(Some(pin.created_ms))),
        ("Expires", time(pin.expires_ms)),
    ];
    // A standalone node lists no holders.
    let header: &[&str] =
        if pin.replicas.is_empty() { &[] } else { &["NODE", "NAME", "STATE", "REPLICA"] };
    Listing {
        fields,
        header,
        rows: pin.replicas.iter().map(replica).collect(),
        ..Listing::default()
    }
}

fn task_tone(state: TaskState) -> Tone {
    match state {
        TaskState::Failed => Tone::Bad,
        TaskState::Expired => Tone::Warning,
        _ => Tone::Normal,
    }
}

fn failure(failure: Option<&JobFailure>) -> String {
    or_dash(failure.map(|failure| format!("{}: {}", failure.class, failure.reason)))
}

pub(super) fn tasks(page: &TaskPage) -> Listing {
    let row = |task: &TaskInfo| Row {
        cells: vec![
            task.id.to_string(),
            or_dash(Some(&task.name)),
            task.kind.to_string(),
            task.state.to_string(),
            format!("{}/{}", task.succeeded, task.items),
            task.running.to_string(),
            task.failed.to_string(),
        ],
        tone: task_tone(task.state),
        target: Some(Page::Task(task.id, 0)),
    };
    Listing {
        header: &["TASK", "NAME", "KIND", "STATE", "DONE", "RUNNING", "FAILED"],
        rows: page.items.iter().map(row).collect(),
        next: page.next.map(|after| Page::Tasks(Some(after))),
        ..Listing::default()
    }
}

pub(super) fn task(task: &TaskInfo, items: &ItemPage) -> Listing {
    let (succeeded, running, failed) = (task.succeeded, task.running, task.failed);
    let fields = vec![
        ("Task", format!("{} ({})", task.id, task.kind)),
        ("Name", or_dash(Some(&task.name))),
        ("State", task.state.to_string()),
        (
            "Items",
            format!("{}: {succeeded} succeeded, {running} running, {failed} failed", task.items),
        ),
        ("Queued", time(Some(task.queued_ms))),
        ("Ended", time(task.ended_ms)),
        ("Result", or_dash(task.result.as_ref())),
        ("Failure", failure(task.failure.as_ref())),
    ];
    let row = |item: &ItemInfo| Row {
        cells: vec![
            item.item.to_string(),
            item.state.to_string(),
            or_dash(item.node),
            item.attempts.to_string(),
            failure(item.failure.as_ref()),
        ],
        tone: task_tone(item.state),
        target: item.node.map(|node| Page::Member(Some(node))),
    };
    Listing {
        fields,
        header: &["ITEM", "STATE", "NODE", "ATTEMPTS", "FAILURE"],
        rows: items.items.iter().map(row).collect(),
        next: items.next.map(|from| Page::Task(task.id, from)),
        ..Listing::default()
    }
}
