//! Which private blocks a reader gets. This is the only place where a read turns a public CID into an internal one.
//!
//! Readers know public CIDs alone. An internal one that they are given, by a request or in a link, counts as public.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use futures_util::future::join_all;
use ipfs_kit_content::cid::Cid;
use ipfs_kit_content::private::{self, Audience};
use ipfs_kit_core::cache::figures::Tier;
use ipfs_kit_store::blocks::BlockStore;

use super::Error;
use crate::content::ipfs::{FindBlocks, FindError, stored};

/// Audiences that an administrator's read searches concurrently.
const SEARCHED_AT_ONCE: usize = 16;

type Found = Result<Vec<(Cid, Bytes)>, Error>;

/// The default reads only public blocks. Clones share what they have found out.
#[derive(Clone, Default)]
pub struct Access(Option<Arc<Search>>);

struct Search {
    audiences: Vec<Audience>,
    /// The audience that has the content; `None` once it is known that none has.
    found: OnceLock<Option<Audience>>,
}

impl Access {
    /// For content that may be public, or private in any of these audiences.
    pub fn among(audiences: Vec<Audience>) -> Self {
        let is_public = audiences.is_empty();
        Self((!is_public).then(|| Arc::new(Search { audiences, found: OnceLock::new() })))
    }

    /// For content that is known to be private in an audience, or public.
    pub fn within(audience: Option<Audience>) -> Self {
        Self(audience.map(|_| Arc::new(Search { audiences: Vec::new(), found: audience.into() })))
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
        let Some(search) = self.0.as_ref().filter(|_| !is_here(&private::public(root))) else {
            return;
        };
        if let Some(audience) = search.audiences.iter().find(|it| is_here(&it.key(root))) {
            search.found.get_or_init(|| Some(*audience));
        }
    }

    /// Has `ask` find blocks, in public or in private. Nothing is requested from outside the cluster until every
    /// member has denied that the first one is private.
    pub(super) async fn find<F: Future<Output = Found>>(
        &self,
        find: FindBlocks,
        ask: impl Fn(FindBlocks) -> F,
    ) -> Found {
        let (inside, ask) = (find.farthest.min(Tier::Members), &ask);
        let look = |audience, farthest| {
            in_audience(audience, FindBlocks { farthest, ..find.clone() }, ask)
        };
        let (audiences, found) = match self.0.as_deref() {
            Some(Search { audiences, found }) if found.get() != Some(&None) => (audiences, found),
            _ => return in_audience(None, find, ask).await,
        };
        let has_first = |blocks: &Found| match blocks {
            Ok(blocks) => blocks.iter().any(|(cid, _)| Some(cid) == find.cids.first()),
            Err(_) => false,
        };
        if let Some(audience) = self.audience() {
            let private = look(Some(audience), inside).await;
            if has_first(&private) {
                return private;
            }
            // Private content may link to public content.
            let public = look(None, inside).await;
            return if has_first(&public) { public } else { private };
        }
        let mut missed = look(None, inside).await;
        if has_first(&missed) {
            return missed;
        }
        let mut is_certain = true;
        for some in audiences.chunks(SEARCHED_AT_ONCE) {
            let looks = Vec::from_iter(some.iter().map(|it| look(Some(*it), inside)));
            for (audience, private) in some.iter().zip(join_all(looks).await) {
                if has_first(&private) {
                    found.get_or_init(|| Some(*audience));
                    return private;
                }
                if !is_absent(&private) {
                    (missed, is_certain) = (private, false);
                }
            }
        }
        if !is_certain || inside == find.farthest {
            return missed;
        }
        let outside = look(None, find.farthest).await;
        if has_first(&outside) {
            found.get_or_init(|| None);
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
