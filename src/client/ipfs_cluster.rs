//! A pin as ipfs-cluster writes it, in its REST API and in `state export`, and how its options map to a claim's.
//!
//! ipfs-cluster has one pin for a CID, whose name can change, while claims are identified by owner and name. A prefix
//! tells the claims that stand for such pins from all others.

use std::collections::BTreeMap;

use chrono::{DateTime, SecondsFormat};
use ipfs_kit_model::claim::Source;
use ipfs_kit_model::error_code::Code;
use ipfs_kit_model::id::Cid;
use ipfs_kit_model::limits::{PIN_NAME_LEN_BYTES_MAX, REPLICAS_MAX};
use ipfs_kit_model::ops::{OwnClaim, PinInfo};
use ipfs_kit_model::pin::network::ORIGINS_KEY;
use ipfs_kit_model::proto::OperationFailure as Failure;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

#[cfg(test)]
mod tests;

/// The claim of a pin without a name.
pub const UNNAMED: &str = "ipfs-cluster";
const PREFIX: &str = "ipfs-cluster:";
/// The longest name of a pin that fits into the name of its claim.
pub const NAME_BYTES_MAX: usize = PIN_NAME_LEN_BYTES_MAX - PREFIX.len();
/// The replication factor that asks for a replica on every peer.
pub const EVERYWHERE: i64 = -1;
/// Go's zero time, which stands for none.
const NO_TIME: &str = "0001-01-01T00:00:00Z";
/// The end of the year 9999; RFC 3339 has no later time.
const TIME_MS_MAX: u64 = 253_402_300_799_000;

/// The name of the claim for a pin of this name; `None` if that is too long.
pub fn claim_name(pin_name: &str) -> Option<String> {
    match pin_name.len() {
        0 => Some(UNNAMED.to_owned()),
        1..=NAME_BYTES_MAX => Some(format!("{PREFIX}{pin_name}")),
        _ => None,
    }
}

/// The pin's name in the name of a claim; `None` if the claim does not stand for a pin of ipfs-cluster's.
pub fn pin_name(claim_name: &str) -> Option<&str> {
    if claim_name == UNNAMED { Some("") } else { claim_name.strip_prefix(PREFIX) }
}

/// Of a caller's claims on a root, the one that stands for its pin: the newest, preferring recursive ones.
pub fn current(claims: Vec<OwnClaim>) -> Option<OwnClaim> {
    let pins = claims.into_iter().filter(|own| own.claim.source() == Source::IpfsCluster);
    pins.max_by_key(|own| (!own.claim.direct, own.claim.id))
}

/// The minimum and target number of replicas for two replication factors; 0 leaves one to the cluster's default.
///
/// "Everywhere" becomes the highest target, so that members that join later get a replica too.
pub fn replicas(
    (min, max): (i64, i64),
    is_standalone: bool,
) -> Result<(Option<u16>, Option<u16>), Failure> {
    if min.min(max) == EVERYWHERE && min.max(max) <= 0 {
        return Ok((Some(1), Some(if is_standalone { 1 } else { REPLICAS_MAX })));
    }
    let count = |factor: i64| u16::try_from(factor).ok().filter(|count| *count <= REPLICAS_MAX);
    match (count(min), count(max)) {
        (Some(min), Some(max)) if min <= max || max == 0 => {
            Ok(((min > 0).then_some(min), (max > 0).then_some(max)))
        }
        _ => {
            let message = format!("the replication factors {min} and {max} are not valid");
            let hint = format!("use -1 for both, or 1 <= minimum <= maximum <= {REPLICAS_MAX}");
            Err(Failure::new(Code::Usage, message).hint(hint))
        }
    }
}

/// The inverse of [`replicas`].
pub fn factors(replicas_min: u16, replicas_max: u16) -> (i64, i64) {
    match (replicas_min, replicas_max) {
        (1, REPLICAS_MAX) => (EVERYWHERE, EVERYWHERE),
        (min, max) => (min.into(), max.into()),
    }
}

/// Unix time in milliseconds, written as RFC 3339. `None` is Go's zero time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Time(pub Option<u64>);

impl Time {
    /// `None` if the text is not RFC 3339. Other times before 1970 are read as 1970, so that they stay in the past.
    pub fn parse(text: &str) -> Option<Self> {
        let time = DateTime::parse_from_rfc3339(text).ok()?;
        let is_zero = DateTime::parse_from_rfc3339(NO_TIME).is_ok_and(|zero| zero == time);
        Some(Self((!is_zero).then(|| u64::try_from(time.timestamp_millis()).unwrap_or(0))))
    }
}

impl Serialize for Time {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let millis = self.0.and_then(|millis| i64::try_from(millis.min(TIME_MS_MAX)).ok());
        match millis.and_then(DateTime::from_timestamp_millis) {
            Some(time) => {
                serializer.serialize_str(&time.to_rfc3339_opts(SecondsFormat::AutoSi, true))
            }
            None => serializer.serialize_str(NO_TIME),
        }
    }
}

impl<'de> Deserialize<'de> for Time {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        Self::parse(&text).ok_or_else(|| de::Error::custom("expected a time in RFC 3339 format"))
    }
}

/// How much of a DAG a pin keeps.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Mode {
    /// All of it.
    #[default]
    Recursive,
    /// The root block.
    Direct,
}

/// What a pin is for. All but the first belong to sharded content.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum PinType {
    /// Ordinary content.
    #[default]
    #[serde(rename = "pin")]
    Data,
    /// The root of sharded content.
    #[serde(rename = "meta-pin")]
    Meta,
    /// The list of its shards.
    #[serde(rename = "clusterdag-pin")]
    ClusterDag,
    /// One shard.
    #[serde(rename = "shard-pin")]
    Shard,
}

/// ipfs-cluster's `Pin` object. Go writes `null` for a list or map that was never filled.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pin {
    /// See [`replicas`].
    pub replication_factor_min: i64,
    /// See [`replicas`].
    pub replication_factor_max: i64,
    /// Without the prefix of its claim.
    #[serde(default)]
    pub name: String,
    /// Agrees with `max_depth`.
    #[serde(default)]
    pub mode: Mode,
    /// Always 0, because content is not sharded.
    #[serde(default)]
    pub shard_size: u64,
    /// The peers that the caller has named.
    pub user_allocations: Option<Vec<String>>,
    /// When the pin is removed.
    #[serde(default)]
    pub expire_at: Time,
    /// Without the origins.
    pub metadata: Option<BTreeMap<String, String>>,
    /// The pin whose options this one has taken.
    pub pin_update: Option<Cid>,
    /// Multiaddrs of IPFS peers that have the content.
    pub origins: Option<Vec<String>>,
    /// The root of the content.
    pub cid: Cid,
    /// Only an export of ipfs-cluster's has other types than `pin`.
    #[serde(default, rename = "type")]
    pub pin_type: PinType,
    /// The peer IDs of the holders; empty for a pin that is everywhere.
    pub allocations: Option<Vec<String>>,
    /// -1 for a recursive pin, 0 for a direct one.
    #[serde(default)]
    pub max_depth: i64,
    /// Links the pins of sharded content.
    pub reference: Option<Cid>,
    /// When the pin was made.
    #[serde(default)]
    pub timestamp: Time,
}

impl Pin {
    /// The union of a root's claims, without allocations. Its name is that of an ipfs-cluster pin, if one is among them.
    pub fn of(info: &PinInfo) -> Self {
        let claims = info.claims.iter().map(|claim| claim.name.as_str());
        let name = claims.chain([info.name.as_str()]).find_map(pin_name).unwrap_or(&info.name);
        let (min, max) = factors(info.replicas_min, info.replicas_max);
        let mut pin = Self {
            replication_factor_min: min,
            replication_factor_max: max,
            name: name.to_owned(),
            mode: Mode::Recursive,
            shard_size: 0,
            user_allocations: None,
            expire_at: Time(info.expires_ms),
            metadata: None,
            pin_update: None,
            origins: None,
            cid: info.cid.clone(),
            pin_type: PinType::Data,
            allocations: Some(Vec::new()),
            max_depth: -1,
            reference: None,
            timestamp: Time(Some(info.created_ms)),
        };
        pin.set_direct(info.direct);
        pin.set_metadata(info.metadata.clone());
        pin
    }

    /// Takes the name and metadata of the [`current`] one of these claims, if there is one. A root's own metadata is
    /// that of its oldest claim.
    pub fn take_labels(&mut self, claims: Vec<OwnClaim>) {
        if let Some(OwnClaim { claim, metadata, .. }) = current(claims) {
            self.name = pin_name(&claim.name).unwrap_or_default().to_owned();
            self.set_metadata(metadata);
        }
    }

    /// Sets the mode and the depth.
    pub fn set_direct(&mut self, is_direct: bool) {
        (self.mode, self.max_depth) =
            if is_direct { (Mode::Direct, 0) } else { (Mode::Recursive, -1) };
    }

    /// Sets the metadata and the origins, which a claim keeps in its metadata.
    pub fn set_metadata(&mut self, mut metadata: BTreeMap<String, String>) {
        let origins = metadata.remove(ORIGINS_KEY).unwrap_or_default();
        self.origins = Some(origins.split_whitespace().map(str::to_owned).collect());
        self.metadata = Some(metadata).filter(|metadata| !metadata.is_empty());
    }

    /// Whether it asks for a replica on every peer.
    pub fn is_everywhere(&self) -> bool {
        self.replication_factor_max == EVERYWHERE
    }
}
