//! What dag-json has beyond JSON: links and bytes, as maps with the
//! [reserved key](https://ipld.io/specs/codecs/dag-json/spec/) `/`.

use std::fmt;

use data_encoding::BASE64_NOPAD;
use serde::de::{self, Deserialize, Deserializer, MapAccess, Visitor};
use serde::ser::{Error as _, Serialize, SerializeMap, Serializer};

use super::Ipld;
use crate::cid::Cid;
use crate::limits::MAX_CAR_CID_LEN_BYTES;

/// In a map of its own it marks a link or bytes, in any other one it has no place.
pub(super) const RESERVED_KEY: &str = "/";
/// Marks bytes below it.
const BYTES_KEY: &str = "bytes";
/// The longest CID in base 2. Decoding base 58 takes quadratic time, and a link could fill a block.
const MAX_LINK_LEN_BYTES: usize = 1 + 8 * MAX_CAR_CID_LEN_BYTES;
/// Why a map with the reserved key is refused.
pub(super) const ONLY_RESERVED: &str = "the key \"/\" is only for links and bytes";

/// A value as dag-json writes it.
pub(super) struct Json<'a>(pub(super) &'a Ipld);

impl Serialize for Json<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self.0 {
            Ipld::Float(value) if !value.is_finite() => {
                Err(S::Error::custom("a number is not finite"))
            }
            Ipld::Map(map) if map.contains_key(RESERVED_KEY) => {
                Err(S::Error::custom(ONLY_RESERVED))
            }
            Ipld::List(list) => serializer.collect_seq(list.iter().map(Json)),
            Ipld::Map(map) => {
                serializer.collect_map(map.iter().map(|(key, value)| (key, Json(value))))
            }
            Ipld::Link(cid) => marked(serializer, RESERVED_KEY, &cid.to_string()),
            Ipld::Bytes(bytes) => marked(serializer, RESERVED_KEY, &Bytes(bytes)),
            plain => plain.serialize(serializer),
        }
    }
}

struct Bytes<'a>(&'a [u8]);

impl Serialize for Bytes<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        marked(serializer, BYTES_KEY, &BASE64_NOPAD.encode(self.0))
    }
}

fn marked<S: Serializer>(
    serializer: S,
    key: &str,
    value: &impl Serialize,
) -> Result<S::Ok, S::Error> {
    let mut map = serializer.serialize_map(Some(1))?;
    map.serialize_entry(key, value)?;
    map.end()
}

/// What a map with the reserved key means.
pub(super) enum Reserved {
    Link(Box<Cid>),
    Bytes(Vec<u8>),
}

/// Reads on behind the reserved key, which has to be the only one of its map.
pub(super) fn reserved<'de, A: MapAccess<'de>>(
    map: &mut A,
    is_first: bool,
) -> Result<Reserved, A::Error> {
    let only_reserved = || de::Error::custom(ONLY_RESERVED);
    if !is_first {
        return Err(only_reserved());
    }
    let found = map.next_value()?;
    match map.next_key::<String>()? {
        None => Ok(found),
        Some(_) => Err(only_reserved()),
    }
}

impl<'de> Deserialize<'de> for Reserved {
    fn deserialize<D: Deserializer<'de>>(decoder: D) -> Result<Self, D::Error> {
        decoder.deserialize_any(ReservedVisitor)
    }
}

struct ReservedVisitor;

impl<'de> Visitor<'de> for ReservedVisitor {
    type Value = Reserved;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a cid, or a map of bytes, since the key \"/\" is only for links and bytes")
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<Reserved, E> {
        if text.len() > MAX_LINK_LEN_BYTES {
            return Err(E::custom(format!("a link has at most {MAX_LINK_LEN_BYTES} bytes")));
        }
        let cid =
            text.parse().map_err(|error| E::custom(format!("{text:?} is not a CID: {error}")))?;
        Ok(Reserved::Link(Box::new(cid)))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Reserved, A::Error> {
        let entry = map.next_entry::<String, String>()?;
        let text = entry.filter(|(key, _)| key == BYTES_KEY).map(|(_, text)| text);
        let bytes = text.and_then(|text| BASE64_NOPAD.decode(text.as_bytes()).ok());
        match (bytes, map.next_key::<String>()?) {
            (Some(bytes), None) => Ok(Reserved::Bytes(bytes)),
            _ => Err(de::Error::custom("bytes are not written as {\"bytes\": base64}")),
        }
    }
}
