//! Many single blocks at a time: there is nothing below them, so that no walk is needed, and those that nobody has are left
//! out.

use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use ipfs_kit_content::cid::Cid;
use ipfs_kit_core::content::fetch::{Config, Next};
use ipfs_kit_core::id::NodeId;
use tokio::time::Instant;

use super::{Answer, Brought, NOBODY_ELSE, Transfer, shortcoming};
use crate::content::fetched::{TransferError, Transferred};
use crate::content::guard::{Guard, Whole};
use crate::content::pace::Purpose;

/// How long it asks for more. What there was no time for has another turn.
const TURN: Duration = Duration::from_secs(10);

/// What came of single blocks. Those that are in no list have to be fetched by themselves.
#[derive(Default)]
pub struct Came {
    /// Durable here now.
    pub whole: Vec<Whole>,
    /// Nobody has them.
    pub nowhere: Vec<Cid>,
    /// There was no time for them.
    pub left: Vec<Cid>,
    /// Why the last question brought less than was asked for.
    pub reason: String,
    /// Who gave some.
    pub giver: Option<NodeId>,
    /// What was moved.
    pub moved: Transferred,
}

impl Transfer {
    /// As [`Transfer::fetch`], for many roots that are single blocks.
    pub async fn fetch_blocks(&self, roots: &[Cid], sources: &[NodeId], purpose: Purpose) -> Came {
        let guards: Vec<Guard> = roots.iter().map(|root| self.guards.guard(*root)).collect();
        match self.watching().bring(roots.to_vec(), sources, purpose).await {
            Ok((came, absent)) => {
                let here = guards.into_iter().filter(|guard| !absent.contains(guard.root()));
                Came { whole: here.map(Guard::whole).collect(), ..came }
            }
            Err(reason) => {
                tracing::debug!(%reason, "single blocks were not fetched together");
                Came::default()
            }
        }
    }

    /// What came, and what is still not here.
    async fn bring(
        &self,
        roots: Vec<Cid>,
        sources: &[NodeId],
        purpose: Purpose,
    ) -> Result<(Came, BTreeSet<Cid>), TransferError> {
        let blocks = self.blocks.clone();
        let look = move || {
            roots.into_iter().filter(|cid| !blocks.keep(*cid).unwrap_or(false)).collect::<Vec<_>>()
        };
        let missing = self.work(look).await?;
        let mut absent: BTreeSet<Cid> = missing.iter().copied().collect();
        let mut came = Came { reason: NOBODY_ELSE.to_owned(), ..Came::default() };
        let mut fetch = self.members.fetch(Config::BLOCKS, sources);
        fetch.want(missing);
        let mut under_way = FuturesUnordered::new();
        let until = Instant::now() + TURN;
        while !fetch.is_idle() || !under_way.is_empty() {
            let is_over = Instant::now() >= until;
            if is_over && under_way.is_empty() {
                came.left = fetch.wanted().copied().collect();
                break;
            }
            while !is_over && self.pace.wait(purpose).is_none() {
                match self.members.next(&mut fetch, false) {
                    Next::Ask(questions) => {
                        under_way
                            .extend(questions.into_iter().map(|asked| self.ask(purpose, asked)));
                    }
                    Next::Nobody { block, .. } => {
                        came.nowhere.push(block);
                        fetch.go_without();
                    }
                    Next::Wait | Next::Outside(_) => break,
                }
            }
            match under_way.next().await {
                Some(Answer::Has { question, has }) => fetch.said(&question, &has),
                Some(Answer::Failed { question, reason }) => {
                    came.reason = reason;
                    fetch.unanswered(question);
                }
                Some(Answer::Blocks { node, brought }) => {
                    let Brought { stored, bytes, given } = brought?;
                    came.moved += Transferred { blocks: stored.len() as u64, bytes };
                    came.giver = if stored.is_empty() { came.giver } else { Some(node) };
                    came.reason = shortcoming(node, &given).unwrap_or(came.reason);
                    for (cid, _) in &stored {
                        absent.remove(cid);
                    }
                    fetch.gave(node, given);
                }
                None => self.pace.pause(purpose).await,
            }
        }
        self.sync().await?;
        // They are asked for one DAG at a time.
        came.nowhere.retain(|root| !self.outside.has_source_for(root));
        Ok((came, absent))
    }
}
