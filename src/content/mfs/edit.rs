//! The rules of each edit. An edit rewrites every directory on its path, so the result does not depend on when the tree
//! is flushed.

use super::blocks::{Blocks, Link, describe};
use super::directory::Directory;
use super::path::display;
use super::{MfsError, MfsPath, MkdirOptions, PutOptions, RemoveOptions, Replace, WriteOptions};
use crate::cid::{Cid, CidBuilder, CidFormat};
use crate::import::EntryKind;
use crate::read::node::Node;
use crate::unixfs::{Attributes, Data, DataType};

/// One edit or lookup. Its root and blocks become the tree's only if it succeeds.
pub(super) struct Editor<'a> {
    pub(super) root: Cid,
    pub(super) blocks: Blocks<'a>,
}

/// A path whose parent directories are decoded.
pub(super) struct Location<'p> {
    names: &'p [String],
    /// The directory that holds each name.
    directories: Vec<Directory>,
    /// The entry at the path, if there is one.
    pub(super) existing: Option<Cid>,
}

impl Location<'_> {
    fn require(&self) -> Result<Cid, MfsError> {
        self.existing.ok_or_else(|| MfsError::NotFound { path: display(self.names) })
    }

    /// The builder for a new entry here: the requested format, or else the parent's.
    pub(super) fn builder(&self, format: Option<CidFormat>) -> CidBuilder {
        let inherited = self.directories.last().map(|parent| parent.builder);
        format.map(CidBuilder::new).or(inherited).unwrap_or(CidBuilder::new(CidFormat::V0))
    }
}

impl Editor<'_> {
    /// Follows `names`. With `parents`, a missing directory is started in memory.
    fn locate<'p>(
        &self,
        names: &'p [String],
        parents: bool,
        format: Option<CidFormat>,
    ) -> Result<Location<'p>, MfsError> {
        let mut location = Location { names, directories: Vec::new(), existing: Some(self.root) };
        for (depth, name) in names.iter().enumerate() {
            let path = || display(&names[..depth]);
            let directory = match location.existing {
                Some(cid) => Directory::load(&self.blocks, cid)?
                    .ok_or_else(|| MfsError::NotADirectory { path: path() })?,
                None if parents => Directory::empty(location.builder(format)),
                None => return Err(MfsError::NotFound { path: path() }),
            };
            location.existing = directory.find(&self.blocks, name.as_bytes())?.map(|link| link.cid);
            location.directories.push(directory);
        }
        Ok(location)
    }

    pub(super) fn lookup(&self, names: &[String]) -> Result<Cid, MfsError> {
        self.locate(names, false, None)?.require()
    }

    /// Sets or, with `None`, removes the entry at `location`, and rewrites its parents.
    pub(super) fn set(
        &mut self,
        location: Location<'_>,
        mut link: Option<Link>,
    ) -> Result<(), MfsError> {
        for (mut directory, name) in location.directories.into_iter().zip(location.names).rev() {
            directory.set(&mut self.blocks, name.as_bytes(), link)?;
            link = Some(directory.save(&mut self.blocks)?);
        }
        self.root = link.ok_or(MfsError::Root)?.cid;
        Ok(())
    }

    fn is_directory(&self, cid: Cid) -> Result<bool, MfsError> {
        Ok(self.blocks.kind(cid)? == EntryKind::Directory)
    }

    pub(super) fn mkdir(
        &mut self,
        names: &[String],
        options: MkdirOptions,
    ) -> Result<(), MfsError> {
        let location = self.locate(names, options.parents, options.format)?;
        if let Some(cid) = location.existing {
            let accepted = options.parents && self.is_directory(cid)?;
            return if accepted { Ok(()) } else { Err(MfsError::Exists { path: display(names) }) };
        }
        let link = Directory::empty(location.builder(options.format)).save(&mut self.blocks)?;
        self.set(location, Some(link))
    }

    pub(super) fn put(
        &mut self,
        names: &[String],
        cid: Cid,
        options: PutOptions,
    ) -> Result<(), MfsError> {
        let stat = describe(cid, &self.blocks.get(cid)?)
            .map_err(|source| MfsError::NotUnixfs { cid, source: Box::new(source) })?;
        let location = self.locate(names, options.parents, options.format)?;
        let path = display(names);
        match (location.existing, options.replace) {
            (Some(_), Replace::Nothing) => Err(MfsError::Exists { path }),
            (Some(old), Replace::File) if self.is_directory(old)? => {
                Err(MfsError::IsADirectory { path })
            }
            _ if names.is_empty() && stat.kind != EntryKind::Directory => Err(MfsError::Root),
            _ => self.set(location, Some(Link { cid, tsize: stat.dag_size_bytes })),
        }
    }

    pub(super) fn copy(
        &mut self,
        from: &MfsPath,
        to: &MfsPath,
        options: PutOptions,
    ) -> Result<(), MfsError> {
        let cid = self.lookup(from.names())?;
        self.put(&destination(from, to), cid, options)
    }

    pub(super) fn rename(&mut self, from: &MfsPath, to: &MfsPath) -> Result<(), MfsError> {
        let name = from.name().ok_or(MfsError::Root)?;
        let mut target = destination(from, to);
        let existing = self.locate(&target, false, None)?.existing;
        let cid = self.lookup(from.names())?;
        let mut replace = Replace::File;
        if let Some(existing) = existing
            && self.is_directory(existing)?
        {
            target.push(name.to_owned());
            replace = Replace::Nothing;
        }
        if target == from.names() && replace == Replace::File {
            return Ok(());
        }
        if target.len() > from.names().len() && target.starts_with(from.names()) {
            return Err(MfsError::IntoItself { path: display(from.names()) });
        }
        self.put(&target, cid, PutOptions { replace, ..PutOptions::default() })?;
        let location = self.locate(from.names(), false, None)?;
        self.set(location, None)
    }

    pub(super) fn remove(
        &mut self,
        names: &[String],
        options: RemoveOptions,
    ) -> Result<(), MfsError> {
        if names.is_empty() {
            return Err(MfsError::Root);
        }
        let found = self.locate(names, false, None).and_then(|at| Ok((at.require()?, at)));
        let (cid, location) = match found {
            Err(MfsError::NotFound { .. }) if options.force => return Ok(()),
            other => other?,
        };
        if !options.force && !options.recursive && self.is_directory(cid)? {
            return Err(MfsError::IsADirectory { path: display(names) });
        }
        self.set(location, None)
    }

    /// Rewrites the root block of an entry with other attributes. The mode includes its reserved bits.
    pub(super) fn change_attributes(
        &mut self,
        names: &[String],
        change: impl FnOnce(Attributes) -> Attributes,
    ) -> Result<(), MfsError> {
        let location = self.locate(names, false, None)?;
        let cid = location.require()?;
        let block = self.blocks.get(cid)?;
        let mut links = Vec::new();
        let (builder, message) = match Node::decode(cid, &block)? {
            // A raw block cannot hold attributes. Kubo wraps it in a node with a CIDv0.
            Node::Raw(content) => {
                let message = Data { data: Some(content), ..Data::leaf(DataType::File, content) };
                (CidBuilder::new(CidFormat::V0), message)
            }
            Node::DagPb(node) => {
                for link in &node.links {
                    links.push(Link::found(cid, link)?.named(link.name.unwrap_or_default()));
                }
                (CidBuilder::like(&cid), node.data)
            }
        };
        let Attributes { mode, mtime } =
            change(Attributes { mode: message.mode, mtime: message.mtime });
        let link = self.blocks.add(builder, &links, &Data { mode, mtime, ..message })?;
        self.set(location, Some(link))
    }

    pub(super) fn change_format(
        &mut self,
        names: &[String],
        format: CidFormat,
    ) -> Result<(), MfsError> {
        let location = self.locate(names, false, None)?;
        let mut directory = Directory::load(&self.blocks, location.require()?)?
            .ok_or_else(|| MfsError::NotADirectory { path: display(names) })?;
        directory.set_builder(CidBuilder::new(format));
        let link = directory.save(&mut self.blocks)?;
        self.set(location, Some(link))
    }

    /// The location of a file that may be written with these options.
    pub(super) fn locate_file<'p>(
        &self,
        path: &'p MfsPath,
        options: WriteOptions,
    ) -> Result<Location<'p>, MfsError> {
        let location = self.locate(path.names(), options.parents, options.format)?;
        if location.existing.is_none() && options.create && !path.ends_with_slash() {
            return Ok(location);
        }
        match self.blocks.kind(location.require()?)? {
            EntryKind::File => Ok(location),
            EntryKind::Directory => Err(MfsError::IsADirectory { path: display(path.names()) }),
            EntryKind::Symlink => Err(MfsError::IsASymlink { path: display(path.names()) }),
        }
    }
}

/// The names of `to`, followed by the name of `from` if `to` ends with a slash.
fn destination(from: &MfsPath, to: &MfsPath) -> Vec<String> {
    let name = from.name().filter(|_| to.ends_with_slash());
    to.names().iter().cloned().chain(name.map(str::to_owned)).collect()
}
