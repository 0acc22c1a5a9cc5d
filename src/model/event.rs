//! Events: what a commit changed, in the form that users see.
//!
//! Every master derives the same events, so an [`EventId`] from one master resumes the stream on any other.

use std::borrow::Cow;
use std::fmt;
use std::str::FromStr;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Serialize};

use crate::alert::Alert;
use crate::id::{Cid, NodeId, ParseError};
use crate::task::TaskId;

/// A position in the event stream, written `EPOCH-INDEX-NUMBER`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct EventId {
    /// The cluster's epoch.
    pub epoch: u64,
    /// The log entry that caused the event.
    pub index: u64,
    /// Counts the events of that entry from 1; 0 is the position before them.
    pub number: u32,
}

impl EventId {
    /// The position after all events of a log entry.
    pub fn after_entry(epoch: u64, index: u64) -> Self {
        Self { epoch, index: index.saturating_add(1), number: 0 }
    }
}

impl fmt::Display for EventId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}-{}", self.epoch, self.index, self.number)
    }
}

impl FromStr for EventId {
    type Err = ParseError;

    fn from_str(text: &str) -> Result<Self, ParseError> {
        let parse = || {
            let (epoch, rest) = text.split_once('-')?;
            let (index, number) = rest.split_once('-')?;
            let (epoch, index) = (epoch.parse().ok()?, index.parse().ok()?);
            Some(Self { epoch, index, number: number.parse().ok()? })
        };
        let expected = "the id of an event, such as 1-250-2";
        parse().ok_or_else(|| ParseError::new("position in the event stream", text, expected))
    }
}

impl TryFrom<String> for EventId {
    type Error = ParseError;

    fn try_from(text: String) -> Result<Self, ParseError> {
        text.parse()
    }
}

impl From<EventId> for String {
    fn from(id: EventId) -> Self {
        id.to_string()
    }
}

impl JsonSchema for EventId {
    fn inline_schema() -> bool {
        true
    }

    fn schema_name() -> Cow<'static, str> {
        "EventId".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({ "type": "string" })
    }
}

/// What an event is about.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "lowercase")]
pub enum EventKind {
    /// A member joined, was lost, returned, was cordoned or left.
    Member,
    /// A member's role or its vote in Raft changed.
    Role,
    /// A leader was elected.
    Leader,
    /// A claim or a replica changed.
    Pin,
    /// A task changed its state.
    Task,
    /// Cluster settings or the cluster version changed.
    Setting,
    /// An alert was raised, cleared or silenced.
    Alert,
}

impl EventKind {
    /// Every kind.
    pub const ALL: [Self; 7] =
        [Self::Member, Self::Role, Self::Leader, Self::Pin, Self::Task, Self::Setting, Self::Alert];

    /// Its name in commands and JSON.
    pub fn name(self) -> &'static str {
        match self {
            Self::Member => "member",
            Self::Role => "role",
            Self::Leader => "leader",
            Self::Pin => "pin",
            Self::Task => "task",
            Self::Setting => "setting",
            Self::Alert => "alert",
        }
    }

    /// Parses names separated by commas; an empty text means all kinds.
    ///
    /// # Errors
    /// A name is unknown.
    pub fn parse_list(text: &str) -> Result<Vec<Self>, ParseError> {
        if text.is_empty() {
            return Ok(Self::ALL.into());
        }
        let parse = |name: &str| {
            let expected = "member, role, leader, pin, task, setting or alert";
            let found = Self::ALL.into_iter().find(|kind| kind.name() == name.trim());
            found.ok_or_else(|| ParseError::new("kind of event", name, expected))
        };
        let mut kinds = text.split(',').map(parse).collect::<Result<Vec<_>, _>>()?;
        kinds.sort_unstable();
        kinds.dedup();
        Ok(kinds)
    }
}

/// One change in the cluster.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Event {
    /// Its position in the stream; `None` for a lost or regained quorum, which is not committed.
    pub id: Option<EventId>,
    /// Cluster time of the change, in milliseconds since the Unix epoch.
    pub at_ms: u64,
    /// What it is about.
    pub kind: EventKind,
    /// What happened, in one word, such as `joined`, `replicated` or `raised`.
    pub action: Cow<'static, str>,
    /// What happened, for people.
    pub message: String,
    /// The member that it concerns.
    pub node: Option<NodeId>,
    /// The root of the pin that it concerns.
    pub cid: Option<Cid>,
    /// The task that it concerns.
    pub task: Option<TaskId>,
    /// The alert that was raised or cleared.
    pub alert: Option<Box<Alert>>,
}

impl Event {
    /// An event without an id, a time or a subject.
    pub fn new(kind: EventKind, action: impl Into<Cow<'static, str>>, message: String) -> Self {
        let action = action.into();
        let (node, cid, task, alert) = (None, None, None, None);
        Self { id: None, at_ms: 0, kind, action, message, node, cid, task, alert }
    }

    /// The event of raising an alert or, if it has been cleared, of clearing it.
    pub fn of_alert(alert: Alert) -> Self {
        let event = Self::new(EventKind::Alert, alert.status(), alert.summary());
        let at_ms = alert.cleared_ms.unwrap_or(alert.raised_ms);
        Self { at_ms, node: alert.node, alert: Some(Box::new(alert)), ..event }
    }
}

/// A part of the event stream.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct EventPage {
    /// The events that the caller may see, oldest first.
    pub items: Vec<Event>,
    /// What to pass as `after` to continue.
    pub next: EventId,
    /// Whether events after the requested position are no longer kept, so that some may be missing.
    pub missed: bool,
}
