//! Layouts: how a claim asks to be kept in parts, and not as whole replicas.
//!
//! A claim asks with [`LAYOUT_KEY`], which every interface can set. Only the state sets [`SPLIT_KEY`], on the pin.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::{Deserialize, Deserializer, Serialize, de};

use crate::constraint::Constraint;

/// The metadata key of a claim's [`Code`].
pub const LAYOUT_KEY: &str = "ipfs-kit.layout";
/// The value of [`LAYOUT_KEY`] that asks for whole replicas, and so declines an automatic layout.
pub const WHOLE: &str = "whole";
/// The key of the [`Code`] that the cluster has chosen for a claim without [`LAYOUT_KEY`].
pub const AUTO_KEY: &str = "ipfs-kit.auto-layout";
/// The key of a pin whose replicas keep only the root block, because layouts keep the content. No claim has it.
pub const SPLIT_KEY: &str = "ipfs-kit.split";

/// The key of a part: the log index of the latest claim that a layout has made on it. Only the state sets it.
pub const PART_KEY: &str = "ipfs-kit.part";
/// The key of a part or a root of mutable files that frees space, and so may use a full holder's reserve.
pub const REMOVAL_KEY: &str = "ipfs-kit.removal";

type Metadata = BTreeMap<String, String>;

/// The number of data and parity shards in a group of parts.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize)]
#[serde(into = "String")]
pub struct Code {
    data: u8,
    parity: u8,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("the erasure code must be K+M, with 2 to 32 data shards and 1 to 8 parity shards")]
pub struct CodeError;

impl Code {
    /// That of a spread pin: one part in each group, which needs replicas.
    pub const NONE: Self = Self { data: 1, parity: 0 };

    pub fn new(data: u8, parity: u8) -> Result<Self, CodeError> {
        let is_valid = (2..=32).contains(&data) && (1..=8).contains(&parity);
        is_valid.then_some(Self { data, parity }).ok_or(CodeError)
    }

    /// What a claim with this metadata asks for.
    pub fn of(metadata: &Metadata) -> Option<Self> {
        metadata.get(LAYOUT_KEY).or_else(|| metadata.get(AUTO_KEY))?.parse().ok()
    }

    pub fn data(self) -> usize {
        self.data.into()
    }

    pub fn parity(self) -> usize {
        self.parity.into()
    }

    pub fn shards(self) -> usize {
        self.data() + self.parity()
    }

    pub fn is_erasure(self) -> bool {
        self.parity > 0
    }

    /// Whether it survives as many failures as so many replicas.
    pub fn can_replace(self, replicas: u16) -> bool {
        !self.is_erasure() || replicas <= u16::from(self.parity) + 1
    }

    /// The inverse of [`Code::to_number`], for an erasure code.
    pub fn from_number(number: u64) -> Option<Self> {
        let [data, parity] = u16::try_from(number).ok()?.to_be_bytes();
        Self::new(data, parity).ok()
    }

    pub fn to_number(self) -> u64 {
        u16::from_be_bytes(self.to_bytes()).into()
    }

    pub fn to_bytes(self) -> [u8; 2] {
        [self.data, self.parity]
    }
}

impl FromStr for Code {
    type Err = CodeError;

    fn from_str(text: &str) -> Result<Self, CodeError> {
        if text == "spread" {
            return Ok(Self::NONE);
        }
        let number = |text: &str| text.parse().map_err(|_| CodeError);
        let (data, parity) = text.rsplit_once('+').ok_or(CodeError)?;
        Self::new(number(data)?, number(parity)?)
    }
}

impl fmt::Display for Code {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.is_erasure() {
            true => write!(f, "{}+{}", self.data, self.parity),
            false => f.write_str("spread"),
        }
    }
}

impl<'de> Deserialize<'de> for Code {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Text;
        impl de::Visitor<'_> for Text {
            type Value = Code;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("\"spread\" or an erasure code")
            }

            fn visit_str<E: de::Error>(self, text: &str) -> Result<Code, E> {
                text.parse().map_err(E::custom)
            }
        }
        deserializer.deserialize_str(Text)
    }
}

impl From<Code> for String {
    fn from(code: Code) -> Self {
        code.to_string()
    }
}

impl JsonSchema for Code {
    fn schema_name() -> Cow<'static, str> {
        "LayoutCode".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        schemars::json_schema!({ "type": "string", "description": "The word spread, or an erasure code such as 4+2." })
    }
}

/// Whether a pin with this metadata has [`SPLIT_KEY`].
pub fn is_split(metadata: &Metadata) -> bool {
    metadata.contains_key(SPLIT_KEY)
}

/// The value of [`PART_KEY`].
pub fn part_index(metadata: &Metadata) -> Option<u64> {
    metadata.get(PART_KEY)?.parse().ok()
}

/// Adds or removes [`SPLIT_KEY`].
pub fn set_split(metadata: &mut Metadata, is_split: bool) {
    match is_split {
        true => metadata.insert(SPLIT_KEY.to_owned(), "true".to_owned()),
        false => metadata.remove(SPLIT_KEY),
    };
}

/// How parts are kept. Claims on one root that ask for the same share a layout.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Scheme {
    pub code: Code,
    /// The minimum and the target of each part that is not a shard of an erasure code.
    pub replicas: (u16, u16),
    pub constraint: Constraint,
}

impl Scheme {
    /// For a claim with these options. With an erasure code, its replicas are only those of the root block.
    pub fn new(code: Code, replicas: (u16, u16), constraint: Constraint) -> Self {
        let copies = u16::from(code.parity) + 1;
        Self {
            code,
            replicas: if code.is_erasure() { (copies, copies) } else { replicas },
            constraint,
        }
    }

    /// The minimum and the target of each part in a group of so many.
    pub fn replicas_in(&self, parts: usize) -> (u16, u16) {
        if parts > 1 { (1, 1) } else { self.replicas }
    }
}

/// A layout's number.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize, JsonSchema,
)]
#[serde(transparent)]
pub struct LayoutId(pub u64);

impl LayoutId {
    /// For an import. The state derives its own from the log index, which never has the highest bit.
    pub fn random(bytes: [u8; 8]) -> Self {
        Self(u64::from_le_bytes(bytes) | 1 << 63)
    }

    /// The inverse of [`LayoutId::claim_name`].
    pub fn of_claim(name: &str) -> Option<Self> {
        name.strip_prefix("layout ")?.parse().ok().map(Self)
    }

    /// The name of its claim on each of its parts.
    pub fn claim_name(self) -> String {
        format!("layout {}", self.0)
    }
}
