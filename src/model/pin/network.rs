//! What a pin's metadata says about the IPFS network, and which pins are announced there.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::claim::{Claim, Source};
use crate::limits;
use crate::task::is_task_claim;

/// The metadata key that marks a pin as public with `true`.
pub const PUBLIC_KEY: &str = "ipfs-kit.public";
/// The metadata key with the multiaddrs of IPFS peers that have the content, separated by spaces.
pub const ORIGINS_KEY: &str = "ipfs-kit.origins";
/// Origins of one pin.
pub const ORIGINS_MAX: usize = 8;

pub type Metadata = BTreeMap<String, String>;

/// Which pins a node announces to the IPFS network.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Announce {
    /// None.
    None,
    /// Those that are marked public.
    Public,
    /// All that users have made.
    All,
}

impl Announce {
    /// Whether a pin with this name and metadata is announced.
    pub fn covers(self, name: &str, metadata: &Metadata) -> bool {
        match (self, metadata.get(PUBLIC_KEY).map(String::as_str)) {
            (Self::None, _) | (Self::Public, None) => false,
            (_, Some(mark)) => mark == "true",
            // By name, so that an upgrade announces nothing that earlier releases left out.
            (Self::All, None) => {
                !is_task_claim(name) && Source::implied(name, false) != Source::Recovered
            }
        }
    }

    /// Whether a root is announced because of this claim.
    pub fn covers_claim(self, claim: &Claim) -> bool {
        !claim.owner.is_internal() && self.covers(&claim.name, &claim.metadata)
    }
}

/// The addresses to dial for a pin's content.
pub fn origins(metadata: &Metadata) -> Vec<String> {
    let listed = metadata.get(ORIGINS_KEY).map_or("", String::as_str);
    listed.split_whitespace().take(ORIGINS_MAX).map(str::to_owned).collect()
}

/// Gives a pin the origins of all its claims, as far as they fit. The claims take turns, newest first, so that a long
/// list does not displace the others.
pub fn merge_origins(metadata: &mut Metadata, claims: &[Claim]) {
    let lists = claims.iter().rev().map(|claim| origins(&claim.metadata));
    let lists: Vec<Vec<String>> = lists.filter(|list| !list.is_empty()).collect();
    let has_room = metadata.len() < limits::PIN_METADATA_MAX || metadata.contains_key(ORIGINS_KEY);
    // The pin's metadata is all that is stored of an only claim.
    if claims.len() < 2 || lists.is_empty() || !has_room {
        return;
    }
    let (mut merged, mut len_bytes) = (Vec::<&str>::new(), 0);
    for at in 0..ORIGINS_MAX {
        for origin in lists.iter().filter_map(|list| list.get(at)) {
            let fits = len_bytes + origin.len() <= limits::PIN_METADATA_LEN_BYTES_MAX;
            if fits && merged.len() < ORIGINS_MAX && !merged.contains(&origin.as_str()) {
                len_bytes += origin.len() + 1;
                merged.push(origin);
            }
        }
    }
    metadata.insert(ORIGINS_KEY.to_owned(), merged.join(" "));
}

/// Why a value of one of this module's keys would be ignored.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum MetadataError {
    /// Neither `true` nor `false`.
    #[error("the metadata {PUBLIC_KEY} has the invalid value {0:?}; expected true or false")]
    Public(String),
    /// Not a peer's address.
    #[error("the origin {0:?} is not a multiaddr that ends in /p2p/PEER_ID")]
    Origin(String),
    /// Too many.
    #[error("a pin can have at most {ORIGINS_MAX} origins")]
    Origins,
}

/// Checks the form of the values. The swarm parses the addresses when it dials them.
pub fn check(metadata: &Metadata) -> Result<(), MetadataError> {
    if let Some(mark) = metadata.get(PUBLIC_KEY).filter(|it| *it != "true" && *it != "false") {
        return Err(MetadataError::Public(mark.clone()));
    }
    let listed = metadata.get(ORIGINS_KEY).map_or("", String::as_str).split_whitespace();
    if listed.clone().count() > ORIGINS_MAX {
        return Err(MetadataError::Origins);
    }
    let mut invalid = listed.filter(|origin| !origin.starts_with('/') || !origin.contains("/p2p/"));
    invalid.next().map_or(Ok(()), |origin| Err(MetadataError::Origin(origin.to_owned())))
}
