//! What a node knows of the remotes besides the state. None of it is stored.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use ipfs_kit_actors::service::{ServiceRef, backoff};
use ipfs_kit_actors::shared::Shared;
use ipfs_kit_content::pack::Entry;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::ops::FailingPin;
use ipfs_kit_core::remote::catalog::SizeClass;
use ipfs_kit_core::remote::locator::{BlockKey, Locator, Place};
use ipfs_kit_core::remote::objects::PackId;
use ipfs_kit_core::remote::{Remote, RemoteError};
use ipfs_kit_handlers::Context;
use tokio::sync::{Mutex, Notify};
use tokio::time::Instant;

/// Failed attempts after which a pin is worth an alert.
const ATTEMPTS_NOTABLE: u32 = 3;

pub(crate) const RETRY_FIRST: Duration = Duration::from_secs(1);

const PIN_PAUSE_MAX: Duration = Duration::from_secs(120);

pub struct Remotes {
    pub(crate) ctx: Arc<Context>,
    by_prefix: Shared<BTreeMap<String, Arc<RemoteMemory>>>,
    /// Wakes the driver when a remote was added.
    pub(crate) added: Notify,
    /// Wakes the loading of indexes when a reader has timed out.
    pub(crate) stalled: Arc<Notify>,
    /// Whether a remote archives unread pins.
    pub(crate) notes_reads: AtomicBool,
    /// The roots that were read since the last report.
    pub(crate) reads: Shared<BTreeSet<Cid>>,
    /// The roots to announce for pinning services, and their peers to dial.
    pub(crate) offers: Shared<(BTreeSet<Cid>, BTreeSet<String>)>,
    pub(crate) offered: Notify,
    /// Held until the token of a new service is stored.
    pub(crate) adding_service: Mutex<()>,
}

impl Remotes {
    pub fn service(ctx: Arc<Context>) -> ServiceRef<Self> {
        // These outlive a restart, which would otherwise archive pins that are in use, forget suspect packs, and make
        // readers wait for every index again.
        let (reads, by_prefix, stalled) = (Shared::default(), Shared::default(), Arc::default());
        ServiceRef::new(move || Self {
            ctx: Arc::clone(&ctx),
            by_prefix: by_prefix.clone(),
            added: Notify::new(),
            stalled: Arc::clone(&stalled),
            notes_reads: AtomicBool::new(false),
            reads: reads.clone(),
            offers: Shared::default(),
            offered: Notify::new(),
            adding_service: Mutex::default(),
        })
    }

    pub(crate) fn of(&self, remote: &Remote) -> Arc<RemoteMemory> {
        self.by_prefix.write(|all| Arc::clone(all.entry(remote.prefix.clone()).or_default()))
    }

    /// Forgets the other remotes.
    pub(crate) fn keep(&self, remotes: &[Remote]) {
        self.by_prefix
            .write(|all| all.retain(|prefix, _| remotes.iter().any(|it| it.prefix == *prefix)));
    }
}

/// The concurrent activities of a remote's driver.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Activity {
    Upload(SizeClass),
    Release(SizeClass),
    Upkeep,
    /// Choosing the roots of mutable files to copy, and writing their markers.
    Files,
    /// Verifying suspect packs, and unregistering roots.
    Followup,
    /// Checking that every master has the keys of an encrypted remote.
    Keys,
}

impl Activity {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Upload(_) => "upload",
            Self::Release(_) => "release",
            Self::Upkeep => "upkeep",
            Self::Files => "files",
            Self::Followup => "followup",
            Self::Keys => "keys",
        }
    }
}

/// A pin whose next attempt has to wait.
pub(crate) struct Retry {
    pub(crate) due: Instant,
    attempts: u32,
    /// `None` while a pinning service is fetching it.
    reason: Option<String>,
}

/// How far the indexes are loaded.
#[derive(Default)]
pub(crate) struct Loading {
    /// The revision of the catalog at which all were.
    pub(crate) complete_at: Option<u64>,
    /// The last failure of the remote, and when it happened.
    pub(crate) failed: Option<(Instant, RemoteError)>,
    /// Packs of which neither the index nor the pack itself could be decoded, and when that was tried.
    pub(crate) undecodable: BTreeMap<PackId, Instant>,
}

/// For one remote.
#[derive(Default)]
pub(crate) struct RemoteMemory {
    /// Where both are needed, the state is locked first.
    pub(crate) locator: Shared<Locator>,
    pub(crate) loading: Mutex<Loading>,
    /// A reader has timed out, and no index has arrived since. Other readers then don't wait.
    pub(crate) is_stalled: AtomicBool,
    /// Held from a request about a root until its result is committed.
    pub(crate) registering: Mutex<()>,
    pub(crate) backing_up: Mutex<()>,
    /// The packs that running uploads rely on, although no copy may use them yet.
    pub(crate) in_use: Shared<BTreeMap<SizeClass, BTreeSet<PackId>>>,
    /// Packs that were read in full and found intact, each with the log index before that read.
    pub(crate) verified: Shared<BTreeMap<PackId, u64>>,
    /// Adopted roots that have no copy yet. An index on the remote lists them already.
    pub(crate) adopted: Shared<BTreeSet<Cid>>,
    /// When the latest copy of each namespace began, if that was recently.
    pub(crate) files_begun: Shared<BTreeMap<String, Instant>>,
    /// The revision of the table of namespaces at which all were found copied.
    pub(crate) files_copied_at: Shared<Option<u64>>,
    /// Packs that a member could not read.
    pub(crate) suspects: Shared<BTreeSet<PackId>>,
    /// Why the last attempt of an activity failed.
    pub(crate) errors: Shared<BTreeMap<Activity, RemoteError>>,
    pub(crate) retries: Shared<BTreeMap<Cid, Retry>>,
}

impl RemoteMemory {
    pub(crate) fn locate(&self, pack: PackId, entries: &[Entry]) {
        let place =
            |it: &Entry| (BlockKey::of(&it.cid), Place { pack, offset: it.offset, len: it.len });
        let places: Vec<_> = entries.iter().map(place).collect();
        self.locator.write(|locator| locator.insert(pack, places));
    }

    /// Delays a pin's next attempt.
    pub(crate) fn retry_later(&self, root: &Cid, reason: Option<String>) {
        self.retries.write(|retries| {
            let attempts = retries.get(root).map_or(1, |retry| retry.attempts.saturating_add(1));
            let due = Instant::now() + backoff(attempts, RETRY_FIRST, PIN_PAUSE_MAX);
            // A pinning service that has failed is asked again, and then reports the pin as queued.
            let reason = reason.or_else(|| retries.remove(root)?.reason);
            retries.insert(root.clone(), Retry { due, attempts, reason });
        });
    }

    /// Whether a pin's holders should offer it to the service: at first, and then about every 15 minutes.
    pub(crate) fn is_offer_due(&self, root: &Cid) -> bool {
        self.retries
            .read(|all| all.get(root).is_none_or(|it| it.attempts < 3 || it.attempts % 8 == 0))
    }

    pub(crate) fn error(&self) -> Option<RemoteError> {
        self.errors.read(|errors| errors.values().next().cloned())
    }

    /// Whether the check of the masters' keys is all that fails.
    pub(crate) fn only_keys_fail(&self) -> bool {
        self.errors.read(|errors| errors.keys().eq([&Activity::Keys]))
    }

    /// Some of the pins that keep failing.
    pub(crate) fn failing_pins(&self, max: usize) -> Vec<FailingPin> {
        let failing = |(cid, retry): (&Cid, &Retry)| {
            let reason = retry.reason.clone().filter(|_| retry.attempts >= ATTEMPTS_NOTABLE)?;
            Some(FailingPin { cid: cid.clone(), reason })
        };
        self.retries.read(|retries| retries.iter().filter_map(failing).take(max).collect())
    }

    /// Forgets what only a leader knows.
    pub(crate) fn stop_driving(&self) {
        self.in_use.write(BTreeMap::clear);
        self.files_copied_at.write(Option::take);
        self.verified.write(BTreeMap::clear);
        self.adopted.write(BTreeSet::clear);
        self.errors.write(BTreeMap::clear);
        self.retries.write(BTreeMap::clear);
    }
}
