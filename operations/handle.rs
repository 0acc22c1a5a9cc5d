//! The handle that interfaces hold.

use std::any::Any;
use std::io::Read;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::future::{BoxFuture, FutureExt};
use futures_util::stream::{self, BoxStream, StreamExt};
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::ops::{self, ContentInfo, Dispatcher, TableOutput, TablePageRequest};
use tokio::sync::mpsc;

use crate::Operations;
use ipfs_kit_actors::api::{
    self, AddEvent, AddOptions, Added, ByteRange, CarImported, CarOptions, Failure, ImportSource,
    OpenFile, Put, PutOptions, VerifyLine,
};

/// A handle on a node's operations.
pub(super) fn node(operations: Arc<Operations>) -> Arc<dyn api::Node> {
    Arc::new(Handle(operations))
}

struct Handle(Arc<Operations>);

impl api::Node for Handle {
    fn call(&self, name: String, json: Bytes) -> BoxFuture<'static, Result<Bytes, Failure>> {
        let operations = Arc::clone(&self.0);
        Box::pin(async move { operations.call(&name, &json).await })
    }

    fn ask(
        &self,
        name: &'static str,
        request: Box<dyn Any + Send>,
    ) -> BoxFuture<'static, Result<Box<dyn Any + Send>, Failure>> {
        let operations = Arc::clone(&self.0);
        Box::pin(async move { operations.ask_erased(name, request).await })
    }

    fn add(
        &self,
        source: Box<dyn ImportSource>,
        options: AddOptions,
        events: mpsc::Sender<AddEvent>,
    ) -> BoxFuture<'static, Result<Added, Failure>> {
        let operations = Arc::clone(&self.0);
        Box::pin(async move { operations.open::<ops::Add>((source, options, events)).await })
    }

    fn cat(&self, path: String, range: ByteRange) -> BoxFuture<'static, Result<OpenFile, Failure>> {
        let operations = Arc::clone(&self.0);
        Box::pin(async move { operations.open::<ops::Cat>((path, range)).await })
    }

    fn walk(&self, path: String) -> BoxStream<'static, Result<api::Walked, Failure>> {
        let operations = Arc::clone(&self.0);
        opened(async move { operations.open::<ops::Get>(path).await })
    }

    fn list(
        &self,
        path: String,
        names_only: bool,
    ) -> BoxStream<'static, Result<ContentInfo, Failure>> {
        let operations = Arc::clone(&self.0);
        opened(async move { operations.list_directory(&path, names_only).await })
    }

    fn table(
        &self,
        request: TablePageRequest,
        output: TableOutput,
    ) -> BoxStream<'static, Result<Bytes, Failure>> {
        let operations = Arc::clone(&self.0);
        opened(async move {
            let export = operations.open::<ops::IndexExport>((request, output)).await?;
            Ok(export.bytes(operations))
        })
    }

    fn backup(&self) -> BoxStream<'static, Result<Bytes, Failure>> {
        let operations = Arc::clone(&self.0);
        opened(async move { operations.open::<ops::ClusterBackup>(()).await })
    }
}

/// A stream that opens when it is first asked; a failure to open is its only item.
fn opened<T: Send + 'static>(
    opening: impl Future<Output = Result<BoxStream<'static, Result<T, Failure>>, Failure>>
    + Send
    + 'static,
) -> BoxStream<'static, Result<T, Failure>> {
    let opening = opening.map(|opened| match opened {
        Ok(items) => items,
        Err(failure) => stream::iter([Err(failure)]).boxed(),
    });
    stream::once(opening).flatten().boxed()
}

impl api::Dag for Handle {
    fn export_car(&self, root: Cid) -> BoxStream<'static, Result<Bytes, Failure>> {
        let operations = Arc::clone(&self.0);
        opened(async move { operations.open::<ops::DagExport>(root).await })
    }

    fn import_car(
        &self,
        car: Box<dyn Read + Send>,
        options: CarOptions,
        events: mpsc::Sender<AddEvent>,
    ) -> BoxFuture<'static, Result<CarImported, Failure>> {
        let operations = Arc::clone(&self.0);
        Box::pin(async move { operations.open::<ops::DagImport>((car, options, events)).await })
    }

    fn block(&self, cid: Cid) -> BoxFuture<'static, Result<Bytes, Failure>> {
        let operations = Arc::clone(&self.0);
        Box::pin(async move { operations.open::<ops::BlockGet>(cid).await })
    }

    fn value(&self, path: String, codec: String) -> BoxFuture<'static, Result<Bytes, Failure>> {
        let operations = Arc::clone(&self.0);
        Box::pin(async move { operations.open::<ops::DagGet>((path, codec)).await })
    }

    fn put(&self, data: Bytes, options: PutOptions) -> BoxFuture<'static, Result<Put, Failure>> {
        let operations = Arc::clone(&self.0);
        Box::pin(async move { operations.open::<ops::DagPut>((data, options)).await })
    }

    fn verify(&self) -> BoxStream<'static, Result<VerifyLine, Failure>> {
        let operations = Arc::clone(&self.0);
        opened(async move { operations.open::<ops::StoreVerify>(()).await })
    }
}
