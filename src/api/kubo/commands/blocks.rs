//! `block/*`.

use bytes::Bytes;
use ipfs_kit_content::cid::{Codec, Hash};
use ipfs_kit_content::limits::MAX_BLOCK_LEN_BYTES;
use ipfs_kit_interface::PutOptions;
use ipfs_kit_model::error_code::Code;
use ipfs_kit_model::id::{Cid, ParsedCid};
use ipfs_kit_model::ops::{self, CidRequest};
use serde_json::json;

use super::claims;
use crate::call::Call;
use crate::error::{Error, failed};
use crate::reply::{Outcome, Reply};

pub(crate) async fn get(call: Call) -> Outcome {
    let cid = call.resolve_text(call.argument(0)).await?;
    Ok(Reply::bytes(call.block(&cid).await?, "application/vnd.ipld.raw"))
}

pub(crate) async fn stat(call: Call) -> Outcome {
    let cid = call.resolve_text(call.argument(0)).await?;
    let found = call.run::<ops::BlockStat>(CidRequest { cid: cid.clone() }).await;
    let block = found.map_err(|error| call.if_missing(&cid, error))?;
    Ok(Reply::Value(json!({ "Key": cid.to_string(), "Size": block.size_bytes })))
}

/// Stores a block, and with the option `pin` claims it. The node's own pinning would not use this API's claim.
pub(super) async fn store(
    call: &Call,
    data: Bytes,
    mut options: PutOptions,
    as_v0: bool,
) -> Result<Cid, Error> {
    // Kubo does not decode a block, and ipfs-cluster sends a whole DAG under the codec of its first block. Blocks are
    // stored by multihash, so a raw one serves for every codec.
    let is_unchecked = options.input_codec.is_none() && !call.flag("pin");
    let codec = super::encodings::codecs().find(|it| is_unchecked && it.1 == options.codec);
    if codec.is_some() {
        options.codec = Codec::Raw.name().to_owned();
    }
    let mut cid = call.node().put(data, options).await?.cid;
    if let Some(codec) = codec {
        cid = ParsedCid::new_v1(codec.0, *cid.to_cid().hash()).into();
    }
    if as_v0 {
        // A CIDv0 is the bare multihash.
        let v0 = Cid::from_bytes(&cid.to_cid().hash().to_bytes());
        cid = v0.map_err(|error| failed(error.to_string()))?;
    }
    if call.flag("pin") {
        claims::pin(call, &cid, &claims::claim_name("")?, false).await?;
    }
    Ok(cid)
}

/// How to store the blocks, and whether they get a CIDv0.
fn put_options(call: &Call) -> Result<(PutOptions, bool), Error> {
    let (codec, format) =
        (call.text("cid-codec").unwrap_or_default(), call.text("format").unwrap_or_default());
    if !format.is_empty() && codec != "raw" {
        return Err(failed(
            "unable to use \"format\" (deprecated) and a custom \"cid-codec\" at the same time",
        ));
    }
    let codec = match format {
        "" => codec,
        "v0" | "protobuf" => "dag-pb",
        "cbor" => "dag-cbor",
        other => other,
    };
    let name = call.hash("mhtype");
    let hash = Hash::from_name(name)
        .ok_or_else(|| failed(format!("unrecognized multihash function: {name}")))?;
    if call.int("mhlen").is_some_and(|length| length != -1 && length != hash.len_bytes() as i64) {
        return Err(failed(
            "this node does not support the option \"mhlen\" with a truncated digest",
        ));
    }
    // kubo-rpc-client asks for a CIDv0 with `version`.
    let as_v0 = format == "v0" || (codec == "dag-pb" && call.int("version") == Some(0));
    if as_v0 && name != "sha2-256" {
        return Err(failed("only sha2-256 is allowed with CIDv0"));
    }
    Ok((
        PutOptions {
            input_codec: None,
            codec: codec.to_owned(),
            hash: name.to_owned(),
            pin: false,
            lease: call.flag("pin"),
        },
        as_v0,
    ))
}

pub(crate) async fn put(call: Call) -> Outcome {
    let (options, as_v0) = put_options(&call)?;
    let mut upload = call.upload()?;
    Ok(Reply::lines(|out| async move {
        while upload.next_file().await? {
            let data = upload.whole("the block", MAX_BLOCK_LEN_BYTES).await?;
            let size_bytes = data.len();
            let cid = store(&call, data, options.clone(), as_v0).await?;
            out.send(json!({ "Key": cid.to_string(), "Size": size_bytes })).await;
        }
        Ok(())
    }))
}

pub(crate) async fn rm(call: Call) -> Outcome {
    Ok(Reply::lines(|out| async move {
        for path in &call.arguments {
            let cid = call.resolve_text(path).await?;
            let problem = match call.run::<ops::BlockRm>(CidRequest { cid: cid.clone() }).await {
                Ok(_) => None,
                Err(error) if error.is(Code::NotFound) => {
                    (!call.flag("force")).then(|| format!("ipld: could not find {cid}"))
                }
                Err(error) if error.is(Code::Conflict) => {
                    Some(match claims::status(&call, &cid).await? {
                        Some(pin) if pin.direct => "pinned: direct".to_owned(),
                        Some(_) => "pinned: recursive".to_owned(),
                        None => format!("pinned: {error}"),
                    })
                }
                Err(error) => Some(error.to_string()),
            };
            if let Some(problem) = problem {
                out.send(json!({ "Hash": cid.to_string(), "Error": problem })).await;
            } else if !call.flag("quiet") {
                out.send(json!({ "Hash": cid.to_string() })).await;
            }
        }
        Ok(())
    }))
}
