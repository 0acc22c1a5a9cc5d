//! Which private blocks a reader gets. This is the only place where a read turns a public CID into an internal one.
//!
//! Readers know public CIDs alone. An internal one that they are given, by a request or in a link, counts as public.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use futures_util::future::join_all;
use ipfs_kit_content::cid::Cid;
use ipfs_kit_content::private::{self, Audience};
use ipfs_kit_core::cache::figures::Tier;
use ipfs_kit_store::blocks::BlockStore;

use super::Error;
use crate::content::ipfs::{FindBlocks, FindError, stored};
use crate::content::outside::remotes::Remotes;

/// Audiences that an administrator's read searches concurrently.
const SEARCHED_AT_ONCE: usize = 16;

type Found = Result<Vec<(Cid, Bytes)>, Error>;

/// The default reads only public blocks. Clones share what they have found out.
#[derive(Clone, Default)]
pub struct Access(Option<Arc<Search>>);

#[derive(Default)]
struct Search {
    audiences: Vec<Audience>,
    /// The audience that has the content; `None` once it is known that none has.
    found: OnceLock<Option<Audience>>,
    /// The root is public. A private block below it then says nothing about the others.
    has_public_root: AtomicBool,
    /// Whether the found audience is the only place to look.
    is_exact: bool,
    /// Asks a master about private pins.
    masters: Remotes,
}

impl Access {
    /// For content that may be public, or private in any of these audiences.
    pub fn among(audiences: Vec<Audience>, masters: &Remotes) -> Self {
        Self(
            (!audiences.is_empty()).then(|| {
                Arc::new(Search { audiences, masters: masters.clone(), ..Search::default() })
            }),
        )
    }

    /// For content that is known to be private in an audience, or public.
    pub fn within(audience: Option<Audience>) -> Self {
        Self(audience.map(|_| Arc::new(Search { found: audience.into(), ..Search::default() })))
    }

    /// Finds no public block.
    pub fn only(audience: Audience) -> Self {
        let found = Some(audience).into();
        Self(Some(Arc::new(Search { found, is_exact: true, ..Search::default() })))
    }

    /// The audience in which the content was found.
    pub fn audience(&self) -> Option<Audience> {
        *self.0.as_ref()?.found.get()?
    }

    /// Under which CID to look for a block first.
    pub fn key(&self, cid: &Cid) -> Cid {
        private::key(self.audience(), cid)
    }

    /// Spares the search among the members if this node has only a private form of the root.
    pub fn look_here(&self, root: &Cid, is_here: impl Fn(&Cid) -> bool) {
        let Some(search) = &self.0 else { return };
        if is_here(&private::public(root)) {
            search.has_public_root.store(true, Relaxed);
        } else if let Some(audience) = search.audiences.iter().find(|it| is_here(&it.key(root))) {
            search.found.get_or_init(|| Some(*audience));
        }
    }

    /// Has `ask` find blocks, in public or in private. Nothing is requested from outside the cluster until every
    /// member has denied that the first one is private, and a master that it is the root of a private pin.
    pub(super) async fn find<F: Future<Output = Found>>(
        &self,
        find: FindBlocks,
        ask: impl Fn(FindBlocks) -> F,
    ) -> Found {
        let (inside, ask) = (find.farthest.min(Tier::Members), &ask);
        let look = |audience, farthest| {
            in_audience(audience, FindBlocks { farthest, ..find.clone() }, ask)
        };
        let Some(search) = self.0.as_deref().filter(|it| it.found.get() != Some(&None)) else {
            return in_audience(None, find, ask).await;
        };
        let has_first = |blocks: &Found| match blocks {
            Ok(blocks) => blocks.iter().any(|(cid, _)| Some(cid) == find.cids.first()),
            Err(_) => false,
        };
        let known = self.audience();
        let mut missed = look(known, inside).await;
        if has_first(&missed) || search.is_exact {
            search.has_public_root.fetch_or(known.is_none(), Relaxed);
            return missed;
        }
        // Private content may link to public content, and another audience may have more of the same DAG.
        let others = search.audiences.iter().copied().map(Some).filter(|it| *it != known);
        let others = Vec::from_iter(known.map(|_| None).into_iter().chain(others));
        let (has_public_root, mut is_certain) =
            (search.has_public_root.load(Relaxed), known.is_none());
        for some in others.chunks(SEARCHED_AT_ONCE) {
            let looks = Vec::from_iter(some.iter().map(|it| look(*it, inside)));
            for (audience, other) in some.iter().zip(join_all(looks).await) {
                if has_first(&other) {
                    if !has_public_root {
                        search.found.get_or_init(|| *audience);
                    }
                    return other;
                }
                // An optional search does not tell whether a member was silent.
                if !(is_absent(&other) || other.is_ok() && has_public_root) {
                    is_certain = false;
                    if missed.is_err() {
                        missed = other;
                    }
                }
            }
        }
        if !is_certain || inside < Tier::Members {
            return missed;
        }
        // Its holders may have been removed, or have lost their blocks.
        if !has_public_root
            && let Err(Error::Find(FindError::NotFound { cid, outside, .. })) = &mut missed
            && let Some(answer) = search.masters.private_root(cid, &search.audiences).await
        {
            outside.private_root = Some(answer);
            return missed;
        }
        if inside == find.farthest {
            return missed;
        }
        let outside = look(None, find.farthest).await;
        if has_first(&outside) {
            search.found.get_or_init(|| None);
        }
        outside
    }
}

fn is_absent(found: &Found) -> bool {
    matches!(found, Err(Error::Find(FindError::NotFound { members, outside, .. }))
        if members.silent == 0 && !outside.is_uncertain())
}

/// Asks for the blocks of one audience, and names the answer as the question did.
async fn in_audience<F: Future<Output = Found>>(
    audience: Option<Audience>,
    mut find: FindBlocks,
    ask: &impl Fn(FindBlocks) -> F,
) -> Found {
    let mut names = BTreeMap::new();
    for cid in find.cids.iter_mut().filter(|cid| Audience::of(cid) != audience) {
        let key = private::key(audience, cid);
        names.insert(key, std::mem::replace(cid, key));
    }
    if let Some((root, _)) = &mut find.path {
        *root = root.for_audience(audience);
    }
    let name = |key: &Cid| names.get(key).copied().unwrap_or_else(|| private::public(key));
    let mut found = ask(find).await;
    match &mut found {
        _ if names.is_empty() => {}
        Ok(blocks) => blocks.iter_mut().for_each(|(cid, _)| *cid = name(cid)),
        Err(Error::Find(FindError::NotFound { cid, .. })) => *cid = private::public(cid),
        Err(_) => {}
    }
    found
}

/// This node's store as one reader sees it. What it lacks may still be found through [`super::Blocks`].
#[derive(Clone)]
pub struct Stored {
    store: BlockStore,
    access: Access,
}

impl Stored {
    pub fn new(store: &BlockStore, access: &Access) -> Self {
        Self { store: store.clone(), access: access.clone() }
    }

    /// See [`stored`].
    pub fn get(&self, cid: Cid) -> Result<Option<Bytes>, FindError> {
        stored(&self.store, self.access.key(&cid))
    }

    /// See [`BlockStore::get_cached`].
    pub fn get_cached(&self, cid: Cid, range: Range<usize>) -> Option<Bytes> {
        self.store.get_cached(self.access.key(&cid), range)
    }

    pub fn size(&self, cid: Cid) -> Option<u64> {
        self.store.size(self.access.key(&cid))
    }

    pub fn has(&self, cid: Cid) -> bool {
        self.size(cid).is_some()
    }
}

#[cfg(test)]
mod tests;
