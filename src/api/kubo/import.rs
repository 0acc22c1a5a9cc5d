//! Kubo's `Import` settings: the defaults of the commands that make blocks.

use ipfs_kit_content::cid::Hash;
use ipfs_kit_content::profile::{Chunker, DagShape, DirectorySize, Profile};
use ipfs_kit_model::quantity;

/// The names that are supported.
pub(crate) const NAMES: [&str; 9] = [
    "CidVersion",
    "HashFunction",
    "UnixFSChunker",
    "UnixFSDAGLayout",
    "UnixFSFileMaxLinks",
    "UnixFSHAMTDirectoryMaxFanout",
    "UnixFSHAMTDirectorySizeEstimation",
    "UnixFSHAMTDirectorySizeThreshold",
    "UnixFSRawLeaves",
];

/// What differs from Kubo's defaults.
#[derive(Clone, Default)]
pub(crate) struct Import {
    pub(crate) cid_version: Option<u8>,
    pub(crate) hash: Option<String>,
    pub(crate) chunker: Option<String>,
    pub(crate) is_trickle: bool,
    pub(crate) raw_leaves: Option<bool>,
    pub(crate) shape: DagShape,
}

impl Import {
    /// Reads `NAME=VALUE` items.
    pub(crate) fn parse<'a>(items: impl IntoIterator<Item = &'a str>) -> Result<Self, String> {
        let mut import = Self::default();
        let mut is_v0 = false;
        for item in items {
            is_v0 |= item == "CidVersion=0";
            let (name, value) = item.split_once('=').unwrap_or((item, ""));
            if !NAMES.contains(&name) {
                return Err(format!("{name:?} is not one of {}", NAMES.join(", ")));
            }
            import.set(name, value).ok_or_else(|| format!("{name} cannot be {value:?}"))?;
        }
        if is_v0 && import.hash.is_some() {
            return Err("CIDv0 only supports sha2-256".to_owned());
        }
        import.shape.apply(Profile::UnixfsV0_2015.params()).map_err(|error| error.to_string())?;
        Ok(import)
    }

    fn set(&mut self, name: &str, value: &str) -> Option<()> {
        let shape = &mut self.shape;
        match (name, value) {
            ("CidVersion", "0")
            | ("HashFunction", "sha2-256")
            | ("UnixFSDAGLayout", "balanced") => {}
            ("CidVersion", "1") => self.cid_version = Some(1),
            ("HashFunction", _) => {
                self.hash = Some(Hash::from_name(value).map(|_| value.to_owned())?)
            }
            ("UnixFSChunker", _) => {
                self.chunker = Some(value.parse::<Chunker>().map(|_| value.to_owned()).ok()?)
            }
            ("UnixFSDAGLayout", "trickle") => self.is_trickle = true,
            ("UnixFSFileMaxLinks", _) => shape.file_links = Some(value.parse().ok()?),
            ("UnixFSHAMTDirectoryMaxFanout", _) => shape.fanout = Some(value.parse().ok()?),
            ("UnixFSHAMTDirectorySizeEstimation", "links") => {
                shape.directory_size = Some(DirectorySize::LinksBytes)
            }
            ("UnixFSHAMTDirectorySizeEstimation", "block") => {
                shape.directory_size = Some(DirectorySize::BlockBytes)
            }
            ("UnixFSHAMTDirectorySizeThreshold", _) => {
                // In Kubo, 0 turns sharding off, and a directory can then outgrow a block.
                let bytes = value
                    .parse()
                    .or_else(|_| quantity::parse_size(value))
                    .ok()
                    .filter(|it| *it > 0)?;
                shape.directory_bytes = Some(bytes.try_into().ok()?);
            }
            ("UnixFSRawLeaves", _) => self.raw_leaves = Some(value.parse().ok()?),
            _ => return None,
        }
        Some(())
    }
}
