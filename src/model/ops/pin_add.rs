//! The request of a pin, which a line of a listing is as well: what was listed can be asked for again.

use std::borrow::Cow;
use std::collections::BTreeMap;

use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::de::{self, IgnoredAny};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::later;
use crate::claim::Source;
use crate::claim::options::Predecessor;
use crate::constraint::Constraint;
use crate::id::{Cid, NodeId};
use crate::pin::ContentKind;

/// A pin to add or change.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(remote = "Self")]
pub struct PinAddRequest {
    /// The root.
    pub cid: Cid,
    /// A name for people.
    pub name: String,
    /// Fewest copies; the cluster's default without it.
    pub replicas_min: Option<u16>,
    /// Copies aimed at; the cluster's default without it.
    pub replicas_max: Option<u16>,
    /// Milliseconds until the pin ends by itself.
    pub expires_in_ms: Option<u64>,
    /// Committed time at which it ends instead, in milliseconds; that of a listing.
    pub expires_ms: Option<u64>,
    /// Free key-value pairs.
    pub metadata: BTreeMap<String, String>,
    /// Bytes of the content, where known.
    pub size_bytes: Option<u64>,
    /// What the root is, where known.
    pub kind: ContentKind,
    /// A member that has the blocks without being asked to hold them.
    pub origin: Option<NodeId>,
    /// Where the copies have to be.
    #[serde(default, with = "later")]
    pub constraint: Constraint,
    /// Keep only the root block. A recursive claim on the same root takes precedence.
    #[serde(default, with = "later", skip_serializing_if = "later::is_default")]
    pub direct: bool,
    /// The interface that the claim belongs to. It is `native` unless the name has the form of that interface's.
    #[serde(default, with = "later", skip_serializing_if = "is_omitted")]
    pub source: Source,
    /// A claim that goes in the same step. Only for interfaces within the node.
    #[serde(default, with = "later", skip_serializing_if = "later::is_default")]
    pub replaces: Option<Box<Predecessor>>,
    /// Whether only its owner and administrators may read it. Default: yes if the caller has the CID pinned only
    /// privately, and otherwise as `private.default` says.
    #[serde(default, with = "later", skip_serializing_if = "later::is_default")]
    pub private: Option<bool>,
}

/// Where fields stand by position, the receiver takes the implied source.
fn is_omitted(source: &Source) -> bool {
    later::is_default(source) || later::is_by_position()
}

impl PinAddRequest {
    /// A pin with the cluster's defaults, without a name.
    pub fn of(cid: Cid) -> Self {
        Self {
            cid,
            name: String::new(),
            replicas_min: None,
            replicas_max: None,
            expires_in_ms: None,
            expires_ms: None,
            metadata: BTreeMap::new(),
            size_bytes: None,
            kind: ContentKind::Unknown,
            origin: None,
            constraint: Constraint::default(),
            direct: false,
            source: Source::Native,
            replaces: None,
            private: None,
        }
    }

    /// Whether the claim is temporary.
    pub fn expires(&self) -> bool {
        self.expires_in_ms.or(self.expires_ms).is_some()
    }

    /// The same with the source that its name has always implied.
    #[must_use]
    pub fn with_implied_source(self) -> Self {
        Self { source: Source::implied(&self.name, self.expires()), ..self }
    }
}

impl Serialize for PinAddRequest {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        Self::serialize(self, serializer)
    }
}

/// People write as little as they want, or a whole line of a listing; members send each other all fields.
impl<'de> Deserialize<'de> for PinAddRequest {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        match deserializer.is_human_readable() {
            true => Line::deserialize(deserializer)?.try_into().map_err(de::Error::custom),
            false if later::is_by_position() => {
                Self::deserialize(deserializer).map(Self::with_implied_source)
            }
            false => Self::deserialize(deserializer),
        }
    }
}

impl JsonSchema for PinAddRequest {
    fn schema_name() -> Cow<'static, str> {
        "PinAddRequest".into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        Line::json_schema(generator)
    }
}

/// Everything that a request may hold.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct Line {
    cid: Cid,
    #[serde(default)]
    name: String,
    #[serde(default)]
    replicas_min: Option<u16>,
    #[serde(default)]
    replicas_max: Option<u16>,
    #[serde(default)]
    expires_in_ms: Option<u64>,
    #[serde(default)]
    expires_ms: Option<u64>,
    #[serde(default)]
    metadata: BTreeMap<String, String>,
    #[serde(default)]
    size_bytes: Option<u64>,
    #[serde(default)]
    kind: ContentKind,
    #[serde(default)]
    origin: Option<NodeId>,
    #[serde(default)]
    constraint: Constraint,
    /// Keep only the root block. A recursive claim on the same root takes precedence.
    #[serde(default)]
    direct: bool,
    /// The interface that the claim belongs to. It is `native` unless the name has the form of that interface's.
    #[serde(default)]
    source: Option<Source>,
    /// Whether only its owner and administrators may read it. Default: yes if the caller has the CID pinned only
    /// privately, and otherwise as `private.default` says.
    #[serde(default)]
    private: Option<bool>,
    /// Read-only fields of a pin listing; accepted and ignored.
    #[serde(default, rename = "status")]
    #[schemars(with = "serde_json::Value")]
    _status: IgnoredAny,
    #[serde(default, rename = "replicas_live")]
    #[schemars(with = "serde_json::Value")]
    _replicas_live: IgnoredAny,
    #[serde(default, rename = "revision")]
    #[schemars(with = "serde_json::Value")]
    _revision: IgnoredAny,
    #[serde(default, rename = "created_ms")]
    #[schemars(with = "serde_json::Value")]
    _created_ms: IgnoredAny,
    #[serde(default)]
    claims: serde_json::Value,
    #[serde(default, rename = "dropped")]
    #[schemars(with = "serde_json::Value")]
    _dropped: IgnoredAny,
    #[serde(default, rename = "unavailable")]
    #[schemars(with = "serde_json::Value")]
    _unavailable: IgnoredAny,
    #[serde(default, rename = "layouts")]
    #[schemars(with = "serde_json::Value")]
    _layouts: IgnoredAny,
    #[serde(default, rename = "split")]
    #[schemars(with = "serde_json::Value")]
    _split: IgnoredAny,
    #[serde(default, rename = "claim_count")]
    #[schemars(with = "serde_json::Value")]
    _claim_count: IgnoredAny,
    #[serde(default, rename = "remotes", deserialize_with = "listed_remotes")]
    #[schemars(with = "Vec<serde_json::Value>")]
    _remotes: (),
    #[serde(default, rename = "replicas", deserialize_with = "listed")]
    #[schemars(with = "Vec<serde_json::Value>")]
    _replicas: (),
}

/// The copies of a listing. Whoever writes a number here asks for something.
fn listed<'de, D: Deserializer<'de>>(deserializer: D) -> Result<(), D::Error> {
    let copies = Vec::<IgnoredAny>::deserialize(deserializer);
    copies.map(drop).map_err(|_| {
        de::Error::custom(
            "replicas lists existing replicas and is read-only; set replicas_min and \
             replicas_max",
        )
    })
}

/// The remote copies of a listing. A list of names is refused, because ignoring it would leave the pin without a copy.
fn listed_remotes<'de, D: Deserializer<'de>>(deserializer: D) -> Result<(), D::Error> {
    let copies = Vec::<BTreeMap<String, IgnoredAny>>::deserialize(deserializer);
    copies.map(drop).map_err(|_| {
        de::Error::custom(
            "remotes lists existing copies and is read-only; set the metadata ipfs-kit.remote",
        )
    })
}

impl TryFrom<Line> for PinAddRequest {
    type Error = &'static str;

    fn try_from(line: Line) -> Result<Self, Self::Error> {
        if line.expires_in_ms.is_some() && line.expires_ms.is_some() {
            return Err("expires_in_ms and expires_ms are mutually exclusive; give one of them");
        }
        // A pin that is restored from a listing keeps its source.
        let listed = line.claims.as_array().and_then(|claims| {
            let claim = claims.iter().find(|claim| claim["name"] == line.name)?;
            let implied = Source::implied(&line.name, line.expires_ms.is_some());
            Some(Source::deserialize(&claim["source"]).unwrap_or(implied))
        });
        Ok(Self {
            cid: line.cid,
            name: line.name,
            replicas_min: line.replicas_min,
            replicas_max: line.replicas_max,
            expires_in_ms: line.expires_in_ms,
            expires_ms: line.expires_ms,
            metadata: line.metadata,
            size_bytes: line.size_bytes,
            kind: line.kind,
            origin: line.origin,
            constraint: line.constraint,
            direct: line.direct,
            source: line.source.or(listed).unwrap_or_default(),
            replaces: None,
            private: line.private,
        })
    }
}
