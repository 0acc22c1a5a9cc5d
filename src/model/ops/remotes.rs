//! Requests and responses of the operations on remotes.

use std::collections::BTreeMap;

use bytes::Bytes;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::later;
use crate::id::{Cid, NodeId};
use crate::remote::objects::{PackId, RemoteObject};
use crate::remote::{KeyId, Remote, RemoteError, RemoteKind};

/// A new remote.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RemoteAddRequest {
    /// Lower-case letters, digits and `-`.
    pub name: String,
    /// `s3://BUCKET[/PATH]`, or the base URL of the service.
    pub url: String,
    /// Default: `s3`.
    #[serde(default)]
    pub kind: Option<RemoteKind>,
    /// Storacha: the DID of the service.
    #[serde(default)]
    pub service_did: Option<String>,
    /// S3: encrypt every object, with the first `encryption_key` in the masters' credentials.
    #[serde(default, with = "later", skip_serializing_if = "later::is_default")]
    #[schemars(with = "bool")]
    pub encrypt: bool,
    /// What differs from the defaults.
    #[serde(default)]
    pub options: RemoteOptions,
}

/// What can be changed about a remote. Absent fields stay as they are.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct RemoteOptions {
    /// S3: the server's URL. Default: AWS.
    pub endpoint: Option<String>,
    /// S3: the bucket's region. Default: `us-east-1`.
    pub region: Option<String>,
    /// Whether pins that name no remote get a copy on this one, and on S3 the mutable files too. Default: false.
    pub is_default: Option<bool>,
    /// How long a pack that no pin uses is kept, in milliseconds. Default: one day.
    pub grace_ms: Option<u64>,
    /// Archive pins that have not been read for so many milliseconds; 0, the default, means never.
    pub archive_after_ms: Option<u64>,
    /// S3: milliseconds between backups of the cluster state; 0 means none. Default: one hour.
    pub backup_every_ms: Option<u64>,
    /// The target size of a pack. Default: 32 MiB.
    pub pack_bytes: Option<u64>,
}

impl RemoteOptions {
    /// The remote with these options.
    pub fn applied_to(self, mut remote: Remote) -> Remote {
        let or_never = |new: Option<u64>, old| new.map_or(old, |ms| (ms > 0).then_some(ms));
        let policy = &mut remote.policy;
        policy.is_default = self.is_default.unwrap_or(policy.is_default);
        policy.grace_ms = self.grace_ms.unwrap_or(policy.grace_ms);
        policy.archive_after_ms = or_never(self.archive_after_ms, policy.archive_after_ms);
        policy.backup_every_ms = or_never(self.backup_every_ms, policy.backup_every_ms);
        policy.pack_bytes = self.pack_bytes.unwrap_or(policy.pack_bytes);
        let (endpoint, region) = (self.endpoint.or(remote.endpoint), self.region.or(remote.region));
        Remote { endpoint, region, ..remote }
    }
}

/// A change of a remote.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RemoteSetRequest {
    /// The remote's name.
    pub name: String,
    /// What changes.
    pub options: RemoteOptions,
}

/// A request that names one remote.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RemoteRequest {
    /// The remote's name.
    pub name: String,
}

/// All remotes.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct RemoteList {
    /// By name.
    pub items: Vec<Remote>,
    /// The names of those that get copies of the mutable files.
    #[serde(default)]
    pub files: Vec<String>,
}

/// What a remote holds, and what is left to do.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct RemoteUsage {
    /// The remote.
    pub remote: Remote,
    /// Pins that have a verified copy there.
    pub stored_pins: u64,
    /// Pins that ask for a copy, and have none yet.
    pub pending_pins: u64,
    /// Pins whose copy uses a damaged pack.
    pub damaged_pins: u64,
    /// Packs, with those that are being uploaded or deleted.
    pub packs: u64,
    /// Their size.
    pub bytes: u64,
    /// Packs that no pin uses. They are deleted after the grace period.
    pub unused_packs: u64,
    /// Their size.
    pub unused_bytes: u64,
    /// Cluster time of the latest backup, in milliseconds.
    pub backup_ms: Option<u64>,
    /// The cluster was restored or recovered, so nothing is deleted or backed up until `remote.reconcile`.
    pub needs_reconcile: bool,
    /// Why requests fail now.
    pub error: Option<RemoteError>,
    /// Whether uploads work despite `error`, which is then only about the keys of the masters.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub error_is_warning: bool,
    /// Some of the pins that could not be copied; they are retried.
    pub failing_pins: Vec<FailingPin>,
}

/// A pin that could not be copied to a remote.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct FailingPin {
    /// Its root.
    pub cid: Cid,
    /// Why the last attempt failed.
    pub reason: String,
}

/// The status of all remotes.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct RemoteUsageList {
    /// By name.
    pub items: Vec<RemoteUsage>,
}

/// The result of checking a remote from one node.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct RemoteProbeResult {
    /// The member; absent for a standalone node.
    pub node: Option<NodeId>,
    /// The node's name.
    pub name: String,
    /// What is wrong; absent if the check passed.
    pub error: Option<RemoteError>,
    /// Why the member could not be asked. Its check has then not passed.
    pub unreachable: Option<String>,
}

/// The results of checking a remote.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct RemoteChecked {
    /// Whether every check passed.
    pub ok: bool,
    /// One for each master, and for this node if it has credentials.
    pub items: Vec<RemoteProbeResult>,
}

/// One page of a verification.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RemoteVerifyRequest {
    /// The remote's name.
    pub name: String,
    /// The probability with which each pack is read, from 1 to 100 percent. Default: 100.
    #[serde(default)]
    pub percent: Option<u8>,
    /// The `next` of the previous page.
    #[serde(default)]
    pub after: Option<String>,
}

/// What one page of a verification found.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct RemoteVerified {
    /// Packs that were read.
    pub packs: u64,
    /// Their size.
    pub bytes: u64,
    /// Packs that the later pages cover.
    pub packs_left: u64,
    /// Packs that are missing or corrupt. Their pins are uploaded again.
    pub damaged: Vec<DamagedPack>,
    /// Pinning service: the pins that were looked up.
    #[serde(default)]
    pub pins: u64,
    /// Pinning service: those that it no longer has. They are requested again.
    #[serde(default)]
    pub missing: Vec<Cid>,
    /// The cursor of the next page; absent at the end.
    pub next: Option<String>,
}

/// A pack that is missing or corrupt.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct DamagedPack {
    /// Its name below the remote's prefix.
    pub name: String,
    /// What is wrong with it.
    pub reason: String,
}

/// What to do with packs that the state does not know.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum ReconcileAction {
    /// List them, and change nothing.
    #[default]
    Report,
    /// Verify and keep them, and pin the roots that they were written for as archived.
    Adopt,
    /// Delete them.
    Delete,
}

/// One page of comparing a remote with the state.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RemoteReconcileRequest {
    /// The remote's name.
    pub name: String,
    /// After the last page of `adopt` or `delete`, deletions and backups resume.
    #[serde(default)]
    pub action: ReconcileAction,
    /// The `next` of the previous page.
    #[serde(default)]
    pub after: Option<String>,
}

/// What one page of the comparison found.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct RemoteReconciled {
    /// Packs that the state did not know.
    pub unknown: Vec<UnknownPack>,
    /// Packs that the remote lacks, or that are too damaged to adopt.
    pub damaged: Vec<DamagedPack>,
    /// Roots that were pinned again.
    pub pinned: u64,
    /// The namespaces of mutable files that were set to their newest copies.
    #[serde(default)]
    pub files: Vec<String>,
    /// Namespaces whose newest copies were pinned instead: they have changed since, or the backup lacks them.
    #[serde(default)]
    pub files_pinned: BTreeMap<String, Cid>,
    /// The cursor of the next page; absent at the end.
    pub next: Option<String>,
}

/// A pack that the state does not know.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct UnknownPack {
    /// Its name below the remote's prefix.
    pub name: String,
    /// Its size.
    pub bytes: u64,
}

/// A backup of the cluster state on a remote.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct RemoteBackedUp {
    /// Its name below the remote's prefix.
    pub name: String,
    /// Its size.
    pub bytes: u64,
    /// The log index that it covers.
    pub index: u64,
}

/// A key of an encrypted remote.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RemoteKeyRequest {
    /// The remote's name.
    pub name: String,
    /// The key's ID, never the key itself.
    pub key: KeyId,
}

/// The encryption keys that one node has for a remote.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct RemoteKeyIds {
    /// In the order of its credentials.
    pub ids: Vec<KeyId>,
    /// Why its credentials cannot be read.
    pub error: Option<RemoteError>,
}

/// An encryption key, and the objects that it encrypts.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct RemoteKey {
    /// The digits that the key begins with.
    pub id: KeyId,
    /// Whether new objects are encrypted with it.
    pub is_current: bool,
    /// Whether it is current or encrypts any object. Otherwise it can be removed from the credentials.
    pub is_needed: bool,
    /// Packs, including unused ones that wait for their deletion.
    pub packs: u64,
    /// Backups of the cluster state.
    pub backups: u64,
    /// Objects that record a root of mutable files.
    pub markers: u64,
}

/// The keys that a remote needs, and those in the leader's credentials.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct RemoteKeyList {
    /// By ID.
    pub items: Vec<RemoteKey>,
}

/// What had an earlier key.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct RemoteReencrypted {
    /// Packs that will be replaced in the background.
    pub packs: u64,
    /// Markers of mutable files that were rewritten.
    pub markers: u64,
}

/// A pin to archive.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PinArchiveRequest {
    /// The root CID of the DAG.
    pub cid: Cid,
    /// Default: the pin's remote, the default remote, or the only one.
    #[serde(default)]
    pub remote: Option<String>,
}

/// A pin's copy on one remote.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct RemoteCopyInfo {
    /// The remote's name.
    pub remote: String,
    /// Only a stored copy counts.
    pub state: RemoteCopyState,
    /// Cluster time at which it was completed, in milliseconds.
    pub stored_ms: Option<u64>,
}

/// The state of a pin's copy on a remote.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum RemoteCopyState {
    /// It is not complete yet.
    Pending,
    /// Every pack was read back, or the pinning service reports it as pinned.
    Stored,
    /// One of its packs is missing or corrupt; it is being uploaded again.
    Damaged,
}

/// Some CIDs.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct RemoteCids {
    /// At most 1024.
    pub cids: Vec<Cid>,
}

/// Where blocks are on the remotes.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct RemoteLocations {
    /// The packs that `blocks` refer to.
    pub packs: Vec<RemotePack>,
    /// For each CID of the request, its locations, best first.
    pub blocks: Vec<Vec<BlockLocation>>,
}

/// A pack on a remote.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct RemotePack {
    /// The remote's name.
    pub remote: String,
    /// The pack's number.
    pub id: PackId,
    /// How the remote knows it.
    pub object: RemoteObject,
}

/// The bytes of a block in a pack.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize, JsonSchema,
)]
pub struct BlockLocation {
    /// The pack's position in the response.
    pub pack: u32,
    /// The first byte.
    pub offset: u32,
    /// The block's size.
    pub len: u32,
}

/// A range of a pack.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct RemoteRangeRequest {
    /// The remote's name.
    pub name: String,
    /// The pack's number.
    pub pack: PackId,
    /// The first byte.
    pub offset: u32,
    /// At most 8 MiB.
    pub len: u32,
}

/// Bytes of a pack. The receiver verifies them.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct RemoteBytes {
    /// As the remote returned them.
    #[schemars(with = "Vec<u8>")]
    pub bytes: Bytes,
}

/// A pack that could not be read.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct RemoteSuspectRequest {
    /// The remote's name.
    pub name: String,
    /// The pack's number.
    pub pack: PackId,
}
