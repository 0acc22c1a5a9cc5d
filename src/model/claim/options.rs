//! The options of a claim, and what is lost when others replace them.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::Claim;
use super::source::Source;
use crate::constraint::Constraint;
use crate::id::Cid;
use crate::layout::{AUTO_KEY, Code, LAYOUT_KEY};
use crate::pin::{PinSpec, direct};
use crate::remote::marks;

/// What a claim asks for, apart from its root and its name.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, Default)]
pub struct Options {
    /// As it is stored, with the reserved keys.
    pub metadata: BTreeMap<String, String>,
    /// The minimum and the target number of replicas.
    pub replicas: (u16, u16),
    /// Where the replicas have to be.
    pub constraint: Constraint,
    /// In milliseconds of cluster time; `None` if it is permanent.
    pub expires_ms: Option<u64>,
}

/// The claim of the same owner that a new one replaces.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct Predecessor {
    /// Its root, which may differ from the new claim's.
    pub cid: Cid,
    /// With the name, this identifies it on that root.
    pub source: Source,
    /// Its name, with the prefix of its source.
    pub name: String,
    /// The replacement is refused unless it still has these options.
    pub expected: Option<Options>,
    /// The new claim was made earlier. It must still exist, and stays as it is now.
    pub has_successor: bool,
}

impl From<&Claim> for Options {
    fn from(claim: &Claim) -> Self {
        Self {
            metadata: claim.metadata.clone(),
            replicas: (claim.replicas_min, claim.replicas_max),
            constraint: claim.constraint.clone(),
            expires_ms: claim.expires_ms,
        }
    }
}

impl Options {
    /// Those of a requested claim.
    pub fn of(spec: &PinSpec, constraint: &Constraint) -> Self {
        Self {
            metadata: spec.metadata.clone(),
            replicas: (spec.replicas_min, spec.replicas_max),
            constraint: constraint.clone(),
            expires_ms: spec.expires_ms,
        }
    }

    /// Describes each of these options that `new` does not have.
    pub fn dropped_by(&self, new: &Self) -> Vec<String> {
        let remotes =
            marks::requested(&self.metadata).filter(|it| !marks::names(&new.metadata, it));
        let mut dropped: Vec<_> = remotes.map(|name| format!("the copy on {name}")).collect();
        if marks::names(&self.metadata, marks::NO_REMOTE)
            && !marks::names(&new.metadata, marks::NO_REMOTE)
        {
            dropped.push("the exemption from the default remote".to_owned());
        }
        let keys = self.metadata.keys().filter(|key| {
            !new.metadata.contains_key(*key)
                && !marks::is_mark(key)
                && ![direct::DIRECT_KEY, AUTO_KEY].contains(&key.as_str())
        });
        dropped.extend(keys.map(
            |key| match Code::of(&self.metadata).filter(|_| key == LAYOUT_KEY) {
                Some(code) => format!("the layout {code}"),
                None => format!("the metadata {key:?}"),
            },
        ));
        if new.constraint.is_anywhere() && !self.constraint.is_anywhere() {
            dropped.push("the placement constraint".to_owned());
        }
        if new.replicas.1 < self.replicas.1 {
            dropped.push(format!("the target of {} replicas", self.replicas.1));
        }
        if self.expires_ms.is_none() && new.expires_ms.is_some() {
            dropped.push("its permanence".to_owned());
        }
        dropped
    }
}
