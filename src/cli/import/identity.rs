//! Makes Kubo's peer ID that of the node.
//!
//! The node reads its key only when it starts, so the key is written to the data directory and takes effect then.

use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::{MetadataExt, fchown};
use std::path::Path;

use data_encoding::HEXLOWER;
use ipfs_kit_client::Client;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::ops::{self, Nothing};
use ipfs_kit_engine::IPFS_KEY_FILE;

use super::keys::import_record;
use super::report::{Kind, Report};
use super::source::Key;
use crate::error::CliError;

/// Returns whether the node must be restarted.
pub async fn import(
    client: &Client,
    folder: &Path,
    key: Key,
    report: &mut Report,
) -> Result<bool, CliError> {
    let (peer_id, id) = (key.name.peer_id(), key.name.to_string());
    let keys = client.run::<ops::KeyLs>(&Nothing {}).await?.items;
    if keys.iter().any(|stored| stored.name == "self" && stored.id == id) {
        report.identity = Some(peer_id);
        import_record(client, &key, Some("self".to_owned()), report).await?;
        return Ok(false);
    }
    let secret = match key
        .secret
        .clone()
        .and_then(|it| it.seed().ok_or_else(|| "it is not an Ed25519 key".to_owned()))
    {
        Ok(secret) => secret,
        Err(reason) => {
            report.lose(Kind::Identity, peer_id, reason.as_str());
            return Ok(false);
        }
    };
    if !report.dry_run {
        replace_key(folder, secret).map_err(|error| {
            CliError::new(
                Code::Io,
                format!("cannot write {}", folder.join(IPFS_KEY_FILE).display()),
            )
            .because(&error)
            .hint("run the command as the owner of the data directory")
        })?;
    }
    report.identity = Some(peer_id);
    import_record(client, &key, None, report).await?;
    if key.record.is_some() {
        let reason = "the record of `self` is not renewed yet; import again after the restart";
        report.note(Kind::Record, id, reason);
    }
    Ok(!report.dry_run)
}

/// The node's previous key stays under another name, because an IPNS name may depend on it.
fn replace_key(folder: &Path, seed: [u8; 32]) -> io::Result<()> {
    let text = format!("{}\n", HEXLOWER.encode(&seed));
    let path = folder.join(IPFS_KEY_FILE);
    match fs::read(&path) {
        Ok(current) if current == text.as_bytes() => return Ok(()),
        Ok(_) => {
            let mut backups =
                (1..1000).map(|number| folder.join(format!("{IPFS_KEY_FILE}.old{number}")));
            let free = backups.find(|backup| !backup.exists());
            fs::hard_link(&path, free.ok_or_else(|| io::Error::other("too many old keys"))?)?;
        }
        Err(error) if error.kind() == io::ErrorKind::NotFound => {}
        Err(error) => return Err(error),
    }
    // Only its owner can read a temporary file, and that must be the node's user even if root imports.
    let mut file = tempfile::NamedTempFile::new_in(folder)?;
    fchown(file.as_file(), Some(fs::metadata(folder)?.uid()), None)?;
    file.write_all(text.as_bytes())?;
    file.as_file().sync_all()?;
    file.persist(&path).map_err(|failed| failed.error)?;
    File::open(folder)?.sync_all()
}
