//! The way back from the worst, on a folder whose node does not run: going on without the other masters, a new cluster
//! from a backup, and going over to where the others are.

use std::sync::Arc;

use ipfs_kit_actors::consensus::Replayed;
use ipfs_kit_actors::node::journal::{self, JournalError};
pub use ipfs_kit_actors::node::settings::Membership;
use ipfs_kit_actors::node::settings::Newer;
use ipfs_kit_actors::node::{history, local_state};
use ipfs_kit_actors::ports::Clock;
use ipfs_kit_adapters::clock::SystemClock;
use ipfs_kit_adapters::executor::Threads;
use ipfs_kit_config::Settings;
use ipfs_kit_core::cluster::token::JoinToken;
use ipfs_kit_core::codec::Kind;
use ipfs_kit_core::id::{NodeId, PeerKey};
use ipfs_kit_core::level::{Feature, Level};
use ipfs_kit_core::member::{Member, RaftStanding, Role};
use ipfs_kit_core::state::{ClusterState, LeftBehind};
use ipfs_kit_store::disk::Disk;
use ipfs_kit_store::folder::Folder;

pub use super::error::RecoverError;
use super::error::{EngineError, folder_error};
use super::files::{KEY_FILE, next_incarnation, open_disk, read_key, real_disk, remove_join_token};
use super::settings::{role_of, spec_of};
use super::{joining, secrets};
use crate::files::read_join_token;

/// Raft's term in which a cluster from a backup begins.
const FIRST_TERM: u64 = 1;
/// The epoch of a cluster that was never recovered or restored.
const FIRST_EPOCH: u64 = 1;

impl From<JournalError> for RecoverError {
    fn from(error: JournalError) -> Self {
        Self::History(error.into())
    }
}

/// A folder whose node does not run, and can't be started meanwhile.
struct Place {
    disk: Arc<dyn Disk>,
    key: PeerKey,
    membership: Membership,
    _lock: Folder,
}

impl Place {
    fn open(settings: &Settings) -> Result<Self, EngineError> {
        let path = &settings.folder;
        secrets::refuse_exposed_place(path)?;
        let disk = open_disk(path, real_disk)?;
        let lock = Folder::open(Arc::clone(&disk)).map_err(|source| folder_error(path, source))?;
        secrets::refuse_exposed(path)?;
        let key = PeerKey(read_key(&path.join(KEY_FILE))?.peer_key().into());
        let membership = journal::load_membership(&*disk)?.ok_or(RecoverError::NoCluster)?;
        Ok(Self { disk, key, membership, _lock: lock })
    }

    fn state(&self) -> Result<Option<Replayed>, RecoverError> {
        Ok(history::read_state(&self.disk, &self.key, &self.membership)?)
    }
}

/// A master that may go on without the others.
pub struct Remains {
    place: Place,
    has: Replayed,
}

impl Remains {
    /// What the master of a folder has left.
    pub fn of(settings: &Settings) -> Result<Self, EngineError> {
        let place = Place::open(settings)?;
        let node = place.membership.node;
        let has = place.state()?.ok_or(RecoverError::NoMaster { node })?;
        let own = has.state.members().get(&node);
        // With or without a vote: the end of its log may have a change that never took effect. But the log of a
        // former master ends before its demotion.
        let is_master = own.is_some_and(|own| own.spec.role == Role::Master);
        let taken = journal::load_role(&*place.disk)?;
        if !is_master || taken.is_some_and(|taken| taken.role != Role::Master) {
            return Err(RecoverError::NoMaster { node }.into());
        }
        Ok(Self { place, has })
    }

    /// This master's number.
    pub fn node(&self) -> NodeId {
        self.place.membership.node
    }

    /// What it has.
    pub fn has(&self) -> &Replayed {
        &self.has
    }

    /// The other masters, also those on their way into Raft or out of it: Raft may still count their votes.
    pub fn others(&self) -> Vec<&Member> {
        let votes = |m: &&Member| m.raft != RaftStanding::None && m.id != self.node();
        self.has.state.members().values().filter(votes).collect()
    }

    /// Makes it the only master, in a new history; durable on return.
    pub fn go_on(self) -> Result<u64, EngineError> {
        let Self { place, has: Replayed { mut state, term, .. } } = self;
        let node = place.membership.node;
        state
            .go_on_with(node, SystemClock.wall_ms())
            .map_err(|_| RecoverError::NoMaster { node })?;
        let epoch = state.epoch();
        let members = state.members().get(&node).cloned().into_iter().collect();
        let membership = Membership { epoch, founder: false, members, ..place.membership };
        history::begin(&place.disk, &place.key, &state, term + 1, &membership)
            .map_err(RecoverError::from)?;
        Ok(epoch)
    }
}

/// Gives a standalone node the backup of one; durable on return. `None` if either is of a cluster.
pub fn restore_standalone(
    settings: &Settings,
    state: &mut ClusterState,
) -> Result<Option<LeftBehind>, EngineError> {
    let path = &settings.folder;
    let disk = open_disk(path, real_disk)?;
    let _lock = Folder::open(Arc::clone(&disk)).map_err(|source| folder_error(path, source))?;
    if state.level() > Level::KNOWN
        || journal::load_membership(&*disk)?.is_some()
        || read_join_token(path)?.is_some()
    {
        return Ok(None);
    }
    let latest = local_state::files_roots(&*disk)?;
    let Some(left) = state.restore_standalone(latest, SystemClock.wall_ms()) else {
        return Ok(None);
    };
    let key = PeerKey(read_key(&path.join(KEY_FILE))?.peer_key().into());
    match local_state::restore(
        &disk,
        &crate::settings::storage_dirs(settings),
        key,
        state,
        &left.files_pinned,
    )? {
        true => Ok(Some(left)),
        false => Err(RecoverError::HasData.into()),
    }
}

/// Makes a backup's state that of the cluster that a folder's node has founded; durable on return.
pub fn restore(settings: &Settings, mut state: ClusterState) -> Result<LeftBehind, EngineError> {
    if state.level() > Level::KNOWN {
        return Err(RecoverError::Newer { level: state.level() }.into());
    }
    let place = Place::open(settings)?;
    let Membership { cluster, epoch, node, founder, .. } = place.membership;
    match place.state()? {
        None if !founder => return Err(RecoverError::NoMaster { node }.into()),
        None => {}
        Some(Replayed { state: now, .. }) => {
            // Founded and not used yet, or restored from this backup and never started: nothing is lost.
            let (members, pins) = (now.members().len(), now.pins().len());
            let is_restored = now.epoch() > state.epoch()
                && now.index() == state.index() + 1
                && now.pins().keys().eq(state.pins().keys());
            if members > 1 || (pins > 0 && !is_restored) {
                return Err(RecoverError::InUse { members, pins }.into());
            }
            if local_state::has_user_data(&now) && !is_restored {
                return Err(RecoverError::HasData.into());
            }
        }
    }
    let first = spec_of(settings, place.key, Role::Master);
    // By the time, like that of a recovery: a former member may have been in any epoch that began since the backup.
    let now_ms = SystemClock.wall_ms();
    let epoch = now_ms.max(epoch.max(state.epoch()) + 1);
    let (node, left) = state.restore(cluster, epoch, &first, now_ms).map_err(EngineError::Spec)?;
    let members = state.members().values().cloned().collect();
    let membership = Membership { cluster, epoch, node, founder: false, members };
    history::begin(&place.disk, &place.key, &state, FIRST_TERM, &membership)
        .map_err(RecoverError::from)?;
    Ok(left)
}

/// Lets the master of a folder go over to the history of which it has heard; what it holds stays.
pub fn rejoin(settings: &Settings) -> Result<Newer, EngineError> {
    let place = Place::open(settings)?;
    let newer = journal::load_newer(&*place.disk)?.ok_or(RecoverError::NothingNewer)?;
    remove_join_token(&settings.folder)?;
    history::follow(&place.disk, newer).map_err(RecoverError::from)?;
    Ok(newer)
}

/// Gives a stopped member its stored name, if that came from a service's environment, which a command lacks.
pub fn with_stored_name(settings: Settings) -> Settings {
    let place = crate::volume::is_marked(&settings.folder).then(|| Place::open(&settings));
    // The command reports why it can't be opened.
    let Some(Ok(Place { membership, .. })) = place else { return settings };
    let own = membership.members.into_iter().find(|it| it.id == membership.node);
    Settings { name: own.map_or(settings.name, |it| it.spec.name), ..settings }
}

/// Lets a stopped member join a cluster in a newer epoch with a token, and keep what it holds. Only the last write counts:
/// until then the node is as it was, and the same token admits it again.
pub async fn rejoin_with(
    settings: &Settings,
    token: &JoinToken,
) -> Result<Membership, EngineError> {
    let place = Place::open(settings)?;
    let before = &place.membership;
    if (before.cluster, before.epoch) == (token.cluster, token.epoch) {
        return Ok(place.membership);
    }
    // Epochs of different clusters are times by different clocks, and only the first one is never a successor's.
    let least = if token.cluster == before.cluster { before.epoch } else { FIRST_EPOCH };
    if token.epoch <= least || token.epoch == before.epoch {
        return Err(RecoverError::NotNewer { cluster: token.cluster }.into());
    }
    // A master's log is of no use there, and it is promoted again like any worker.
    let role = role_of(settings, Some(before)).min(Role::Worker);
    let incarnation = next_incarnation(&settings.folder, &place.disk, &place.key)?;
    let runtime = tokio::runtime::Handle::current();
    let threads = Threads::start(runtime.clone()).map_err(EngineError::Threads)?;
    let kind = if token.level.has(Feature::Hosts) { Kind::Rejoin } else { Kind::Join };
    let admitted =
        joining::ask(settings, incarnation, (&threads, &runtime), (kind, token), role).await?;
    remove_join_token(&settings.folder)?;
    if let Some(end) = admitted.erased {
        history::mark_erased(&place.disk, &place.key, admitted.membership.epoch, end)
            .map_err(RecoverError::from)?;
    }
    history::enter(&place.disk, &place.key, &admitted.membership).map_err(RecoverError::from)?;
    Ok(admitted.membership)
}
