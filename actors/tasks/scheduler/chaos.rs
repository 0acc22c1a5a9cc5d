//! A scheduler without fencing, by which simulations show that their checkers would notice.

use actix::{Handler, Message};
use ipfs_kit_core::task::LeaseId;
use ipfs_kit_core::task::messages::{Progress, Reports};

use super::{Deps, SchedulerActor};
use crate::supervision::Ctx;

/// From now on, the ending of any attempt passes for that of its item's present one.
#[derive(Message, Debug)]
#[rtype(result = "()")]
pub struct IgnoreTokens;

impl Handler<IgnoreTokens> for SchedulerActor {
    type Result = ();

    fn handle(&mut self, _: IgnoreTokens, _: &mut Ctx<Self>) {
        self.forge = Some(under_present_tokens);
    }
}

fn under_present_tokens(deps: &Deps, reports: &Reports) -> Vec<Reports> {
    let forged = |(id, progress): &(LeaseId, Progress)| {
        let lease = deps.consensus.state.read(|state| state.tasks().item(id.item)?.1.lease())?;
        let leases = vec![(LeaseId { token: lease.token, ..*id }, progress.clone())];
        Some(Reports { runner: lease.runner?, leases })
    };
    reports.leases.iter().filter_map(forged).collect()
}
