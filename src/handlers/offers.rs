//! Hands each item of a former standalone node to the cluster once, across restarts and lost responses.

use ipfs_kit_actors::api::Failure;
use ipfs_kit_core::command::{Command, Op, RequestId};
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::level::Feature;
use ipfs_kit_core::ops::{self, Handles, Nothing, Receipt};
use ipfs_kit_core::records::offers::{self, Outbox};
use ipfs_kit_core::records::{Records, TableId, Write};
use tokio::time::Instant;

use crate::context::LEADER_PAUSE;
use crate::joining::commit_former;
use crate::refusals::WITHIN;
use crate::{Caller, Context, failure};

/// The cluster keeps one receipt for each member, so its user must hold the handover lock.
pub struct Offers<'a> {
    ctx: &'a Context,
    outbox: Outbox,
    has_receipts: bool,
}

impl<'a> Offers<'a> {
    /// First learns the result of an interrupted offer.
    pub async fn open(ctx: &'a Context) -> Result<Self, Failure> {
        let until = Instant::now() + WITHIN;
        let (epoch, level) = loop {
            match ctx.view().read(|it| (it.index() > 0).then(|| (it.epoch(), it.level()))) {
                Some(known) => break known,
                None if Instant::now() < until => tokio::time::sleep(LEADER_PAUSE).await,
                None => {
                    let message = "no master has sent this node the cluster state";
                    return Err(failure(Code::NotReady, message.into()));
                }
            }
        };
        let outbox = Outbox::new(ctx.cluster.id, epoch, ctx.cluster.node);
        let this = Self { ctx, outbox, has_receipts: level.has(Feature::Receipts) };
        this.resolve().await?;
        Ok(this)
    }

    pub fn is_accepted(&self, key: &str) -> bool {
        self.read(|it| self.outbox.is_accepted(it, key))
    }

    /// See [`Outbox::last_accepted`].
    pub fn last_accepted(&self, prefix: &str) -> Option<u64> {
        self.read(|it| self.outbox.last_accepted(it, prefix))
    }

    /// Records an offer, and returns the ID for its one command; `None` if the cluster keeps no receipts.
    pub async fn begin(
        &self,
        items: &[(&str, Option<&Cid>)],
    ) -> Result<Option<RequestId>, Failure> {
        if !self.has_receipts || items.is_empty() {
            return Ok(None);
        }
        let request = self.ctx.cluster.requests.next().into_offer();
        let writes = items.iter().map(|(key, root)| self.outbox.add(request, key, *root)).collect();
        self.write(writes).await?;
        Ok(Some(request))
    }

    /// Asks the leader what it has accepted of the pending offer.
    pub async fn resolve(&self) -> Result<(), Failure> {
        while let Some(request) = self.read(|it| self.outbox.pending(it)) {
            let caller = Caller { request: Some(request), ..self.ctx.local_caller() };
            let receipt = self.ctx.ask_for::<ops::NodeReceipt>(Nothing {}, caller).await?;
            self.write(self.read(|it| self.outbox.resolve(it, request, &receipt))).await?;
        }
        Ok(())
    }

    /// Records that the cluster has these items, as a response has shown.
    pub async fn accept(&self, keys: &[String]) -> Result<(), Failure> {
        self.write(keys.iter().flat_map(|key| self.outbox.accept(key)).collect()).await
    }

    fn read<R: Default>(&self, look: impl FnOnce(Records<'_>) -> R) -> R {
        self.ctx.former_state(|state| look(state.records())).unwrap_or_default()
    }

    async fn write(&self, writes: Vec<Write>) -> Result<(), Failure> {
        if writes.is_empty() {
            return Ok(());
        }
        commit_former(self.ctx, vec![Op::WriteRecords { table: TableId::OFFERS, writes }]).await
    }
}

/// Runs `send`, which commits at most one command as its caller, unless the cluster has accepted the item before.
pub async fn offer_once<T, F: Future<Output = Result<T, Failure>>>(
    ctx: &Context,
    key: &str,
    send: impl FnOnce(Caller) -> F,
) -> Result<(), Failure> {
    let offers = Offers::open(ctx).await?;
    if offers.is_accepted(key) {
        return Ok(());
    }
    let request = offers.begin(&[(key, None)]).await?;
    send(Caller { request, ..ctx.local_caller() }).await?;
    offers.accept(&[key.to_owned()]).await
}

/// The command that removes the records of items, for the commit that removes the items.
pub fn forget_offers(ctx: &Context, keys: impl Iterator<Item = String>) -> Op {
    let outbox = Outbox::new(ctx.cluster.id, ctx.view().read(|it| it.epoch()), ctx.cluster.node);
    Op::WriteRecords { table: TableId::OFFERS, writes: keys.map(|it| outbox.remove(&it)).collect() }
}

impl Handles<ops::NodeReceipt, Caller> for Context {
    async fn handle(&self, _: Nothing, caller: Caller) -> Result<Receipt, Failure> {
        let Some(request) = caller.offer() else {
            return Err(failure(Code::Usage, "only a joining node can ask for its receipt".into())
                .hint("`status` on that node warns of what it has yet to hand over"));
        };
        let fence = Command { request, op: offers::fence(request.node) };
        if self.linearizable(|state| state.foresee(&fence).is_none()).await? {
            self.submit_to_see(fence.op, caller).await?;
        }
        Ok(self.consensus().state.read(|state| offers::receipt(state.records(), request)))
    }
}
