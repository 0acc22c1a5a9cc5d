//! Values of the IPLD data model, and building them from what a decoder gives.

use std::collections::BTreeMap;
use std::fmt;

use serde::de::{self, DeserializeSeed, Deserializer, MapAccess, SeqAccess, Visitor};
use serde::ser::{Serialize, Serializer};

use super::json::{self, Reserved};
use super::scan::link;
use crate::cid::Cid;

/// A value of the [IPLD data model](https://ipld.io/docs/data-model/kinds/).
#[derive(Debug, Clone, PartialEq)]
pub enum Ipld {
    /// Nothing.
    Null,
    /// True or false.
    Bool(bool),
    /// A whole number.
    Integer(i128),
    /// A finite number that need not be whole.
    Float(f64),
    /// Text.
    String(String),
    /// Bytes.
    Bytes(Vec<u8>),
    /// Values by position.
    List(Vec<Ipld>),
    /// Values by key.
    Map(BTreeMap<String, Ipld>),
    /// A link to another block.
    Link(Cid),
}

/// As dag-cbor writes it.
impl Serialize for Ipld {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Self::Null => serializer.serialize_none(),
            Self::Bool(value) => serializer.serialize_bool(*value),
            Self::Integer(value) => serializer.serialize_i128(*value),
            Self::Float(value) => serializer.serialize_f64(*value),
            Self::String(value) => serializer.serialize_str(value),
            Self::Bytes(value) => serializer.serialize_bytes(value),
            Self::List(value) => serializer.collect_seq(value),
            Self::Map(value) => serializer.collect_map(value),
            Self::Link(cid) => cid.serialize(serializer),
        }
    }
}

/// Which form links and bytes have.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Form {
    /// The decoder marks them, if the codec has them.
    Cbor,
    /// Maps with the key `/` mean them.
    Json,
}

/// Builds a value.
#[derive(Debug, Clone, Copy)]
pub(super) struct Build(pub(super) Form);

impl<'de> DeserializeSeed<'de> for Build {
    type Value = Ipld;

    fn deserialize<D: Deserializer<'de>>(self, decoder: D) -> Result<Ipld, D::Error> {
        decoder.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for Build {
    type Value = Ipld;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("any value")
    }

    fn visit_bool<E>(self, value: bool) -> Result<Ipld, E> {
        Ok(Ipld::Bool(value))
    }

    fn visit_i64<E>(self, value: i64) -> Result<Ipld, E> {
        Ok(Ipld::Integer(value.into()))
    }

    fn visit_u64<E>(self, value: u64) -> Result<Ipld, E> {
        Ok(Ipld::Integer(value.into()))
    }

    fn visit_i128<E>(self, value: i128) -> Result<Ipld, E> {
        Ok(Ipld::Integer(value))
    }

    fn visit_f64<E>(self, value: f64) -> Result<Ipld, E> {
        Ok(Ipld::Float(value))
    }

    fn visit_str<E>(self, value: &str) -> Result<Ipld, E> {
        Ok(Ipld::String(value.to_owned()))
    }

    fn visit_bytes<E>(self, value: &[u8]) -> Result<Ipld, E> {
        Ok(Ipld::Bytes(value.to_vec()))
    }

    fn visit_unit<E>(self) -> Result<Ipld, E> {
        Ok(Ipld::Null)
    }

    fn visit_none<E>(self) -> Result<Ipld, E> {
        Ok(Ipld::Null)
    }

    fn visit_newtype_struct<D: Deserializer<'de>>(self, decoder: D) -> Result<Ipld, D::Error> {
        link(decoder).map(Ipld::Link)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<Ipld, A::Error> {
        // A stated length is not believed: the values were counted, but not those of each list.
        let mut values = Vec::new();
        while let Some(value) = list.next_element_seed(self)? {
            values.push(value);
        }
        Ok(Ipld::List(values))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Ipld, A::Error> {
        let mut values = BTreeMap::new();
        while let Some(key) = map.next_key::<String>()? {
            if self.0 == Form::Json && key == json::RESERVED_KEY {
                return match json::reserved(&mut map, values.is_empty())? {
                    Reserved::Link(cid) => Ok(Ipld::Link(*cid)),
                    Reserved::Bytes(bytes) => Ok(Ipld::Bytes(bytes)),
                };
            }
            let value = map.next_value_seed(self)?;
            if values.contains_key(&key) {
                return Err(de::Error::custom(format!("duplicate key {key:?}")));
            }
            values.insert(key, value);
        }
        Ok(Ipld::Map(values))
    }
}
