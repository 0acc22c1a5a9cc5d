//! What the options of an add mean for its import.

use std::io::Read;

use ipfs_kit_actors::api::{
    AddOptions, Attributes, Failure, ImportError, ImportSink, ImportSource,
};
use ipfs_kit_actors::content::ipfs::{ImportPlan, ImportedBlocks};
use ipfs_kit_content::cid::{Hash, Version};
use ipfs_kit_content::hash::KNOWN;
use ipfs_kit_content::profile::{Chunker, ImportOverrides, Inclusion, Layout, Profile};
use ipfs_kit_core::error_code::Code;

use crate::adding::grace_ends_ms;
use crate::{Context, failure};

pub(crate) fn plan(ctx: &Context, options: &AddOptions) -> Result<ImportPlan, Failure> {
    let name = options.profile.as_deref().unwrap_or(&ctx.profile);
    let profile = name.parse::<Profile>().map_err(|error| {
        failure(Code::Usage, error.to_string())
            .hint("the profiles are unixfs-v1-2025 and unixfs-v0-2015")
    })?;
    let chunker = options.chunker.as_deref().map(str::parse::<Chunker>).transpose();
    let overrides = ImportOverrides {
        cid_version: cid_version(options.cid_version)?,
        raw_leaves: options.raw_leaves,
        layout: options.trickle.then_some(Layout::Trickle),
        hash: hash_function(options.hash.as_deref())?,
        inline_limit_bytes: options.inline_limit.map(|limit| limit as usize),
        chunker: chunker.map_err(|error| failure(Code::Usage, error.to_string()))?,
    };
    let params = overrides.apply(profile.params());
    let mut params = params.map_err(|error| failure(Code::Usage, error.to_string()))?;
    let kept = |is_kept| if is_kept { Inclusion::Included } else { Inclusion::Excluded };
    params.mode = kept(options.preserve_mode);
    params.mtime = kept(options.preserve_mtime);
    let blocks = match options.only_hash {
        true => ImportedBlocks::Forgotten,
        false => ImportedBlocks::Stored,
    };
    let (hash_threads, reports_entries) = (ctx.hash_threads, options.entries);
    let keep_until_ms = grace_ends_ms(ctx).filter(|_| options.pin == Some(false));
    Ok(ImportPlan { params, hash_threads, blocks, keep_until_ms, reports_entries, audience: None })
}

pub fn cid_version(number: Option<u8>) -> Result<Option<Version>, Failure> {
    match number {
        None => Ok(None),
        Some(0) => Ok(Some(Version::V0)),
        Some(1) => Ok(Some(Version::V1)),
        Some(other) => {
            Err(failure(Code::Usage, format!("unknown CID version {other}")).hint("use 0 or 1"))
        }
    }
}

pub fn hash_function(name: Option<&str>) -> Result<Option<Hash>, Failure> {
    let Some(name) = name else { return Ok(None) };
    let unknown = || failure(Code::Hash, format!("unsupported hash function {name:?}")).hint(KNOWN);
    Hash::from_name(name).map(Some).ok_or_else(unknown)
}

/// Refuses what only a pin could provide, if there is to be none.
pub(crate) fn check_unpinned(options: &AddOptions) -> Result<(), Failure> {
    let needs_pin = options.replicas_min.or(options.replicas_max).is_some()
        || options.expires_in_ms.is_some()
        || !options.metadata.is_empty()
        || !options.constraint.is_anywhere();
    if options.pin == Some(false) && needs_pin {
        let message = "replicas, expiry, metadata and placement constraints need a pin";
        return Err(failure(Code::Usage, message.into()).hint("omit them, or pin the content"));
    }
    Ok(())
}

/// The source, inside a new root directory if the options ask for one.
pub(crate) fn wrapped(
    source: Box<dyn ImportSource>,
    options: &AddOptions,
) -> Result<Box<dyn ImportSource>, Failure> {
    match options.wrap.clone() {
        None => Ok(source),
        Some(name) if name.is_empty() || name.contains('/') => {
            Err(failure(Code::Usage, format!("cannot wrap the content under the name {name:?}"))
                .hint("use a name that is not empty and has no slash"))
        }
        Some(name) => Ok(Box::new(Wrapped { name, source })),
    }
}

struct Wrapped {
    name: String,
    source: Box<dyn ImportSource>,
}

impl ImportSource for Wrapped {
    fn drive(self: Box<Self>, sink: &mut dyn ImportSink) -> Result<(), ImportError> {
        let Self { name, source } = *self;
        sink.directory(&[], Attributes::default())?;
        source.drive(&mut Below { name, sink })
    }
}

/// Passes entries on with a name in front of their paths.
struct Below<'a> {
    name: String,
    sink: &'a mut dyn ImportSink,
}

impl Below<'_> {
    fn path(&self, path: &[u8]) -> Vec<u8> {
        let slash: &[u8] = if path.is_empty() { b"" } else { b"/" };
        [self.name.as_bytes(), slash, path].concat()
    }
}

impl ImportSink for Below<'_> {
    fn directory(&mut self, path: &[u8], attributes: Attributes) -> Result<(), ImportError> {
        let path = self.path(path);
        self.sink.directory(&path, attributes)
    }

    fn file(
        &mut self,
        path: &[u8],
        attributes: Attributes,
        bytes: &mut dyn Read,
    ) -> Result<(), ImportError> {
        let path = self.path(path);
        self.sink.file(&path, attributes, bytes)
    }

    fn symlink(
        &mut self,
        path: &[u8],
        attributes: Attributes,
        target: &[u8],
    ) -> Result<(), ImportError> {
        let path = self.path(path);
        self.sink.symlink(&path, attributes, target)
    }
}
