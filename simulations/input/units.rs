//! Values of the simulator's files: quantities with their units, and values that remember their line.

use std::borrow::Cow;
use std::fmt;
use std::ops::{Deref, DerefMut};
use std::str::FromStr;
use std::time::Duration;

use ipfs_kit_core::quantity;
use ipfs_kit_yaml::{FlowMap, Spanned};
use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// Implements serde and the schema for a type that is written as a scalar, through `FromStr` and `Display`.
macro_rules! scalar {
    ($name:ident, $schema:tt) => {
        impl serde::Serialize for $name {
            fn serialize<S: serde::Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
                to.collect_str(self)
            }
        }

        impl<'de> serde::Deserialize<'de> for $name {
            fn deserialize<D: serde::Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
                from.deserialize_any($crate::input::units::Scalar(std::marker::PhantomData))
            }
        }

        impl schemars::JsonSchema for $name {
            fn schema_name() -> std::borrow::Cow<'static, str> {
                stringify!($name).into()
            }

            fn json_schema(_: &mut schemars::SchemaGenerator) -> schemars::Schema {
                schemars::json_schema!($schema)
            }
        }
    };
}
pub(crate) use scalar;

/// Parses any scalar as text. It fails inside the visitor, so that the parser knows the line.
pub(crate) struct Scalar<T>(pub std::marker::PhantomData<T>);

impl<T: FromStr<Err = String>> serde::de::Visitor<'_> for Scalar<T> {
    type Value = T;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a single value")
    }

    fn visit_str<E: serde::de::Error>(self, text: &str) -> Result<T, E> {
        text.trim().parse().map_err(E::custom)
    }

    fn visit_u64<E: serde::de::Error>(self, number: u64) -> Result<T, E> {
        self.visit_str(&number.to_string())
    }

    fn visit_i64<E: serde::de::Error>(self, number: i64) -> Result<T, E> {
        self.visit_str(&number.to_string())
    }

    fn visit_f64<E: serde::de::Error>(self, number: f64) -> Result<T, E> {
        self.visit_str(&number.to_string())
    }

    fn visit_bool<E: serde::de::Error>(self, value: bool) -> Result<T, E> {
        self.visit_str(&value.to_string())
    }
}

/// A duration in milliseconds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Time(pub u64);
scalar!(Time, {"type": "string", "description": "A duration, such as 500ms, 10s or 1m30s."});

impl Time {
    /// Ten years, so that sums of durations can't overflow.
    pub const MAX: Self = Self(3_650 * 86_400_000);
}

impl FromStr for Time {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let duration = quantity::parse_duration(text).map_err(|error| error.to_string())?;
        match u64::try_from(duration.as_millis()).map(Self) {
            Ok(time) if time <= Self::MAX => Ok(time),
            _ => Err(format!("{text} is over the limit of {}", Self::MAX)),
        }
    }
}

impl fmt::Display for Time {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.0 / 1_000, self.0 % 1_000) {
            (seconds @ 1.., ms @ 1..) => {
                write!(f, "{seconds}.{}s", format!("{ms:03}").trim_end_matches('0'))
            }
            _ => f.write_str(&quantity::format_duration(Duration::from_millis(self.0))),
        }
    }
}

/// A number of bytes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Size(pub u64);
scalar!(Size, {"type": ["string", "integer"], "description": "A size, such as 64KiB or 1.5TB."});

impl FromStr for Size {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        quantity::parse_size(text).map(Self).map_err(|error| error.to_string())
    }
}

impl fmt::Display for Size {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&quantity::format_size(self.0))
    }
}

/// A share from 0 to 100 %, in thousandths.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Percent(pub u32);
scalar!(Percent, {"type": "string", "description": "From 0% to 100%, with at most one decimal."});

impl FromStr for Percent {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let per_mille = text.strip_suffix('%').and_then(|number| {
            let (whole, tenth) = number.trim().split_once('.').unwrap_or((number.trim(), "0"));
            let (whole, digit) = (whole.parse::<u8>().ok()?, tenth.parse::<u8>().ok()?);
            (tenth.len() == 1).then(|| u32::from(whole) * 10 + u32::from(digit))
        });
        per_mille.filter(|it| *it <= 1_000).map(Self).ok_or_else(|| {
            format!("{text:?} is not a valid percentage: write 0% to 100%, such as 30% or 0.5%")
        })
    }
}

impl fmt::Display for Percent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.0 / 10, self.0 % 10) {
            (whole, 0) => write!(f, "{whole}%"),
            (whole, tenth) => write!(f, "{whole}.{tenth}%"),
        }
    }
}

/// Any scalar, as it was written.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Text(pub String);
scalar!(Text, {"type": ["string", "number", "boolean"]});

impl FromStr for Text {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        Ok(Self(text.to_owned()))
    }
}

impl fmt::Display for Text {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// A value and the line on which it begins. Comparisons ignore the line.
#[derive(Clone, Debug, Default)]
pub struct Lined<T> {
    /// From 1; 0 if the value is not from a file.
    pub line: u64,
    /// What was written there.
    pub value: T,
}

impl<T> From<T> for Lined<T> {
    fn from(value: T) -> Self {
        Self { line: 0, value }
    }
}

impl<T: PartialEq> PartialEq for Lined<T> {
    fn eq(&self, other: &Self) -> bool {
        self.value == other.value
    }
}

impl<T: Eq> Eq for Lined<T> {}

impl<T> Deref for Lined<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.value
    }
}

impl<T> DerefMut for Lined<T> {
    fn deref_mut(&mut self) -> &mut T {
        &mut self.value
    }
}

impl<T: Serialize> Serialize for Lined<T> {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        // In YAML, an entry is written on one line.
        FlowMap(&self.value).serialize(to)
    }
}

impl<'de, T: Deserialize<'de>> Deserialize<'de> for Lined<T> {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let spanned = Spanned::<T>::deserialize(from)?;
        Ok(Self { line: spanned.referenced.line(), value: spanned.value })
    }
}

impl<T: JsonSchema> JsonSchema for Lined<T> {
    fn inline_schema() -> bool {
        true
    }

    fn schema_name() -> Cow<'static, str> {
        T::schema_name()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        generator.subschema_for::<T>()
    }
}
