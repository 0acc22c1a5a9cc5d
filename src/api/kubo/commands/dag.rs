//! `dag/*`.

use std::collections::BTreeMap;

use futures_util::TryStreamExt;
use ipfs_kit_content::limits::MAX_BLOCK_LEN_BYTES;
use ipfs_kit_http::parts::Upload;
use ipfs_kit_interface::{self as api, Ack, CarImported, CarOptions, Failure, PutOptions};
use ipfs_kit_model::claim::Source;
use ipfs_kit_model::constraint::Constraint;
use ipfs_kit_model::error_code::Code;
use ipfs_kit_model::id::Cid;
use ipfs_kit_model::ops::{self, CidRequest, RefsOptions};
use serde_json::json;

use super::{blocks, claims};
use crate::call::Call;
use crate::error::{Error, failed};
use crate::formats::link;
use crate::paths::ContentPath;
use crate::reply::{Outcome, Reply, TEXT};

pub(crate) async fn get(call: Call) -> Outcome {
    let path = ContentPath::parse(call.argument(0))?;
    let (cid, names) = call.resolve(&path).await?;
    let within = names.iter().fold(cid.to_string(), |path, name| path + "/" + name);
    let codec = call.text("output-codec").unwrap_or_default().to_owned();
    let mut value = call.node().value(within.clone(), codec.clone()).await;
    if codec == "dag-json" && value.as_ref().is_err_and(|it| it.code == Code::Codec) {
        // Kubo also prints a map with the reserved key `/`.
        value = call.node().value(within, "json".to_owned()).await.or(value);
    }
    Ok(Reply::bytes(value.map_err(|failure| call.if_missing(&cid, failure.into()))?, TEXT))
}

pub(crate) async fn put(call: Call) -> Outcome {
    let text = |name: &str| call.text(name).unwrap_or_default().to_owned();
    let options = PutOptions {
        input_codec: Some(text("input-codec")),
        codec: text("store-codec"),
        hash: call.hash("hash").to_owned(),
        pin: false,
        lease: call.flag("pin"),
    };
    let mut upload = call.upload()?;
    Ok(Reply::lines(|out| async move {
        while upload.next_file().await? {
            let data = upload.whole("the value", MAX_BLOCK_LEN_BYTES).await?;
            let cid = blocks::store(&call, data, options.clone(), false).await?;
            out.send(json!({ "Cid": link(&cid) })).await;
        }
        Ok(())
    }))
}

pub(crate) async fn resolve(call: Call) -> Outcome {
    let path = ContentPath::parse(call.argument(0))?;
    let (cid, names) = call.resolve(&path).await?;
    let rest = names.iter().fold(String::new(), |path, name| path + "/" + name);
    Ok(Reply::Value(json!({ "Cid": link(&cid), "RemPath": rest })))
}

pub(crate) async fn export(call: Call) -> Outcome {
    let cid = call.resolve_text(call.argument(0)).await?;
    // A missing root is an error status, not a CAR that ends after its header.
    call.block(&cid).await?;
    Ok(Reply::stream(call.node().export_car(cid), "application/vnd.ipld.car"))
}

pub(crate) async fn import(call: Call) -> Outcome {
    let mut upload = call.upload()?;
    let name = claims::claim_name("")?;
    let (mut roots, mut blocks, mut bytes) = (BTreeMap::new(), 0u64, 0u64);
    while upload.next_file().await? {
        let imported = import_one(&call, &mut upload, &name).await?;
        roots.extend(
            imported
                .roots
                .into_iter()
                .filter(|_| call.flag("pin-roots"))
                .map(|root| (root.cid, root.pinned)),
        );
        (blocks, bytes) = (blocks + imported.blocks, bytes + imported.bytes);
    }
    let mut lines = Vec::new();
    for (root, is_pinned) in &roots {
        let error = if *is_pinned { None } else { pin_late(&call, root, &name).await? };
        lines.push(
            json!({ "Root": { "Cid": link(root), "PinErrorMsg": error.unwrap_or_default() } }),
        );
    }
    if call.flag("stats") {
        lines.push(json!({ "Stats": { "BlockCount": blocks, "BlockBytesCount": bytes } }));
    }
    Ok(Reply::values(lines))
}

/// A later CAR, or another member, may have had the missing blocks. Returns Kubo's text if the root itself is absent.
async fn pin_late(call: &Call, root: &Cid, name: &str) -> Result<Option<String>, Error> {
    match call.check_complete(root).await {
        Ok(()) => claims::pin(call, root, name, false).await.map(|()| None),
        Err(error) if !error.is(Code::NotFound) => Err(error),
        Err(_) if call.node().reader()?.stored_len(&root.to_cid()).is_none() => {
            Ok(Some(format!("ipld: could not find {root}")))
        }
        // The CAR may be truncated, which must not look like success.
        Err(error) => {
            Err(Failure::new(Code::Incomplete, format!("{root} was not pinned: {error}")).into())
        }
    }
}

async fn import_one(call: &Call, upload: &mut Upload, name: &str) -> Result<CarImported, Error> {
    let options = CarOptions {
        private: None,
        pin_roots: call.flag("pin-roots"),
        name: name.to_owned(),
        replicas_min: None,
        replicas_max: None,
        expires_in_ms: None,
        metadata: BTreeMap::new(),
        constraint: Constraint::default(),
        ack: Ack::Replicated,
        source: Source::Kubo,
    };
    Ok(upload.import_car(call.node(), options).await?)
}

pub(crate) async fn stat(call: Call) -> Outcome {
    let (mut stats, mut roots) = (Vec::new(), Vec::new());
    let (mut blocks, mut summed_bytes) = (0u64, 0u64);
    for text in &call.arguments {
        let path = ContentPath::parse(text)?;
        let (cid, names) = call.resolve(&path).await?;
        if !names.is_empty() {
            return Err(failed("cannot return size for anything other than a DAG with a root CID"));
        }
        call.block(&cid).await?;
        let dag = call.run::<ops::DagStat>(CidRequest { cid: cid.clone() }).await?;
        stats.push(
            json!({ "Cid": cid.to_string(), "Size": dag.size_bytes, "NumBlocks": dag.blocks }),
        );
        (blocks, summed_bytes) = (blocks + dag.blocks, summed_bytes + dag.size_bytes);
        roots.push(cid);
    }
    let (unique_blocks, unique_bytes) = match roots.len() {
        1 => (blocks, summed_bytes),
        _ => distinct(&call, roots).await?,
    };
    let ratio = if unique_bytes == 0 { 1.0 } else { summed_bytes as f64 / unique_bytes as f64 };
    Ok(Reply::values([json!({
        "UniqueBlocks": unique_blocks,
        "TotalSize": unique_bytes,
        "SharedSize": summed_bytes.saturating_sub(unique_bytes),
        "Ratio": ratio,
        "DagStats": stats,
    })]))
}

/// The number and size of the distinct blocks in several DAGs.
async fn distinct(call: &Call, roots: Vec<Cid>) -> Result<(u64, u64), Error> {
    let (mut seen, mut count, mut size_bytes) = (call.node().reader()?.new_visited(), 0, 0);
    for root in roots {
        let options =
            RefsOptions { path: root.to_string(), recursive: true, unique: true, max_depth: None };
        let mut links = api::open::<ops::Refs>(call.node(), options).await?;
        let mut next = Some(root);
        while let Some(cid) = next {
            if seen.insert(&cid.to_cid())? {
                count += 1;
                size_bytes += call.run::<ops::BlockStat>(CidRequest { cid }).await?.size_bytes;
            }
            next = links.try_next().await?.map(|link| link.cid);
        }
    }
    Ok((count, size_bytes))
}
