//! The pins of a member that its cluster has not taken over.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::id::Cid;

/// Asks for a page of local pins.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct LocalPinsRequest {
    /// `next` of the previous page; absent for the first page.
    #[serde(default)]
    pub after: Option<Cid>,
}

/// A root that only this node keeps.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
pub struct LocalPin {
    /// The root CID of the DAG.
    pub cid: Cid,
    /// The name of its oldest claim.
    pub name: String,
}

/// A page of local pins.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
pub struct LocalPinPage {
    /// Sorted by CID.
    pub items: Vec<LocalPin>,
    /// `after` for the next page; absent on the last one.
    pub next: Option<Cid>,
}
