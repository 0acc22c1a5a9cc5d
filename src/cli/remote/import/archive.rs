//! The TAR archives that an import uploads while it produces them.

use std::io::{Read, Write};
use std::iter::once;
use std::pin::pin;

use bytes::Bytes;
use futures_util::future::try_join;
use futures_util::{Stream, StreamExt};
use ipfs_kit_client::pipe::{BlockingWriter, pipe};
use ipfs_kit_client::tarball::{END, EntryKind, entry_header, padding};
use ipfs_kit_client::{Client, Unsent};
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::ops::{AddEvent, AddOptions, Added};

use super::listing::{Chunk, Listing};
use crate::error::CliError;

const COPY_BYTES: usize = 256 << 10;

/// Consecutive bytes of an archive.
pub(super) enum Part<'a> {
    /// A header or padding.
    Framing(Bytes),
    /// Content, which has to be fetched.
    Content(Chunk<'a>),
}

/// The entries of the imported tree.
pub(super) fn parts(listing: &Listing) -> impl Iterator<Item = Part<'_>> {
    listing.entries.iter().flat_map(|entry| {
        let size_bytes = entry.size_bytes;
        let kind =
            if entry.is_directory { EntryKind::Directory } else { EntryKind::File { size_bytes } };
        let header = entry_header(&[&*entry.path], &kind);
        once(Part::Framing(header.into()))
            .chain(entry.chunks().map(Part::Content))
            .chain(once(Part::Framing(Bytes::from_static(padding(size_bytes)))))
    })
}

/// The entry of a file in the root directory.
pub(super) fn file(name: &str, content: Bytes) -> [Bytes; 3] {
    let size_bytes = content.len() as u64;
    let header = entry_header(&[name], &EntryKind::File { size_bytes });
    [header.into(), content, Bytes::from_static(padding(size_bytes))]
}

/// Adds a directory that has these entries. After an error in `entries`, nothing is added.
pub(super) async fn add(
    client: &Client,
    options: &AddOptions,
    entries: impl Stream<Item = Result<Bytes, CliError>>,
    on_event: impl FnMut(AddEvent),
) -> Result<Added, CliError> {
    let (sender, receiver) = pipe();
    let forward = async move {
        let mut entries = pin!(entries);
        while let Some(bytes) = entries.next().await {
            if sender.send(bytes?).await.is_err() {
                break;
            }
        }
        // If the node has stopped reading, its response says why.
        let _ = sender.end().await;
        Ok::<(), CliError>(())
    };
    let produce = move |out: &mut BlockingWriter| -> Result<(), Unsent<CliError>> {
        let (mut reader, mut buffer) = (receiver.into_blocking(), vec![0; COPY_BYTES]);
        let root: [&str; 0] = [];
        out.write_all(&entry_header(&root, &EntryKind::Directory))?;
        loop {
            let len = reader.read(&mut buffer).map_err(|error| {
                Unsent::Source(CliError::new(Code::Read, "the import stopped").because(&error))
            })?;
            if len == 0 {
                return Ok(out.write_all(&END)?);
            }
            out.write_all(&buffer[..len])?;
            // The node gives up on an upload that is silent for too long.
            out.flush()?;
        }
    };
    let ((), (added, ())) = try_join(forward, client.add(options, produce, on_event)).await?;
    Ok(added)
}
