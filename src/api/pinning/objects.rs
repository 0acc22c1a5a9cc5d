//! The specification's objects, and how they map to claims.
//!
//! Claims are identified by owner, root and name, while any number of requests may have the same CID and name. So a
//! claim is named after its request's ID, and the request's name is in its metadata.

use std::collections::BTreeMap;

use chrono::{DateTime, SecondsFormat, Utc};
use ipfs_kit_interface::Failure;
use ipfs_kit_model::claim::{REQUEST_PREFIX, Source};
use ipfs_kit_model::error_code::Code;
use ipfs_kit_model::id::Cid;
use ipfs_kit_model::limits::{PIN_METADATA_LEN_BYTES_MAX, PIN_METADATA_MAX};
use ipfs_kit_model::ops::{ClaimList, OwnClaim, PinAddRequest, PinStatusKind};
use ipfs_kit_model::pin::network::{self, ORIGINS_KEY, PUBLIC_KEY};
use serde::{Deserialize, Serialize};

use crate::addresses;
use crate::error::invalid;

/// The metadata key of a request's name.
pub(crate) const NAME_KEY: &str = "ipfs-kit.name";
const RESERVED_PREFIX: &str = "ipfs-kit.";
const NAME_CHARS_MAX: usize = 255;
/// Two of a claim's metadata entries are kept for the name and the origins.
const META_MAX: usize = PIN_METADATA_MAX - 2;
const NONCE_BYTES: usize = 16;

pub(crate) type Meta = BTreeMap<String, String>;

/// Identifies a claim of the caller. Its text is `NONCE-CID`, so that a request is found without an index.
pub(crate) struct RequestId {
    pub(crate) cid: Cid,
    /// The name of the claim.
    pub(crate) name: String,
}

impl RequestId {
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let (nonce, cid) = text.rsplit_once('-')?;
        Some(Self { cid: cid.parse().ok()?, name: format!("{REQUEST_PREFIX}{nonce}") })
    }

    pub(crate) fn of(claim: &OwnClaim) -> Self {
        Self { cid: claim.cid.clone(), name: claim.claim.name.clone() }
    }

    pub(crate) fn nonce(&self) -> &str {
        self.name.strip_prefix(REQUEST_PREFIX).unwrap_or(&self.name)
    }

    pub(crate) fn text(&self) -> String {
        format!("{}-{}", self.nonce(), self.cid)
    }
}

/// The specification's `Status`.
#[derive(Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Status {
    /// Never reported: the holders of a pin start at once.
    Queued,
    Pinning,
    Pinned,
    Failed,
}

impl Status {
    /// A request is pinned once it has its minimum number of replicas.
    pub(crate) fn of(status: PinStatusKind) -> Self {
        match status {
            PinStatusKind::Pinned | PinStatusKind::Partial | PinStatusKind::Surplus => Self::Pinned,
            PinStatusKind::Pinning => Self::Pinning,
            PinStatusKind::Failed => Self::Failed,
        }
    }
}

/// The specification's `Pin`. Generated clients send `null` for what they omit.
#[derive(Serialize, Deserialize)]
pub(crate) struct Pin {
    cid: Cid,
    #[serde(skip_serializing_if = "Option::is_none")]
    name: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    origins: Option<Vec<String>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    meta: Option<Meta>,
}

impl Pin {
    pub(crate) fn parse(json: &[u8]) -> Result<Self, Failure> {
        serde_json::from_slice(json).map_err(|error| {
            let hint = "send a JSON object with cid, and optionally name, origins and meta";
            invalid(format!("the request is not a valid Pin object: {error}"), hint)
        })
    }

    /// The claim for this pin, under a new request ID.
    pub(crate) fn into_claim(self) -> Result<PinAddRequest, Failure> {
        let mut metadata = self.meta.unwrap_or_default();
        check_meta(&metadata)?;
        let name = self.name.unwrap_or_default();
        check_name(&name)?;
        let origins = addresses::origins(self.origins.unwrap_or_default())?;
        for (key, value) in [(NAME_KEY, name), (ORIGINS_KEY, origins)] {
            if !value.is_empty() {
                metadata.insert(key.to_owned(), value);
            }
        }
        let mut nonce = [0; NONCE_BYTES];
        getrandom::fill(&mut nonce).map_err(|error| {
            Failure::new(Code::Internal, format!("cannot generate a request ID: {error}"))
        })?;
        let name = format!("{REQUEST_PREFIX}{}", hex::encode(nonce));
        Ok(PinAddRequest {
            name,
            metadata,
            source: Source::PinningService,
            ..PinAddRequest::of(self.cid)
        })
    }

    fn of(cid: Cid, mut metadata: Meta) -> Self {
        let origins = network::origins(&metadata);
        let name = metadata.remove(NAME_KEY);
        metadata.retain(|key, _| !is_reserved(key));
        Self {
            cid,
            name,
            origins: (!origins.is_empty()).then_some(origins),
            meta: (!metadata.is_empty()).then_some(metadata),
        }
    }
}

fn is_reserved(key: &str) -> bool {
    key.starts_with(RESERVED_PREFIX) && key != PUBLIC_KEY
}

pub(crate) fn check_name(name: &str) -> Result<(), Failure> {
    if name.chars().count() > NAME_CHARS_MAX {
        let message = format!("the name has more than {NAME_CHARS_MAX} characters");
        return Err(invalid(message, "use a shorter name"));
    }
    Ok(())
}

pub(crate) fn check_meta(meta: &Meta) -> Result<(), Failure> {
    let is_long = |text: &String| text.len() > PIN_METADATA_LEN_BYTES_MAX;
    if meta.len() > META_MAX || meta.keys().chain(meta.values()).any(is_long) {
        let hint = format!(
            "use at most {META_MAX} entries, with keys and values of at most \
             {PIN_METADATA_LEN_BYTES_MAX} bytes"
        );
        return Err(invalid("meta is too large", hint));
    }
    match meta.keys().find(|key| is_reserved(key)) {
        None => Ok(()),
        Some(key) => Err(invalid(
            format!("the meta key {key:?} is reserved"),
            format!("of the keys that begin with {RESERVED_PREFIX}, only {PUBLIC_KEY} is allowed"),
        )),
    }
}

/// The specification's `PinStatus`.
#[derive(Serialize)]
pub(crate) struct PinStatus<'a> {
    requestid: String,
    status: Status,
    created: String,
    pin: Pin,
    delegates: &'a [String],
    info: BTreeMap<&'static str, String>,
}

impl<'a> PinStatus<'a> {
    pub(crate) fn of(own: OwnClaim, delegates: &'a [String]) -> Self {
        let (claim, status) = (&own.claim, Status::of(own.claim.status));
        let mut details = format!("{} of {} replicas", claim.copies, claim.replicas_max);
        if status == Status::Failed {
            details += "; the content could not be fetched or stored";
        }
        let mut info = BTreeMap::from([("status_details", details)]);
        info.extend(own.size_bytes.map(|bytes| ("dag_size", bytes.to_string())));
        info.extend(claim.expires_ms.map(|ms| ("pinned_until", timestamp(ms))));
        let (requestid, created) = (RequestId::of(&own).text(), timestamp(claim.created_ms));
        Self { requestid, status, created, pin: Pin::of(own.cid, own.metadata), delegates, info }
    }
}

/// The specification's `PinResults`.
#[derive(Serialize)]
pub(crate) struct PinResults<'a> {
    count: i32,
    results: Vec<PinStatus<'a>>,
}

impl<'a> PinResults<'a> {
    pub(crate) fn of(list: ClaimList, delegates: &'a [String]) -> Self {
        Self {
            count: i32::try_from(list.count).unwrap_or(i32::MAX),
            results: list.items.into_iter().map(|it| PinStatus::of(it, delegates)).collect(),
        }
    }
}

/// Always with milliseconds, because clients send it back as the cursor of the next page.
fn timestamp(ms: u64) -> String {
    let time = i64::try_from(ms).ok().and_then(DateTime::<Utc>::from_timestamp_millis);
    time.unwrap_or(DateTime::<Utc>::MAX_UTC).to_rfc3339_opts(SecondsFormat::Millis, true)
}
