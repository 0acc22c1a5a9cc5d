//! Gateways: servers outside the cluster that are asked for what no member has, in the order that
//! [`ipfs_kit_core::content::fetch::gateways`] gives. Every byte is checked against its CID before it is believed.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::join_all;
use ipfs_kit_content::cid::{Cid, VerifyError, verify};
use ipfs_kit_core::content::fetch::Asked;
use ipfs_kit_core::content::fetch::gateways::{Answer, Fault, GatewayLedger, Next, Round};
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::Instant;

use crate::content::fetched::{TransferError, Transferred};
use crate::content::incoming::Destination;
use crate::ports::Gateway;
use crate::shared::Shared;

mod bring;

/// Requests under way at once from this node.
pub(crate) const REQUESTS_MAX: usize = 16;

/// The configured gateways; clones share what is known of them.
#[derive(Clone)]
pub struct Gateways {
    all: Arc<[Arc<dyn Gateway>]>,
    ledger: Shared<GatewayLedger>,
    turns: Arc<Semaphore>,
    began: Instant,
}

impl Default for Gateways {
    /// None.
    fn default() -> Self {
        Self::new(Vec::new())
    }
}

impl Gateways {
    /// These gateways, of which nothing is known yet.
    pub fn new(all: Vec<Arc<dyn Gateway>>) -> Self {
        Self {
            ledger: Shared::new(GatewayLedger::new(all.len())),
            all: all.into(),
            turns: Arc::new(Semaphore::new(REQUESTS_MAX)),
            began: Instant::now(),
        }
    }

    /// Whether none is configured.
    pub fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    /// A sentence for each gateway that is not being asked now.
    pub fn warnings(&self) -> Vec<String> {
        let now_ms = self.now_ms();
        let warning = |(at, gateway): (usize, &Arc<dyn Gateway>)| {
            let pause = self.ledger.read(|ledger| ledger.pause(now_ms, at))?;
            let why = match pause.fault {
                Fault::Wrong => "it sent bytes that fail their hash",
                Fault::Busy { .. } => "it limits the rate of requests",
                Fault::Down | Fault::Request => "it is unreachable, or not a trustless gateway",
            };
            let seconds = (pause.until_ms - now_ms).div_ceil(1000);
            Some(format!("the gateway {} is paused for {seconds} s: {why}", gateway.name()))
        };
        self.all.iter().enumerate().filter_map(warning).collect()
    }

    /// A block from the first gateway that has it, checked.
    ///
    /// # Errors
    /// How many were asked; those that are left alone for now count as silent. Retrying later may help.
    pub async fn block(&self, cid: Cid) -> Result<Bytes, Asked> {
        let mut round = Round::new(self.now_ms());
        while let Some((at, _turn)) = self.next(&mut round).await {
            match self.all[at].block(cid).await {
                Ok(Some(bytes)) => match verify(&cid, &bytes) {
                    Ok(()) => {
                        self.answered(&mut round, at, Answer::Gave);
                        return Ok(bytes);
                    }
                    Err(error) => self.blame(&mut round, at, fault_of(&error), &error),
                },
                Ok(None) => self.answered(&mut round, at, Answer::Without),
                Err(error) => self.blame(&mut round, at, error.fault, &error),
            }
        }
        Err(self.ledger.read(|ledger| ledger.asked(&round)))
    }

    /// Those of the first blocks that a gateway has, in any order, and how the question for the first one went.
    pub async fn blocks(&self, cids: &[Cid]) -> (Vec<(Cid, Bytes)>, Asked) {
        let answers = join_all(cids.iter().take(REQUESTS_MAX).map(|cid| self.block(*cid))).await;
        let (mut found, mut first) = (Vec::new(), None);
        for (cid, answer) in cids.iter().zip(answers) {
            match answer {
                Ok(bytes) => {
                    first.get_or_insert(Asked::default());
                    found.push((*cid, bytes));
                }
                Err(asked) => _ = first.get_or_insert(asked),
            }
        }
        (found, first.unwrap_or_default())
    }

    /// Makes the DAG under `root` whole and durable from gateways alone, as far as they have it: the total
    /// says how much came, and the second value who was asked for a block that did not. First as a CAR, then block by block. Dropping the future cancels it; what came
    /// is kept.
    ///
    /// # Errors
    /// The store can't take it, the content is not valid, or the node is stopping.
    pub async fn bring(
        &self,
        root: &Cid,
        to: Destination<'_>,
    ) -> Result<(Transferred, Asked), TransferError> {
        if self.is_empty() {
            return Ok(Default::default());
        }
        bring::bring(self, root, &to).await
    }

    /// For a transfer's only request. It may hang for a dead pin, so it takes no turn from reads and downloads.
    fn with_own_turn(&self) -> Self {
        Self { turns: Arc::new(Semaphore::new(1)), ..self.clone() }
    }

    /// The next gateway for a question, and a turn to ask it.
    async fn next(&self, round: &mut Round) -> Option<(usize, SemaphorePermit<'_>)> {
        let mut turn = None;
        loop {
            match (self.ledger.read(|ledger| ledger.next(self.now_ms(), round)), turn.take()) {
                (Next::GiveUp, _) => return None,
                (Next::Ask(at), Some(turn)) => return Some((at, turn)),
                // Others may find out meanwhile whom not to ask. The semaphore is never closed.
                (Next::Ask(_), None) => turn = Some(self.turns.acquire().await.ok()?),
                (Next::Wait { ms }, unused) => {
                    drop(unused);
                    tokio::time::sleep(Duration::from_millis(ms)).await;
                }
            }
        }
    }

    fn answered(&self, round: &mut Round, at: usize, answer: Answer) {
        self.ledger.write(|ledger| ledger.answered(self.now_ms(), round, at, answer));
    }

    fn blame(&self, round: &mut Round, at: usize, fault: Fault, error: &dyn std::error::Error) {
        let (gateway, error) = (self.all[at].name(), crate::causes::with_causes(error));
        match fault {
            Fault::Wrong => tracing::error!(gateway, error, "a gateway sent wrong bytes"),
            Fault::Down => tracing::warn!(gateway, error, "a gateway does not answer"),
            Fault::Request => tracing::warn!(gateway, error, "a request to a gateway failed"),
            Fault::Busy { .. } => tracing::info!(gateway, error, "a gateway limits requests"),
        }
        self.answered(round, at, Answer::Failed(fault));
    }

    fn now_ms(&self) -> u64 {
        u64::try_from(self.began.elapsed().as_millis()).unwrap_or(u64::MAX)
    }
}

fn fault_of(error: &VerifyError) -> Fault {
    if matches!(error, VerifyError::Mismatch { .. }) { Fault::Wrong } else { Fault::Request }
}
