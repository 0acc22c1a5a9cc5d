//! DAGs, CARs and blocks.

use futures_util::{Stream, StreamExt};
use hyper::Method;
use ipfs_kit_model::id::Cid;
use ipfs_kit_model::ops::{
    AddEvent, CarImported, CarOptions, Put, PutOptions, Table, TableOutput, TableQuery, VerifyLine,
};

use super::{Client, Download, content};
use crate::error::{Error, Unsent};
use crate::pipe::BlockingWriter;
use crate::request::{Asking, parse};

impl Client {
    /// A DAG as CAR.
    pub async fn export_car(&self, root: &Cid) -> Result<Download, Error> {
        self.answered(Asking::new(Method::GET, &format!("/dag/export/{root}"))).await
    }

    /// A backup of the cluster's state.
    pub async fn backup(&self) -> Result<Download, Error> {
        self.answered(Asking::new(Method::GET, "/cluster/backup")).await
    }

    /// The rows of a table that a query asks for.
    pub async fn table(
        &self,
        table: Table,
        query: &TableQuery,
        output: TableOutput,
    ) -> Result<Download, Error> {
        let path = format!("/tables/{table:?}.{:?}", output.format).to_lowercase();
        let exact = output.exact.then_some(("exact", true));
        self.answered(Asking::new(Method::GET, &path).query(query)?.query(&exact.as_slice())?).await
    }

    /// A block's bytes.
    pub async fn block(&self, cid: &Cid) -> Result<Vec<u8>, Error> {
        self.answered(Asking::new(Method::GET, &format!("/block/{cid}"))).await?.whole().await
    }

    /// The value at a path, in a codec by name.
    pub async fn value(&self, path: &str, codec: &str) -> Result<Vec<u8>, Error> {
        let asking = content("/dag/value", path)?.query(&[("codec", codec)])?;
        Ok(self.send(asking).await?.whole().await?.to_vec())
    }

    /// Stores a block.
    pub async fn put(&self, data: Vec<u8>, options: &PutOptions) -> Result<Put, Error> {
        let asking = Asking::new(Method::PUT, "/block").query(options)?.bytes(data);
        self.send(asking).await?.json().await
    }

    /// Checks every block that the node has stored.
    pub async fn verify(
        &self,
    ) -> Result<impl Stream<Item = Result<VerifyLine, Error>> + use<>, Error> {
        let answer = self.send(Asking::new(Method::GET, "/store/verify")).await?;
        Ok(answer.lines().map(|line| match parse(&line?)? {
            VerifyLine::Failed { error } => Err(error.into()),
            line => Ok(line),
        }))
    }

    /// Uploads the CAR that `produce` writes, on a thread of its own. Returns when the node is done.
    pub async fn import_car<E: From<Error> + Send + 'static>(
        &self,
        options: &CarOptions,
        produce: impl FnOnce(&mut BlockingWriter) -> Result<(), Unsent<E>> + Send + 'static,
        on_event: impl FnMut(AddEvent),
    ) -> Result<CarImported, E> {
        let asking = Asking::new(Method::PUT, "/dag/import").query(options)?;
        let (imported, ()) = self.upload(asking, produce, on_event, None).await?;
        Ok(imported)
    }
}
