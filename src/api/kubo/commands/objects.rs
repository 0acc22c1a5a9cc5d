//! What is left of `object/*` in Kubo: changing and comparing the links of dag-pb nodes.

use std::collections::BTreeMap;

use bytes::Bytes;
use ipfs_kit_content::cid::{Cid, Codec, Hash, Version};
use ipfs_kit_content::dag_pb::{self, PbLink, PbNode};
use ipfs_kit_content::unixfs::{Data, DataType};
use ipfs_kit_interface::PutOptions;
use serde_json::json;

use super::blocks;
use crate::call::Call;
use crate::error::{Error, failed};
use crate::formats::link;
use crate::paths::clean;
use crate::reply::{Outcome, Reply};

/// The blocks of a path are in memory together.
const DEPTH_MAX: usize = 32;
/// Of the changes and compared directories of one diff, with their paths.
const DIFF_BYTES_MAX: usize = 16 << 20;

fn node<'a>(cid: &Cid, block: &'a [u8]) -> Result<PbNode<'a>, Error> {
    let node = dag_pb::decode(block).ok().filter(|_| Codec::of(cid) == Some(Codec::DagPb));
    node.ok_or_else(|| failed("expected protobuf dag node"))
}

/// Sets or removes the link at a path. `child` has its cumulative size.
async fn patch(call: &Call, mut child: Option<(Cid, u64)>) -> Outcome {
    let (root, names) =
        (call.resolve_text(call.argument(0)).await?.to_cid(), clean(call.argument(1)));
    if !(1..=DEPTH_MAX).contains(&names.len()) {
        return Err(failed(format!(
            "the link's path must have 1 to {DEPTH_MAX} names besides . and .."
        )));
    }
    let (mut next, mut parents) = (Some(root), Vec::new());
    for name in &names {
        let (cid, block) = match next {
            Some(cid) => (cid, call.block(&cid.into()).await?),
            None if call.flag("create") => {
                (root, Bytes::from_static(ipfs_kit_content::cid::EMPTY_DIRECTORY))
            }
            None => return Err(failed("no link by that name")),
        };
        next = node(&cid, &block)?
            .links
            .iter()
            .find(|it| it.name == Some(name.as_bytes()))
            .map(|it| it.cid);
        parents.push((cid, block, name.as_bytes()));
    }
    if next.is_none() && child.is_none() {
        return Err(failed("no link by that name"));
    }
    for (cid, block, name) in parents.iter().rev() {
        let PbNode { mut links, data } = node(cid, block)?;
        if data
            .and_then(|it| Data::decode(it).ok())
            .is_some_and(|it| it.data_type == DataType::HamtShard)
        {
            return Err(failed(
                "this would corrupt a sharded directory; use `files/cp` or `files/rm`",
            ));
        }
        links.retain(|it| it.name != Some(name));
        links.extend(child.map(|(cid, size)| PbLink { cid, name: Some(name), tsize: Some(size) }));
        links.sort_by_key(|it| it.name);
        let block = Bytes::from(dag_pb::encode(&links, data));
        let hash = Hash::from_code(cid.hash().code()).unwrap_or(Hash::Sha2_256).name();
        let options = PutOptions {
            input_codec: None,
            codec: Codec::DagPb.name().to_owned(),
            hash,
            pin: false,
            lease: false,
        };
        let stored =
            blocks::store(call, block.clone(), options, cid.version() == Version::V0).await?;
        child = Some((stored.to_cid(), cumulative_size(cid, &block)));
    }
    Ok(Reply::Value(json!({ "Hash": child.map(|it| call.cid_text(&it.0.into())) })))
}

fn cumulative_size(cid: &Cid, block: &[u8]) -> u64 {
    let links = node(cid, block).into_iter().flat_map(|it| it.links);
    links.filter_map(|it| it.tsize).fold(block.len() as u64, u64::saturating_add)
}

pub(crate) async fn add_link(call: Call) -> Outcome {
    let child = call.resolve_text(call.argument(2)).await?;
    let size_bytes = cumulative_size(&child.to_cid(), &call.block(&child).await?);
    patch(&call, Some((child.to_cid(), size_bytes))).await
}

pub(crate) async fn rm_link(call: Call) -> Outcome {
    patch(&call, None).await
}

/// `None` unless it is a dag-pb node whose links all have their own names.
async fn entries(call: &Call, cid: Cid) -> Result<Option<BTreeMap<String, Cid>>, Error> {
    let block = call.block(&cid.into()).await?;
    let Ok(PbNode { links, .. }) = node(&cid, &block) else { return Ok(None) };
    let named = links.iter().filter_map(|it| {
        Some((String::from_utf8_lossy(it.name.filter(|it| !it.is_empty())?).into_owned(), it.cid))
    });
    Ok(Some(BTreeMap::from_iter(named)).filter(|it| it.len() == links.len()))
}

pub(crate) async fn diff(call: Call) -> Outcome {
    let (before, after) =
        (call.resolve_text(call.argument(0)).await?, call.resolve_text(call.argument(1)).await?);
    let mut pending = vec![(String::new(), Some(before.to_cid()), Some(after.to_cid()))];
    let (mut changes, mut used_bytes) = (Vec::new(), 0);
    while let Some((path, before, after)) = pending.pop() {
        if before == after {
            continue;
        }
        if let Some((before, after)) = before.zip(after)
            && let Some((old, new)) =
                entries(&call, before).await?.zip(entries(&call, after).await?)
            && old != new
        {
            // Kubo's order: changed, removed, added.
            let (kept, removed): (Vec<_>, Vec<_>) =
                old.keys().partition(|it| new.contains_key(*it));
            let names = kept
                .into_iter()
                .chain(removed)
                .chain(new.keys().filter(|it| !old.contains_key(*it)));
            for name in names.filter(|it| old.get(*it) != new.get(*it)).rev() {
                used_bytes += 512 + path.len() + name.len();
                if used_bytes > DIFF_BYTES_MAX {
                    return Err(failed("there are too many differences; compare subdirectories"));
                }
                pending.push((
                    format!("{path}/{name}"),
                    old.get(name).copied(),
                    new.get(name).copied(),
                ));
            }
            continue;
        }
        let kind = before.map_or(0, |_| 1 + u8::from(after.is_some()));
        let [before, after] = [before, after].map(|cid| cid.map(|it| link(&it.into())));
        changes.push(json!({ "Type": kind, "Path": path.trim_start_matches('/'), "Before": before, "After": after }));
    }
    Ok(Reply::Value(json!({ "Changes": changes })))
}
