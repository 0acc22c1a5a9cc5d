//! On the leader: spreads the pins that have turned out to fit no worker, and converts the large ones that have settled.

use std::collections::BTreeMap;
use std::time::Duration;

use ipfs_kit_actors::pins::free_space;
use ipfs_kit_core::cache::figures::Tier;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::layout::{Code, LayoutOp, Scheme};
use ipfs_kit_core::pin::{Pin, PinSpec, network};
use ipfs_kit_core::rebalance::search::SLICE;
use ipfs_kit_core::replicas::groups::{Fit, SPREAD_BYTES_MIN, fit};
use ipfs_kit_core::replicas::placement::Fleet;
use ipfs_kit_core::setting::config::Key;
use ipfs_kit_core::state::ClusterState;
use ipfs_kit_handlers::Context;
use ipfs_kit_handlers::dag_batches::stated_bytes;
use ipfs_kit_handlers::layouts::blocks_for;
use tokio::time::Instant;

const PAUSE: Duration = Duration::from_secs(2);
const LOOK_UP_EVERY: Duration = Duration::from_mins(5);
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
async fn look_up_size(ctx: &Context, PinSpec { cid: root, metadata, .. }: &PinSpec) -> Option<u64> {
    // The holders may have deleted it.
    ctx.outside.dial(&network::origins(metadata)).await;
    let blocks =
        blocks_for(ctx, root, if root.is_private() { Tier::Members } else { Tier::Remote });
    tokio::time::timeout(ROOT_WITHIN, stated_bytes(&blocks, root.to_cid())).await.ok()?
}

/// Whether content of this size fits too few members, and would fit all together.
fn needs_spreading(ctx: &Context, pin: &Pin, bytes: u64) -> bool {
    let usage = free_space::usage(&ctx.cluster.heard);
    // What those that have tried have downloaded is freed, or becomes parts.
    let room = |node| {
        let (it, has_tried) = (usage.get(&node)?, pin.replicas.contains_key(&node));
        Some(if has_tried {
            it.max_bytes.min(bytes - 1)
        } else {
            it.max_bytes.saturating_sub(it.used_bytes)
        })
    };
    bytes > SPREAD_BYTES_MIN
        && pin.pinned_on().next().is_none()
        && ctx.consensus().state.read(|state| {
            fit(state, &Fleet::of(state), &scheme_of(state, pin), bytes, room) == Fit::Spread
        })
}

fn scheme_of(state: &ClusterState, pin: &Pin) -> Scheme {
    let constraint =
        state.placements(pin).into_iter().next().map(|it| it.constraint).unwrap_or_default();
    Scheme::new(Code::NONE, (pin.spec.replicas_min, pin.spec.replicas_max), constraint)
}

pub(crate) async fn spread_large_pins(ctx: &Context) {
    // With the time of the lookup, which is repeated only if it has failed.
    let (consensus, mut sizes) = (ctx.consensus(), BTreeMap::<Cid, (Option<u64>, Instant)>::new());
    loop {
        let has_some = || consensus.state.read(|state| state.new_failed_pins().next().is_some());
        consensus.until(|| has_some().then_some(())).await;
        let (limit, begun) = (slice(ctx), Instant::now());
        let pins = consensus.state.read(|state| {
            sizes.retain(|root, _| state.pins().contains_key(root));
            let pins =
                state.pins_without_space().filter(|it| state.may_convert(&it.spec.cid, Code::NONE));
            Vec::from_iter(pins.take(limit))
        });
        let pause = PAUSE.max(20 * begun.elapsed());
        for Pin { spec, .. } in pins {
            let known = sizes
                .get(&spec.cid)
                .filter(|(bytes, at)| bytes.is_some() || at.elapsed() < LOOK_UP_EVERY);
            if spec.size_bytes.is_none() && known.is_none() {
                sizes.insert(spec.cid.clone(), (look_up_size(ctx, &spec).await, Instant::now()));
            }
            let bytes = spec.size_bytes.or_else(|| sizes.get(&spec.cid)?.0);
            let pin = consensus.state.read(|state| Some(state.pins().get(&spec.cid)?.read()));
            if let Some((pin, _)) =
                pin.zip(bytes).filter(|(pin, bytes)| needs_spreading(ctx, pin, *bytes))
            {
                convert(ctx, &pin, Code::NONE).await;
            }
        }
        tokio::time::sleep(pause).await;
    }
}

/// Conversions that have failed count too. First builds do not, because their content may be nowhere.
fn is_busy(state: &ClusterState) -> bool {
    let layouts = state.layouts();
    let is_converting = |root: &&Cid| {
        let is_stored =
            || state.pins().get(root).is_some_and(|it| it.read().pinned_on().next().is_some());
        layouts.of(root).any(|(_, it)| !it.is_complete()) && is_stored()
            || state.releasable_layouts(root).is_some()
    };
    layouts.roots().filter(is_converting).nth(CONVERTING_MAX - 1).is_some()
}

/// Whether a pin is still due, and the members have room for its shards beside what they keep.
fn may_begin(ctx: &Context, pin: &Pin, code: Code) -> bool {
    let (free, now_ms) =
        (free_space::of(&ctx.cluster.heard, &ctx.cluster.auditor), ctx.now_committed_ms());
    ctx.consensus().state.read(|state| {
        // No member takes more than one shard of each group.
        let bytes = state.dag_bytes(&pin.spec.cid).unwrap_or(0).div_ceil(code.data() as u64);
        let constraint = scheme_of(state, pin).constraint;
        let holders = state.members().values().filter(|it| it.may_hold() && constraint.admits(it));
        let room: u128 =
            holders.map(|it| u128::from(free.get(&it.id).map_or(0, |free| bytes.min(*free)))).sum();
        room >= u128::from(bytes) * code.shards() as u128
            && state.settled_code(pin, now_ms) == Some(code)
    })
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
                if may_begin(ctx, &pin, code) {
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
