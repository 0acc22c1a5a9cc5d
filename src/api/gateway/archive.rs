//! A file or a directory as TAR, written while it is read.

use axum::http::StatusCode;
use axum::response::Response;
use bytes::Bytes;
use ipfs_kit_client::tarball::{self, EntryKind as Kind};
use ipfs_kit_content::cid::Cid;
use ipfs_kit_content::import::EntryKind;
use ipfs_kit_content::name;
use ipfs_kit_content::read::{DirectoryCursor, DirectoryEntry, Extent, Resolved};
use ipfs_kit_model::limits::TREE_DEPTH_MAX;

use crate::asked::Asked;
use crate::format::Format;
use crate::refusal::Refusal;
use crate::reply::{self, PIECE_BYTES, Pieces, Reply};
use crate::source::Source;
use crate::spans::FileBytes;

/// Names from the top of the archive down.
type Path = Vec<Vec<u8>>;

struct Archive {
    source: Source,
    /// The directories that are being read, the innermost last.
    open: Vec<(Path, DirectoryCursor)>,
    /// The file that is being read, with its size.
    file: Option<(FileBytes, u64)>,
    /// What is written and not sent yet.
    written: Vec<u8>,
    /// A piece of a file that follows it, and is too large to be copied.
    large: Option<Bytes>,
    has_ended: bool,
}

pub async fn send(
    asked: &Asked<'_>,
    mut reply: Reply,
    mut source: Source,
    root: Cid,
) -> Result<Response, Refusal> {
    reply.cacheable(format!("W/\"{root}.x-tar\""));
    reply.typed(asked, Format::Tar.media_type(), "attachment", &format!("{root}.tar"));
    if reply.is_known(asked)? {
        return Ok(reply.not_modified());
    }
    source.read_ahead(root, Extent::ALL, false);
    let mut archive = Archive {
        source,
        open: Vec::new(),
        file: None,
        written: Vec::new(),
        large: None,
        has_ended: false,
    };
    archive.add(vec![root.to_string().into()], root).await?;
    Ok(reply.send(StatusCode::OK, reply::stream(archive).await?))
}

/// Where an entry of a directory is unpacked. Names may have slashes and `..`, but may not leave the top directory.
fn path_of(directory: &Path, entry: &DirectoryEntry) -> Result<Path, Refusal> {
    let refused = |why| Refusal::unusable(format!("the name {:?} {why}", name::text(&entry.name)));
    let mut path = directory.clone();
    for name in entry.name.split(|byte| *byte == b'/') {
        match name {
            b"" | b"." => {}
            b".." if path.len() == 1 => return Err(refused("leads out of the archive's root")),
            b".." => drop(path.pop()),
            name if name.contains(&0) => return Err(refused("has a NUL byte")),
            name => path.push(name.to_vec()),
        }
    }
    if path.len() == 1 { Err(refused("is that of the archive's root")) } else { Ok(path) }
}

impl Archive {
    async fn add(&mut self, path: Path, cid: Cid) -> Result<(), Refusal> {
        let block = self.source.block(cid).await?;
        let entry = Resolved::of_block(cid, &block)?;
        self.source.last = Some((cid, block));
        let kind = match entry.kind {
            EntryKind::File => Kind::File { size_bytes: entry.size_bytes },
            EntryKind::Directory => Kind::Directory,
            EntryKind::Symlink => {
                Kind::Symlink { target: entry.symlink_target.clone().unwrap_or_default().into() }
            }
        };
        self.written.extend(tarball::entry_header_with(&path, &kind, entry.attributes()));
        match entry.kind {
            EntryKind::File => {
                self.file = Some((FileBytes::new(cid, 0..entry.size_bytes), entry.size_bytes));
            }
            EntryKind::Directory if self.open.len().max(path.len()) > TREE_DEPTH_MAX => {
                return Err(Refusal::unusable(format!(
                    "directories are nested deeper than {TREE_DEPTH_MAX}"
                )));
            }
            EntryKind::Directory => self.open.push((path, DirectoryCursor::new(cid))),
            EntryKind::Symlink => {}
        }
        Ok(())
    }

    /// Writes a little more.
    async fn advance(&mut self) -> Result<(), Refusal> {
        if let Some((bytes, size_bytes)) = &mut self.file {
            match bytes.next(&mut self.source).await? {
                Some(piece) if piece.len() >= PIECE_BYTES => self.large = Some(piece),
                Some(piece) => self.written.extend_from_slice(&piece),
                None => {
                    self.written.extend_from_slice(tarball::padding(*size_bytes));
                    self.file = None;
                }
            }
        } else if let Some((directory, cursor)) = self.open.last_mut() {
            match self.source.next(cursor).await? {
                Some(entry) => {
                    let path = path_of(directory, &entry)?;
                    self.add(
                        path,
                        entry.cid.map_err(|error| Refusal::unusable(error.to_string()))?,
                    )
                    .await?;
                }
                None => drop(self.open.pop()),
            }
        } else {
            self.written.extend_from_slice(&tarball::END);
            self.has_ended = true;
        }
        Ok(())
    }
}

impl Pieces for Archive {
    async fn next(&mut self) -> Result<Option<Bytes>, Refusal> {
        while self.written.len() < PIECE_BYTES && self.large.is_none() && !self.has_ended {
            self.advance().await?;
        }
        Ok(match self.written.is_empty() {
            true => self.large.take(),
            false => Some(std::mem::take(&mut self.written).into()),
        })
    }
}
