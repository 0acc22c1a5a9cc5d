//! The streamed operations: each is opened as soon as it is admitted.

use std::sync::Arc;

use bytes::Bytes;
use ipfs_kit_actors::api::{
    Added, CarImported, Failure, Input, Io, Items, OpenFile, Put, VerifyLine, Walked,
};
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::ops::{self, ContentInfo, Opens};

use super::{Caller, Operations};

impl Opens<ops::Add, Io, Caller> for Operations {
    async fn open(
        self: Arc<Self>,
        (source, options, events): Input<ops::Add>,
        caller: Caller,
    ) -> Result<Added, Failure> {
        self.add(source, options, events, caller).await
    }
}

impl Opens<ops::Cat, Io, Caller> for Operations {
    async fn open(
        self: Arc<Self>,
        (path, range): Input<ops::Cat>,
        _: Caller,
    ) -> Result<OpenFile, Failure> {
        self.open_file(&path, range).await
    }
}

impl Opens<ops::Get, Io, Caller> for Operations {
    async fn open(self: Arc<Self>, path: String, _: Caller) -> Result<Items<Walked>, Failure> {
        self.walk_tree(&path).await
    }
}

impl Opens<ops::ContentLs, Io, Caller> for Operations {
    async fn open(
        self: Arc<Self>,
        (path, names_only): Input<ops::ContentLs>,
        _: Caller,
    ) -> Result<Items<ContentInfo>, Failure> {
        self.list_directory(&path, names_only).await
    }
}

impl Opens<ops::BlockGet, Io, Caller> for Operations {
    async fn open(self: Arc<Self>, cid: Cid, _: Caller) -> Result<Bytes, Failure> {
        self.block(cid).await
    }
}

/// A block is a value whose codec says nothing of it.
impl Opens<ops::BlockPut, Io, Caller> for Operations {
    async fn open(
        self: Arc<Self>,
        (data, options): Input<ops::BlockPut>,
        caller: Caller,
    ) -> Result<Put, Failure> {
        self.put(data, options, caller).await
    }
}

impl Opens<ops::DagPut, Io, Caller> for Operations {
    async fn open(
        self: Arc<Self>,
        (data, options): Input<ops::DagPut>,
        caller: Caller,
    ) -> Result<Put, Failure> {
        self.put(data, options, caller).await
    }
}

impl Opens<ops::DagGet, Io, Caller> for Operations {
    async fn open(
        self: Arc<Self>,
        (path, codec): Input<ops::DagGet>,
        _: Caller,
    ) -> Result<Bytes, Failure> {
        self.value(&path, &codec).await
    }
}

impl Opens<ops::ClusterBackup, Io, Caller> for Operations {
    async fn open(self: Arc<Self>, (): (), _: Caller) -> Result<Items<Bytes>, Failure> {
        self.backup().await
    }
}

impl Opens<ops::DagExport, Io, Caller> for Operations {
    async fn open(self: Arc<Self>, root: Cid, _: Caller) -> Result<Items<Bytes>, Failure> {
        Ok(self.export_car(root).await)
    }
}

impl Opens<ops::DagImport, Io, Caller> for Operations {
    async fn open(
        self: Arc<Self>,
        (car, options, events): Input<ops::DagImport>,
        caller: Caller,
    ) -> Result<CarImported, Failure> {
        self.import_car(car, options, events, caller).await
    }
}

impl Opens<ops::StoreVerify, Io, Caller> for Operations {
    async fn open(self: Arc<Self>, (): (), _: Caller) -> Result<Items<VerifyLine>, Failure> {
        Ok(self.verify())
    }
}
