//! [dag-jose](https://ipld.io/specs/codecs/dag-jose/spec/): a JWS or JWE in the general serialization.
//!
//! A block stores the binary fields as bytes. Its value has them as base64url strings, and a JWS gains `link`,
//! the CID in its payload. Signatures are not verified.

use std::collections::BTreeMap;

use data_encoding::BASE64URL_NOPAD;

use super::value::Ipld;
use crate::cid::{Cid, cid_from_exact};

type Fields = BTreeMap<String, Ipld>;

/// The fields that one kind of map may have.
struct Schema {
    required: Option<&'static str>,
    binary: &'static [&'static str],
    /// A map with arbitrary content.
    header: Option<&'static str>,
    /// A list of maps, and their schema.
    list: Option<(&'static str, &'static Self)>,
}

const SIGNATURE: Schema = Schema {
    required: Some("signature"),
    binary: &["protected", "signature"],
    header: Some("header"),
    list: None,
};
const RECIPIENT: Schema =
    Schema { required: None, binary: &["encrypted_key"], header: Some("header"), list: None };
const JWS: Schema = Schema {
    required: Some("payload"),
    binary: &["payload"],
    header: None,
    list: Some(("signatures", &SIGNATURE)),
};
const JWE: Schema = Schema {
    required: Some("ciphertext"),
    binary: &["aad", "ciphertext", "iv", "protected", "tag"],
    header: Some("unprotected"),
    list: Some(("recipients", &RECIPIENT)),
};

/// A valid JWS or JWE.
pub(super) struct Jose {
    /// As a block stores them.
    fields: Fields,
    /// The CID in the payload of a JWS; `None` for a JWE.
    pub(super) link: Option<Cid>,
}

impl Jose {
    /// Accepts the general and the flattened serialization, with bytes or base64url in the binary fields.
    pub(super) fn parse(value: Ipld) -> Result<Self, String> {
        let Ipld::Map(mut fields) = value else { return Err("a JWS or JWE is a map".into()) };
        let stated = fields.remove("link");
        let schema = if fields.contains_key("payload") { &JWS } else { &JWE };
        schema.unflatten(&mut fields);
        schema.normalize(&mut fields)?;
        let link = match fields.get("payload") {
            Some(Ipld::Bytes(bytes)) => Some(payload_cid(bytes)?),
            _ => None,
        };
        if stated.is_some() && stated != link.map(Ipld::Link) {
            return Err("link is not the CID in the payload".into());
        }
        Ok(Self { fields, link })
    }

    /// What is written as dag-cbor.
    pub(super) fn into_stored(self) -> Ipld {
        Ipld::Map(self.fields)
    }

    /// What paths and other codecs see.
    pub(super) fn into_value(mut self) -> Ipld {
        let schema = if self.link.is_some() { &JWS } else { &JWE };
        schema.bytes_to_text(&mut self.fields);
        self.fields.extend(self.link.map(|cid| ("link".to_owned(), Ipld::Link(cid))));
        Ipld::Map(self.fields)
    }
}

fn payload_cid(bytes: &[u8]) -> Result<Cid, String> {
    cid_from_exact(bytes).map_err(|error| format!("payload is not a CID: {error}"))
}

impl Schema {
    /// Moves the fields of a single signature or recipient into their list.
    fn unflatten(&self, fields: &mut Fields) {
        let Some((name, item)) = self.list else { return };
        if fields.contains_key(name) {
            return;
        }
        let keys = item.binary.iter().copied().chain(item.header);
        let moved: Fields = keys.filter_map(|key| fields.remove_entry(key)).collect();
        if !moved.is_empty() {
            fields.insert(name.to_owned(), Ipld::List(vec![Ipld::Map(moved)]));
        }
    }

    /// Checks the fields, and turns base64url into bytes.
    fn normalize(&self, fields: &mut Fields) -> Result<(), String> {
        if let Some(name) = self.required.filter(|name| !fields.contains_key(*name)) {
            return Err(format!("the field {name} is missing"));
        }
        for (key, value) in fields {
            let is_binary = self.binary.contains(&key.as_str());
            let is_header = self.header == Some(key.as_str());
            let list = self.list.filter(|(name, _)| *name == key.as_str());
            match (&mut *value, list) {
                (Ipld::Bytes(_), _) if is_binary => {}
                (Ipld::String(text), _) if is_binary => {
                    let bytes = BASE64URL_NOPAD.decode(text.as_bytes());
                    *value = Ipld::Bytes(bytes.map_err(|_| format!("{key} is not base64url"))?);
                }
                (Ipld::Map(header), _) if is_header && header.values().any(has_link) => {
                    return Err(format!("{key} contains a link"));
                }
                (Ipld::Map(_), _) if is_header => {}
                (Ipld::List(items), Some((_, schema))) => {
                    for item in items {
                        let Ipld::Map(item) = item else {
                            return Err(format!("an item of {key} is not a map"));
                        };
                        schema.normalize(item)?;
                    }
                }
                _ => return Err(format!("the field {key:?} is unknown or has the wrong type")),
            }
        }
        Ok(())
    }

    fn bytes_to_text(&self, fields: &mut Fields) {
        for value in fields.values_mut() {
            match (&mut *value, self.list) {
                (Ipld::Bytes(bytes), _) => {
                    let text = BASE64URL_NOPAD.encode(bytes);
                    *value = Ipld::String(text);
                }
                (Ipld::List(items), Some((_, schema))) => {
                    for item in items {
                        if let Ipld::Map(item) = item {
                            schema.bytes_to_text(item);
                        }
                    }
                }
                _ => {}
            }
        }
    }
}

/// Headers are JSON, so a link in one would not be followed. The decoders limit the depth.
fn has_link(value: &Ipld) -> bool {
    match value {
        Ipld::Link(_) => true,
        Ipld::List(items) => items.iter().any(has_link),
        Ipld::Map(fields) => fields.values().any(has_link),
        _ => false,
    }
}
