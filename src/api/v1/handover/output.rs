//! Outputs on their way through a socket: the node writes a download where its client would.

use std::fs::File;
use std::io::{self, Write};

use bytes::Bytes;
use futures_util::{Stream, StreamExt};
use ipfs_kit_client::handover::never_waits;
use ipfs_kit_interface::Failure;
use ipfs_kit_model::error_code::Code;
use tokio::sync::mpsc;

use super::HandedFiles;

/// Chunks that wait for the disk; a chunk is no larger than a block.
const CHUNKS_MAX: usize = 4;

impl HandedFiles {
    /// Writes a download to the output that was handed over for it; how many bytes. Dropped, it ends with the few
    /// chunks that wait.
    ///
    /// # Errors
    /// As the download fails, or the output can't be written to. What came before is in the output, as with any
    /// download that breaks off.
    pub async fn fill(
        self,
        mut bytes: impl Stream<Item = Result<Bytes, Failure>> + Unpin,
    ) -> Result<u64, Failure> {
        let received = tokio::task::spawn_blocking(move || self.output()).await;
        let mut output = received.map_err(io::Error::other).flatten().map_err(unwritable)?;
        // Only memory has seals. Writing to it never waits, and a chunk is still in this core's cache.
        if rustix::fs::fcntl_get_seals(&output).is_ok() {
            let mut written = 0;
            while let Some(chunk) = bytes.next().await.transpose()? {
                output.write_all(&chunk).map_err(unwritable)?;
                written += chunk.len() as u64;
            }
            return Ok(written);
        }
        let (chunks, waiting) = mpsc::channel(CHUNKS_MAX);
        let writing = tokio::task::spawn_blocking(move || write(output, waiting));
        let mut fetched = Ok(());
        while let Some(chunk) = bytes.next().await {
            let sent = match chunk {
                // Whoever does not listen any more says why.
                Ok(chunk) => chunks.send(chunk).await.is_ok(),
                Err(failure) => {
                    fetched = Err(failure);
                    false
                }
            };
            if !sent {
                break;
            }
        }
        drop(chunks);
        let written = writing.await.map_err(io::Error::other).flatten();
        fetched?;
        written.map_err(unwritable)
    }

    fn output(self) -> io::Result<File> {
        let (output, _) = self.receive()?;
        if !never_waits(&output)? {
            return Err(io::Error::other("the passed descriptor is not a file"));
        }
        Ok(output)
    }
}

fn write(mut output: File, mut chunks: mpsc::Receiver<Bytes>) -> io::Result<u64> {
    let mut written = 0;
    while let Some(chunk) = chunks.blocking_recv() {
        output.write_all(&chunk)?;
        written += chunk.len() as u64;
    }
    Ok(written)
}

fn unwritable(error: io::Error) -> Failure {
    Failure::new(Code::Io, format!("cannot write to the output: {error}"))
        .hint("free up space there, or choose another destination")
}
