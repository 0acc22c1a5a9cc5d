//! The index with a million records, in this process and on one thread.

use std::hint::black_box;
use std::time::Instant;

use anyhow::{Result, ensure};
use arrow_array::Int64Array;
use ipfs_kit_content::hash::sha2_256;
use ipfs_kit_core::id::{Cid, NodeId};
use ipfs_kit_core::index::{SHARDS, ShardId};
use ipfs_kit_core::ops::TableQuery;
use ipfs_kit_core::pin::{ContentKind, Pin, PinSpec, Replica, ReplicaState, Replicas, SharedPin};
use ipfs_kit_core::state::{Listed, Tail};
use ipfs_kit_index::{Flush, Query, Resident, SCHEMA, Shard, formats, writer_properties};
use parquet::arrow::ArrowWriter;
use parquet::arrow::arrow_reader::ParquetRecordBatchReader;

use crate::Scale;
use crate::figure::{Figure, Goal, nearest_rank};
use crate::program::Program;

pub mod served;

const RECORDS: u64 = 1_000_000;
const LOOK_UPS: u64 = 200_000;
/// Of whatever is timed by its median.
const ROUNDS: u64 = 200;
/// The default of `index.memory`.
const MEMORY_BYTES: usize = 512 << 20;
const GROUP_ROWS: usize = 8192;

fn figure(
    name: &str,
    value: f64,
    unit: &'static str,
    limit: Option<f64>,
    goal: Option<Goal>,
) -> Figure {
    Figure::new(format!("index_{name}"), value, unit).limit(limit).goal(goal)
}

fn seconds(work: impl FnOnce() -> Result<()>) -> Result<f64> {
    let begun = Instant::now();
    work().map(|()| begun.elapsed().as_secs_f64())
}

fn median_s(mut work: impl FnMut(u64) -> Result<()>) -> Result<f64> {
    let took: Vec<f64> = (0..ROUNDS).map(|round| seconds(|| work(round))).collect::<Result<_>>()?;
    Ok(nearest_rank(&took, 50))
}

fn cid(number: u64) -> Result<Cid> {
    Ok(Cid::from_bytes(&[&[1, 0x55, 0x12, 0x20], &sha2_256(&number.to_le_bytes())[..]].concat())?)
}

/// A file with a name, two tags and two copies. Its size is its number.
fn pin(number: u64) -> Result<SharedPin> {
    let extension = ["jpg", "csv", "pdf", "parquet"][number as usize % 4];
    let spec = PinSpec {
        cid: cid(number)?,
        name: format!("sample-{number}.{extension}"),
        metadata: [("tags".into(), format!("raw,set-{}", number % 100))].into(),
        replicas_min: 2,
        replicas_max: 2,
        expires_ms: None,
        size_bytes: Some(number),
        kind: ContentKind::File,
        origin: None,
    };
    let mut replicas = Replicas::default();
    for node in [number % 3, 3 + number % 5] {
        replicas.insert(NodeId(node), Replica { granted: number, state: ReplicaState::Pinned });
    }
    Ok(SharedPin::from(&Pin { spec, created_ms: number, revision: number, replicas }))
}

/// From pins as the state has them to segments that can be searched.
fn insert(count: u64) -> Result<(Vec<Shard>, Figure)> {
    let mut tails = vec![Tail { version: count, ..Tail::default() }; SHARDS];
    for number in 0..count {
        let pin = pin(number)?;
        tails[ShardId::of(&pin.cid()).number()].roots.push(Listed::of(pin));
    }
    let (resident, mut shards) = (Resident::new(MEMORY_BYTES), Vec::new());
    let (mut own_s, mut limit_s) = (0.0, 0.0);
    for tail in &tails {
        let begun = Instant::now();
        let shard =
            Flush::new(Shard::default(), tail.clone(), Vec::new()).finish(false, &resident)?;
        own_s += begun.elapsed().as_secs_f64();
        for segment in shard.segments() {
            let rows = ParquetRecordBatchReader::try_new(segment.bytes.clone(), GROUP_ROWS)?;
            let rows: Vec<_> = rows.collect::<Result<_, _>>()?;
            limit_s += seconds(|| {
                let mut writer =
                    ArrowWriter::try_new(Vec::new(), rows[0].schema(), Some(writer_properties()))?;
                rows.iter().try_for_each(|batch| writer.write(batch))?;
                Ok(writer.close().map(drop)?)
            })?;
        }
        shards.push(shard);
    }
    let [own, limit] = [own_s, limit_s].map(|took_s| count as f64 / took_s);
    Ok((shards, figure("insert", own, "/s", Some(limit), Some(Goal::Ratio(0.5)))))
}

/// All columns of random roots, once those have been decoded.
fn look_up(shards: &[Shard], count: u64) -> Result<Figure> {
    let key = |n: u64| cid(n * 7 % count).map(|cid| (ShardId::of(&cid).number(), cid.to_string()));
    let keys: Vec<_> = (0..LOOK_UPS).map(key).collect::<Result<_>>()?;
    let columns: Vec<usize> = (0..SCHEMA.fields().len()).collect();
    let all = || {
        keys.iter().try_for_each(|(shard, root)| {
            ensure!(shards[*shard].get(root, &columns)?.len() == 1, "{root} is not found");
            Ok(())
        })
    };
    all()?;
    Ok(figure(
        "look_up",
        LOOK_UPS as f64 / seconds(all)?,
        "/s",
        None,
        Some(Goal::AtLeast(100_000.0)),
    ))
}

/// See the module.
pub fn index(_: &Program, scale: &Scale) -> Result<Vec<Figure>> {
    let count = scale.of(RECORDS);
    let (shards, inserted) = insert(count)?;
    let memory = |name| {
        let infos =
            ShardId::all().zip(&shards).map(|(id, shard)| shard.info(id, Default::default()));
        let bytes: u64 = infos.map(|info| info.memory_bytes).sum();
        figure(name, bytes as f64 / count as f64, "B/record", None, None)
    };
    let page = |filter: String, columns: &str, rows: usize| {
        let query =
            TableQuery { filter, columns: columns.into(), limit: Some(100), ..Default::default() };
        let page = Query::new(&query)?.page(&shards)?;
        ensure!(formats::unpack(&page.arrow)?.num_rows() == rows, "{query:?} finds other rows");
        Ok(())
    };
    let stored = memory("memory_stored");
    let page_s =
        median_s(|n| page(format!("tags contains set-{} and size_bytes >= 0", n % 100), "", 100))?;
    // Every row group has smaller and larger ones, so none is pruned.
    let scan_s = median_s(|n| page(format!("size_bytes == {}", count / 2 + n % 8), "cid", 1))?;
    let column = Int64Array::from_iter_values(0..count as i64);
    let kernel_s = median_s(|n| {
        black_box(arrow_ord::cmp::eq(&column, &Int64Array::new_scalar(n as i64))?);
        Ok(())
    })?;
    let [scan, kernel] = [scan_s, kernel_s].map(|took_s| count as f64 / took_s / 1e6);
    let looked_up = look_up(&shards, count)?;
    let by_cid_s = median_s(|n| page(format!("cid == {}", cid(n)?), "", 1))?;
    Ok(vec![
        inserted,
        looked_up,
        figure("query_by_cid_p50", by_cid_s * 1e3, "ms", None, None),
        figure("page_p50", page_s * 1e3, "ms", None, Some(Goal::AtMost(10.0))),
        figure("scan", scan, "M rows/s", Some(kernel), Some(Goal::Ratio(0.5))),
        stored,
        memory("memory_decoded"),
    ])
}
