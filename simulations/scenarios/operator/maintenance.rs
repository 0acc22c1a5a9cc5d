//! The operator prepares machines for maintenance, not always with care.

use std::time::Duration;

use ipfs_kit_core::member::Role;
use ipfs_kit_core::ops::{
    LeaderTransfer, LeaderTransferRequest, NodeCordon, NodeDrain, NodeRequest, NodeUncordon,
};

use super::Operator;
use crate::world::net::Outage;

/// Long enough for everybody to notice that a machine is off.
const NOTICED: Duration = Duration::from_secs(12);

impl Operator {
    /// Cordons a member, drains it or takes it back. It may stay so until the end.
    pub(super) async fn cordon(&mut self) -> Result<(), String> {
        let role = if self.rng.chance(250) { Role::Master } else { Role::Worker };
        let (_, drawn) = self.any(role)?;
        let request = NodeRequest { node: self.cordoned.get_or_insert(drawn).to_string() };
        match self.rng.within(0..=3) {
            0 => self.operate::<NodeCordon>(request).await.map(drop),
            1 => self.operate::<NodeUncordon>(request).await.map(drop),
            _ => self.operate::<NodeDrain>(request).await.map(drop),
        }
    }

    pub(super) async fn hand_over(&mut self) -> Result<(), String> {
        let (_, node) = self.any(Role::Master)?;
        let request = LeaderTransferRequest { node: node.to_string(), term: None };
        self.operate::<LeaderTransfer>(request).await.map(drop)
    }

    /// Switches off as many masters as can be spared, and then asks for the vote of one more.
    pub(super) async fn service_masters(&mut self) -> Result<(), String> {
        let masters = self.cluster.borrow().running_masters();
        let mut off = Vec::new();
        for _ in 0..masters.len().saturating_sub(1) / 2 {
            let Ok((host, _)) = self.any(Role::Master) else { break };
            self.switch_off(host, Outage::Process);
            off.push(host);
        }
        tokio::time::sleep(NOTICED).await;
        let asked = match (self.any(Role::Master), self.can_spare_a_holder()) {
            (Ok((_, node)), Ok(())) => self.send_off(node).await,
            _ => self.demote().await,
        };
        tokio::time::sleep(NOTICED).await;
        for host in off {
            self.switch_on(host);
        }
        asked
    }
}
