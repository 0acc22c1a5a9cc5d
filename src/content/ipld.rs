//! dag-cbor, dag-json and dag-jose: blocks as values of the IPLD data model, and the links in them.
//!
//! Scanning, values and JSON know each other: a value holds values, and a link is one in every form.
//!
//! The parsers are libraries; this module bounds them. A block is scanned once before anything is built
//! from it: that counts its values, takes its links, and refuses what the libraries let pass. dag-cbor
//! is strict as its [specification](https://ipld.io/specs/codecs/dag-cbor/spec/): sorted keys, shortest
//! numbers, no other tag than 42. dag-json may have any order of keys and any white space, but no key
//! twice.

use std::collections::BTreeMap;

use serde::de::DeserializeSeed;

use crate::cid::{Cid, Codec};
use crate::dag_pb::{self, DagPbError, PbLink};
use crate::limits::{MAX_BLOCK_LEN_BYTES, MAX_IPLD_VALUES};

use self::jose::Jose;
use self::json::Json;
use self::scan::Scan;
use self::value::{Build, Form};

mod indent;
mod jose;
mod json;
mod scan;
#[cfg(test)]
mod tests;
mod text;
mod value;

pub use value::Ipld;

/// Why bytes and values do not translate into each other. Retrying does not help.
#[derive(Debug, thiserror::Error)]
pub enum IpldError {
    /// The block is larger than any block may be.
    #[error("block has {len_bytes} bytes, more than the limit of {MAX_BLOCK_LEN_BYTES}")]
    TooLarge {
        /// The length of the block.
        len_bytes: usize,
    },
    /// The block has more values than are built in memory. Its links can still be read.
    #[error("block has {values} values, more than the limit of {MAX_IPLD_VALUES}")]
    TooManyValues {
        /// How many it has.
        values: usize,
    },
    /// The bytes are not of the codec.
    #[error("block is not valid {}: {reason}", codec.name())]
    Decode {
        /// The codec.
        codec: Codec,
        /// What is wrong with them.
        reason: String,
    },
    /// The bytes are no dag-pb node.
    #[error("block is not a dag-pb node")]
    DagPb {
        /// What is wrong with them.
        #[from]
        source: DagPbError,
    },
    /// The codec has no form for the value.
    #[error("value can't be written as {}: {reason}", codec.name())]
    Encode {
        /// The codec.
        codec: Codec,
        /// Which value, and why.
        reason: String,
    },
}

/// The links of a dag-cbor, dag-json or dag-jose block, in its order, with repetitions.
pub(crate) fn links(codec: Codec, block: &[u8]) -> Result<Vec<Cid>, IpldError> {
    if codec == Codec::DagJose {
        return Ok(decode_jose(block)?.link.into_iter().collect());
    }
    scan(codec, block)
        .or_else(|error| {
            hex_encoded(codec, block).and_then(|it| scan::dag_cbor(&it).ok()).ok_or(error)
        })
        .map(|scan| scan.links)
}

fn hex_encoded(codec: Codec, block: &[u8]) -> Option<Vec<u8>> {
    (codec == Codec::DagCbor && check_len(block).is_ok()).then(|| text::hex_encoded(block))?
}

/// [`decode`] for following paths and showing values. Bytes of a dag-cbor string that are not UTF-8 become U+FFFD.
///
/// # Errors
/// See [`IpldError`].
pub fn decode_lossy(codec: Codec, block: &[u8]) -> Result<Ipld, IpldError> {
    let lossy =
        |hex: Vec<u8>| text::hex_decoded(build(codec, &hex, &scan::dag_cbor(&hex).ok()?).ok()?);
    decode(codec, block).or_else(|error| hex_encoded(codec, block).and_then(lossy).ok_or(error))
}

/// What a block means.
///
/// # Errors
/// See [`IpldError`].
pub fn decode(codec: Codec, block: &[u8]) -> Result<Ipld, IpldError> {
    match codec {
        Codec::Raw => {
            check_len(block)?;
            Ok(Ipld::Bytes(block.to_vec()))
        }
        Codec::DagPb => dag_pb_to_value(block),
        Codec::DagJose => decode_jose(block).map(Jose::into_value),
        Codec::DagCbor | Codec::DagJson | Codec::Cbor | Codec::Json => {
            build(codec, block, &scan(codec, block)?)
        }
    }
}

/// The scan has seen that nothing follows the value.
fn build(codec: Codec, block: &[u8], &Scan { values, .. }: &Scan) -> Result<Ipld, IpldError> {
    if values > MAX_IPLD_VALUES {
        return Err(IpldError::TooManyValues { values });
    }
    let json = |form| {
        Build(form)
            .deserialize(&mut serde_json::Deserializer::from_slice(block))
            .map_err(|error| error.to_string())
    };
    match codec {
        Codec::DagJson => json(Form::Json),
        Codec::Json => json(Form::Cbor),
        _ => Build(Form::Cbor)
            .deserialize(&mut serde_ipld_dagcbor::de::Deserializer::from_slice(block))
            .map_err(|error| error.to_string()),
    }
    .map_err(|reason| IpldError::Decode { codec, reason })
}

/// Whether plain CBOR or JSON has a form for a value.
fn is_plain(codec: Codec, value: &Ipld) -> bool {
    match value {
        Ipld::Link(_) => false,
        Ipld::Bytes(_) => codec == Codec::Cbor,
        Ipld::List(list) => list.iter().all(|it| is_plain(codec, it)),
        Ipld::Map(map) => map.values().all(|it| is_plain(codec, it)),
        _ => true,
    }
}

/// The block of a value, in the codec's canonical form.
///
/// # Errors
/// See [`IpldError`].
pub fn encode(codec: Codec, value: &Ipld) -> Result<Vec<u8>, IpldError> {
    let failed = |reason: String| IpldError::Encode { codec, reason };
    let block = match (codec, value) {
        (Codec::Raw, Ipld::Bytes(bytes)) => bytes.clone(),
        (Codec::Raw, _) => return Err(failed("only bytes can be encoded".into())),
        (Codec::DagPb, _) => dag_pb_from_value(value)?,
        (Codec::Cbor | Codec::Json, _) if !is_plain(codec, value) => {
            return Err(failed("it has a link, or bytes that JSON cannot hold".into()));
        }
        (Codec::Json, _) => serde_json::to_vec(value)
            .and_then(|it| indent::indented(&it))
            .map_err(|error| failed(error.to_string()))?,
        (Codec::DagCbor | Codec::Cbor, _) => {
            serde_ipld_dagcbor::to_vec(value).map_err(|error| failed(error.to_string()))?
        }
        (Codec::DagJose, _) => {
            let stored = Jose::parse(value.clone()).map_err(failed)?.into_stored();
            serde_ipld_dagcbor::to_vec(&stored).map_err(|error| failed(error.to_string()))?
        }
        (Codec::DagJson, _) => {
            serde_json::to_vec(&Json(value)).map_err(|error| failed(error.to_string()))?
        }
    };
    check_len(&block)?;
    Ok(block)
}

/// A block in another codec, or in the canonical form of its own.
///
/// # Errors
/// See [`IpldError`].
pub fn transcode(from: Codec, block: &[u8], to: Codec) -> Result<Vec<u8>, IpldError> {
    if [from, to] == [Codec::DagCbor; 2] {
        // It has one encoding, and its strings need not be UTF-8.
        return links(from, block).map(|_| block.to_vec());
    }
    let encoded = encode(to, &decode(from, block)?)?;
    // Plain JSON keeps the order of its keys.
    let is_ordered = matches!((from, to), (Codec::Json | Codec::DagJson, Codec::Json));
    Ok(is_ordered.then(|| indent::indented(block).ok()).flatten().unwrap_or(encoded))
}

/// Where a path inside one value ends.
#[derive(Debug, Clone, PartialEq)]
pub enum Found<'a> {
    /// The path is used up.
    Value(&'a Ipld),
    /// A link, with how many names were followed to it. The rest goes on in that block.
    Link {
        /// The linked block.
        cid: Cid,
        /// Names used up.
        followed: usize,
    },
    /// Nothing is there under that many names.
    Nothing {
        /// Names up to and with the one that leads nowhere.
        followed: usize,
    },
}

/// Follows names into a value: keys of maps, positions in lists. A link at the very end is a value.
pub fn follow<'a>(value: &'a Ipld, names: &[String]) -> Found<'a> {
    let mut here = value;
    for (at, name) in names.iter().enumerate() {
        let next = match here {
            Ipld::Map(map) => map.get(name),
            Ipld::List(list) => name.parse::<usize>().ok().and_then(|index| list.get(index)),
            Ipld::Link(cid) => return Found::Link { cid: *cid, followed: at },
            _ => None,
        };
        let Some(next) = next else { return Found::Nothing { followed: at + 1 } };
        here = next;
    }
    Found::Value(here)
}

fn decode_jose(block: &[u8]) -> Result<Jose, IpldError> {
    let invalid = |reason| IpldError::Decode { codec: Codec::DagJose, reason };
    match decode(Codec::DagCbor, block) {
        Ok(value) => Jose::parse(value).map_err(invalid),
        Err(IpldError::Decode { reason, .. }) => Err(invalid(reason)),
        Err(error) => Err(error),
    }
}

fn check_len(block: &[u8]) -> Result<(), IpldError> {
    if block.len() > MAX_BLOCK_LEN_BYTES {
        return Err(IpldError::TooLarge { len_bytes: block.len() });
    }
    Ok(())
}

fn scan(codec: Codec, block: &[u8]) -> Result<Scan, IpldError> {
    check_len(block)?;
    let scanned = match codec {
        Codec::DagCbor | Codec::DagJose => scan::dag_cbor(block),
        Codec::Cbor => scan::dag_cbor(block).and_then(|it| {
            if it.links.is_empty() { Ok(it) } else { Err("it has a link".to_owned()) }
        }),
        Codec::DagJson => scan::json(block, Form::Json),
        Codec::Json => scan::json(block, Form::Cbor),
        Codec::Raw | Codec::DagPb => Err("it has another codec".to_owned()),
    };
    scanned.map_err(|reason| IpldError::Decode { codec, reason })
}

/// The data model's form of dag-pb: `{"Data": bytes?, "Links": [{"Hash", "Name"?, "Tsize"?}]}`.
fn dag_pb_to_value(block: &[u8]) -> Result<Ipld, IpldError> {
    let node = dag_pb::decode(block)?;
    let mut links = Vec::with_capacity(node.links.len());
    for (index, link) in node.links.iter().enumerate() {
        let mut map = BTreeMap::from([("Hash".to_owned(), Ipld::Link(link.cid))]);
        if let Some(name) = link.name {
            let name = std::str::from_utf8(name).map_err(|_| IpldError::Decode {
                codec: Codec::DagPb,
                reason: format!("the name of link {index} is not UTF-8"),
            })?;
            map.insert("Name".into(), Ipld::String(name.to_owned()));
        }
        if let Some(tsize) = link.tsize {
            map.insert("Tsize".into(), Ipld::Integer(tsize.into()));
        }
        links.push(Ipld::Map(map));
    }
    let mut map = BTreeMap::from([("Links".to_owned(), Ipld::List(links))]);
    if let Some(data) = node.data {
        map.insert("Data".into(), Ipld::Bytes(data.to_vec()));
    }
    Ok(Ipld::Map(map))
}

fn dag_pb_from_value(value: &Ipld) -> Result<Vec<u8>, IpldError> {
    let failed = |reason: &str| IpldError::Encode { codec: Codec::DagPb, reason: reason.into() };
    let Ipld::Map(map) = value else { return Err(failed("a node is a map")) };
    if map.keys().any(|key| key != "Data" && key != "Links") {
        return Err(failed("a node has Data and Links and nothing else"));
    }
    let data = match map.get("Data") {
        None => None,
        Some(Ipld::Bytes(bytes)) => Some(bytes.as_slice()),
        Some(_) => return Err(failed("Data is not bytes")),
    };
    let Some(Ipld::List(list)) = map.get("Links") else {
        return Err(failed("Links is not a list"));
    };
    let links = list.iter().map(pb_link).collect::<Result<Vec<_>, _>>().map_err(failed)?;
    Ok(dag_pb::encode(&links, data))
}

fn pb_link(value: &Ipld) -> Result<PbLink<'_>, &'static str> {
    let Ipld::Map(map) = value else { return Err("a link is a map") };
    if map.keys().any(|key| !matches!(key.as_str(), "Hash" | "Name" | "Tsize")) {
        return Err("a link has Hash, Name and Tsize and nothing else");
    }
    let Some(Ipld::Link(cid)) = map.get("Hash") else {
        return Err("the Hash of a link is not a link");
    };
    let name = match map.get("Name") {
        None => None,
        Some(Ipld::String(name)) => Some(name.as_bytes()),
        Some(_) => return Err("the Name of a link is not a string"),
    };
    let tsize = match map.get("Tsize") {
        None => None,
        Some(Ipld::Integer(tsize)) => {
            Some(u64::try_from(*tsize).map_err(|_| "the Tsize of a link is out of range")?)
        }
        Some(_) => return Err("the Tsize of a link is not a number"),
    };
    Ok(PbLink { cid: *cid, name, tsize })
}
