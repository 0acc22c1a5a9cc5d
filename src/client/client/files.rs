//! The streams of mutable files, and the links of a DAG.

use futures_util::{Stream, StreamExt};
use hyper::Method;
use ipfs_kit_model::ops::{BlockRef, ByteRange, FilesChanged, FilesWriteOptions, RefsOptions};

use super::{Client, Download};
use crate::error::{Error, Unsent};
use crate::pipe::BlockingWriter;
use crate::request::{Asking, parse};
use crate::wire::RefLine;

impl Client {
    /// A mutable file's bytes.
    pub async fn read_file(&self, path: &str, range: ByteRange) -> Result<Download, Error> {
        let length = range.length.map(|length| ("length", length));
        let asking = Asking::new(Method::GET, "/files/read")
            .query(&[("path", path)])?
            .query(&[("offset", range.offset)])?
            .query(&length.as_slice())?;
        self.answered(asking).await
    }

    /// Writes what `produce` writes, on a thread of its own, to a mutable file. After an error of `produce`, the file is
    /// unchanged.
    pub async fn write_file<E: From<Error> + Send + 'static>(
        &self,
        options: &FilesWriteOptions,
        produce: impl FnOnce(&mut BlockingWriter) -> Result<(), Unsent<E>> + Send + 'static,
    ) -> Result<FilesChanged, E> {
        let asking = Asking::new(Method::PUT, "/files/write").query(options)?;
        let (changed, ()) = self.upload(asking, produce, |_| {}, None).await?;
        Ok(changed)
    }

    /// The links of a block or a DAG, one by one.
    pub async fn refs(
        &self,
        options: &RefsOptions,
    ) -> Result<impl Stream<Item = Result<BlockRef, Error>> + use<>, Error> {
        let answer = self.send(Asking::new(Method::GET, "/refs").query(options)?).await?;
        Ok(answer.lines().map(|line| match parse(&line?)? {
            RefLine::Link(link) => Ok(link),
            RefLine::Failed { error } => Err(error.into()),
        }))
    }
}
