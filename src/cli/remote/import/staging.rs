//! Downloaded chunks, kept on the node until the imported tree is pinned.
//!
//! A batch is a pinned directory with one file for each chunk, named by the chunk's id. The id covers the object's
//! version, so a chunk of an object that has changed is never reused. Only the caller's own claims are trusted.

use std::collections::BTreeMap;
use std::pin::pin;
use std::time::Duration;

use bytes::Bytes;
use futures_util::{Stream, StreamExt, stream};
use ipfs_kit_client::Client;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::index::unlisted;
use ipfs_kit_core::limits::PAGE_MAX;
use ipfs_kit_core::ops::{
    Ack, AddOptions, ClaimLs, ClaimLsRequest, PinRm, PinRmRequest, TextFilter,
};
use ipfs_kit_core::remote::marks::{NO_REMOTE, REMOTE_KEY};
use tokio::sync::mpsc;
use tokio::time::{Instant, timeout};

use super::archive::{self, Part};
use super::listing::{Chunk, Entry, Listing, REQUESTS_MAX, short_hash};
use crate::error::CliError;
use crate::progress::Progress;
use crate::remote::bucket::{Bucket, Location, read_file};

/// A batch lasts a tenth of the time so far, within these limits. An interruption loses at most that much work.
const BATCH_TIME_MIN: Duration = Duration::from_millis(500);
const BATCH_TIME_MAX: Duration = Duration::from_secs(300);
/// A batch also ends when no chunk arrives for this long.
const IDLE_MAX: Duration = Duration::from_secs(2);

/// A chunk's id and bytes.
type Downloaded = (u128, Bytes);

/// The batches of one import.
pub(super) struct Staging {
    client: Client,
    /// Those of every batch.
    options: AddOptions,
    batches: Vec<Cid>,
    chunks: BTreeMap<u128, Cid>,
}

impl Staging {
    /// Finds the batches of earlier imports from `location`. `target` are the options of the final pin; unless they
    /// say otherwise, an import that began privately stays private.
    pub(super) async fn load(
        client: Client,
        location: &Location,
        target: &mut AddOptions,
    ) -> Result<Self, CliError> {
        let mut metadata = unlisted();
        metadata.insert(REMOTE_KEY.to_owned(), NO_REMOTE.to_owned());
        let options = AddOptions {
            name: format!("remote-import-{:032x}", short_hash(&location.url())),
            private: target.private,
            profile: target.profile.clone(),
            replicas_min: Some(1),
            replicas_max: Some(1),
            expires_in_ms: target.expires_in_ms,
            metadata,
            constraint: target.constraint.clone(),
            // Downloads pause while a batch is being pinned.
            ack: Ack::Local,
            ..AddOptions::default()
        };
        let mut request = ClaimLsRequest {
            name: Some(TextFilter { text: options.name.clone(), ..TextFilter::default() }),
            limit: Some(PAGE_MAX),
            ..ClaimLsRequest::default()
        };
        let mut staging = Self { client, options, batches: Vec::new(), chunks: BTreeMap::new() };
        loop {
            let page = staging.client.run::<ClaimLs>(&request).await?;
            let is_last = page.items.is_empty() || page.items.len() as u64 >= page.count;
            request.before_ms = page.items.last().map(|own| own.claim.created_ms);
            for own in page.items {
                // The chunks of a batch that has lost its replica are downloaded again.
                if let Err(error) = staging.index(&own.cid).await
                    && own.claim.copies > 0
                {
                    return Err(staging.unreadable(error));
                }
                if own.private {
                    staging.options.private = Some(*target.private.get_or_insert(true));
                }
                staging.batches.push(own.cid);
            }
            if is_last {
                return Ok(staging);
            }
        }
    }

    /// The name of the temporary pins.
    pub(super) fn name(&self) -> &str {
        &self.options.name
    }

    async fn index(&mut self, batch: &Cid) -> Result<(), CliError> {
        let mut files = pin!(self.client.ls(&batch.to_string(), true).await?);
        while let Some(file) = files.next().await {
            let file = file?;
            if let (Ok(id), Some(cid)) = (u128::from_str_radix(&file.name, 16), file.cid) {
                self.chunks.insert(id, cid);
            }
        }
        Ok(())
    }

    fn unreadable(&self, error: CliError) -> CliError {
        error.hint(format!(
            "run the command again; to download everything again, first remove the pins that \
             ipfs-kit pin ls --name {} lists",
            self.name()
        ))
    }

    /// Downloads and stores the chunks that no batch has, and returns their size.
    pub(super) async fn download(
        &mut self,
        bucket: &Bucket,
        listing: &Listing,
        progress: &mut Progress,
    ) -> Result<u64, CliError> {
        let missing = || {
            let chunks = listing.entries.iter().flat_map(Entry::chunks);
            let identified = chunks.map(|chunk| (chunk.id(self.name()), chunk));
            identified.filter(|(id, _)| !self.chunks.contains_key(id))
        };
        let missing_bytes =
            missing().fold(0, |sum: u64, (_, chunk)| sum.saturating_add(chunk.len_bytes()));
        let staged_bytes = listing.bytes() - missing_bytes;
        let mut done_bytes = staged_bytes;
        progress.set(done_bytes);
        let on_bytes = |bytes: u64| {
            done_bytes += bytes;
            progress.set(done_bytes);
        };
        let (sender, receiver) = mpsc::channel(1);
        let storing = self.store(receiver, on_bytes);
        let (downloaded, stored) = tokio::join!(fetch(bucket, missing(), sender), storing);
        let batches = stored?;
        downloaded?;
        for batch in batches {
            self.index(&batch).await?;
            self.batches.push(batch);
        }
        Ok(done_bytes - staged_bytes)
    }

    /// Pins batches until the channel is closed, and returns their roots.
    async fn store(
        &self,
        mut receiver: mpsc::Receiver<Downloaded>,
        mut on_bytes: impl FnMut(u64),
    ) -> Result<Vec<Cid>, CliError> {
        let (start, mut batches) = (Instant::now(), Vec::new());
        while let Some(first) = receiver.recv().await {
            let end = Instant::now() + (start.elapsed() / 10).clamp(BATCH_TIME_MIN, BATCH_TIME_MAX);
            let chunks = stream::iter([first]).chain(receive_until(&mut receiver, end));
            let entries = chunks.flat_map(|(id, bytes)| {
                on_bytes(bytes.len() as u64);
                stream::iter(archive::file(&format!("{id:032x}"), bytes).map(Ok::<_, CliError>))
            });
            batches.push(archive::add(&self.client, &self.options, entries, |_| {}).await?.root);
        }
        Ok(batches)
    }

    /// The bytes of a part, once [`Staging::download`] has succeeded.
    pub(super) async fn read(&self, part: Part<'_>) -> Result<Bytes, CliError> {
        let chunk = match part {
            Part::Framing(bytes) => return Ok(bytes),
            Part::Content(chunk) => chunk,
        };
        let absent = || CliError::new(Code::Incomplete, "a downloaded chunk is not on the node");
        let cid = self.chunks.get(&chunk.id(self.name())).ok_or_else(absent)?;
        let read = read_file(&self.client, cid, 0..chunk.len_bytes()).await;
        read.map_err(|error| self.unreadable(error))
    }

    /// Removes the temporary pins.
    pub(super) async fn remove(&self) -> Result<(), CliError> {
        for batch in &self.batches {
            let name = Some(self.name().to_owned());
            let request = PinRmRequest { name, ..PinRmRequest::of(batch.clone()) };
            if let Err(error) = self.client.run::<PinRm>(&request).await
                && error.code() != Code::NotFound
            {
                return Err(CliError::from(error).hint(format!(
                    "the import is complete; remove the temporary pins that ipfs-kit pin ls --name {} lists",
                    self.name()
                )));
            }
        }
        Ok(())
    }
}

/// Sends chunks as their downloads finish. An error closes the channel, so the chunks before it are still pinned.
async fn fetch<'a>(
    bucket: &Bucket,
    chunks: impl Iterator<Item = (u128, Chunk<'a>)>,
    sender: mpsc::Sender<Downloaded>,
) -> Result<(), CliError> {
    let mut downloads =
        stream::iter(chunks)
            .map(|(id, chunk)| async move {
                chunk.download(bucket).await.map(|bytes| Some(id).zip(bytes))
            })
            .buffer_unordered(REQUESTS_MAX);
    // The receiver is dropped early only by an error of its own.
    while let Some(downloaded) = downloads.next().await {
        if let Some(chunk) = downloaded?
            && sender.send(chunk).await.is_err()
        {
            break;
        }
    }
    Ok(())
}

fn receive_until(
    receiver: &mut mpsc::Receiver<Downloaded>,
    end: Instant,
) -> impl Stream<Item = Downloaded> {
    stream::unfold(receiver, move |receiver| async move {
        let left = end.checked_duration_since(Instant::now())?;
        let next = timeout(left.min(IDLE_MAX), receiver.recv()).await.ok()??;
        Some((next, receiver))
    })
}
