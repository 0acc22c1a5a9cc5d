//! Members as users see them, and join tokens.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::later;
use crate::id::{Cid, ClusterId, NodeId, TokenId};
use crate::member::{Cordon, Liveness, RaftStanding, Role};
use crate::proto::Usage;

/// Asks a member what would be lost with it.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct UnassignedRequest {
    /// The leader is about to remove it, so it must stop accepting pins of its local content.
    #[serde(default)]
    pub is_final: bool,
}

/// What a member keeps although the cluster has not assigned it.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Unassigned {
    /// It has pins or mutable files from before it joined, which the cluster has not accepted yet.
    pub has_own_content: bool,
    /// The roots that it keeps until their pins have replicas.
    pub leased: Vec<Cid>,
    /// It keeps more roots than are listed.
    #[serde(default)]
    pub has_more: bool,
    /// It has replicas that it has not released.
    #[serde(default)]
    pub has_replicas: bool,
}

/// All members.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct NodeList {
    /// The members, sorted by number.
    pub items: Vec<NodeInfo>,
}

/// A cluster member.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct NodeInfo {
    /// The member's number, unique within the cluster.
    pub node: NodeId,
    /// The member's node name.
    pub name: String,
    /// The node's libp2p peer id.
    pub peer: String,
    /// The member's committed role.
    pub role: Role,
    /// The role whose components it is running, as last reported to the leader; it converges to `role`.
    #[serde(default, with = "later")]
    #[schemars(with = "Option<Role>")]
    pub runs: Option<Role>,
    /// Its Raft membership status.
    pub raft: RaftStanding,
    /// Whether it is the Raft leader.
    pub leader: bool,
    /// Its committed liveness state.
    pub liveness: Liveness,
    /// Its cordon state, if cordoned: no new replicas are placed on it.
    #[serde(default, with = "later")]
    #[schemars(with = "Option<Cordon>")]
    pub cordon: Option<Cordon>,
    /// Whether it is currently unresponsive but not yet considered lost.
    #[serde(default)]
    pub away: bool,
    /// Its failure domain.
    pub zone: String,
    /// The addresses it advertises to other members.
    pub addrs: Vec<String>,
    /// Pins assigned to it; only masters know.
    pub pins: Option<u64>,
    /// Milliseconds since the leader last saw it; only the leader knows.
    pub heard_ms_ago: Option<u64>,
    /// Its storage usage; only the leader knows.
    pub usage: Option<Usage>,
    /// An advertised address at which it can't be reached, with the reason.
    pub unreachable: Option<String>,
    /// In the response of `node.leave`: what stops working without the member.
    #[serde(default, with = "later", skip_serializing_if = "later::is_default")]
    #[schemars(with = "Vec<String>")]
    pub warnings: Vec<String>,
}

/// A member that was permanently removed.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct NodeRemoved {
    /// Its number, which is never reused.
    pub node: NodeId,
    /// The log index of the removal.
    pub index: u64,
    /// What stops working without the member.
    #[serde(default, with = "later", skip_serializing_if = "later::is_default")]
    #[schemars(with = "Vec<String>")]
    pub warnings: Vec<String>,
}

/// A cluster to join.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct NodeJoinRequest {
    /// The join token created on a master.
    pub token: String,
    /// The role to request. Default: the highest that the token allows.
    #[serde(default)]
    pub role: Option<Role>,
}

impl std::fmt::Debug for NodeJoinRequest {
    /// Without the secret.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("NodeJoinRequest").field("role", &self.role).finish_non_exhaustive()
    }
}

/// What the cluster has accepted of a joining node's last offer.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Receipt {
    /// The roots that the offer has claimed, if any; `null` if it took no effect and never will.
    pub roots: Option<Vec<Cid>>,
}

/// A node that has joined a cluster.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Joined {
    /// The member's number, unique within the cluster.
    pub node: NodeId,
    /// The id of the cluster it joined.
    pub cluster: ClusterId,
    /// The member's committed role.
    pub role: Role,
}

/// A join token to create.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct TokenCreateRequest {
    /// The highest role that the token allows.
    pub role: Role,
    /// TTL in milliseconds. Default: one hour.
    #[serde(default)]
    pub expires_in_ms: Option<u64>,
    /// How many nodes may join with it. Default: 1.
    #[serde(default, with = "later", skip_serializing_if = "later::is_default")]
    #[schemars(with = "Option<u32>")]
    pub uses: Option<u32>,
}

impl TokenCreateRequest {
    /// One for a single node within an hour.
    pub fn of(role: Role) -> Self {
        Self { role, expires_in_ms: None, uses: None }
    }
}

/// A new join token. Its secret is shown only once.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct TokenCreated {
    /// The token to pass to `init --join`.
    pub token: String,
    /// The token's public id, used to revoke it.
    pub id: TokenId,
    /// The highest role that the token allows.
    pub role: Role,
    /// Expiry, in milliseconds of committed cluster time.
    pub expires_ms: u64,
}

/// A join token, by its public id.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct TokenRequest {
    /// The token's public id, used to revoke it.
    pub id: TokenId,
}

/// All join tokens.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct TokenList {
    /// The tokens, sorted by id.
    pub items: Vec<TokenInfo>,
}

/// A token without its secret.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct TokenInfo {
    /// The token's public id, used to revoke it.
    pub id: TokenId,
    /// The highest role that the token allows.
    pub role: Role,
    /// Expiry, in milliseconds of committed cluster time.
    pub expires_ms: u64,
    /// The node that joined with it, for a single-use token.
    pub used_by: Option<NodeId>,
    /// How many nodes may join with it, for a multi-use token.
    #[serde(default, with = "later")]
    #[schemars(with = "Option<u32>")]
    pub uses: Option<u32>,
    /// How many nodes have joined with it.
    #[serde(default, with = "later")]
    #[schemars(with = "u32")]
    pub used: u32,
}

/// The machine that the calling member runs on.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct HostRequest {
    /// Equal for members that share a machine; empty if it is unknown.
    pub host: String,
}
