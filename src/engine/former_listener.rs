//! Keeps the API's TCP listener for data directories of the first release, which listened there by default.
//!
//! Those directories are the ones without `metrics.token`. The first start creates that file, so the decision is
//! recorded before, in the file `api.upgrade`.

use std::path::Path;
use std::sync::Arc;

use ipfs_kit_client::folder::{METRICS_TOKEN_FILE, TOKEN_FILE};
use ipfs_kit_config::{self as config, ApiAddress, Loaded, Origin};
use ipfs_kit_store::disk::Disk;
use ipfs_kit_store::files::{read_bounded, write_atomic};
use ipfs_kit_store::folder::Folder;

use super::error::{EngineError, file_error, folder_error};
use super::files::{DiskMaker, open_disk};
use super::secrets;

/// The default of `api.listen` in the first release.
const ADDRESS: &str = "127.0.0.1:4702";
/// Exists if the listener was kept. It holds [`PENDING`] or [`WRITTEN`].
const STATE_FILE: &str = "api.upgrade";
/// The configuration does not have the setting yet, so every start supplies it.
const PENDING: &[u8] = b"pending\n";
/// The setting was written; from now on the configuration alone decides.
const WRITTEN: &[u8] = b"written\n";
const STATE_BYTES_MAX: u64 = 64;

/// Sets `api.listen` for a data directory of the first release, in `loaded` and in the configuration file, unless the
/// operator has set it. Can be interrupted at any point.
pub fn keep(loaded: &mut Loaded, disk: DiskMaker) -> Result<(), EngineError> {
    let folder = loaded.settings.folder.clone();
    let origin = loaded
        .entries
        .iter()
        .find(|entry| entry.key.path == "api.listen")
        .map(|entry| &entry.origin);
    let (is_in_file, is_unset) =
        (matches!(origin, Some(Origin::File { .. })), origin == Some(&Origin::Default));
    let is_former = exists(&folder, TOKEN_FILE)? && !exists(&folder, METRICS_TOKEN_FILE)?;
    if !exists(&folder, STATE_FILE)? && (!is_former || is_in_file) {
        return Ok(());
    }
    secrets::refuse_exposed_place(&folder)?;
    let disk = open_disk(&folder, disk)?;
    let _lock = Folder::open(Arc::clone(&disk)).map_err(|source| folder_error(&folder, source))?;
    secrets::refuse_exposed(&folder)?;
    match read_bounded(&*disk, STATE_FILE, STATE_BYTES_MAX)? {
        Some(state) if state == WRITTEN => return Ok(()),
        Some(_) => {}
        None => write(&*disk, STATE_FILE, PENDING)?,
    }
    if is_unset {
        loaded.settings.api.listen = ADDRESS.parse().ok();
        let why = "the default of the release that created this data directory";
        let add = |_: &Path, old: String| {
            Ok(config::with_setting(&old, "api.listen", Some(&ADDRESS.into()))
                .ok_or("its api section is not in block style")?)
        };
        if let Err(reason) = crate::config_file::rewrite(loaded, &*disk, add) {
            tracing::warn!(
                "using api.listen: {ADDRESS}, {why}; add it to the configuration, or set it to \"\" to use the socket only (the file was not changed: {reason})"
            );
            return Ok(());
        }
        tracing::info!("wrote api.listen: {ADDRESS} to the configuration, {why}");
    } else if !is_in_file {
        // A flag or a variable holds for this start only.
        return Ok(());
    }
    write(&*disk, STATE_FILE, WRITTEN)
}

/// Whether `address` is the kept listener. The operator did not ask for it, so a busy port must not stop the node.
pub fn is_kept(folder: &Path, address: &ApiAddress) -> Result<bool, EngineError> {
    Ok(address.to_string() == ADDRESS && exists(folder, STATE_FILE)?)
}

fn write(disk: &dyn Disk, name: &str, bytes: &[u8]) -> Result<(), EngineError> {
    write_atomic(disk, name, bytes).map_err(|error| EngineError::SmallFile(error.into()))
}

fn exists(folder: &Path, name: &str) -> Result<bool, EngineError> {
    let path = folder.join(name);
    match path.try_exists() {
        // Not a data directory: the start says so.
        Err(error) if error.kind() == std::io::ErrorKind::NotADirectory => Ok(false),
        exists => exists.map_err(|source| file_error(path, source)),
    }
}
