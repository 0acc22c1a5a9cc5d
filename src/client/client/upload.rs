//! What goes to a node while it is made, and the node's answer, which may come before the end.

use std::io::Write;

use futures_util::StreamExt;
use ipfs_kit_model::ops::{AddEvent, AddOptions, Added};
use serde::de::DeserializeOwned;
use tokio::sync::oneshot;

use super::Client;
use super::handing::{EndOnDrop, adding};
use crate::error::{Error, Unsent};
use crate::pipe::{BlockingWriter, pipe};
use crate::request::{Asking, parse};
use crate::wire::{self, AddEnd, AddLine};

impl Client {
    /// Uploads the [archive](crate::tarball) that `produce` writes, on a thread of its own, and adds it. Returns when
    /// the node is done.
    ///
    /// An error of `produce` cuts the upload off, and the node adds nothing.
    pub async fn add<T: Send + 'static, E: From<Error> + Send + 'static>(
        &self,
        options: &AddOptions,
        produce: impl FnOnce(&mut BlockingWriter) -> Result<T, Unsent<E>> + Send + 'static,
        on_event: impl FnMut(AddEvent),
    ) -> Result<(Added, T), E> {
        self.upload(adding(options, wire::TAR)?, produce, on_event, None).await
    }

    /// The same for the bytes of a single file, however many they will be.
    pub async fn add_file<T: Send + 'static, E: From<Error> + Send + 'static>(
        &self,
        options: &AddOptions,
        produce: impl FnOnce(&mut BlockingWriter) -> Result<T, Unsent<E>> + Send + 'static,
        on_event: impl FnMut(AddEvent),
    ) -> Result<(Added, T), E> {
        self.upload(adding(options, wire::OCTETS)?, produce, on_event, None).await
    }

    /// The same for bytes that are here already.
    pub async fn add_bytes(
        &self,
        options: &AddOptions,
        bytes: impl AsRef<[u8]> + Send + 'static,
    ) -> Result<Added, Error> {
        let produce = move |writer: &mut BlockingWriter| Ok(writer.write_all(bytes.as_ref())?);
        Ok(self.add_file::<_, Error>(options, produce, |_| {}).await?.0)
    }

    /// `end` is what `produce` may wait for besides room for its bytes: with the answer there, or the upload
    /// given up, it waits for nothing more.
    pub(super) async fn upload<R, T, E>(
        &self,
        asking: Asking,
        produce: impl FnOnce(&mut BlockingWriter) -> Result<T, Unsent<E>> + Send + 'static,
        on_event: impl FnMut(AddEvent),
        end: Option<EndOnDrop>,
    ) -> Result<(R, T), E>
    where
        R: DeserializeOwned,
        T: Send + 'static,
        E: From<Error> + Send + 'static,
    {
        // Says what is wrong with address or token before a large upload is under way.
        self.operations().await?;
        let (sender, receiver) = pipe();
        let (done, produced) = oneshot::channel();
        let producing = move || {
            let mut writer = sender.into_blocking();
            let result = produce(&mut writer);
            let kept = match &result {
                Ok(_) => {
                    // The node may stop at the archive's own end; whether it has all is in its answer.
                    let _ = writer.finish();
                    None
                }
                // It is about to say why, which a request that breaks off would keep from being read.
                Err(Unsent::Stopped(_)) => Some(writer),
                // A part that is cut off is never taken as the whole.
                Err(Unsent::Source(_)) => None,
            };
            // Nobody hears it if the command has ended.
            let _ = done.send((result, kept));
        };
        // The runtime's own threads are waited for at its end, and a source such as standard input may say
        // nothing for ever.
        std::thread::Builder::new()
            .name("upload".to_owned())
            .spawn(producing)
            .map_err(|error| Error::defect("start the upload", error))?;
        let answered = self.follow_add(asking.stream(receiver.into_stream()), on_event).await;
        drop(end);
        let produced = produced.await;
        let (produced, _kept) =
            produced.map_err(|error| Error::defect("continue the upload", error))?;
        match (answered, produced) {
            (Ok(added), Ok(produced)) => Ok((added, produced)),
            (_, Err(Unsent::Source(error))) => Err(error),
            (Err(error), _) => Err(error.into()),
            (Ok(_), Err(Unsent::Stopped(source))) => Err(Error::Stopped { source }.into()),
        }
    }

    async fn follow_add<R: DeserializeOwned>(
        &self,
        asking: Asking,
        mut on_event: impl FnMut(AddEvent),
    ) -> Result<R, Error> {
        let mut lines = std::pin::pin!(self.send(asking).await?.lines());
        while let Some(line) = lines.next().await {
            match parse::<AddLine<R>>(&line?)? {
                AddLine::Event(event) => on_event(event),
                AddLine::End(AddEnd::Added(added)) => return Ok(added),
                AddLine::End(AddEnd::Failed { error }) => return Err(error.into()),
            }
        }
        Err(Error::NoResult)
    }
}
