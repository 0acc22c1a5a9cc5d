//! Requests and responses of the operations on the account at a pinning service.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::id::Cid;

/// A pinning service, with this node's token for it.
#[derive(Clone, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ServiceAddRequest {
    /// The remote's name.
    pub name: String,
    /// The API's base URL, without `/pins`.
    pub url: String,
    /// It is stored in this node's data directory.
    pub token: String,
}

/// The status of a pin at a service.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum ServicePinStatus {
    /// The service has not begun.
    Queued,
    /// It is fetching the content.
    Pinning,
    /// It has the content.
    Pinned,
    /// It has given up.
    Failed,
    /// Not in the specification.
    #[serde(other)]
    Unknown,
}

/// A pin in the account at a service. It is not a claim, and the cluster does not maintain it.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ServicePin {
    /// The service's request ID.
    pub id: String,
    /// As the service writes it.
    pub cid: String,
    /// May be empty.
    pub name: String,
    /// As the service reports it.
    pub status: ServicePinStatus,
    /// The multiaddrs of the peers that fetch it.
    pub delegates: Vec<String>,
}

/// A new pin at a service.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ServicePinAddRequest {
    /// The remote's name.
    pub service: String,
    /// The root CID of the DAG.
    pub cid: Cid,
    /// The pin's name at the service.
    #[serde(default)]
    pub name: String,
}

/// One pin at a service.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ServicePinRequest {
    /// The remote's name.
    pub service: String,
    /// The service's request ID.
    pub id: String,
}

/// One page of the pins at a service.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ServicePinLsRequest {
    /// The remote's name.
    pub service: String,
    /// Only pins of these roots; empty means any. Services accept at most 10.
    #[serde(default)]
    pub cids: Vec<Cid>,
    /// Only pins with exactly this name.
    #[serde(default)]
    pub name: Option<String>,
    /// Only pins with one of these statuses; empty means any.
    #[serde(default)]
    pub statuses: Vec<ServicePinStatus>,
    /// Page size; at most 1000.
    #[serde(default)]
    pub limit: Option<usize>,
    /// The `next` of the previous page.
    #[serde(default)]
    pub after: Option<String>,
}

/// Pins at a service, newest first.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ServicePinPage {
    /// Without the copies that a cluster maintains there.
    pub items: Vec<ServicePin>,
    /// The matches on this page and later ones as the service counts them, with those copies.
    pub count: u64,
    /// The cursor of the next page; absent at the end.
    pub next: Option<String>,
}

/// Roots that a service is waiting for.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct RemoteOfferRequest {
    /// Those that the member stores are announced.
    pub cids: Vec<Cid>,
    /// The multiaddrs of the service's peers.
    pub delegates: Vec<String>,
}
