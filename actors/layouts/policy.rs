//! On the leader: spreads the pins that have turned out to fit no worker, and converts the large ones that have settled.

use std::time::Duration;

use ipfs_kit_actors::pins::free_space;
use ipfs_kit_content::read::Resolved;
use ipfs_kit_core::cache::figures::Tier;
use ipfs_kit_core::layout::{Code, LayoutOp, Phase, Scheme};
use ipfs_kit_core::pin::{Pin, PinSpec, network};
use ipfs_kit_core::rebalance::search::SLICE;
use ipfs_kit_core::replicas::groups::{Fit, SPREAD_BYTES_MIN, fit};
use ipfs_kit_core::replicas::placement::Fleet;
use ipfs_kit_core::setting::config::Key;
use ipfs_kit_core::state::ClusterState;
use ipfs_kit_handlers::Context;
use ipfs_kit_handlers::layouts::blocks_for;

const PAUSE: Duration = Duration::from_secs(2);
const ROOT_WITHIN: Duration = Duration::from_secs(10);
/// A conversion takes the space of both forms, so the policy waits while so many are in progress.
const CONVERTING_MAX: usize = 2;

/// The pins to look at in one step.
fn slice(ctx: &Context) -> usize {
    if ctx.is_leader() { SLICE } else { 0 }
}

async fn convert(ctx: &Context, pin: &Pin, code: Code) {
    let op = LayoutOp::Convert(pin.spec.cid.clone(), pin.revision, code);
    if let Err(error) = ctx.submit_to_see(op.into(), ctx.leader_caller()).await {
        tracing::debug!(root = %pin.spec.cid, %error.message, "a pin was not converted");
    }
}

/// What its root block states, if it is UnixFS.
async fn dag_bytes(ctx: &Context, PinSpec { cid: root, metadata, .. }: &PinSpec) -> Option<u64> {
    // The holders may have deleted it.
    ctx.outside.dial(&network::origins(metadata)).await;
    let blocks =
        blocks_for(ctx, root, if root.is_private() { Tier::Members } else { Tier::Remote });
    let found =
        tokio::time::timeout(ROOT_WITHIN, blocks.find(vec![root.to_cid()])).await.ok()?.ok()?;
    Some(Resolved::of_block(root.public().to_cid(), &found.first()?.1).ok()?.dag_size_bytes)
}

pub(crate) async fn spread_large_pins(ctx: &Context) {
    let consensus = ctx.consensus();
    loop {
        let has_some = || consensus.state.read(|state| state.new_failed_pins().next().is_some());
        consensus.until(|| has_some().then_some(())).await;
        let limit = slice(ctx);
        let roots = consensus.state.read(|state| {
            let pins =
                state.pins_without_space().filter(|it| state.may_convert(&it.spec.cid, Code::NONE));
            Vec::from_iter(pins.take(limit))
        });
        for Pin { spec, .. } in roots {
            let Some(bytes) = dag_bytes(ctx, &spec).await.max(spec.size_bytes) else {
                continue;
            };
            let usage = free_space::usage(&ctx.cluster.heard);
            let due = consensus.state.read(|state| {
                let pin = state.pins().get(&spec.cid)?.read();
                // What these have downloaded is freed, or becomes parts.
                let room = |node| {
                    let (it, is_tried) = (usage.get(&node)?, pin.replicas.contains_key(&node));
                    Some(if is_tried {
                        it.max_bytes.min(bytes - 1)
                    } else {
                        it.max_bytes.saturating_sub(it.used_bytes)
                    })
                };
                let constraint =
                    state.placements(&pin).pop().map(|it| it.constraint).unwrap_or_default();
                let scheme =
                    Scheme::new(Code::NONE, (spec.replicas_min, spec.replicas_max), constraint);
                let is_due = bytes > SPREAD_BYTES_MIN
                    && pin.pinned_on().next().is_none()
                    && fit(state, &Fleet::of(state), &scheme, bytes, room) == Fit::Spread;
                is_due.then_some(pin)
            });
            if let Some(pin) = due {
                convert(ctx, &pin, Code::NONE).await;
            }
        }
        tokio::time::sleep(PAUSE).await;
    }
}

fn is_busy(state: &ClusterState) -> bool {
    let layouts = state.layouts();
    let is_converting = |root: &&Cid| {
        layouts.of(root).any(|(_, it)| it.phase == Phase::Building(None))
            || state.releasable_layouts(root).is_some()
    };
    layouts.roots().filter(is_converting).nth(CONVERTING_MAX - 1).is_some()
}

pub(crate) async fn convert_settled_pins(ctx: &Context) {
    let (consensus, mut after) = (ctx.consensus(), None);
    let after_ms = |state: &ClusterState| {
        let config = state.config()?;
        config.get(Key::ErasureCode).map(|_| config.number(Key::ErasureAfter))
    };
    loop {
        let after_ms = consensus.until(|| consensus.state.read(after_ms)).await;
        let (now_ms, limit) = (ctx.now_committed_ms(), slice(ctx));
        let due = consensus.state.read(|state| {
            let from = after.take();
            let pins = state.pins_after(from.as_ref()).take(limit);
            pins.map(|it| it.read()).find_map(|pin| {
                after = Some(pin.spec.cid.clone());
                state.settled_code(&pin, now_ms).map(|code| (pin, code))
            })
        });
        match due {
            Some((pin, code)) => {
                while consensus.state.read(is_busy) {
                    tokio::time::sleep(PAUSE).await;
                }
                if consensus.state.read(|state| state.settled_code(&pin, now_ms)) == Some(code) {
                    convert(ctx, &pin, code).await;
                }
            }
            None if after.is_some() => tokio::task::yield_now().await,
            None => {
                tokio::time::sleep(Duration::from_millis((after_ms / 4).clamp(1_000, 60_000))).await
            }
        }
    }
}
