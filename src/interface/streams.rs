//! The input and output types of every streamed operation, and [`open`], which opens one with them.

use std::io::Read;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::stream::BoxStream;
use ipfs_kit_model::error_code::Code;
use ipfs_kit_model::event::EventPage;
use ipfs_kit_model::id::Cid;
use ipfs_kit_model::ops::{self, ContentInfo, Streamed, TableOutput, TablePageRequest};
use tokio::sync::mpsc::Sender;

use super::{
    AddEvent, AddOptions, Added, ByteRange, CarImported, CarOptions, Failure, ImportSource, Node,
    OpenFile, Put, PutOptions, VerifyLine, Walked,
};

/// The marker under which this crate gives streamed operations their types; see [`Streamed`].
#[derive(Clone, Copy, Debug)]
pub struct Io;

/// The input of the streamed operation `O`.
pub type Input<O> = <O as Streamed<Io>>::Input;

/// A stream that may break off with a failure.
pub type Items<T> = BoxStream<'static, Result<T, Failure>>;

/// Opens a streamed operation with its types.
pub fn open<O: Streamed<Io>>(
    node: &dyn Node,
    input: O::Input,
) -> BoxFuture<'static, Result<O::Output, Failure>> {
    let name = O::INFO.name;
    let opening = node.open(name, Box::new(input));
    Box::pin(async move {
        let output = opening.await?.downcast::<O::Output>();
        output.map(|output| *output).map_err(|_| unexpected_output(name))
    })
}

fn unexpected_output(name: &str) -> Failure {
    Failure::new(Code::Internal, format!("the output of {name} has an unexpected type"))
}

impl Streamed<Io> for ops::Add {
    type Input = (Box<dyn ImportSource>, AddOptions, Sender<AddEvent>);
    type Output = Added;
}

impl Streamed<Io> for ops::BlockGet {
    type Input = Cid;
    type Output = Bytes;
}

impl Streamed<Io> for ops::BlockPut {
    type Input = (Bytes, PutOptions);
    type Output = Put;
}

impl Streamed<Io> for ops::Cat {
    /// A path, and the part of the file to read.
    type Input = (String, ByteRange);
    type Output = OpenFile;
}

impl Streamed<Io> for ops::ClusterBackup {
    type Input = ();
    type Output = Items<Bytes>;
}

impl Streamed<Io> for ops::ContentLs {
    /// A path, and whether to return names only, without reading the entries' blocks.
    type Input = (String, bool);
    type Output = Items<ContentInfo>;
}

impl Streamed<Io> for ops::DagExport {
    type Input = Cid;
    type Output = Items<Bytes>;
}

impl Streamed<Io> for ops::DagGet {
    /// A path, and the name of the output codec.
    type Input = (String, String);
    type Output = Bytes;
}

impl Streamed<Io> for ops::DagImport {
    type Input = (Box<dyn Read + Send>, CarOptions, Sender<AddEvent>);
    type Output = CarImported;
}

impl Streamed<Io> for ops::DagPut {
    type Input = (Bytes, PutOptions);
    type Output = Put;
}

impl Streamed<Io> for ops::EventsFollow {
    type Input = ops::EventsFollowRequest;
    type Output = Items<EventPage>;
}

impl Streamed<Io> for ops::FilesLs {
    /// A mutable path, and whether to return names only, without reading the entries' blocks.
    type Input = (String, bool);
    type Output = Items<ContentInfo>;
}

impl Streamed<Io> for ops::FilesRead {
    /// A mutable path, and the part of the file to read.
    type Input = (String, ByteRange);
    type Output = OpenFile;
}

impl Streamed<Io> for ops::FilesWrite {
    /// If the bytes end with a failure, nothing is written.
    type Input = (ops::FilesWriteOptions, Items<Bytes>);
    type Output = ops::FilesChanged;
}

impl Streamed<Io> for ops::Get {
    /// A path.
    type Input = String;
    type Output = Items<Walked>;
}

impl Streamed<Io> for ops::IndexExport {
    type Input = (TablePageRequest, TableOutput);
    type Output = Items<Bytes>;
}

impl Streamed<Io> for ops::PubsubSub {
    /// The topic.
    type Input = String;
    type Output = Items<ops::TopicMessage>;
}

impl Streamed<Io> for ops::Refs {
    type Input = ops::RefsOptions;
    type Output = Items<ops::BlockRef>;
}

impl Streamed<Io> for ops::StoreVerify {
    type Input = ();
    type Output = Items<VerifyLine>;
}
