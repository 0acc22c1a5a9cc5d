//! Methods of `dyn Node` for the most used streams. They only call [`open`], so a new stream does not need one.

use std::io::Read;

use bytes::Bytes;
use futures_util::future::{BoxFuture, TryFutureExt};
use futures_util::stream::StreamExt;
use ipfs_kit_model::id::Cid;
use ipfs_kit_model::ops::{self, ContentInfo, TableOutput, TablePageRequest};
use tokio::sync::mpsc;

use super::streams::{Items, open};
use super::{
    AddEvent, AddOptions, Added, ByteRange, CarImported, CarOptions, Failure, ImportSource, Node,
    OpenFile, Put, PutOptions, VerifyLine, Walked,
};

impl dyn Node + '_ {
    /// Imports a tree and, in a cluster, pins it. Progress goes to `events`; when its receiver is dropped
    /// the import is cancelled and leaves only unreferenced blocks behind.
    pub fn add(
        &self,
        source: Box<dyn ImportSource>,
        options: AddOptions,
        events: mpsc::Sender<AddEvent>,
    ) -> BoxFuture<'static, Result<Added, Failure>> {
        open::<ops::Add>(self, (source, options, events))
    }

    /// Opens a file for reading. Blocks that are not here are fetched from members that have them.
    pub fn cat(
        &self,
        path: String,
        range: ByteRange,
    ) -> BoxFuture<'static, Result<OpenFile, Failure>> {
        open::<ops::Cat>(self, (path, range))
    }

    /// Every entry at and below a path, depth first, parents before children. The root comes first.
    pub fn walk(&self, path: String) -> Items<Walked> {
        flatten(open::<ops::Get>(self, path))
    }

    /// The entries of a directory, however many, each read once; of anything else the thing itself. The
    /// same as all pages of `ls`.
    pub fn list(&self, path: String, names_only: bool) -> Items<ContentInfo> {
        flatten(open::<ops::ContentLs>(self, (path, names_only)))
    }

    /// All rows of a table that a query asks for.
    pub fn table(&self, request: TablePageRequest, output: TableOutput) -> Items<Bytes> {
        flatten(open::<ops::IndexExport>(self, (request, output)))
    }

    /// A backup of the cluster's state, in the form of `ipfs_kit_core::cluster::backup`; masters only.
    pub fn backup(&self) -> Items<Bytes> {
        flatten(open::<ops::ClusterBackup>(self, ()))
    }

    /// A DAG as CARv1, each block once, depth first. Blocks that are not here are fetched from members
    /// that have them.
    pub fn export_car(&self, root: Cid) -> Items<Bytes> {
        flatten(open::<ops::DagExport>(self, root))
    }

    /// Imports a CAR and pins its roots. Progress goes to `events`; when its receiver is dropped the
    /// import is cancelled and leaves only unreferenced blocks behind.
    pub fn import_car(
        &self,
        car: Box<dyn Read + Send>,
        options: CarOptions,
        events: mpsc::Sender<AddEvent>,
    ) -> BoxFuture<'static, Result<CarImported, Failure>> {
        open::<ops::DagImport>(self, (car, options, events))
    }

    /// A block's bytes, from here or from a member that has it.
    pub fn block(&self, cid: Cid) -> BoxFuture<'static, Result<Bytes, Failure>> {
        open::<ops::BlockGet>(self, cid)
    }

    /// The value at a path, written in a codec by name. Paths go through names of directories, keys of maps
    /// and positions in lists, and through links.
    pub fn value(&self, path: String, codec: String) -> BoxFuture<'static, Result<Bytes, Failure>> {
        open::<ops::DagGet>(self, (path, codec))
    }

    /// Stores a block.
    pub fn put(
        &self,
        data: Bytes,
        options: PutOptions,
    ) -> BoxFuture<'static, Result<Put, Failure>> {
        open::<ops::DagPut>(self, (data, options))
    }

    /// Reads and checks every block that is stored here.
    pub fn verify(&self) -> Items<VerifyLine> {
        flatten(open::<ops::StoreVerify>(self, ()))
    }
}

/// A stream that opens when it is first polled; a failure to open is its only item.
fn flatten<T: 'static>(opening: BoxFuture<'static, Result<Items<T>, Failure>>) -> Items<T> {
    opening.try_flatten_stream().boxed()
}
