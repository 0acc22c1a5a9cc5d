//! `cache`: what is in the node's cache, and how well it serves.

use std::io::Write;
use std::time::Duration;

use ipfs_kit_core::ops::{
    CacheEvict, CacheEvictRequest, CacheLs, CacheLsRequest, CacheMove, CachePlaceRequest,
    CacheStats, CacheWarm, Nothing,
};
use serde_json::Value;

use super::args::CacheCommand;
use super::error::{Done, VerbResult};
use super::output::{Column, Format, Show, display_millis};
use super::session::{Session, to_value};

/// Between two looks of `--watch`.
const WATCH: Duration = Duration::from_secs(1);

static TIERS: &[Column] = &[
    Column::text("TIER", "/tier"),
    Column::text("HITS", "/hits"),
    Column::text("MISSES", "/misses"),
    Column::shown("READ", "/hit_bytes", Show::Size),
    Column::text("BLOCKS", "/held/blocks"),
    Column::shown("USED", "/held/used_bytes", Show::Size),
    Column::shown("MAX", "/held/max_bytes", Show::Size),
    Column::text("EVICTIONS", "/held/evictions"),
    Column::shown("AGE", "/held/age_ms", Show::Millis),
];

static PREFETCH: &[Column] = &[
    Column::text("PATTERN", "/pattern"),
    Column::shown("PREFETCHED", "/prefetched_bytes", Show::Size),
    Column::shown("USED", "/used_bytes", Show::Size),
    Column::shown("WASTED", "/wasted_bytes", Show::Size),
    Column::text("STOPPED", "/stopped"),
];

static BLOCKS: &[Column] = &[
    Column::text("CID", "/cid"),
    Column::text("TIER", "/tier"),
    Column::shown("SIZE", "/size_bytes", Show::Size),
    Column::shown("HEAT", "/heat", Show::Custom(heat)),
    Column::shown("AGE", "/age_ms", Show::Millis),
];

static AMOUNT: &[Column] =
    &[Column::text("BLOCKS", "/blocks"), Column::shown("SIZE", "/bytes", Show::Size)];

fn heat(row: &Value) -> String {
    format!("{:.2}", row["heat"].as_f64().unwrap_or_default())
}

/// Runs `cache …`.
pub async fn run<W: Write>(session: &mut Session<W>, command: CacheCommand) -> VerbResult {
    let client = &session.client;
    let amount = match command {
        CacheCommand::Stats { watch } => return stats(session, watch).await,
        CacheCommand::Ls { tier, limit } => {
            let request = CacheLsRequest { tier: tier.map(Into::into), limit: Some(limit) };
            let list = client.run::<CacheLs>(&request).await?;
            session.print_all(&list.items, BLOCKS)?;
            if list.total > list.items.len() as u64 {
                session.say(&format!("the hottest {} of {}", list.items.len(), list.total));
            }
            return Ok(Done::Fully);
        }
        CacheCommand::Warm { cid, to } => {
            let warmed =
                client.run::<CacheWarm>(&CachePlaceRequest { cid, to: Some(to.into()) }).await?;
            if warmed.blocks == 0 {
                session.say("blocks that are stored on this node are not cached");
            }
            warmed
        }
        CacheCommand::Move { cid, to } => {
            client.run::<CacheMove>(&CachePlaceRequest { cid, to: Some(to.into()) }).await?
        }
        CacheCommand::Evict { cid, all, tier } => {
            let request = CacheEvictRequest { cid, all, tier: tier.map(Into::into) };
            client.run::<CacheEvict>(&request).await?
        }
    };
    session.print(&amount, AMOUNT, "/blocks")?;
    Ok(Done::Fully)
}

async fn stats<W: Write>(session: &mut Session<W>, watch: bool) -> VerbResult {
    loop {
        let figures = session.client.run::<CacheStats>(&Nothing {}).await?;
        if session.out.format() == Format::Table {
            session.print_all(&figures.tiers, TIERS)?;
            session.out.line("")?;
            session.print_all(&figures.prefetch, PREFETCH)?;
            session.out.prose(&format!(
                "\nReaders waited {}. Blocks for the disk: {} waiting, {} skipped.\n{}",
                display_millis(figures.stall_us / 1000),
                figures.unwritten_blocks,
                figures.skipped_blocks,
                if watch { "\n" } else { "" },
            ))?;
        } else {
            session.out.record(&to_value(&figures)?, &[])?;
        }
        if !watch {
            return Ok(Done::Fully);
        }
        session.out.flush()?;
        tokio::time::sleep(WATCH).await;
    }
}
