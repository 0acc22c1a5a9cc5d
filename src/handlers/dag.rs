//! Values in DAGs: reading them by path, storing them as blocks.

use bytes::Bytes;
use ipfs_kit_actors::api::{Ack, Failure, Put, PutOptions, scratch_failure};
use ipfs_kit_actors::causes::with_causes;
use ipfs_kit_actors::content::fetched::checked_block;
use ipfs_kit_actors::content::guard::Look;
use ipfs_kit_actors::content::ipfs::FindError;
use ipfs_kit_actors::content::ipfs::read::{Blocks, Error};
use ipfs_kit_actors::content::scratch::new_visited;
use ipfs_kit_actors::ports::{WorkLane, work};
use ipfs_kit_content::cid::{self, Codec, Hash, hashed_cid};
use ipfs_kit_content::hash::KNOWN;
use ipfs_kit_content::ipld::{self, Found, Ipld, IpldError};
use ipfs_kit_content::limits::{MAX_BLOCK_LEN_BYTES, MAX_RESOLVE_DEPTH};
use ipfs_kit_content::links::links;
use ipfs_kit_content::private;
use ipfs_kit_content::read::{ReadError, Resolver};
use ipfs_kit_content::walk::{DagWalk, LeafMemory};
use ipfs_kit_core::error_code::{Code, Reason};
use ipfs_kit_core::ops::{self, CidRequest, DagFigures, Handles};
use tokio::sync::mpsc;

use crate::adding::{grace_ends_ms, lease};
use crate::content::{blocks_of, read_failure, stored_for, unstored_blocks};
use crate::fetching::inspect_import;
use crate::import_pins::ImportPins;
use crate::paths::{immutable_path, split_path};
use crate::quotas::upload_store;
use crate::refusals::put_failure;
use crate::refusals::{stopping, walk_failure};
use crate::{Caller, Context, failure};

/// The value at a path; see `api::Node::value`.
pub async fn value(
    ctx: &Context,
    path: &str,
    codec: &str,
    caller: Caller,
) -> Result<Bytes, Failure> {
    let codec = codec_by_name(codec)?;
    let path = immutable_path(ctx, path, caller).await?;
    let (root, rest) = split_path(&path)?;
    let names: Vec<String> =
        rest.split('/').filter(|name| !name.is_empty()).map(str::to_owned).collect();
    if names.len() > MAX_RESOLVE_DEPTH {
        let error = ReadError::PathTooDeep { depth: names.len() };
        return Err(read_failure(&Error::Content(error)));
    }
    let blocks = blocks_of(ctx, root.clone(), caller).await;
    find_value(&blocks, root.public().to_cid(), &names, codec).await
}

/// Stores a block; see `api::Node::put`.
pub async fn put(
    ctx: &Context,
    data: Bytes,
    options: PutOptions,
    caller: Caller,
) -> Result<Put, Failure> {
    let codec = codec_by_name(&options.codec)?;
    let hash = Hash::from_name(&options.hash).ok_or_else(|| {
        failure(Code::Hash, format!("unsupported hash function {:?}", options.hash)).hint(KNOWN)
    })?;
    if data.len() > MAX_BLOCK_LEN_BYTES {
        let error = IpldError::TooLarge { len_bytes: data.len() };
        return Err(ipld_failure(&error));
    }
    let block = match &options.input_codec {
        None => data,
        Some(input) => ipld::transcode(codec_by_name(input)?, &data, codec)
            .map_err(|error| ipld_failure(&error))?
            .into(),
    };
    let cid = private::key(caller.audience(), &hashed_cid(codec, hash, &block));
    // A block that is not of its codec could neither be read nor copied.
    links(&cid, &block).map_err(|error| wrong_codec(&with_causes(&error)))?;
    let flight = ctx.flights.begin(upload_store(ctx, caller));
    let size_bytes = block.len() as u64;
    let (blocks, verified) = (flight.blocks(), checked_block(cid, block));
    let until_ms = grace_ends_ms(ctx).filter(|_| !options.pin && !options.lease);
    let job = move || {
        blocks.put_until(&[verified], until_ms)?;
        blocks.sync()
    };
    let stored = work(&*ctx.executor, WorkLane::Bulk, job).await;
    stored.map_err(|_| stopping())?.map_err(|error| put_failure(&error))?;
    if options.pin {
        // Its guard keeps the linked blocks until they are pinned.
        let look = inspect_import(ctx, &cid.into()).await?;
        if let Look::Absent(absent) = look {
            let message = format!("{absent}, a block below {cid}, is missing");
            return Err(failure(Code::Incomplete, message)
                .hint("the block is stored but not pinned; put the blocks it links to first"));
        }
        let wish = ops::PinAddRequest::of(cid.into());
        let (events, _nobody_listens) = mpsc::channel(1);
        ctx.holders
            .keep(
                ctx,
                ImportPins {
                    pins: vec![wish],
                    ack: Ack::Replicated,
                    flight,
                    events: &events,
                    caller,
                },
            )
            .await?;
    } else if options.lease {
        lease(ctx, &cid.into()).await?;
    }
    Ok(Put { cid: private::public(&cid).into(), size_bytes, pinned: options.pin })
}

impl Handles<ops::DagStat, Caller> for Context {
    async fn handle(&self, request: CidRequest, caller: Caller) -> Result<DagFigures, Failure> {
        let root = request.cid.public().to_cid();
        let blocks = blocks_of(self, request.cid.clone(), caller).await;
        let (here, mut dag) = (stored_for(self, &blocks), unstored_blocks(self, blocks, root));
        let mut walk =
            DagWalk::new([root], LeafMemory::First(0)).map_err(|error| walk_failure(&error))?;
        let (mut visited, mut count, mut size_bytes) = (new_visited(&self.blocks), 0, 0);
        while let Some(cid) = walk.next(1).pop() {
            tokio::task::consume_budget().await;
            let is_new = visited
                .insert(&cid::Cid::new_v1(cid.codec(), *cid.hash()))
                .map_err(scratch_failure)?;
            if !is_new && !walk.is_repeat(&cid) {
                walk.skip(&cid).map_err(|error| walk_failure(&error))?;
                walk.forget(&cid);
                continue;
            }
            // Of a leaf that is here only the size is needed.
            let stored = (Codec::of(&cid) == Some(Codec::Raw)).then(|| here.size(cid)).flatten();
            let block = match stored {
                Some(_) => Bytes::new(),
                None => dag.block(cid).await.map_err(|error| read_failure(&error))?,
            };
            if is_new {
                count += 1;
                size_bytes += stored.unwrap_or(block.len() as u64);
            }
            walk.visited(&cid, Some(&block)).map_err(|error| walk_failure(&error))?;
        }
        Ok(DagFigures { cid: request.cid, blocks: count, size_bytes })
    }
}

async fn find_value(
    blocks: &Blocks,
    root: cid::Cid,
    names: &[String],
    output: Codec,
) -> Result<Bytes, Failure> {
    let (mut cid, mut names) = (root, names);
    let mut followed_links = 0;
    loop {
        if Codec::of(&cid) == Some(Codec::DagPb)
            && let Some((name, rest)) = names.split_first()
        {
            let mut resolver =
                Resolver::new(cid, name).map_err(|error| read_failure(&Error::Content(error)))?;
            let entry = blocks.next(&mut resolver).await.map_err(|error| read_failure(&error))?;
            let entry = entry.ok_or_else(|| nothing(cid, name))?;
            (cid, names) = (entry.cid, rest);
            continue;
        }
        let (codec, block) = read(blocks, cid).await?;
        let value = ipld::decode_lossy(codec, &block).map_err(|error| ipld_failure(&error))?;
        let link = match ipld::follow(&value, names) {
            // A path that ends at a link means what it links to; the root itself is no such path.
            Found::Value(Ipld::Link(link)) if !names.is_empty() => (*link, names.len()),
            Found::Value(_) if names.is_empty() && codec == output => {
                return ipld::transcode(codec, &block, output)
                    .map(Bytes::from)
                    .map_err(|error| ipld_failure(&error));
            }
            Found::Value(found) => {
                if !matches!(output, Codec::DagJson | Codec::Json | Codec::Raw) {
                    // Only JSON may replace bytes that are not UTF-8.
                    ipld::decode(codec, &block).map_err(|error| ipld_failure(&error))?;
                }
                return ipld::encode(output, found)
                    .map(Bytes::from)
                    .map_err(|error| ipld_failure(&error));
            }
            Found::Link { cid, followed } => (cid, followed),
            Found::Nothing { followed } => return Err(nothing(cid, &names[..followed].join("/"))),
        };
        // Links inside their own CIDs could go on without using up names.
        followed_links += 1;
        if followed_links > MAX_RESOLVE_DEPTH {
            let error = ReadError::PathTooDeep { depth: followed_links };
            return Err(read_failure(&Error::Content(error)));
        }
        (cid, names) = (link.0, &names[link.1..]);
    }
}

async fn read(blocks: &Blocks, cid: cid::Cid) -> Result<(Codec, Bytes), Failure> {
    let Some(codec) = Codec::of(&cid) else {
        let message = format!("unknown codec 0x{:x} in {cid}", cid.codec());
        return Err(failure(Code::Codec, message).hint(KNOWN_CODECS));
    };
    let found = blocks.find(vec![cid]).await.map_err(|error| read_failure(&error))?;
    let found = found.into_iter().find(|(found, _)| *found == cid);
    let absent = || read_failure(&Error::Find(FindError::not_here(cid)));
    Ok((codec, found.ok_or_else(absent)?.1))
}

fn wrong_codec(message: &str) -> Failure {
    failure(Code::Codec, message.into())
        .hint("specify the data's actual codec; raw accepts any data")
}

const KNOWN_CODECS: &str =
    "supported codecs are raw, dag-pb, dag-cbor, dag-json, dag-jose, cbor and json";

fn nothing(cid: cid::Cid, path: &str) -> Failure {
    failure(Code::NotFound, format!("there is no {path} in {cid}"))
        .reason(Reason::NoSuchPath)
        .hint(format!("`dag.get {cid}` shows the whole value"))
}

fn codec_by_name(name: &str) -> Result<Codec, Failure> {
    Codec::from_name(name)
        .ok_or_else(|| failure(Code::Codec, format!("unknown codec {name:?}")).hint(KNOWN_CODECS))
}

fn ipld_failure(error: &IpldError) -> Failure {
    let message = with_causes(error);
    match error {
        IpldError::TooLarge { .. } | IpldError::TooManyValues { .. } => {
            failure(Code::TooLarge, message).hint("use `add`, which splits larger data into blocks")
        }
        IpldError::Encode { .. } => {
            failure(Code::Codec, message).hint("dag-cbor can encode any value")
        }
        IpldError::Decode { .. } | IpldError::DagPb { .. } => {
            failure(Code::Codec, message).hint("specify the data's actual codec, or fix the data")
        }
    }
}
