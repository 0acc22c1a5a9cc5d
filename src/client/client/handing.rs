//! Trees whose large files are handed over open, and outputs, where the node is on this machine and lets us.

use std::fs::File;
use std::io;
use std::net::Shutdown;
use std::os::unix::fs::MetadataExt;
use std::os::unix::net::UnixStream;

use hyper::Method;
use hyper::header::CONTENT_TYPE;
use ipfs_kit_model::ops::{AddEvent, AddOptions, Added, ByteRange};

use super::{Client, Download, catting};
use crate::error::{Error, Unsent};
use crate::handover;
use crate::pipe::BlockingWriter;
use crate::request::Asking;
use crate::walk::{Survey, Walk};
use crate::wire::{self, HandoverOffer};

/// Where files can be handed over for one upload.
struct Handing {
    connection: UnixStream,
    end: EndOnDrop,
    ticket: String,
}

/// Ends a connection for all who wait at it.
pub(super) struct EndOnDrop(UnixStream);

impl Drop for EndOnDrop {
    fn drop(&mut self) {
        // One that has ended already is as good.
        let _ = self.0.shutdown(Shutdown::Both);
    }
}

impl Client {
    /// Uploads a walk and adds it, as [`Client::add`] does. Large files go from hand to hand if they can.
    pub async fn add_walk(
        &self,
        options: &AddOptions,
        walk: Walk,
        mut on_bytes: impl FnMut(u64) + Send + 'static,
        on_event: impl FnMut(AddEvent),
    ) -> Result<(Added, Survey), Error> {
        let mut request = adding(options, wire::TAR)?;
        let (mut connection, mut end) = (None, None);
        if let Some(handing) = self.handing().await {
            request = request.header(wire::TICKET_HEADER, &handing.ticket);
            (connection, end) = (Some(handing.connection), Some(handing.end));
        }
        let produce = move |writer: &mut BlockingWriter| {
            let written = walk.write_tar_handing(connection.as_ref(), writer, &mut on_bytes);
            written.map_err(Unsent::from)
        };
        self.upload(request, produce, on_event, end).await
    }

    /// Reads a file, as [`Client::cat`] does, into an output that the node is handed if it can be: then it is
    /// written there, and nothing is left to do.
    pub async fn cat_into(
        &self,
        path: &str,
        range: ByteRange,
        output: &File,
    ) -> Result<Option<Download>, Error> {
        let mut request = catting(path, range)?;
        let mut lent = None;
        if handover::never_waits(output).unwrap_or(false)
            && let Some(Handing { connection, end, ticket }) = self.handing().await
            && handover::lend(&connection, output).is_ok()
        {
            request = request.header(wire::TICKET_HEADER, &ticket);
            lent = Some(end);
        }
        let download = self.answered(request).await?;
        let is_done = lent.is_some() && download.is_written();
        Ok((!is_done).then_some(download))
    }

    /// What stands in the way only means that bytes are sent: if the node itself can't be reached, that
    /// fails too and says so.
    async fn handing(&self) -> Option<Handing> {
        // What another machine answers names no socket of this one.
        if !self.is_local {
            return None;
        }
        let answer = self.send(Asking::new(Method::POST, "/handover")).await.ok()?;
        let offer: HandoverOffer = answer.json().await.ok()?;
        let connection = self.take_up(&offer).await.ok()?;
        let end = EndOnDrop(connection.try_clone().ok()?);
        Some(Handing { connection, end, ticket: offer.ticket })
    }

    async fn take_up(&self, offer: &HandoverOffer) -> io::Result<UnixStream> {
        // Its owner is who runs the node. Without a folder here, that is not known.
        let folder = self.folder.as_ref().and_then(|it| std::fs::metadata(it).ok());
        handover::take_up(offer, folder.map(|folder| folder.uid())).await
    }
}

#[cfg(test)]
mod tests;

pub(super) fn adding(options: &AddOptions, content_type: &str) -> Result<Asking, Error> {
    let asking = Asking::new(Method::PUT, "/add").query(options)?;
    Ok(asking.header(CONTENT_TYPE.as_str(), content_type))
}
