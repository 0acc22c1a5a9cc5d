//! The blocks of one request, within its denylist, reach and timeout.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use axum::http::StatusCode;
use bytes::Bytes;
use ipfs_kit_content::cid::{Cid, Codec};
use ipfs_kit_content::deny::Denylist;
use ipfs_kit_content::read::{
    Cursor, Extent, FileCursor, Lookahead, PathWalk, ShardCache, Step, Terminal,
};
use ipfs_kit_interface::{CHUNK_BYTES, Failure, Reach, ReadAhead, Reader};

use crate::buffers::Buffers;
use crate::media_type::Sniffed;
use crate::refusal::Refusal;

/// See the module.
#[derive(Clone)]
pub struct Source {
    pub reader: Arc<dyn Reader>,
    pub buffers: Buffers,
    pub sniffed: Arc<Sniffed>,
    pub shards: Arc<ShardCache>,
    pub reach: Reach,
    pub timeout: Duration,
    pub root: Cid,
    /// Whether the root may be read even if it is on the denylist.
    pub is_excepted: bool,
    /// The last block of the path, which is not read again.
    pub last: Option<(Cid, Bytes)>,
    /// See [`Source::read_ahead`].
    pub ahead: Option<Arc<dyn ReadAhead>>,
}

impl Source {
    /// From now on, blocks are read in depth-first order below `top`.
    pub fn read_ahead(&mut self, top: Cid, extent: Extent, is_distinct: bool) {
        let mut ahead = Lookahead::new(top, extent).distinct(is_distinct);
        self.last
            .iter()
            .filter(|(cid, _)| *cid == top)
            .for_each(|(_, block)| ahead.pass(top, block));
        self.ahead = Some(Arc::clone(&self.reader).read_ahead(self.root, ahead, self.reach));
    }

    /// The first of these blocks, and perhaps others of them.
    pub async fn find(&self, mut cids: Vec<Cid>) -> Result<Vec<(Cid, Bytes)>, Refusal> {
        // A request that finds everything in memory never waits, and has to let others have its thread.
        tokio::task::consume_budget().await;
        let Some(first) = cids.first().copied() else { return Ok(Vec::new()) };
        if let Some(last) = self.last.as_ref().filter(|(cid, _)| *cid == first) {
            return Ok(vec![last.clone()]);
        }
        // For each block, so that a new rule also ends the responses that are under way.
        let denylist = self.reader.denylist()?;
        cids.retain(|cid| self.allows(&denylist, cid));
        if cids.first() != Some(&first) {
            return Err(Refusal::denied(&first));
        }
        if let Some(ahead) = &self.ahead {
            return Ok(vec![(first, self.in_time(first, ahead.block(first)).await?)]);
        }
        if let Some(block) = self.reader.at_hand(&first) {
            return Ok(vec![(first, block)]);
        }
        self.in_time(first, self.reader.find(self.root, Vec::new(), cids, self.reach)).await
    }

    fn allows(&self, denylist: &Denylist, cid: &Cid) -> bool {
        (self.is_excepted && *cid == self.root) || !denylist.denies(cid)
    }

    async fn in_time<T>(
        &self,
        cid: Cid,
        read: impl Future<Output = Result<T, Failure>>,
    ) -> Result<T, Refusal> {
        let late =
            |_| Refusal::new(StatusCode::GATEWAY_TIMEOUT, format!("{cid} was not found in time"));
        Ok(tokio::time::timeout(self.timeout, read).await.map_err(late)??)
    }

    /// The length of a stored block that may be served, has no links and is worth reading in pieces.
    pub fn large_leaf(&self, cid: &Cid) -> Option<usize> {
        let is_raw = Codec::of(cid) == Some(Codec::Raw);
        let len = is_raw.then(|| self.reader.stored_len(cid))?.filter(|len| *len > CHUNK_BYTES)?;
        self.allows(&*self.reader.denylist().ok()?, cid).then_some(len)
    }

    /// Bytes of a block, if it is still stored.
    pub async fn stored_range(
        &self,
        cid: Cid,
        range: Range<usize>,
    ) -> Result<Option<Bytes>, Refusal> {
        if !self.allows(&*self.reader.denylist()?, &cid) {
            return Err(Refusal::denied(&cid));
        }
        self.in_time(cid, self.reader.stored_range(cid, range)).await
    }

    pub async fn block(&self, cid: Cid) -> Result<Bytes, Refusal> {
        let block = self.find(vec![cid]).await?.into_iter().find(|(found, _)| *found == cid);
        block
            .map(|(_, block)| block)
            .ok_or_else(|| Refusal::unusable(format!("{cid} was not read")))
    }

    /// Where the names below `root` lead.
    pub async fn follow(&mut self, root: Cid, names: &[Vec<u8>]) -> Result<Terminal, Refusal> {
        let (mut walk, denylist) = (PathWalk::new(root, names), self.reader.denylist()?);
        self.reader.note_read(&root);
        let mut found = Vec::from_iter(self.last.clone());
        loop {
            tokio::task::consume_budget().await;
            let cid = walk.needed();
            if !self.allows(&denylist, &cid) {
                return Err(Refusal::denied(&cid));
            }
            let known = found.iter().find(|it| it.0 == cid).map(|it| it.1.clone());
            let Some(block) = known.or_else(|| self.reader.at_hand(&cid)) else {
                let find = self.reader.find(root, names.to_vec(), vec![cid], self.reach);
                found = Box::pin(self.in_time(cid, find)).await?;
                continue;
            };
            if let Some(end) = walk.visit_with(block, Some(&self.shards))? {
                self.last = Some((end.cid, end.block.clone()));
                return Ok(end);
            }
        }
    }

    /// The next item of a cursor, or `None` at its end.
    pub async fn next<C: Cursor>(&self, cursor: &mut C) -> Result<Option<C::Item>, Refusal> {
        loop {
            let cids = match cursor.step()? {
                Step::Data(item) => return Ok(Some(item)),
                Step::Done => return Ok(None),
                Step::Need(cids) => cids,
            };
            for (cid, block) in self.find(cids).await? {
                cursor.provide(cid, block)?;
            }
        }
    }

    /// The first bytes of a file.
    pub async fn start_of(&self, file: Cid, len_bytes: u64) -> Result<Vec<u8>, Refusal> {
        let (mut cursor, mut bytes) = (FileCursor::new(file, 0..len_bytes), Vec::new());
        while let Some(piece) = self.next(&mut cursor).await? {
            bytes.extend_from_slice(&piece);
        }
        Ok(bytes)
    }
}
