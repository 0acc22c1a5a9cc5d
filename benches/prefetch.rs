//! Reading from another node, with the disk tier and prefetching beside the same without them.

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use ipfs_kit_client::Client;
use ipfs_kit_core::cache::figures::CacheFigures;
use ipfs_kit_core::ops::{ByteRange, CacheStats, Nothing};
use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{Rng, SeedableRng};

use crate::Scale;
use crate::figure::{Figure, Goal};
use crate::program::{Node, Program, wait};
use crate::sample;

const MIB: u64 = 1 << 20;
const FILE_MIB: u64 = 256;
/// Files of 4 KiB in the folder, and those of them that are read one by one.
const FILES: u64 = 10_000;
const FILES_READ: usize = 500;
/// What a reader does with each piece before it asks for the next. Without that, nothing can be gained.
const WORK: Duration = Duration::from_millis(4);
/// The best of so many whole reads counts.
const ROUNDS: usize = 3;

/// What is read.
struct Content {
    file: String,
    file_mib: u64,
    folder: String,
    /// The folder's first files, in listing order.
    entries: Vec<String>,
}

/// What one configuration of the reader comes to.
struct Outcome {
    file_stall_ms: f64,
    folder_stall_ms: f64,
    wasted_percent: f64,
    cat_mb_s: f64,
    get_files_s: f64,
}

/// A leecher reads what a master holds.
pub fn prefetch(program: &Program, scale: &Scale) -> Result<Vec<Figure>> {
    let place = tempfile::tempdir()?;
    let mut nodes = program.cluster(place.path(), (1, 0, 1))?;
    let content = add(&nodes[0], place.path(), scale)?;
    nodes[1].process.kill()?;
    let plain = program.with("IPFS_KIT_CACHE_PREFETCH", "0B").with("IPFS_KIT_CACHE_DISK_MAX", "0B");
    let before = measure(&plain, &nodes[1].folder, &content, scale)?;
    let after = measure(program, &nodes[1].folder, &content, scale)?;
    let beside = |name: &str, unit, of: fn(&Outcome) -> f64, goal: Goal| {
        Figure::new(name, of(&after), unit).limit(of(&before)).goal(goal)
    };
    Ok(vec![
        beside("prefetch_file_stall", "ms", |it| it.file_stall_ms, Goal::RatioAtMost(0.5)),
        beside("prefetch_folder_stall", "ms", |it| it.folder_stall_ms, Goal::RatioAtMost(0.8)),
        Figure {
            limit: None,
            ..beside("prefetch_random_wasted", "%", |it| it.wasted_percent, Goal::AtMost(5.0))
        },
        beside("cat_while_caching", "MB/s", |it| it.cat_mb_s, Goal::Ratio(0.8)),
        beside("get_while_caching", "files/s", |it| it.get_files_s, Goal::Ratio(0.8)),
    ])
}

fn add(holder: &Node, place: &Path, scale: &Scale) -> Result<Content> {
    let file_mib = scale.of(FILE_MIB);
    sample::file(&place.join("file"), 5, file_mib * MIB)?;
    sample::folder(&place.join("folder"), 6, scale.of(FILES), 4096)?;
    let add = |name: &str| holder.add(&place.join(name), &[]);
    let (file, folder) = (add("file")?, add("folder")?);
    let listing = holder.json(&["ls", &folder])?;
    let listing = listing.as_array().context("a listing is an array")?.iter().take(FILES_READ);
    let entries = listing.filter_map(|entry| Some(format!("{folder}/{}", entry["name"].as_str()?)));
    Ok(Content { file, file_mib, entries: entries.collect(), folder })
}

fn measure(program: &Program, folder: &Path, content: &Content, scale: &Scale) -> Result<Outcome> {
    let node = program.up(folder)?;
    wait("the holder is reached", || Ok(node.run(&["ls", &content.file]).is_ok()))?;
    let whole_s = |args: &[&str]| {
        (0..ROUNDS).try_fold(f64::MAX, |best, _| -> Result<f64> {
            node.run(&["cache", "evict", "--all"])?;
            let begun = Instant::now();
            node.run_unheard(args)?;
            Ok(best.min(begun.elapsed().as_secs_f64()))
        })
    };
    let cat_mb_s = (content.file_mib * MIB) as f64 / 1e6 / whole_s(&["cat", &content.file])?;
    let get_files_s =
        scale.of(FILES) as f64 / whole_s(&["-q", "get", &content.folder, "--archive", "-o", "-"])?;
    let piece = |at: u64| (&content.file, ByteRange { offset: at * MIB, length: Some(MIB) });
    let (file_stall_ms, _) = read(&node, (0..content.file_mib).map(piece))?;
    let (folder_stall_ms, _) =
        read(&node, content.entries.iter().map(|path| (path, ByteRange::default())))?;
    // After reads in order, when the prefetcher has all the credit that it can get.
    let mut random = ChaCha8Rng::seed_from_u64(7);
    let anywhere = (0..content.file_mib).map(|_| piece(random.next_u64() % content.file_mib));
    let (_, wasted_bytes) = read(&node, anywhere)?;
    let wasted_percent = 100.0 * wasted_bytes / (content.file_mib * MIB) as f64;
    Ok(Outcome { file_stall_ms, folder_stall_ms, wasted_percent, cat_mb_s, get_files_s })
}

/// Reads pieces with an empty cache: the milliseconds that it waited for blocks, and the bytes prefetched in vain.
fn read<'a>(
    node: &Node,
    pieces: impl Iterator<Item = (&'a String, ByteRange)>,
) -> Result<(f64, f64)> {
    node.run(&["cache", "evict", "--all"])?;
    let unused = |figures: &CacheFigures| -> f64 {
        figures.prefetch.iter().map(|row| (row.prefetched_bytes - row.used_bytes) as f64).sum()
    };
    tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(async {
        let client = Client::of_folder(&node.folder)?;
        let before = client.run::<CacheStats>(&Nothing {}).await?;
        for (path, range) in pieces {
            let mut download = client.cat(path, range).await?;
            while download.next().await?.is_some() {}
            std::thread::sleep(WORK);
        }
        let after = client.run::<CacheStats>(&Nothing {}).await?;
        Ok(((after.stall_us - before.stall_us) as f64 / 1000.0, unused(&after) - unused(&before)))
    })
}
