//! Import profiles: every parameter that decides a CID, under a name (IPIP-499).

use std::fmt;
use std::str::FromStr;

use crate::cid::{CidBuilder, CidFormat, Hash, Version};
use crate::dag_pb::{PbLink, link_field_len};
use crate::hamt::Width;
use crate::limits::{MAX_BLOCK_LEN_BYTES, MAX_DIGEST_LEN_BYTES, MAX_LINKS_PER_NODE};
use crate::protobuf::bytes_field_len;
use crate::unixfs::{Attributes, Data, DataType};

mod chunker;
#[cfg(test)]
mod tests;

use chunker::CHUNK_LEN_BYTES_MAX;
pub(crate) use chunker::RABIN_WINDOW_LEN_BYTES;
pub use chunker::{Boundaries, Chunker, UnknownChunker};

/// Subtrees of one depth in a trickle node before the next ones are deeper.
pub(crate) const TRICKLE_REPEAT: u32 = 4;

/// A named set of import parameters. The same input under the same profile has the same CID in
/// every implementation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub enum Profile {
    /// The modern profile: CIDv1, raw leaves of 1 MiB, nodes of up to 1,024 links.
    #[default]
    UnixfsV1_2025,
    /// What Kubo did by default for ten years: CIDv0, wrapped leaves of 256 KiB, 174 links.
    UnixfsV0_2015,
}

impl Profile {
    /// All profiles, the default first.
    pub const ALL: [Self; 2] = [Self::UnixfsV1_2025, Self::UnixfsV0_2015];

    /// The name in the specification.
    pub const fn name(self) -> &'static str {
        match self {
            Self::UnixfsV1_2025 => "unixfs-v1-2025",
            Self::UnixfsV0_2015 => "unixfs-v0-2015",
        }
    }

    /// The parameters.
    pub const fn params(self) -> ImportParams {
        let v1_2025 = ImportParams {
            cid_version: Version::V1,
            hash: Hash::Sha2_256,
            inline_limit_bytes: None,
            chunk_len_bytes: 1024 * 1024,
            boundaries: Boundaries::Fixed,
            layout: Layout::Balanced,
            max_links_per_node: 1024,
            leaves: LeafFormat::Raw,
            directory_size: DirectorySize::BlockBytes,
            directory_limit_bytes: 256 * 1024,
            hamt_fanout: 256,
            empty_directories: Inclusion::Included,
            hidden_entries: Inclusion::Excluded,
            symlinks: SymlinkRule::Preserved,
            mode: Inclusion::Excluded,
            mtime: Inclusion::Excluded,
        };
        match self {
            Self::UnixfsV1_2025 => v1_2025,
            Self::UnixfsV0_2015 => ImportParams {
                cid_version: Version::V0,
                chunk_len_bytes: 256 * 1024,
                max_links_per_node: 174,
                leaves: LeafFormat::DagPb,
                directory_size: DirectorySize::LinksBytes,
                ..v1_2025
            },
        }
    }
}

impl fmt::Display for Profile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// A profile name that does not exist.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("unknown import profile {name:?}; use unixfs-v1-2025 or unixfs-v0-2015")]
pub struct UnknownProfile {
    /// The name given.
    pub name: String,
}

impl FromStr for Profile {
    type Err = UnknownProfile;

    fn from_str(name: &str) -> Result<Self, UnknownProfile> {
        let known = Self::ALL.into_iter().find(|profile| profile.name() == name);
        known.ok_or_else(|| UnknownProfile { name: name.to_owned() })
    }
}

/// How the leaves of a file are joined.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Layout {
    /// All leaves equally far from the root.
    Balanced,
    /// Early leaves near the root: for streams. Not part of any profile; others write it.
    Trickle,
}

/// How the leaves of a file are stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LeafFormat {
    /// As raw blocks.
    Raw,
    /// As UnixFS messages in dag-pb nodes.
    DagPb,
}

/// How the size of a directory is told when it is compared with its limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DirectorySize {
    /// The lengths of all names and CIDs.
    LinksBytes,
    /// The length of the directory's block.
    BlockBytes,
}

impl DirectorySize {
    /// What a directory counts without its links.
    pub(crate) fn of_empty(self, attributes: Attributes) -> usize {
        let message = Data::new(DataType::Directory).with_attributes(attributes);
        match self {
            Self::LinksBytes => 0,
            Self::BlockBytes => bytes_field_len(message.encoded_len()),
        }
    }

    /// What a link counts.
    pub(crate) fn of_link(self, link: &PbLink<'_>) -> usize {
        match self {
            Self::LinksBytes => link.name.map_or(0, <[u8]>::len) + link.cid.encoded_len(),
            Self::BlockBytes => link_field_len(link),
        }
    }
}

/// Whether something becomes part of the DAG.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Inclusion {
    /// It does.
    Included,
    /// It does not, unless the user asks for it.
    Excluded,
}

/// What becomes of symbolic links.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SymlinkRule {
    /// They stay symbolic links.
    Preserved,
}

/// The parameters of an import. [`Profile::params`] gives those with a name; others are legal, but
/// other implementations will not reproduce the CIDs.
///
/// The builders here obey all but `hidden_entries` and `symlinks`, which tell whoever collects the entries
/// which ones to pass on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ImportParams {
    /// Version of the CIDs of dag-pb nodes; raw leaves are always version 1.
    pub cid_version: Version,
    /// The hash function of all blocks. Any but SHA2-256 needs version 1.
    pub hash: Hash,
    /// Blocks of up to this many bytes get an identity CID, which contains them; `None` inlines nothing.
    pub inline_limit_bytes: Option<usize>,
    /// Most bytes of content in a leaf. With fixed boundaries, each leaf but the last has this many.
    pub chunk_len_bytes: usize,
    /// Where a leaf ends earlier.
    pub boundaries: Boundaries,
    /// How leaves are joined.
    pub layout: Layout,
    /// Most links of a file's inner node.
    pub max_links_per_node: usize,
    /// How leaves are stored, as far as nothing is kept that a raw one can't hold: see
    /// [`Self::leaf_format`].
    pub leaves: LeafFormat,
    /// How a directory's size is told.
    pub directory_size: DirectorySize,
    /// A directory larger than this becomes a HAMT.
    pub directory_limit_bytes: usize,
    /// Width of a HAMT shard.
    pub hamt_fanout: u64,
    /// Empty directories.
    pub empty_directories: Inclusion,
    /// Files and directories whose name starts with a dot.
    pub hidden_entries: Inclusion,
    /// Symbolic links.
    pub symlinks: SymlinkRule,
    /// Unix permissions.
    pub mode: Inclusion,
    /// Modification times.
    pub mtime: Inclusion,
}

impl Default for ImportParams {
    fn default() -> Self {
        Profile::default().params()
    }
}

/// A parameter out of its range. Nothing was imported; another value helps.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("import parameter {name} is {value}, but must be {rule}")]
pub struct BadParam {
    /// The field's name.
    pub name: &'static str,
    /// The value given.
    pub value: u64,
    /// What it must be.
    pub rule: &'static str,
}

impl ImportParams {
    /// How leaves are stored. Where modes or times are kept no leaf is raw, whether it would have any or not:
    /// a file of one block has them in that block, and other implementations do the same for all files.
    pub fn leaf_format(&self) -> LeafFormat {
        let keeps_attributes = [self.mode, self.mtime].contains(&Inclusion::Included);
        if keeps_attributes { LeafFormat::DagPb } else { self.leaves }
    }

    pub(crate) const fn cid_builder(&self) -> CidBuilder {
        let format = CidFormat { version: self.cid_version, hash: self.hash };
        CidBuilder { format, inline_limit_bytes: self.inline_limit_bytes }
    }

    /// Those attributes that become part of the DAG.
    pub(crate) fn kept(&self, attributes: Attributes) -> Attributes {
        Attributes {
            mode: attributes.mode.filter(|_| self.mode == Inclusion::Included),
            mtime: attributes.mtime.filter(|_| self.mtime == Inclusion::Included),
        }
    }

    /// Checks that blocks made with these parameters can be stored and read everywhere.
    ///
    /// # Errors
    /// [`BadParam`] names the first parameter out of its range.
    pub fn validate(&self) -> Result<(), BadParam> {
        let bad = |name, value, rule| Err(BadParam { name, value, rule });
        if !(1..=CHUNK_LEN_BYTES_MAX).contains(&self.chunk_len_bytes) {
            return bad("chunk_len_bytes", self.chunk_len_bytes as u64, "1 to 2 MiB - 256");
        }
        if !self.boundaries.fit(self.chunk_len_bytes) {
            let rule = "above the Rabin average, which must be above a minimum of at least 16";
            return bad("chunk_len_bytes", self.chunk_len_bytes as u64, rule);
        }
        if !(2..=MAX_LINKS_PER_NODE).contains(&self.max_links_per_node) {
            return bad("max_links_per_node", self.max_links_per_node as u64, "2 to 65,536");
        }
        if self.directory_limit_bytes > MAX_BLOCK_LEN_BYTES / 2 {
            return bad("directory_limit_bytes", self.directory_limit_bytes as u64, "<= 1 MiB");
        }
        if self.cid_version == Version::V0 && self.hash != Hash::Sha2_256 {
            return bad("cid_version", 0, "1 with a hash function other than sha2-256");
        }
        if let Some(limit) = self.inline_limit_bytes.filter(|limit| *limit > MAX_DIGEST_LEN_BYTES) {
            return bad("inline_limit_bytes", limit as u64, "at most 128");
        }
        self.hamt_width().map(drop)
    }

    pub(crate) fn hamt_width(&self) -> Result<Width, BadParam> {
        let (name, value) = ("hamt_fanout", self.hamt_fanout);
        Width::from_fanout(value).ok_or(BadParam {
            name,
            value,
            rule: "a power of two from 8 to 1024",
        })
    }
}

/// How wide files are, and when directories are sharded; `None` keeps the profile's value.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct DagShape {
    /// The most links of a file's inner node.
    pub file_links: Option<u32>,
    /// A larger directory is sharded.
    pub directory_bytes: Option<u32>,
    /// How that size is computed.
    pub directory_size: Option<DirectorySize>,
    /// The width of new shards.
    pub fanout: Option<u32>,
}

impl DagShape {
    /// `params` with these values.
    ///
    /// # Errors
    /// As [`ImportParams::validate`].
    pub fn apply(self, mut params: ImportParams) -> Result<ImportParams, BadParam> {
        params.max_links_per_node =
            self.file_links.map_or(params.max_links_per_node, |it| it as usize);
        params.directory_limit_bytes =
            self.directory_bytes.map_or(params.directory_limit_bytes, |it| it as usize);
        params.directory_size = self.directory_size.unwrap_or(params.directory_size);
        params.hamt_fanout = self.fanout.map_or(params.hamt_fanout, u64::from);
        params.validate().map(|()| params)
    }
}

/// The options of Kubo's `add` that change a profile's CIDs; `None` keeps the profile's value.
///
/// Wrapping needs no option: add the file or directory to a `TreeBuilder` under its name.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct ImportOverrides {
    /// Version 1 implies raw leaves, unless `raw_leaves` is set.
    pub cid_version: Option<Version>,
    /// Whether leaves are raw blocks.
    pub raw_leaves: Option<bool>,
    /// `--trickle` selects [`Layout::Trickle`].
    pub layout: Option<Layout>,
    /// Any function but SHA2-256 implies version 1.
    pub hash: Option<Hash>,
    /// `--inline-limit` if `--inline` is given; Kubo's default is 32.
    pub inline_limit_bytes: Option<usize>,
    /// How files are divided into leaves.
    pub chunker: Option<Chunker>,
}

impl ImportOverrides {
    /// `params` with these options and what they imply.
    ///
    /// # Errors
    /// [`BadParam`] for `cid_version` if version 0 is combined with another hash function (Kubo: `CIDv0 only supports
    /// sha2-256`), and as [`ImportParams::validate`].
    pub fn apply(self, mut params: ImportParams) -> Result<ImportParams, BadParam> {
        params.hash = self.hash.unwrap_or(params.hash);
        let implied = (params.hash != Hash::Sha2_256).then_some(Version::V1);
        let version = self.cid_version.or(implied);
        params.cid_version = version.unwrap_or(params.cid_version);
        params.leaves = match (self.raw_leaves, version) {
            (Some(true), _) | (None, Some(Version::V1)) => LeafFormat::Raw,
            (Some(false), _) | (None, Some(Version::V0)) => LeafFormat::DagPb,
            (None, None) => params.leaves,
        };
        params.layout = self.layout.unwrap_or(params.layout);
        params.inline_limit_bytes = self.inline_limit_bytes.or(params.inline_limit_bytes);
        if let Some(chunker) = self.chunker {
            params.chunk_len_bytes = chunker.chunk_len_bytes;
            params.boundaries = chunker.boundaries;
        }
        params.validate()?;
        Ok(params)
    }
}
