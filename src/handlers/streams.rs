//! The streamed operations: each is opened as soon as it is admitted.

use std::sync::Arc;

use bytes::Bytes;
use ipfs_kit_actors::api::{
    Added, CarImported, Failure, Input, Io, Items, OpenFile, Put, VerifyLine, Walked,
};
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::ops::{self, ContentInfo, Opens};

use crate::adding::add;
use crate::backup::open_backup;
use crate::blocks::{block, verify};
use crate::cars::{export_car, import_car};
use crate::content::{list_directory, open_file, walk_tree};
use crate::dag::{put, value};
use crate::private::writing;
use crate::{Caller, Context};

impl Opens<ops::Add, Io, Caller> for Context {
    async fn open(
        self: Arc<Self>,
        (source, options, events): Input<ops::Add>,
        caller: Caller,
    ) -> Result<Added, Failure> {
        let is_private = if options.only_hash { Some(false) } else { options.private };
        let added =
            add(&self, source, options, events, writing(&self, caller, is_private).await?).await?;
        Ok(Added { root: added.root.public(), ..added })
    }
}

impl Opens<ops::Cat, Io, Caller> for Context {
    async fn open(
        self: Arc<Self>,
        (path, range): Input<ops::Cat>,
        caller: Caller,
    ) -> Result<OpenFile, Failure> {
        open_file(&self, &path, range, caller).await
    }
}

impl Opens<ops::Get, Io, Caller> for Context {
    async fn open(self: Arc<Self>, path: String, caller: Caller) -> Result<Items<Walked>, Failure> {
        walk_tree(&self, &path, caller).await
    }
}

impl Opens<ops::ContentLs, Io, Caller> for Context {
    async fn open(
        self: Arc<Self>,
        (path, names_only): Input<ops::ContentLs>,
        caller: Caller,
    ) -> Result<Items<ContentInfo>, Failure> {
        list_directory(&self, &path, names_only, caller).await
    }
}

impl Opens<ops::BlockGet, Io, Caller> for Context {
    async fn open(self: Arc<Self>, cid: Cid, caller: Caller) -> Result<Bytes, Failure> {
        block(&self, cid, caller).await
    }
}

/// A block is a value whose codec says nothing of it.
impl Opens<ops::BlockPut, Io, Caller> for Context {
    async fn open(
        self: Arc<Self>,
        (data, options): Input<ops::BlockPut>,
        caller: Caller,
    ) -> Result<Put, Failure> {
        put(&self, data, options, writing(&self, caller, None).await?).await
    }
}

impl Opens<ops::DagPut, Io, Caller> for Context {
    async fn open(
        self: Arc<Self>,
        (data, options): Input<ops::DagPut>,
        caller: Caller,
    ) -> Result<Put, Failure> {
        put(&self, data, options, writing(&self, caller, None).await?).await
    }
}

impl Opens<ops::DagGet, Io, Caller> for Context {
    async fn open(
        self: Arc<Self>,
        (path, codec): Input<ops::DagGet>,
        caller: Caller,
    ) -> Result<Bytes, Failure> {
        value(&self, &path, &codec, caller).await
    }
}

impl Opens<ops::ClusterBackup, Io, Caller> for Context {
    async fn open(self: Arc<Self>, (): (), _: Caller) -> Result<Items<Bytes>, Failure> {
        open_backup(&self).await
    }
}

impl Opens<ops::DagExport, Io, Caller> for Context {
    async fn open(self: Arc<Self>, root: Cid, caller: Caller) -> Result<Items<Bytes>, Failure> {
        Ok(export_car(&self, root, caller).await)
    }
}

impl Opens<ops::DagImport, Io, Caller> for Context {
    async fn open(
        self: Arc<Self>,
        (car, options, events): Input<ops::DagImport>,
        caller: Caller,
    ) -> Result<CarImported, Failure> {
        let caller = writing(&self, caller, options.private).await?;
        import_car(&self, car, options, events, caller).await
    }
}

impl Opens<ops::StoreVerify, Io, Caller> for Context {
    async fn open(self: Arc<Self>, (): (), _: Caller) -> Result<Items<VerifyLine>, Failure> {
        Ok(verify(&self))
    }
}
