//! What each operation of the registry does, over the actors' handles. It knows no interface: neither HTTP nor the words of
//! a command line.
//!
//! [`over`] makes the operations of a node. `site` sends each one where it belongs, `committed` is what consensus decides
//! for them, `handle` what interfaces hold; the other files are the operations themselves, by family.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::cluster::coordination::{SubmitError, no_quorum};
use ipfs_kit_actors::node::Parts;
use ipfs_kit_actors::shared::Shared;
use ipfs_kit_core::accounts::activity::Activity;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::hint::Step;
use ipfs_kit_core::id::{Cid, NodeId};
use ipfs_kit_core::member::Role;
use ipfs_kit_core::metrics::CopyTally;
use ipfs_kit_core::ops::Announcing;
use ipfs_kit_supervision::AskError;
use tokio::sync::{Mutex, Notify, OnceCell, RwLock};
use tokio::time::Instant;

mod adding;
mod alerts;
mod announcing;
mod audit;
mod authentication;
mod background;
mod backup;
mod blocks;
mod bringing;
mod cache;
mod callers;
mod cars;
mod claims;
mod committed;
mod completeness;
mod content;
mod dag;
mod deny;
mod denylist;
mod describe;
mod events;
mod files;
mod follows;
mod handle;
mod health;
mod here;
mod index;
mod jobs;
mod joining;
mod keys;
mod limits;
mod machine;
mod many_pins;
mod members;
mod metrics;
mod moves;
mod names;
mod overview;
mod own_pins;
mod pin_progress;
mod pins;
mod proofs;
mod quotas;
mod raft;
mod reach;
mod reader;
mod rebalance;
mod records;
mod refs;
mod refusals;
mod remotes;
mod replica_progress;
mod roles;
mod service;
mod settings;
mod site;
mod small_files;
mod status;
mod streams;
mod swarm;
mod tasks;
mod time;
mod tokens;
mod user_claims;
mod users;

pub use callers::Caller;
pub use service::over;

/// How long a unary operation may take before it is answered with a timeout.
const WITHIN: Duration = Duration::from_secs(20);

/// How long coordination may take: a little longer than it tries, so that its own word is heard.
const ASK_WITHIN: Duration = Duration::from_secs(21);
/// How long this node's own leadership is relied on: it may be one of the past, or wait for its disk.
const DIRECT_WITHIN: Duration = Duration::from_secs(5);
/// Pause before another member is asked while nobody leads.
const LEADER_PAUSE: Duration = Duration::from_millis(40);

/// The paths of a fan-out, once they are read.
type List = Arc<OnceCell<Arc<[String]>>>;

/// Runs operations. Shared by the local interfaces and the other members' requests.
pub struct Operations {
    parts: Parts,
    /// The role whose shells run now.
    role: Shared<Role>,
    /// Members that content was read from a moment ago.
    recent: Shared<Option<(Instant, Vec<NodeId>)>>,
    /// Whether the leader may remove this member without asking for its leases again.
    is_leaving: Shared<bool>,
    /// Members that were dialled back a moment ago because they asked for it.
    dialled: Shared<BTreeMap<NodeId, Instant>>,
    /// This node's replicas as they were last counted, and until when that count is used.
    copy_tally: Shared<Option<(Instant, CopyTally)>>,
    /// The history of the overview, and its last answers.
    overview: Mutex<overview::memory::Memory>,
    /// The lists that jobs have read last: every item of a fan-out needs the same one.
    lists: Shared<VecDeque<(Cid, List)>>,
    /// Read from computing an expiry until its commit, and written to confirm a clock jump. An expiry that was computed
    /// before the confirmation and committed after it would be early by the whole jump.
    time_base: RwLock<()>,
    /// Read while a user changes an own pin, and written while a follow checks whose it is and changes it.
    own_labels: RwLock<()>,
    /// What the announcer last reported.
    announcing: Shared<Option<Announcing>>,
    /// The denylist as it was last built.
    denylist: Shared<Option<denylist::Built>>,
    /// The holdings' roots that were found incomplete.
    incomplete: Shared<BTreeMap<Cid, Cid>>,
    /// IPNS records from the DHT.
    name_cache: Shared<names::cache::Cache>,
    /// Wakes the republisher.
    name_published: Notify,
    /// Held from reading a claim until it is changed, where no single command does both.
    claims_lock: Mutex<()>,
    /// Held from reading a follow's row until its claims and the row are changed.
    follow_lock: Mutex<()>,
    /// Wakes the task that drives the follows.
    follows_changed: Notify,
    /// Held from reading users, tokens, or a standalone node's claims and audit log, until they are changed.
    accounts_lock: Mutex<()>,
    /// What named tokens have changed on a standalone node since it started.
    own_activity: Shared<Activity>,
    /// The queue of edits to mutable files, and the turns to commit them.
    files: files::queue::Files,
    /// Reports, restarts and the decoded table, for alerts.
    alerts: alerts::memory::Memory,
    /// Held while a plan of rebalancing is computed.
    rebalance_plan_lock: Mutex<()>,
    /// The indexes of the remotes' packs, and what is failing.
    remotes: remotes::memory::Memory,
}

impl Operations {
    /// Over the node's shells.
    pub fn new(parts: Parts, role: Shared<Role>) -> Self {
        let (recent, copy_tally) = (Shared::new(None), Shared::new(None));
        let incomplete = parts.holdings.incomplete.clone();
        Self {
            parts,
            role,
            recent,
            is_leaving: Shared::new(false),
            dialled: Shared::new(BTreeMap::new()),
            copy_tally,
            overview: Mutex::default(),
            lists: Shared::default(),
            time_base: RwLock::default(),
            own_labels: RwLock::default(),
            announcing: Shared::default(),
            denylist: Shared::default(),
            incomplete,
            name_cache: Shared::default(),
            name_published: Notify::new(),
            claims_lock: Mutex::new(()),
            follow_lock: Mutex::new(()),
            follows_changed: Notify::new(),
            accounts_lock: Mutex::new(()),
            own_activity: Shared::default(),
            files: files::queue::Files::default(),
            alerts: alerts::memory::Memory::default(),
            rebalance_plan_lock: Mutex::new(()),
            remotes: remotes::memory::Memory::default(),
        }
    }
}

/// Said by an operation that found out on the way that this node does not lead any more.
const NOT_LEADER: Code = Code::NotLeader;

fn nobody_leads(last: String) -> Failure {
    no_quorum(&SubmitError::NoLeader { within_ms: WITHIN.as_millis() as u64, last })
}

fn not_leader() -> Failure {
    failure(NOT_LEADER, "this node is no longer the leader".into())
}

/// A failure without a hint.
fn failure(code: Code, message: String) -> Failure {
    Failure::new(code, message)
}

fn no_cluster() -> Failure {
    failure(Code::NotRunning, "this node is not in a cluster".into()).hint(Step::Join.words())
}

fn busy(error: &AskError) -> Failure {
    failure(Code::Busy, error.to_string()).hint("try again in a moment")
}
