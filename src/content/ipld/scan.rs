//! One pass over a block that builds nothing: links, number of values, keys that stand twice.

use std::collections::BTreeSet;
use std::fmt;

use serde::de::{self, Deserialize, DeserializeSeed, Deserializer, MapAccess, SeqAccess, Visitor};

use super::json::{self, Reserved};
use super::value::Form;
use crate::cid::{Cid, cid_from_exact};
use crate::limits::MAX_LINKS_PER_NODE;

/// What a block has in it.
#[derive(Debug, Default)]
pub(super) struct Scan {
    /// Every link, in the order of the block.
    pub(super) links: Vec<Cid>,
    /// Values of any kind, keys of maps left out.
    pub(super) values: usize,
}

impl Scan {
    fn push_link<E: de::Error>(&mut self, cid: Cid) -> Result<(), E> {
        if self.links.len() == MAX_LINKS_PER_NODE {
            return Err(E::custom(format!("it has more than {MAX_LINKS_PER_NODE} links")));
        }
        self.links.push(cid);
        Ok(())
    }
}

/// Depth is bounded by the decoder, at 128 levels.
pub(super) fn dag_cbor(block: &[u8]) -> Result<Scan, String> {
    let mut scan = Scan::default();
    let mut decoder = serde_ipld_dagcbor::de::Deserializer::from_slice(block);
    Value { scan: &mut scan, form: Form::Cbor }
        .deserialize(&mut decoder)
        .map_err(|error| error.to_string())?;
    decoder.end().map_err(|error| error.to_string())?;
    Ok(scan)
}

/// Depth is bounded by the JSON parser, at 128 levels.
pub(super) fn json(block: &[u8], form: Form) -> Result<Scan, String> {
    let mut scan = Scan::default();
    let mut json = serde_json::Deserializer::from_slice(block);
    Value { scan: &mut scan, form }.deserialize(&mut json).map_err(|error| error.to_string())?;
    json.end().map_err(|error| error.to_string())?;
    match wide_integer(block) {
        None => Ok(scan),
        Some(digits) => Err(format!("the integer {digits} has more than 64 bits")),
    }
}

/// The first integer of a JSON text that the parser would make a float of, and so another number.
fn wide_integer(json: &[u8]) -> Option<&str> {
    let mut rest = json;
    while let Some((first, tail)) = rest.split_first() {
        match first {
            b'"' => rest = after_string(tail),
            b'-' | b'0'..=b'9' => {
                let in_number = |byte: &u8| byte.is_ascii_digit() || b"+-.eE".contains(byte);
                let len = rest.iter().take_while(|byte| in_number(byte)).count();
                let (number, tail) = rest.split_at(len);
                let number = std::str::from_utf8(number).unwrap_or_default();
                let is_integer = !number.contains(['.', 'e', 'E']);
                let fits = number.parse::<i64>().is_ok() || number.parse::<u64>().is_ok();
                if is_integer && !fits {
                    return Some(number);
                }
                rest = tail;
            }
            _ => rest = tail,
        }
    }
    None
}

pub(super) fn after_string(mut rest: &[u8]) -> &[u8] {
    loop {
        match rest {
            [b'"', tail @ ..] => return tail,
            [b'\\', _, tail @ ..] | [_, tail @ ..] => rest = tail,
            [] => return rest,
        }
    }
}

struct Value<'a> {
    scan: &'a mut Scan,
    form: Form,
}

impl<'de> DeserializeSeed<'de> for Value<'_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, decoder: D) -> Result<(), D::Error> {
        self.scan.values += 1;
        decoder.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for Value<'_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("any value")
    }

    fn visit_bool<E>(self, _: bool) -> Result<(), E> {
        Ok(())
    }

    fn visit_i64<E>(self, _: i64) -> Result<(), E> {
        Ok(())
    }

    fn visit_u64<E>(self, _: u64) -> Result<(), E> {
        Ok(())
    }

    fn visit_i128<E>(self, _: i128) -> Result<(), E> {
        Ok(())
    }

    fn visit_u128<E>(self, _: u128) -> Result<(), E> {
        Ok(())
    }

    fn visit_f64<E>(self, _: f64) -> Result<(), E> {
        Ok(())
    }

    fn visit_str<E>(self, _: &str) -> Result<(), E> {
        Ok(())
    }

    fn visit_bytes<E>(self, _: &[u8]) -> Result<(), E> {
        Ok(())
    }

    fn visit_unit<E>(self) -> Result<(), E> {
        Ok(())
    }

    fn visit_none<E>(self) -> Result<(), E> {
        Ok(())
    }

    /// dag-cbor's decoder gives a link, and nothing else, in this form.
    fn visit_newtype_struct<D: Deserializer<'de>>(self, decoder: D) -> Result<(), D::Error> {
        let cid = link(decoder)?;
        self.scan.push_link(cid)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<(), A::Error> {
        let Self { scan, form } = self;
        while list.next_element_seed(Value { scan, form })?.is_some() {}
        Ok(())
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<(), A::Error> {
        let Self { scan, form } = self;
        let mut keys = BTreeSet::new();
        while let Some(key) = map.next_key::<String>()? {
            if form == Form::Json && key == json::RESERVED_KEY {
                return match json::reserved(&mut map, keys.is_empty())? {
                    Reserved::Link(cid) => scan.push_link(*cid),
                    Reserved::Bytes(_) => Ok(()),
                };
            }
            map.next_value_seed(Value { scan, form })?;
            if keys.contains(&key) {
                return Err(de::Error::custom(format!("duplicate key {key:?}")));
            }
            keys.insert(key);
        }
        Ok(())
    }
}

/// Reads a link as dag-cbor's decoder gives it.
pub(super) fn link<'de, D: Deserializer<'de>>(decoder: D) -> Result<Cid, D::Error> {
    cid_from_exact(&CidBytes::deserialize(decoder)?.0).map_err(de::Error::custom)
}

/// The bytes of a link, borrowed or not.
struct CidBytes(Vec<u8>);

impl<'de> Deserialize<'de> for CidBytes {
    fn deserialize<D: Deserializer<'de>>(decoder: D) -> Result<Self, D::Error> {
        struct Bytes;
        impl Visitor<'_> for Bytes {
            type Value = CidBytes;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("the bytes of a link")
            }

            fn visit_bytes<E>(self, bytes: &[u8]) -> Result<CidBytes, E> {
                Ok(CidBytes(bytes.to_vec()))
            }

            fn visit_byte_buf<E>(self, bytes: Vec<u8>) -> Result<CidBytes, E> {
                Ok(CidBytes(bytes))
            }
        }
        decoder.deserialize_bytes(Bytes)
    }
}
