//! Bytes from the node to standard output, or into a file that appears whole or not at all.

use std::io::{self, IsTerminal, Write};
use std::path::Path;

use ipfs_kit_client::Download;
use ipfs_kit_client::staging::Staging;
use ipfs_kit_core::error_code::Code;

use super::error::{CliError, Done, VerbResult};
use super::session::Session;

/// Writes a download to standard output.
pub(super) async fn print<W: Write>(
    session: &mut Session<W>,
    mut download: Download,
) -> VerbResult {
    while let Some(chunk) = download.next().await? {
        session.out.bytes(&chunk)?;
    }
    session.out.flush()?;
    Ok(Done::Fully)
}

/// The same for an archive, which may be without some entries.
pub(super) async fn print_archive<W: Write>(
    session: &mut Session<W>,
    mut archive: Download,
) -> VerbResult {
    while let Some(chunk) = archive.next().await? {
        session.out.bytes(&chunk)?;
    }
    session.out.flush()?;
    Ok(say_left_out(session, &archive.left_out().await?))
}

/// Says what a copy is without, and how the command ends then.
pub(super) fn say_left_out<W: Write>(session: &Session<W>, lines: &[String]) -> Done {
    if lines.is_empty() {
        return Done::Fully;
    }
    for line in lines {
        session.say(&format!("skipped: {line}"));
    }
    session.say("everything else was written; read a skipped file with ipfs-kit cat, using the path that ipfs-kit ls shows");
    Done::Degraded
}

/// Writes a download into the new file `dest`; says how many bytes it has.
pub(super) async fn keep<W: Write>(
    session: &Session<W>,
    download: &mut Download,
    dest: &Path,
    label: String,
) -> Result<u64, CliError> {
    let mut file = Staging::file(dest)?;
    let mut progress = session.progress(label, None);
    let mut bytes = 0;
    while let Some(chunk) = download.next().await? {
        file.write(&chunk)?;
        bytes += chunk.len() as u64;
        progress.set(bytes);
    }
    progress.finish();
    file.place()?;
    Ok(bytes)
}

/// Binary data makes a terminal unusable.
pub(super) fn refuse_terminal(instead: &str) -> Result<(), CliError> {
    if !io::stdout().is_terminal() {
        return Ok(());
    }
    Err(CliError::new(Code::Usage, "refusing to write binary data to a terminal").hint(instead))
}
