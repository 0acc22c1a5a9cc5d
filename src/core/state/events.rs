//! The events that applying an entry causes. They are derived, and are neither hashed nor saved.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use super::ClusterState;
use super::claims::Claimed;
use crate::access::task_owner;
use crate::alert::table;
use crate::claim::Owner;
use crate::event::log::{EventLog, Owners, Selection};
use crate::event::{Event, EventId, EventKind, EventPage};
use crate::id::{Cid, NodeId};
use crate::member::{Cordon, Liveness, Member, RaftStanding};
use crate::pin::{Pin, ReplicaState};
use crate::records::Write;
use crate::setting::Setting;
use crate::task::TaskId;
use crate::task::row::TaskState;

/// The latest events, and what is needed to derive the next ones.
#[derive(Clone, Debug, Default)]
pub(crate) struct Events {
    log: EventLog,
    /// The states of unfinished tasks as of the last entry.
    tasks: BTreeMap<TaskId, TaskState>,
    /// The highest task id as of the last entry.
    last_task: TaskId,
}

/// Displays like [`Member::label`] without allocating; a former member has only its id.
struct Label<'a>(NodeId, Option<&'a Member>);

impl fmt::Display for Label<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.1 {
            Some(member) => write!(f, "{} ({})", self.0, member.spec.name),
            None => write!(f, "{}", self.0),
        }
    }
}

/// Most pins are the cluster's, and their events need no allocation for that.
fn only_owner(owner: Owner) -> Owners {
    match owner {
        Owner::Cluster => Cow::Borrowed(&[Owner::Cluster]),
        _ => Cow::Owned(vec![owner]),
    }
}

/// What changed about a member: the kind, the action and the end of a sentence for each event.
fn member_changes(old: &Member, new: &Member) -> Vec<(EventKind, &'static str, String)> {
    let mut changes = Vec::new();
    if old.liveness != new.liveness {
        let (action, text) = match new.liveness {
            Liveness::Alive => ("alive", "is alive again"),
            Liveness::Lost => ("lost", "is lost"),
            Liveness::Draining => ("leaving", "is leaving"),
        };
        changes.push((EventKind::Member, action, text.to_owned()));
    }
    if old.cordon() != new.cordon() {
        let action = match new.cordon() {
            Some(Cordon::Closed) => "cordoned",
            Some(Cordon::Drained) => "drained",
            None => "uncordoned",
        };
        changes.push((EventKind::Member, action, format!("was {action}")));
    }
    if old.spec.role != new.spec.role {
        let action = if new.spec.role > old.spec.role { "promoted" } else { "demoted" };
        let text = format!("was {action} from {} to {}", old.spec.role, new.spec.role);
        changes.push((EventKind::Role, action, text));
    }
    if old.raft != new.raft {
        let (action, text) = match new.raft {
            RaftStanding::Voter => ("voter", "is a voter in Raft"),
            RaftStanding::Learner => ("learner", "is a learner in Raft"),
            RaftStanding::None => ("nonvoter", "has left Raft"),
        };
        changes.push((EventKind::Role, action, text.to_owned()));
    }
    changes
}

impl ClusterState {
    /// The position after the last applied entry.
    pub fn event_position(&self) -> EventId {
        EventId::after_entry(self.epoch, self.index)
    }

    /// Whether there is an event of any kind after a position.
    pub fn has_events_after(&self, position: EventId) -> bool {
        self.events.log.last() > position
    }

    /// The selected events, as far as they are kept.
    pub fn event_page(&self, selection: &Selection<'_>) -> EventPage {
        self.events.log.page(selection, self.event_position())
    }

    /// Call it before applying the first entry of a term. The log names neither the leader nor the time, so `seen` has
    /// them if this master knows the leader.
    pub fn note_election(&mut self, index: u64, term: u64, seen: Option<(NodeId, u64)>) {
        let message = match seen {
            Some((node, _)) => format!("{} is the leader of term {term}", self.label(node)),
            None => format!("a leader was elected for term {term}"),
        };
        let at_ms = seen.map_or(self.clock_ms, |(_, at_ms)| at_ms.max(self.clock_ms));
        let node = seen.map(|(node, _)| node);
        let event = Event { at_ms, node, ..Event::new(EventKind::Leader, "elected", message) };
        self.events.log.push(self.epoch, index, event, Owners::default());
    }

    /// Begins the events of a state that was loaded from a checkpoint.
    pub(super) fn begin_events(&mut self) {
        let states = self.tasks.after(TaskId(0)).map(|(id, entry)| (id, entry.state()));
        let tasks = states.filter(|(_, state)| !state.is_final()).collect();
        let log = EventLog::starting_after(self.event_position());
        self.events = Events { log, tasks, last_task: self.tasks.last };
    }

    fn emit(&mut self, event: Event, owners: Owners) {
        let event = Event { at_ms: self.clock_ms, ..event };
        self.events.log.push(self.epoch, self.index, event, owners);
    }

    fn label(&self, node: NodeId) -> Label<'_> {
        Label(node, self.members.get(&node))
    }

    /// Call it before the member's row is replaced.
    pub(super) fn emit_member(&mut self, node: NodeId, new: Option<&Member>) {
        let changes = match (self.members.get(&node), new) {
            (Some(old), Some(new)) => member_changes(old, new),
            (None, Some(new)) => {
                vec![(EventKind::Member, "joined", format!("joined as a {}", new.spec.role))]
            }
            (Some(_), None) => vec![(EventKind::Member, "removed", "was removed".to_owned())],
            (None, None) => Vec::new(),
        };
        let label = new.map_or_else(|| self.label(node).to_string(), Member::label);
        for (kind, action, text) in changes {
            let event = Event::new(kind, action, format!("{label} {text}"));
            self.emit(Event { node: Some(node), ..event }, Owners::default());
        }
    }

    /// Call it before the setting's row is replaced.
    pub(super) fn emit_setting(&mut self, setting: &Setting) {
        let event = match setting {
            Setting::Level(level) if *level != self.level() => {
                let message = format!("the cluster version is {level}");
                Event::new(EventKind::Setting, "upgraded", message)
            }
            Setting::Config(config) => {
                let Some(new) = config.revisions().last() else { return };
                let changes = new.changes_from(self.config().and_then(|it| it.revisions().last()));
                if changes.is_empty() {
                    return;
                }
                let event = Event::new(EventKind::Setting, "changed", changes.join("; "));
                Event { node: Some(new.by), ..event }
            }
            _ => return,
        };
        self.emit(event, Owners::default());
    }

    /// A claim was `added` or `removed`.
    pub(super) fn emit_claim(&mut self, action: &'static str, cid: &Cid, owner: Owner, name: &str) {
        if owner.is_internal() {
            return;
        }
        let message = match name {
            "" => format!("a claim of {owner} was {action}"),
            name => format!("the claim {name:?} of {owner} was {action}"),
        };
        let event =
            Event { cid: Some(cid.public()), ..Event::new(EventKind::Pin, action, message) };
        self.emit(event, only_owner(owner));
    }

    /// A member's replica has changed, and is now as `pin` has it.
    pub(super) fn emit_replica(&mut self, pin: &Pin, node: NodeId) {
        let cid = &pin.spec.cid;
        // Without such rows every pin is the cluster's, which saves searching the pins for its slot.
        let slot = if self.claims.roots.is_empty() { None } else { self.pins.slot(cid) };
        let owners = match slot.and_then(|slot| self.claims.roots.get(&slot)) {
            None => only_owner(Owner::Cluster),
            Some(Claimed::Once { owner, .. }) if owner.is_internal() => return,
            Some(Claimed::Once { owner, .. }) => only_owner(*owner),
            Some(Claimed::Often(claims)) => {
                let distinct: BTreeSet<Owner> = claims.iter().map(|claim| claim.owner).collect();
                Cow::Owned(distinct.into_iter().filter(|owner| !owner.is_internal()).collect())
            }
        };
        if owners.is_empty() {
            return;
        }
        let who = self.label(node);
        let (action, message) = match pin.replicas.get(&node).map(|replica| &replica.state) {
            Some(ReplicaState::Assigned) => ("assigned", format!("{who} was assigned a replica")),
            Some(ReplicaState::Pinned) => ("replicated", format!("{who} has a complete replica")),
            Some(ReplicaState::Failed { reason }) => ("failed", format!("{who} failed: {reason}")),
            None => ("released", format!("the replica on {who} was released")),
        };
        let event = Event::new(EventKind::Pin, action, message);
        self.emit(Event { node: Some(node), cid: Some(cid.public()), ..event }, owners);
    }

    /// The tasks whose state the current entry has changed.
    pub(super) fn emit_tasks(&mut self) {
        let mut events = Vec::new();
        for (id, entry) in self.tasks.changed_after((self.index, TaskId(0))) {
            let state = entry.state();
            let is_news = match state.is_final() {
                true => self.events.tasks.remove(&id).is_some() || id > self.events.last_task,
                false => self.events.tasks.insert(id, state) != Some(state),
            };
            if is_news {
                let event =
                    Event::new(EventKind::Task, state.to_string(), format!("task {id}: {state}"));
                events
                    .push((Event { task: Some(id), ..event }, task_owner(&entry.needs.namespace)));
            }
        }
        self.events.last_task = self.tasks.last;
        for (event, owner) in events {
            self.emit(event, only_owner(owner));
        }
    }

    /// Writes to the table of alerts have taken effect.
    pub(super) fn emit_alerts(&mut self, writes: &[Write]) {
        for change in writes.iter().filter_map(table::Change::of) {
            let event = match change {
                table::Change::Alert(alert) => Event::of_alert(alert),
                table::Change::Silenced(silence) => {
                    let message = format!("{} is silenced", silence.key());
                    let event = Event::new(EventKind::Alert, "silenced", message);
                    Event { node: silence.node, ..event }
                }
                table::Change::Unsilenced(key) => Event::new(
                    EventKind::Alert,
                    "unsilenced",
                    format!("{key} is no longer silenced"),
                ),
            };
            self.emit(event, Owners::default());
        }
    }
}
