//! Content paths as Kubo parses and resolves them, with its error texts.

use bytes::Bytes;
use ipfs_kit_content::cid::Codec;
use ipfs_kit_content::ipld::{self, Found, Ipld};
use ipfs_kit_content::limits::MAX_RESOLVE_DEPTH;
use ipfs_kit_content::unixfs::{Data, DataType};
use ipfs_kit_content::{dag_pb, name};
use ipfs_kit_interface::{self as api, CallOptions, Failure};
use ipfs_kit_model::error_code::{Code, Reason};
use ipfs_kit_model::id::Cid;
use ipfs_kit_model::ops::{self, NameResolveRequest, PathRequest};

use crate::call::Call;
use crate::error::{Error, failed};

/// A path with a valid root.
pub(crate) struct ContentPath {
    /// `ipfs`, `ipld` or `ipns`.
    pub(crate) namespace: &'static str,
    /// The CID or name as it was given.
    pub(crate) root: String,
    /// `None` for a name.
    cid: Option<Cid>,
    pub(crate) names: Vec<String>,
}

/// The names of a path, without `.` and `..`.
pub(crate) fn clean(path: &str) -> Vec<&str> {
    let mut names = Vec::new();
    for name in path.split('/') {
        match name {
            "" | "." => {}
            ".." => names.truncate(names.len().saturating_sub(1)),
            _ => names.push(name),
        }
    }
    names
}

/// The name behind the escaped text in a listing.
pub(crate) fn unescaped(text: &str) -> String {
    String::from_utf8_lossy(&name::parse(text)).into_owned()
}

impl ContentPath {
    /// Accepts `/ipfs/…`, `/ipld/…`, `/ipns/…`, or a CID with names below it.
    pub(crate) fn parse(text: &str) -> Result<Self, Error> {
        let invalid = |reason: &str| failed(format!("invalid path {text:?}: {reason}"));
        let segments = clean(text);
        let (namespace, root, names) = match segments.as_slice() {
            [root, names @ ..] if root.parse::<Cid>().is_ok() => ("ipfs", root, names),
            [namespace, root, names @ ..] if text.starts_with('/') => {
                let known = ["ipfs", "ipld", "ipns"].into_iter().find(|it| it == namespace);
                let unknown = || invalid(&format!("unknown namespace: {namespace:?}"));
                (known.ok_or_else(unknown)?, root, names)
            }
            _ => return Err(invalid("path does not have enough components")),
        };
        if names.len() > MAX_RESOLVE_DEPTH {
            return Err(failed(format!("a path has at most {MAX_RESOLVE_DEPTH} names")));
        }
        let cid = (namespace != "ipns").then(|| root.parse::<Cid>()).transpose();
        Ok(Self {
            namespace,
            root: (*root).to_owned(),
            cid: cid.map_err(|error| invalid(&format!("invalid cid: {error}")))?,
            names: names.iter().map(|name| (*name).to_owned()).collect(),
        })
    }

    /// The path as Kubo prints it.
    pub(crate) fn text(&self) -> String {
        let root = format!("/{}/{}", self.namespace, self.root);
        self.names.iter().fold(root, |path, name| path + "/" + name)
    }

    /// The path as operations take it, in which a backslash begins an escape.
    fn escaped(&self) -> String {
        let namespace = if self.cid.is_some() { "ipfs" } else { "ipns" };
        let root = format!("/{namespace}/{}", self.root);
        self.names.iter().fold(root, |path, it| path + "/" + &name::text(it.as_bytes()))
    }
}

fn no_link(name: &str, cid: &Cid) -> Error {
    failed(format!("no link named {name:?} under {cid}"))
}

fn undecodable(cid: &Cid, reason: &dyn std::fmt::Display) -> Error {
    Error::Node(Failure::new(Code::Content, format!("cannot decode {cid}: {reason}")))
}

impl Call {
    /// Kubo's text if the failure is that this block is missing. Go clients recognize it by its end.
    pub(crate) fn if_missing(&self, cid: &Cid, error: Error) -> Error {
        match &error {
            Error::Node(failure) if failure.reason == Some(Reason::MissingBlock) => {
                let scope = if self.shared.config.is_offline || self.is_offline() {
                    " locally (offline)"
                } else {
                    ""
                };
                failed(format!("block was not found{scope}: ipld: could not find {cid}"))
            }
            _ => error,
        }
    }

    pub(crate) async fn block(&self, cid: &Cid) -> Result<Bytes, Error> {
        let block = self.node().block(cid.clone()).await;
        block.map_err(|failure| self.if_missing(cid, failure.into()))
    }

    /// Kubo's text for the failure of an operation on a path.
    pub(crate) async fn explain(&self, path: &ContentPath, error: Error) -> Error {
        let Error::Node(failure) = &error else { return error };
        if failure.reason == Some(Reason::NoSuchPath) {
            return self.resolve(path).await.err().unwrap_or(error);
        }
        let root = path.cid.as_ref().filter(|cid| failure.message.contains(&cid.to_string()));
        match root {
            Some(cid) => self.if_missing(cid, error),
            None => error,
        }
    }

    /// A path for the operations on UnixFS, which follow no links of other codecs.
    pub(crate) async fn unixfs_path(&self, path: &ContentPath) -> Result<String, Error> {
        match &path.cid {
            Some(root)
                if !path.names.is_empty() && Codec::of(&root.to_cid()) != Some(Codec::DagPb) =>
            {
                Ok(self.resolve(path).await?.0.to_string())
            }
            _ => Ok(path.escaped()),
        }
    }

    /// The block in which a path argument ends.
    pub(crate) async fn resolve_text(&self, text: &str) -> Result<Cid, Error> {
        let path = ContentPath::parse(text)?;
        Ok(self.resolve(&path).await?.0)
    }

    /// The block in which a path ends, and the names that lead to a value within it. That block may not be stored.
    pub(crate) async fn resolve(&self, path: &ContentPath) -> Result<(Cid, Vec<String>), Error> {
        let (mut cid, all) = match &path.cid {
            Some(cid) => (cid.clone(), path.names.clone()),
            None => {
                let target = ContentPath::parse(&self.resolve_name(path, true).await?)?;
                (target.cid.ok_or_else(|| failed("could not resolve name"))?, target.names)
            }
        };
        let mut names = all.as_slice();
        // A block that is only a link uses up no name.
        for _ in 0..=MAX_RESOLVE_DEPTH {
            let Some(name) = names.first() else { return Ok((cid, Vec::new())) };
            let block = self.block(&cid).await?;
            let codec =
                Codec::of(&cid.to_cid()).ok_or_else(|| undecodable(&cid, &"unknown codec"))?;
            if codec == Codec::DagPb {
                cid = self.child(&cid, &block, name).await?;
                names = &names[1..];
                continue;
            }
            let value =
                ipld::decode_lossy(codec, &block).map_err(|error| undecodable(&cid, &error))?;
            (cid, names) = match ipld::follow(&value, names) {
                Found::Value(Ipld::Link(link)) => (Cid::from(link), &names[names.len()..]),
                Found::Value(_) => return Ok((cid, names.to_vec())),
                Found::Link { cid: link, followed } => (Cid::from(link), &names[followed..]),
                Found::Nothing { followed } => {
                    return Err(no_link(
                        names.get(followed.saturating_sub(1)).unwrap_or(name),
                        &cid,
                    ));
                }
            };
        }
        Err(failed(format!("a path follows at most {MAX_RESOLVE_DEPTH} links")))
    }

    /// What a name leads to in a dag-pb block.
    async fn child(&self, cid: &Cid, block: &[u8], child: &str) -> Result<Cid, Error> {
        let node = dag_pb::decode(block).map_err(|error| undecodable(cid, &error))?;
        let data = node.data.and_then(|data| Data::decode(data).ok());
        if !data.is_some_and(|data| matches!(data.data_type, DataType::HamtShard)) {
            let link = node.links.iter().find(|link| link.name == Some(child.as_bytes()));
            return link.map(|link| Cid::from(link.cid)).ok_or_else(|| no_link(child, cid));
        }
        let path = format!("{cid}/{}", name::text(child.as_bytes()));
        match self.run::<ops::ContentStat>(PathRequest { path }).await {
            Ok(entry) => entry.cid.ok_or_else(|| no_link(child, cid)),
            Err(Error::Node(failure)) if failure.reason == Some(Reason::NoSuchPath) => {
                Err(no_link(child, cid))
            }
            Err(error) => Err(error),
        }
    }

    /// The path behind an IPNS name or a DNSLink domain. Unless `is_recursive`, it may have another name.
    pub(crate) async fn resolve_name(
        &self,
        path: &ContentPath,
        is_recursive: bool,
    ) -> Result<String, Error> {
        let node = self
            .node
            .clone()
            .with_options(CallOptions { resolves_one_name: !is_recursive, ..self.node_options()? });
        let request = NameResolveRequest { name: path.text(), nocache: self.flag("nocache") };
        match api::run::<ops::NameResolve>(&*node, request).await {
            Ok(resolved) => Ok(resolved.path),
            Err(mut failure) => {
                failure.message.insert_str(0, "could not resolve name: ");
                Err(failure.into())
            }
        }
    }
}
