//! A deserializer that builds a sample of any type, with a chosen variant.
//!
//! Values are derived from the names of fields, not from their positions, so the sample's encoding changes when fields
//! or variants are reordered.

use std::any::type_name;
use std::cell::RefCell;

use serde::de::value::{Error, StrDeserializer};
use serde::de::{
    DeserializeOwned, DeserializeSeed, Deserializer, EnumAccess, Error as _, MapAccess, SeqAccess,
    VariantAccess, Visitor,
};

use crate::pin::{Pin, SharedPin};

/// A CIDv1 with an inline hash; it also serves wherever any bytes will do.
const CID: &[u8] = &[1, 0x55, 0, 2, b'h', b'i'];

/// A sample of `T` with that variant, if `T` is an enum, and the names of all its variants. Nested enums have their
/// first variant.
pub fn sample<T: DeserializeOwned>(variant: Option<&str>) -> (T, Vec<&'static str>) {
    let variants = RefCell::new(Vec::new());
    let sample = T::deserialize(Sampler { seed: 0, top: Some((variant, &variants)) });
    let sample = sample.unwrap_or_else(|error| panic!("{} {variant:?}: {error}", type_name::<T>()));
    (sample, variants.into_inner())
}

#[derive(Clone, Copy)]
struct Sampler<'a> {
    seed: u8,
    /// For the outermost value: the variant to build, and where to report all variants.
    top: Option<(Option<&'a str>, &'a RefCell<Vec<&'static str>>)>,
}

impl Sampler<'_> {
    fn field(self, name: &str) -> Self {
        let seed =
            name.bytes().fold(self.seed, |seed, byte| seed.wrapping_mul(31).wrapping_add(byte));
        Self { seed, top: None }
    }

    fn items(self, len: usize) -> Items<Self> {
        Items((0..len).map(|at| self.field(&at.to_string())).collect::<Vec<_>>().into_iter())
    }

    fn fields(self, names: &[&str]) -> Items<Self> {
        Items(names.iter().map(|name| self.field(name)).collect::<Vec<_>>().into_iter())
    }
}

macro_rules! numbers {
    ($($method:ident)*) => {$(
        fn $method<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
            visitor.visit_u8(self.seed % 127 + 1)
        }
    )*};
}

impl<'de> Deserializer<'de> for Sampler<'_> {
    type Error = Error;

    fn is_human_readable(&self) -> bool {
        false
    }

    fn deserialize_any<V: Visitor<'de>>(self, _: V) -> Result<V::Value, Error> {
        Err(Error::custom(format!("no sample of {}", type_name::<V::Value>())))
    }

    serde::forward_to_deserialize_any!(char i128 u128 identifier ignored_any unit_struct);
    numbers!(deserialize_u16 deserialize_u32 deserialize_u64 deserialize_f32 deserialize_f64);
    numbers!(deserialize_i8 deserialize_i16 deserialize_i32 deserialize_i64);

    /// Small enough for a shard's number.
    fn deserialize_u8<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_u8(self.seed % 8)
    }

    fn deserialize_bool<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_bool(self.seed.is_multiple_of(2))
    }

    fn deserialize_str<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        if type_name::<V::Value>() == type_name::<crate::layout::Code>() {
            return visitor.visit_str("4+2");
        }
        visitor.visit_string(format!("{:02x}", self.seed))
    }

    fn deserialize_string<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.deserialize_str(visitor)
    }

    fn deserialize_bytes<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        if type_name::<V::Value>() == type_name::<SharedPin>() {
            return visitor.visit_bytes(SharedPin::from(&sample::<Pin>(None).0).as_bytes());
        }
        visitor.visit_bytes(CID)
    }

    fn deserialize_byte_buf<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.deserialize_bytes(visitor)
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_some(self)
    }

    fn deserialize_unit<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_unit()
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        visitor: V,
    ) -> Result<V::Value, Error> {
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_seq(self.items(1))
    }

    fn deserialize_tuple<V: Visitor<'de>>(self, len: usize, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_seq(self.items(len))
    }

    fn deserialize_tuple_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        len: usize,
        visitor: V,
    ) -> Result<V::Value, Error> {
        visitor.visit_seq(self.items(len))
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_map(self.items(2))
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        visitor.visit_seq(self.fields(fields))
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _: &'static str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        let chosen = self.top.and_then(|(chosen, all)| {
            all.borrow_mut().extend(variants);
            chosen
        });
        let name = chosen.unwrap_or(variants[0]);
        visitor.visit_enum(Variant { name, content: self.field(name) })
    }
}

/// The elements of a sequence, or the keys and values of a map in turn.
struct Items<T>(std::vec::IntoIter<T>);

impl<'de> SeqAccess<'de> for Items<Sampler<'_>> {
    type Error = Error;

    fn next_element_seed<S: DeserializeSeed<'de>>(
        &mut self,
        seed: S,
    ) -> Result<Option<S::Value>, Error> {
        self.0.next().map(|item| seed.deserialize(item)).transpose()
    }
}

impl<'de> MapAccess<'de> for Items<Sampler<'_>> {
    type Error = Error;

    fn next_key_seed<S: DeserializeSeed<'de>>(
        &mut self,
        seed: S,
    ) -> Result<Option<S::Value>, Error> {
        self.next_element_seed(seed)
    }

    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value, Error> {
        seed.deserialize(self.0.next().unwrap())
    }
}

struct Variant<'a> {
    name: &'a str,
    content: Sampler<'a>,
}

impl<'de, 'a> EnumAccess<'de> for Variant<'a> {
    type Error = Error;
    type Variant = Sampler<'a>;

    fn variant_seed<S: DeserializeSeed<'de>>(
        self,
        seed: S,
    ) -> Result<(S::Value, Sampler<'a>), Error> {
        Ok((seed.deserialize(StrDeserializer::new(self.name))?, self.content))
    }
}

impl<'de> VariantAccess<'de> for Sampler<'_> {
    type Error = Error;

    fn unit_variant(self) -> Result<(), Error> {
        Ok(())
    }

    fn newtype_variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<S::Value, Error> {
        seed.deserialize(self)
    }

    fn tuple_variant<V: Visitor<'de>>(self, len: usize, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_seq(self.items(len))
    }

    fn struct_variant<V: Visitor<'de>>(
        self,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        visitor.visit_seq(self.fields(fields))
    }
}
