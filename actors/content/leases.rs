//! What keeps blocks that no pin keeps yet: imports under way, and leases of what was imported or is being read.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures_util::future::BoxFuture;
use ipfs_kit_content::cid::Cid;
use ipfs_kit_content::private::public;
use ipfs_kit_core::id;
use ipfs_kit_core::pin::direct;
use ipfs_kit_store::blocks::{BlockStore, Key, Lease, LeaseError, LeaseId, MAX_LEASES};
use tokio::time::Instant;

use crate::shared::Shared;

/// What the lease of an import says before its root.
const IMPORT_LEASE: &str = "import ";
/// The same for a lease that keeps only the root block.
const DIRECT_LEASE: &str = "direct ";
/// The same for an import that asked for no pin.
const UNPINNED_LEASE: &str = "unpinned ";

/// The same for a reader, with its number before the root. It ends at a time, whatever becomes of the pin.
const READER_LEASE: &str = "reader ";
/// Readers leave most of the store's leases to imports.
const READER_LEASES_MAX: usize = MAX_LEASES / 16;

/// Says what the leases of some roots are good for, in their order.
pub type LeaseJudge =
    Arc<dyn Fn(Vec<id::Cid>) -> BoxFuture<'static, Vec<LeaseVerdict>> + Send + Sync>;

/// What the lease of a root is good for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LeaseVerdict {
    /// Nothing: the pin has its minimum of copies.
    Done,
    /// The pin has proven replicas, but too few. A lease stays. A retained replica goes: nothing counts or repairs it,
    /// so it could block a drain or garbage collection for ever.
    BelowMinimum,
    /// Nothing so far: the root is no pin.
    NoPin,
    /// The copies are made from it, or nobody could be asked.
    Needed,
}

/// When each import under way began, in that order.
#[derive(Clone, Default)]
pub struct Flights(Shared<BTreeMap<u64, Instant>>);

/// An import under way. Its blocks are below no root yet, so it must last until its root is guarded or leased.
pub struct Flight {
    flights: Flights,
    number: u64,
    blocks: BlockStore,
}

impl Flights {
    /// An import through an upload handle begins; it ends when the flight is dropped.
    pub fn begin(&self, blocks: BlockStore) -> Flight {
        let number = self.0.write(|all| {
            let number = all.last_key_value().map_or(0, |(last, _)| last + 1);
            all.insert(number, Instant::now());
            number
        });
        Flight { flights: self.clone(), number, blocks }
    }

    /// When the oldest one began.
    pub(super) fn since(&self) -> Option<Instant> {
        self.0.read(|all| all.values().next().copied())
    }
}

impl Flight {
    /// The handle to write through. Garbage collection does not keep what is put through another.
    #[must_use]
    pub fn blocks(&self) -> BlockStore {
        self.blocks.clone()
    }
}

impl Drop for Flight {
    fn drop(&mut self) {
        self.flights.0.write(|all| all.remove(&self.number));
    }
}

/// When the grace period of blocks that are uploaded now without a pin ends; `None` if there is none. It is rounded up,
/// because the store has a file for each deadline.
pub fn grace_deadline(now_ms: u64, grace_ms: u64) -> Option<u64> {
    (grace_ms > 0).then(|| (now_ms + grace_ms).next_multiple_of(grace_ms.div_ceil(24)))
}

/// Keeps an imported root until its holders have it. Durable on return.
pub fn lease_import(blocks: &BlockStore, root: &Cid) -> Result<LeaseId, LeaseError> {
    blocks.lease(&format!("{IMPORT_LEASE}{root}"), &[Key::from(root)], None)
}

/// The same for a root that nobody has promised to keep, so `block.rm` ignores the lease.
pub fn lease_unpinned(blocks: &BlockStore, root: &Cid) -> Result<LeaseId, LeaseError> {
    blocks.lease(&format!("{UNPINNED_LEASE}{root}"), &[Key::from(root)], None)
}

pub(super) fn is_unpinned(lease: &Lease) -> bool {
    lease.reason.starts_with(UNPINNED_LEASE)
}

/// Keeps roots that are here and asked for as if they had just been imported: all of them, durable on return,
/// or none. Each comes with whether its pin is direct.
pub fn lease_present(blocks: &BlockStore, roots: &[(id::Cid, bool)]) -> Result<(), LeaseError> {
    let reason = |(root, is_direct): &(id::Cid, bool)| {
        format!("{}{}", if *is_direct { DIRECT_LEASE } else { IMPORT_LEASE }, root.to_cid())
    };
    let reasons: Vec<_> = roots.iter().map(reason).collect();
    let keys: Vec<_> = roots.iter().map(|(root, _)| [Key::from(&root.to_cid())]).collect();
    let wanted: Vec<(&str, &[Key])> =
        reasons.iter().zip(&keys).map(|(reason, key)| (reason.as_str(), &key[..])).collect();
    blocks.lease_each(&wanted, None).map(drop)
}

/// Keeps what is here of a root until a time, in place of the reader's earlier lease. Durable on return.
pub fn lease_for_reader(
    blocks: &BlockStore,
    root: &Cid,
    reader: u64,
    until_ms: u64,
) -> Result<(), LeaseError> {
    let (reason, leases) = (format!("{READER_LEASE}{reader} {root}"), blocks.leases());
    if let Some(lease) = leases.iter().find(|it| it.reason == reason) {
        return blocks.extend_lease(lease.id, Some(until_ms));
    }
    let count = leases.iter().filter(|it| it.reason.starts_with(READER_LEASE)).count();
    if count >= READER_LEASES_MAX {
        return Err(LeaseError::TooMany { leases: count, roots: count });
    }
    blocks.lease(&reason, &[Key::from(root)], Some(until_ms)).map(drop)
}

/// Ends the leases of a reader, under whichever key it has found the root.
pub fn release_reader(blocks: &BlockStore, root: &Cid, reader: u64) -> Result<(), LeaseError> {
    let mut leases = blocks.leases();
    leases
        .retain(|it| reader_of(it).is_some_and(|(of, key)| of == reader && public(&key) == *root));
    blocks.release_leases(&Vec::from_iter(leases.iter().map(|it| it.id)))
}

/// The number of a lease's reader, and its root.
pub fn reader_of(lease: &Lease) -> Option<(u64, Cid)> {
    let (reader, root) = lease.reason.strip_prefix(READER_LEASE)?.split_once(' ')?;
    Some((reader.parse().ok()?, root.parse().ok()?))
}

/// The root of the pin that a lease waits for.
pub fn leased_pin(lease: &Lease) -> Option<Cid> {
    [IMPORT_LEASE, DIRECT_LEASE, UNPINNED_LEASE]
        .iter()
        .find_map(|it| lease.reason.strip_prefix(it))?
        .parse()
        .ok()
}

/// The CID to walk for the blocks that a lease keeps.
pub fn leased_import(lease: &Lease) -> Option<Cid> {
    let root = leased_pin(lease).or_else(|| Some(reader_of(lease)?.1))?;
    let is_direct = lease.reason.starts_with(DIRECT_LEASE);
    Some(if is_direct { direct::scope(&id::Cid::from(root), true) } else { root })
}
