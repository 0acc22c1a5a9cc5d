//! Asks whether the cluster still has cached blocks that are no longer fresh. No block is sent.

use std::sync::Arc;

use futures_util::stream::{FuturesUnordered, StreamExt};
use ipfs_kit_content::cid::Cid;
use ipfs_kit_core::content::fetch::{Config, Given, Kind, Next, Question};
use ipfs_kit_core::id::NodeId;

use super::Tiers;
use super::sources::prefer;
use crate::content::members::{Members, Reply};
use crate::content::outside::remotes::Remotes;
use crate::shared::Shared;

/// Its answers carry no blocks, and the search that follows a failure needs time too.
const CONFIG: Config = Config { answer_ms: 2_000, ..Config::READ };

/// See the module.
#[derive(Clone)]
pub struct Revalidator {
    /// The cache.
    pub tiers: Arc<Tiers>,
    /// `None` on a standalone node.
    pub members: Option<Members>,
    /// They have what is archived.
    pub remotes: Remotes,
    /// Whether this node knows of any private content.
    pub has_private: Arc<dyn Fn() -> bool + Send + Sync>,
}

impl Revalidator {
    /// Ends the unlimited freshness of the cache once there is private content.
    pub(crate) fn note_privacy(&self) {
        if !self.tiers.freshness.is_required() && (self.has_private)() {
            self.tiers.freshness.require();
        }
    }

    /// If the first of these blocks is stale, makes those fresh that a member or a remote says it has.
    pub(crate) async fn revalidate(&self, cids: &[Cid], holders: &Shared<Vec<NodeId>>) {
        let Self { tiers, members, remotes, .. } = self;
        let is_stale = |cid: &Cid| tiers.is_held(&cid.into()) && !tiers.is_fresh(&cid.into());
        if !cids.first().is_some_and(is_stale) {
            return;
        }
        let stale = Vec::from_iter(cids.iter().copied().filter(is_stale));
        let mut kept = match members {
            Some(members) => on_members(members, &stale, holders).await,
            None => Vec::new(),
        };
        if !kept.contains(&stale[0]) {
            kept.extend(remotes.stored(&stale).await);
        }
        kept.iter().for_each(|cid| tiers.freshness.confirm(tiers.now_ms(), cid.into(), false));
    }
}

/// Those that members store, until the first one is among them or nobody is left to ask.
async fn on_members(members: &Members, cids: &[Cid], holders: &Shared<Vec<NodeId>>) -> Vec<Cid> {
    let mut fetch = members.fetch(CONFIG, &holders.read(Vec::clone));
    fetch.want(cids.to_vec());
    let ask = async |question: Question| {
        let mut have = question.clone();
        have.kind = Kind::Have;
        (question, members.ask(have, None).await.1)
    };
    let (mut stored, mut under_way) = (Vec::new(), FuturesUnordered::new());
    while !stored.contains(&cids[0]) {
        match members.next(&mut fetch, false) {
            Next::Ask(questions) => under_way.extend(questions.into_iter().map(&ask)),
            Next::Wait => match under_way.next().await {
                Some((question, Ok(Reply::Has(has)))) if question.kind == Kind::Have => {
                    fetch.said(&question, &has);
                }
                Some((question, Ok(Reply::Has(has)))) => {
                    let mut given = Given::default();
                    for (cid, has) in question.blocks.into_iter().zip(has) {
                        given.came += usize::from(has);
                        if has { stored.push(cid) } else { given.lacking.push(cid) }
                    }
                    if given.came > 0 {
                        prefer(holders, question.node);
                    }
                    fetch.gave(question.node, given);
                }
                Some((question, _)) => fetch.unanswered(question),
                None => break,
            },
            Next::Nobody { .. } | Next::Outside(_) => break,
        }
    }
    stored
}
