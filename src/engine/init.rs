//! Making a node's folder: judged first, then written, and a node's only with the last step.

use std::fs::OpenOptions;
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;
use std::sync::Arc;

use ipfs_kit_actors::node::journal::{self, MEMBERSHIP_FILE};
use ipfs_kit_actors::node::local_state;
use ipfs_kit_actors::node::membership;
use ipfs_kit_actors::node::settings::Membership;
use ipfs_kit_actors::ports::{Clock, Entropy};
use ipfs_kit_adapters::clock::SystemClock;
use ipfs_kit_adapters::entropy::SystemEntropy;
use ipfs_kit_client::folder::{ApiToken, METRICS_TOKEN_FILE, TOKEN_FILE};
use ipfs_kit_config::{FILE_NAME as CONFIG_FILE, Settings};
use ipfs_kit_core::cluster::bootstrap::Genesis;
use ipfs_kit_core::cluster::token::JoinToken;
use ipfs_kit_core::id::{ClusterId, PeerKey};
use ipfs_kit_core::level::Level;
use ipfs_kit_core::member::Role;
use ipfs_kit_net as net;
use ipfs_kit_store::disk::Disk;
use ipfs_kit_store::files::{read_bounded, write_atomic};
use ipfs_kit_store::folder::{Folder, NewFolder, UNFINISHED_FILE};

use super::error::{EngineError, file_error, folder_error};
use super::files::{
    CONFIG_BYTES_MAX, JOIN_TOKEN_FILE, KEY_FILE, open_disk, read_join_token, read_key, real_disk,
    remove_join_token,
};
use super::secrets;
use super::settings::spec_of;

#[cfg(test)]
mod tests;

/// Everything that `init` writes beside what makes the folder a node's.
const FILES: [&str; 6] =
    [KEY_FILE, TOKEN_FILE, METRICS_TOKEN_FILE, CONFIG_FILE, JOIN_TOKEN_FILE, MEMBERSHIP_FILE];

/// What the configuration was before a node got new settings with its place in a cluster.
const OLD_CONFIG_FILE: &str = "config.yaml.old";

/// How a node gets its place.
#[derive(Clone, Debug)]
pub enum Place {
    /// It works alone.
    Alone,
    /// It founds a cluster.
    Found,
    /// It joins at its first start.
    Join(Box<JoinToken>),
}

/// Makes a new node's folder. Everything is judged before anything is written, and what is written counts
/// only once all of it is durable: where this failed or was interrupted, there is no node, and it can be done
/// again.
pub fn init(settings: &Settings, place: &Place, config: &str) -> Result<PeerKey, EngineError> {
    let path = &settings.folder;
    secrets::refuse_exposed_place(path)?;
    let keypair = net::Keypair::generate()
        .map_err(|error| file_error(path.join(KEY_FILE), io::Error::other(error)))?;
    let key = PeerKey(keypair.peer_key().into());
    let founded = match place {
        Place::Found => Some(found(settings, key)?),
        Place::Alone | Place::Join(_) => None,
    };
    let disk = open_disk(path, real_disk)?;
    let folder = begin(path, &disk)?;
    write_secret(&path.join(KEY_FILE), &hex::encode(keypair.to_seed()))?;
    ApiToken::create(&path.join(TOKEN_FILE))?;
    // Without it the directory would be taken for one of the first release; see `former_listener`.
    ApiToken::create(&path.join(METRICS_TOKEN_FILE))?;
    if let Place::Join(token) = place {
        write_secret(&path.join(JOIN_TOKEN_FILE), &token.to_text())?;
    }
    if let Some(membership) = founded {
        journal::save_membership(&*disk, &membership)?;
    }
    write_atomic(&*disk, CONFIG_FILE, config.as_bytes())
        .map_err(|error| EngineError::SmallFile(error.into()))?;
    folder.finish().map_err(|source| folder_error(path, source))?;
    Ok(key)
}

/// Gives the node of a folder, which belongs to no cluster, a place in one. What it stores and has pinned stays its
/// own until the cluster has it. Only the last step counts: where this failed or was interrupted, the node is alone as
/// before, and it can be done again; so can a join that was not admitted.
pub fn enter(
    settings: &Settings,
    place: &Place,
    config: Option<&str>,
) -> Result<PeerKey, EngineError> {
    let path = &settings.folder;
    let disk = open_disk(path, real_disk)?;
    let refuse_member = || match journal::load_membership(&*disk)? {
        Some(Membership { cluster, node, .. }) => Err(EngineError::Member { cluster, node }),
        None => Ok(()),
    };
    // Of a member that runs this says more than that its folder is in use.
    refuse_member()?;
    let _lock = Folder::open(Arc::clone(&disk)).map_err(|source| folder_error(path, source))?;
    refuse_member()?;
    secrets::refuse_exposed(path)?;
    let key = PeerKey(read_key(&path.join(KEY_FILE))?.peer_key().into());
    let level = if let Place::Join(token) = place { token.level } else { Level::KNOWN };
    refuse_unmovable(&disk, &key, settings.role, level)?;
    let founded = match place {
        Place::Found => Some(found(settings, key)?),
        Place::Alone | Place::Join(_) => None,
    };
    if let Some(config) = config {
        // Somebody may have written comments into it.
        let old = read_bounded(&*disk, CONFIG_FILE, CONFIG_BYTES_MAX)?.unwrap_or_default();
        write_atomic(&*disk, OLD_CONFIG_FILE, &old)
            .and_then(|()| write_atomic(&*disk, CONFIG_FILE, config.as_bytes()))
            .map_err(|error| EngineError::SmallFile(error.into()))?;
    }
    if let Place::Join(token) = place {
        let (new, file) = (format!("{JOIN_TOKEN_FILE}.new"), path.join(JOIN_TOKEN_FILE));
        // What an interrupted attempt left.
        disk.remove(&new).or_else(|error| match error.is_not_found() {
            true => Ok(()),
            false => Err(EngineError::SmallFile(error.into())),
        })?;
        let text = format!("{}\n{}", token.to_text(), settings.role);
        write_secret(&path.join(&new), &text)?;
        disk.rename(&new, JOIN_TOKEN_FILE)
            .and_then(|()| disk.sync_dir(""))
            .map_err(|error| file_error(file, io::Error::other(error)))?;
    }
    if let Some(membership) = founded {
        // A token that was given before would be another cluster's.
        remove_join_token(path)?;
        journal::save_membership(&*disk, &membership)?;
    }
    Ok(key)
}

/// Refuses a standalone node that would lose something by joining a cluster.
pub(crate) fn refuse_unmovable(
    disk: &Arc<dyn Disk>,
    key: &PeerKey,
    role: Role,
    level: Level,
) -> Result<(), EngineError> {
    let Some(state) = local_state::read(disk, key)? else { return Ok(()) };
    let archived =
        state.first_archived().map(|root| EngineError::Archived { root: root.to_string() });
    archived
        .or_else(|| state.first_site().map(|site| EngineError::HasSite { site }))
        .or_else(|| {
            Some(EngineError::HasPrivate { root: state.first_stranded(role, level)?.to_string() })
        })
        .map_or(Ok(()), Err)
}

/// For `up --init`: makes the node unless it exists. No setting is written.
pub fn ensure(settings: &Settings, place: &Place) -> Result<(), EngineError> {
    if !crate::volume::mark(&settings.folder)? {
        init(settings, place, ipfs_kit_config::EMPTY_FILE)?;
    }
    Ok(())
}

/// Refuses a role that the node of a folder can't start with.
pub fn refuse_role(path: &Path, role: Role) -> Result<(), EngineError> {
    let disk = open_disk(path, real_disk)?;
    let has = match journal::load_membership(&*disk)? {
        Some(membership) => role_now(&*disk, &membership),
        None => read_join_token(path)?.and_then(|(_, role)| role),
    };
    match has {
        Some(has) if has != role => Err(EngineError::OtherRole { has, asked: role }),
        _ => Ok(()),
    }
}

/// The role of a member as its folder knows it.
fn role_now(disk: &dyn Disk, membership: &Membership) -> Option<Role> {
    let view = journal::load_view(disk);
    let mut known = view.iter().flat_map(|view| view.members().values()).chain(&membership.members);
    known.find(|member| member.id == membership.node).map(|member| member.spec.role)
}

/// Removes what an interrupted [`init`] left, so that none of it is taken for the user's; whether there was
/// anything.
pub fn discard_unfinished(path: &Path) -> Result<bool, EngineError> {
    let unfinished = path.join(UNFINISHED_FILE);
    if !unfinished.try_exists().map_err(|source| file_error(unfinished, source))? {
        return Ok(false);
    }
    secrets::refuse_exposed_place(path)?;
    begin(path, &open_disk(path, real_disk)?)?;
    Ok(true)
}

/// A locked folder without any of the files that are about to be written.
fn begin(path: &Path, disk: &Arc<dyn Disk>) -> Result<NewFolder, EngineError> {
    let folder = NewFolder::begin(Arc::clone(disk)).map_err(|source| folder_error(path, source))?;
    for name in FILES {
        match disk.remove(name) {
            Err(error) if !error.is_not_found() => {
                return Err(EngineError::SmallFile(error.into()));
            }
            _ => {}
        }
    }
    Ok(folder)
}

/// The first master's place in a new cluster.
fn found(settings: &Settings, key: PeerKey) -> Result<Membership, EngineError> {
    let mut id = [0; 16];
    SystemEntropy.fill(&mut id);
    let spec = spec_of(settings, key, Role::Master);
    let now = SystemClock.wall_ms();
    let founded = membership::found(&Genesis::single(ClusterId(id), &spec, now), key);
    founded.map(|(_, membership)| membership).map_err(EngineError::Spec)
}

/// Writes a file for its owner's eyes only; what it holds is durable on return.
fn write_secret(path: &Path, text: &str) -> Result<(), EngineError> {
    let write = || {
        let mut file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(path)?;
        writeln!(file, "{text}")?;
        file.sync_all()
    };
    write().map_err(|source| file_error(path.to_owned(), source))
}
