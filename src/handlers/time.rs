//! Cluster time, and the confirmation of a jump of the masters' clocks.

use std::time::Duration;

use ipfs_kit_actors::api::Failure;
use ipfs_kit_core::command::Op;
use ipfs_kit_core::ops::{self, Handles, Nothing, TimeConfirmRequest, TimeInfo};
use tokio::time::Instant;

use crate::{Caller, Context};

/// How long a new leader may take to learn the masters' clocks, and how often to look.
const CLOCKS_WITHIN: Duration = Duration::from_secs(3);

const LOOK_EVERY: Duration = Duration::from_millis(50);

/// What a token's TTL is added to. Unlike a pin's, its expiry must not err late.
pub(crate) async fn token_time_ms(ctx: &Context) -> Result<u64, Failure> {
    let cluster = &ctx.cluster;
    let begun = Instant::now();
    loop {
        let time = cluster.consensus.time(cluster.node, ctx.clock.wall_ms());
        if !time.is_guess {
            return Ok(time.now_ms);
        }
        if begun.elapsed() >= CLOCKS_WITHIN {
            return Ok(time.steady_ms);
        }
        tokio::time::sleep(LOOK_EVERY).await;
    }
}

async fn time_info(ctx: &Context) -> Result<TimeInfo, Failure> {
    let jump = ctx.linearizable(|state| state.time().jump).await?;
    let (now_ms, ahead_ms) = (ctx.now_committed_ms(), jump.map_or(0, |it| it.ahead_ms));
    let clocks_ms = now_ms.saturating_add_signed(ahead_ms);
    let expiring = ctx
        .consensus()
        .state
        .read(|state| if ahead_ms > 0 { state.expiring_by(clocks_ms) } else { 0 });
    Ok(TimeInfo { now_ms, clocks_ms, ahead_ms, since_ms: jump.map(|it| it.since_ms), expiring })
}

impl Handles<ops::ClusterTime, Caller> for Context {
    async fn handle(&self, _: Nothing, _: Caller) -> Result<TimeInfo, Failure> {
        time_info(self).await
    }
}

impl Handles<ops::ClusterTimeConfirm, Caller> for Context {
    async fn handle(
        &self,
        request: TimeConfirmRequest,
        caller: Caller,
    ) -> Result<TimeInfo, Failure> {
        if request.ahead_ms != 0 {
            let _exclusive = self.time_base.write().await;
            self.submit_to_see(Op::ConfirmJump { ahead_ms: request.ahead_ms }, caller).await?;
        }
        time_info(self).await
    }
}
