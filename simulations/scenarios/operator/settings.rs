//! The operator changes the cluster's settings, among them the policy on roles.

use ipfs_kit_actors::api;
use ipfs_kit_core::ops::{
    ClusterConfig, ClusterConfigRollback, ClusterConfigSet, ClusterLimitsSet,
    ConfigRollbackRequest, ConfigSetRequest, Nothing,
};
use ipfs_kit_core::setting::LeecherLimits;
use ipfs_kit_core::setting::config::Key;

use super::{Operator, ask};
use crate::world::HostId;

impl Operator {
    /// A policy that is quick enough to act within a run.
    pub(super) async fn set_policy(&mut self) -> Result<(), String> {
        let wanted = self.rng.pick(&[None, None, Some(3), Some(5), Some(7)]).copied().flatten();
        let values = [
            (Key::MastersWanted, wanted),
            (Key::ReplaceAfter, Some(self.rng.within(1..=10) * 1_000)),
            (Key::RepairGrace, Some(self.rng.within(0..=15) * 1_000)),
            (Key::Cooldown, Some(self.cluster.borrow().profile.cooldown_ms)),
        ];
        self.set(&values).await
    }

    pub(super) async fn configure(&mut self) -> Result<(), String> {
        let value = match self.rng.within(0..=4) {
            0 => (Key::ReplicasMax, Some(self.rng.within(1..=3))),
            1 => (Key::MasterSync, Some(self.rng.within(5..=50))),
            2 => (Key::ReplaceAfter, None),
            _ => return self.set_policy().await,
        };
        self.set(&[value]).await
    }

    async fn set(&mut self, values: &[(Key, Option<u64>)]) -> Result<(), String> {
        let values =
            values.iter().map(|(key, value)| (key.info().name.into(), key.info().show(*value)));
        let request = ConfigSetRequest { values: values.collect(), base: None };
        self.revision = self.operate::<ClusterConfigSet>(request).await?.revision;
        Ok(())
    }

    pub(super) async fn roll_back(&mut self) -> Result<(), String> {
        let request = ConfigRollbackRequest { revision: self.rng.within(1..=self.revision.max(1)) };
        self.revision = self.operate::<ClusterConfigRollback>(request).await?.revision;
        Ok(())
    }

    /// Limits that no user of these runs meets.
    pub(super) async fn limit(&mut self) -> Result<(), String> {
        let bytes = self.rng.within(1..=8) << 30;
        let limits = LeecherLimits { bytes_max: Some(bytes), ..LeecherLimits::default() };
        self.operate::<ClusterLimitsSet>(limits).await.map(drop)
    }

    /// CONFIG-1: nobody shows older settings than were acknowledged.
    pub(super) async fn look_at_settings(&self, at: HostId) -> Result<(), String> {
        let shown = ask(&self.cluster, at, "show the settings", |node| async move {
            api::run::<ClusterConfig>(&*node, Nothing {}).await
        });
        let (shown, told) = (shown.await?.revision, self.revision);
        if shown < told {
            let detail = format!("revision {told} was acknowledged, and {at} shows {shown}");
            self.ledger.borrow_mut().accuse("CONFIG-1", detail);
        }
        Ok(())
    }
}
