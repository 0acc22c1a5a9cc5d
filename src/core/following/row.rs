//! A follow as it is stored under its path: JSON, in which every field has a default.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::Versions;
use crate::claim::Source;
use crate::constraint::Constraint;
use crate::id::{Cid, NodeId};
use crate::limits;
use crate::ops::{FollowInfo, PinAddRequest, PinFollowRequest, RecordUsed};
use crate::records::{Records, TableId};
use crate::remote::marks;

/// Raised only for a change that older binaries must not act on.
const FORMAT: u32 = 1;
const EVERY_MS_DEFAULT: u64 = 300_000;
/// Characters of an error that are stored.
const ERROR_CHARS_MAX: usize = 300;

/// Why a row can't be read or written.
#[derive(Debug, thiserror::Error)]
pub enum RowError {
    /// It does not have the expected fields.
    #[error("the row of the follow is not valid: {0}")]
    Invalid(#[from] serde_json::Error),
    /// It has this format, which a later release introduced.
    #[error("the follow was stored by a newer version, in format {0}")]
    Newer(u32),
}

/// The options and the state of one follow.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, Default)]
#[serde(default)]
pub struct Follow {
    format: u32,
    /// What the names of its claims begin with.
    pub name: String,
    /// A hash of the path, which tells its claims from those of other follows and of users.
    id: String,
    /// Time between resolutions, in milliseconds.
    pub every_ms: u64,
    replicas_min: Option<u16>,
    replicas_max: Option<u16>,
    metadata: BTreeMap<String, String>,
    constraint: Constraint,
    /// The member where the command was given, which is asked first to resolve the path.
    pub resolver: Option<NodeId>,
    /// The newest IPNS record that the path was resolved with.
    pub record: Option<RecordUsed>,
    /// Its roots.
    pub versions: Versions,
    /// Why the last resolution failed.
    pub resolve_error: Option<String>,
    /// Why the last step failed.
    pub pin_error: Option<String>,
}

/// A message, cut so that it fits in a row.
pub fn error_text(message: &str) -> String {
    message.chars().take(ERROR_CHARS_MAX).collect()
}

/// The path of a follow that names this remote, and could pin no new version without it.
pub fn naming_remote(records: Records<'_>, remote: &str) -> Option<String> {
    let names = |follow: Follow| marks::names(&follow.metadata, remote);
    let mut rows = records.after(TableId::FOLLOWS, "");
    rows.find(|row| Follow::decode(&row.value).is_ok_and(names)).map(|row| row.key.clone())
}

impl Follow {
    /// A follow without versions. The request's path must be in its canonical form.
    pub fn new(request: PinFollowRequest, resolver: Option<NodeId>) -> Self {
        let id = hex::encode(&blake3::hash(request.path.as_bytes()).as_bytes()[..8]);
        Self {
            format: FORMAT,
            name: if request.name.is_empty() { request.path } else { request.name },
            id,
            every_ms: request.every_ms.unwrap_or(EVERY_MS_DEFAULT),
            replicas_min: request.replicas_min,
            replicas_max: request.replicas_max,
            metadata: request.metadata,
            constraint: request.constraint,
            resolver,
            ..Self::default()
        }
    }

    /// Reads a row.
    ///
    /// # Errors
    /// See [`RowError`].
    pub fn decode(value: &[u8]) -> Result<Self, RowError> {
        let follow: Self = serde_json::from_slice(value)?;
        if follow.format > FORMAT {
            return Err(RowError::Newer(follow.format));
        }
        Ok(follow)
    }

    /// The value of its row.
    ///
    /// # Errors
    /// A field has no JSON form.
    pub fn encode(&self) -> Result<Vec<u8>, RowError> {
        Ok(serde_json::to_vec(self)?)
    }

    /// Notes the record of a resolution.
    ///
    /// # Errors
    /// It is older than the last one, as a stale peer's can be, and would replace a newer version.
    pub fn take_record(&mut self, record: Option<RecordUsed>) -> Result<(), String> {
        if let (Some(last), Some(RecordUsed { name, sequence })) = (&self.record, &record)
            && last.name == *name
            && last.sequence > *sequence
        {
            return Err(format!(
                "only record {sequence} of {name} was found, after {}",
                last.sequence
            ));
        }
        self.record = record;
        Ok(())
    }

    /// The name of the follow's claims.
    pub fn claim_name(&self) -> String {
        self.name_with("follow")
    }

    /// The name of the pin that stays after the follow. It differs, so that a later follow does not release that pin.
    pub fn kept_name(&self) -> String {
        self.name_with("kept")
    }

    fn name_with(&self, word: &str) -> String {
        let suffix = format!(" ({word} {})", self.id);
        let mut name = self.name.clone();
        while name.len() + suffix.len() > limits::PIN_NAME_LEN_BYTES_MAX && name.pop().is_some() {}
        name + &suffix
    }

    /// The request that claims one of its versions.
    pub fn pin(&self, cid: Cid) -> PinAddRequest {
        PinAddRequest {
            name: self.claim_name(),
            source: Source::Follow,
            replicas_min: self.replicas_min,
            replicas_max: self.replicas_max,
            metadata: self.metadata.clone(),
            constraint: self.constraint.clone(),
            ..PinAddRequest::of(cid)
        }
    }

    /// The follow as users see it.
    pub fn info(&self, path: String) -> FollowInfo {
        FollowInfo {
            path,
            claim: self.claim_name(),
            every_ms: self.every_ms,
            current: self.versions.current().or(self.versions.keeping()).cloned(),
            pending: self.versions.pending().cloned(),
            ending: self.versions.is_ended(),
            error: self.pin_error.clone().or_else(|| self.resolve_error.clone()),
        }
    }
}
