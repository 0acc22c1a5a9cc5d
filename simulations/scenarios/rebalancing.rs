//! Somebody plans, starts and stops rebalancing while things go wrong. Repairs, drains and new members keep the
//! cluster uneven, so there is something to move.

use std::cell::RefCell;
use std::fmt::Debug;
use std::rc::Rc;
use std::time::Duration;

use ipfs_kit_actors::api;
use ipfs_kit_core::layout::Code;
use ipfs_kit_core::ops::{
    ClusterConfigSet, ClusterRebalancePlan, ClusterRebalanceStart, ClusterRebalanceStatus,
    ClusterRebalanceStop, ConfigSetRequest, Nothing, Operation,
};
use ipfs_kit_core::setting::config::Key;

use super::client::ask;
use crate::cluster::Cluster;
use crate::rng::Rng;
use crate::stage::Stage;

/// Pause between two requests, in milliseconds.
const PAUSE_MIN_MS: u64 = 500;
const PAUSE_MAX_MS: u64 = 10_000;

/// An operator who does nothing else.
pub struct Balancer {
    cluster: Rc<RefCell<Cluster>>,
    rng: Rng,
}

impl Balancer {
    /// The one of a run.
    #[must_use]
    pub fn new(stage: &Stage) -> Self {
        Self { cluster: stage.cluster.clone(), rng: Rng::new(stage.seed, "rebalancing") }
    }

    /// Works until it is aborted. Any request may fail; the checkers judge what the cluster makes of them.
    pub async fn live(mut self) {
        loop {
            match self.rng.within(0..=9) {
                0 => self.operate::<ClusterRebalanceStop>(Nothing {}).await,
                1 => self.operate::<ClusterRebalancePlan>(Nothing {}).await,
                2 => self.operate::<ClusterRebalanceStatus>(Nothing {}).await,
                3 => self.configure().await,
                _ => self.operate::<ClusterRebalanceStart>(Nothing {}).await,
            }
            let pause_ms = self.rng.within(PAUSE_MIN_MS..=PAUSE_MAX_MS);
            tokio::time::sleep(Duration::from_millis(pause_ms)).await;
        }
    }

    /// Every bandwidth lets a run end while the cluster converges.
    async fn configure(&mut self) {
        let bandwidth = self.rng.chance(700).then_some(8u64 << 20);
        let auto = Some(self.rng.within(0..=1));
        let code = Code::new(2, 1).ok().filter(|_| self.rng.chance(300)).map(Code::to_number);
        let values = [
            (Key::RebalanceAuto, auto),
            (Key::RebalanceBandwidth, bandwidth),
            (Key::ErasureCode, code),
            (Key::ErasureAfter, Some(4_000)),
            (Key::ErasureSize, Some(0)),
            (Key::FilesSpread, self.rng.chance(600).then_some(0)),
        ]
        .map(|(key, value)| (key.info().name.to_owned(), key.info().show(value)));
        let request = ConfigSetRequest { values: values.into(), base: None };
        self.operate::<ClusterConfigSet>(request).await;
    }

    async fn operate<O: Operation>(&mut self, request: O::Request)
    where
        O::Request: Debug + 'static,
        O::Response: 'static,
    {
        let masters = self.cluster.borrow().running_masters();
        let Some(at) = self.rng.pick(&masters).copied() else { return };
        let what = format!("{} {request:?}", O::NAME);
        let asked =
            ask(
                &self.cluster,
                at,
                &what,
                |node| async move { api::run::<O>(&*node, request).await },
            );
        if let Err(reason) = asked.await {
            self.cluster.borrow().world.trace.event(format_args!("rebalancing: {reason}"));
        }
    }
}
