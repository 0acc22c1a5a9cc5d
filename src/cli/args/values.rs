//! Values that several verbs take.

use std::time::Duration;

use clap::Args;
use ipfs_kit_adapters::swarm::check_peer;
use ipfs_kit_config::ImportProfile;
use ipfs_kit_config::quantity::{parse_duration, parse_size};
use ipfs_kit_content::profile::Chunker;
use ipfs_kit_core::id::{Cid, ParseError};
use ipfs_kit_core::index::{DEPTH_KEY, TAGS_KEY, is_depth};
use ipfs_kit_core::layout::{Code, CodeError, LAYOUT_KEY};
use ipfs_kit_core::pin::network::PUBLIC_KEY;
use ipfs_kit_core::remote::is_name;
use ipfs_kit_core::remote::marks::{NO_REMOTE, REMOTE_KEY};

/// A CID, or an IPNS path that leads to one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RootArg {
    /// Needs no lookup.
    Cid(Cid),
    /// `/ipns/NAME`, optionally with a path below it.
    Named(String),
}

impl std::str::FromStr for RootArg {
    type Err = ParseError;

    fn from_str(text: &str) -> Result<Self, ParseError> {
        if text.starts_with("/ipns/") || text.starts_with("ipns://") {
            return Ok(Self::Named(text.to_owned()));
        }
        text.parse().map(Self::Cid)
    }
}

/// How many copies: `N`, or `MIN-MAX`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Replicas {
    /// Fewest.
    pub min: u16,
    /// Aimed at.
    pub max: u16,
}

impl std::str::FromStr for Replicas {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let number = |part: &str| match part.parse::<u16>() {
            Ok(count) if count > 0 => Ok(count),
            _ => Err(format!(
                "{part:?} is not a valid number of replicas; use N or MIN-MAX, such as 2 or 2-3"
            )),
        };
        let (min, max) = match text.split_once('-') {
            None => (number(text)?, number(text)?),
            Some((min, max)) => (number(min)?, number(max)?),
        };
        if min > max {
            return Err(format!("{min} is greater than {max}; use MIN-MAX"));
        }
        Ok(Self { min, max })
    }
}

/// The replicas of a new pin, which may be 0 if a remote keeps it. The node checks that there is one.
pub fn replicas_or_zero(text: &str) -> Result<Replicas, String> {
    if text == "0" { Ok(Replicas { min: 0, max: 0 }) } else { text.parse() }
}

/// The name of a remote.
pub fn remote_name(text: &str) -> Result<String, String> {
    is_name(text)
        .then(|| text.to_owned())
        .ok_or_else(|| "expected the name of one remote; ipfs-kit remote ls lists them".to_owned())
}

/// Where copies have to be.
#[derive(Clone, Debug, Default, Args)]
pub struct PlaceArgs {
    /// Place the replicas in this zone; can be repeated
    #[arg(long = "zone", value_name = "ZONE")]
    pub zones: Vec<String>,
    /// Place the replicas on this member, by number (n3) or name; can be repeated
    #[arg(long = "on", value_name = "NODE")]
    pub nodes: Vec<String>,
}

/// A duration with its unit.
pub fn duration(text: &str) -> Result<Duration, String> {
    parse_duration(text).map_err(|error| error.to_string())
}

/// A size in bytes, or with a unit.
pub fn size(text: &str) -> Result<u64, String> {
    parse_size(text).map_err(|error| error.to_string())
}

/// An import profile by name.
pub fn profile(text: &str) -> Result<ImportProfile, String> {
    [ImportProfile::UnixfsV1_2025, ImportProfile::UnixfsV0_2015]
        .into_iter()
        .find(|profile| profile.as_str() == text)
        .ok_or_else(|| "expected unixfs-v1-2025 or unixfs-v0-2015".to_owned())
}

/// Checks it here, so that nothing is sent in vain; the node is told what was written.
pub fn chunker(text: &str) -> Result<String, String> {
    let known = text.parse::<Chunker>();
    known.map(|_| text.to_owned()).map_err(|error| error.to_string())
}

/// A pair of metadata.
pub fn key_value(text: &str) -> Result<(String, String), String> {
    match text.split_once('=') {
        Some((key, value)) if !key.is_empty() => Ok((key.to_owned(), value.to_owned())),
        _ => Err("expected KEY=VALUE".to_owned()),
    }
}

/// Whether new content is private.
#[derive(Clone, Copy, Debug, Args)]
pub struct PrivateArg {
    /// Let only you and administrators read it [default: as ipfs-kit private default shows]
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    pub private: Option<bool>,
}

/// What a claim says about its content.
#[derive(Clone, Debug, Args)]
pub struct MetadataArgs {
    /// Metadata to store with the pin, such as title=Holidays; can be repeated
    #[arg(long, value_name = "KEY=VALUE", value_parser = key_value)]
    meta: Vec<(String, String)>,
    /// Searchable tag; can be repeated
    #[arg(long, value_parser = clap::builder::NonEmptyStringValueParser::new())]
    tag: Vec<String>,
    /// Directory depth to index: a number, or all; none also excludes the pin itself from the index [default: 0]
    #[arg(long, value_name = "DEPTH", value_parser = depth)]
    index: Option<String>,
    /// Announce the pin to the IPFS network from the holders that are on it, so that anyone can find and fetch it
    #[arg(long)]
    public: bool,
    /// Keep a copy on this remote; can be repeated [default: the default remote, if there is one]
    #[arg(long, value_name = "NAME", value_parser = remote_name)]
    remote: Vec<String>,
    /// Keep no copy on the default remote
    #[arg(long, conflicts_with = "remote")]
    no_remote: bool,
    /// Cut the content into parts and replicate each, so that it may be larger than any worker
    #[arg(long)]
    spread: bool,
    /// Keep K data shards and M parity shards in place of replicas, such as 4+2; any M failure domains may then fail
    #[arg(long, value_name = "K+M", value_parser = erasure, conflicts_with_all = ["spread", "replicas"])]
    erasure: Option<Code>,
}

impl MetadataArgs {
    /// All of it as metadata.
    pub fn pairs(&self) -> Vec<(String, String)> {
        let tags = (!self.tag.is_empty()).then(|| (TAGS_KEY.into(), self.tag.join(",")));
        let depth = self.index.clone().map(|depth| (DEPTH_KEY.into(), depth));
        let public = self.public.then(|| (PUBLIC_KEY.into(), true.to_string()));
        let remotes = if self.no_remote { NO_REMOTE.to_owned() } else { self.remote.join(",") };
        let remotes = (!remotes.is_empty()).then(|| (REMOTE_KEY.into(), remotes));
        let code = self.erasure.or(self.spread.then_some(Code::NONE));
        let layout = code.map(|code| (LAYOUT_KEY.into(), code.to_string()));
        self.meta
            .iter()
            .cloned()
            .chain([tags, depth, public, remotes, layout].into_iter().flatten())
            .collect()
    }
}

fn erasure(text: &str) -> Result<Code, CodeError> {
    text.parse().ok().filter(|code: &Code| code.is_erasure()).ok_or(CodeError)
}

/// The address of an IPFS peer.
pub fn peer(text: &str) -> Result<String, String> {
    check_peer(text).map(|()| text.trim().to_owned()).map_err(|failure| failure.message)
}

fn depth(text: &str) -> Result<String, String> {
    is_depth(text)
        .then(|| text.to_owned())
        .ok_or_else(|| "expected 0 to 255, all or none".to_owned())
}

/// Whole milliseconds, for requests.
pub fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}
