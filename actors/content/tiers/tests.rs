//! The tiers over a simulated disk: their bounds, their order, and what crashes and full disks do to them.

use std::collections::BTreeSet;

use futures_util::FutureExt;
use ipfs_kit_content::cid::cid_v1_raw;
use ipfs_kit_content::hash;
use ipfs_kit_core::cache::heat::HALF_LIFE_MS;
use ipfs_kit_store::blocks::{BlockStoreOptions, VerifiedBlock};
use ipfs_kit_store::disk::{Full, SimDisk};
use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{Rng, SeedableRng};

use super::placing::{PlaceError, Placing};
use super::*;

const KIB: u64 = 1024;
/// Eight blocks of 16 KiB on the disk, three in memory.
const BOUNDS: Bounds =
    Bounds { memory_bytes: 64 * KIB, disk_bytes: 128 * KIB, prefetch_bytes: 32 * KIB };

const MAX_AGE_MS: u64 = 60_000;

type Block = (Cid, Bytes);

fn sized(n: u64, len_bytes: u64) -> Block {
    let bytes = n.to_le_bytes().repeat(len_bytes as usize / 8);
    (cid_v1_raw(&bytes).into(), bytes.into())
}

fn block(n: u64) -> Block {
    sized(n, 16 * KIB)
}

fn open_with(disk: &SimDisk, bounds: Bounds, reserve_bytes: u64) -> Tiers {
    let disk: Arc<dyn Disk> = Arc::new(disk.clone());
    let options = BlockStoreOptions {
        segment_bytes: 256 * KIB,
        frame_bytes: 64 << 10,
        reserve_bytes,
        ..BlockStoreOptions::new([1; 16], hash::matches)
    };
    let (store, _) = BlockStore::open(Arc::clone(&disk), "blocks", options).unwrap();
    Tiers::open(&disk, store, bounds, MAX_AGE_MS, 1_000, Box::new(|| {}))
}

fn open(disk: &SimDisk) -> Tiers {
    open_with(disk, BOUNDS, 0)
}

/// Reads as a search does, with members that have everything; where it came from.
fn read(tiers: &Tiers, (cid, bytes): &Block) -> Tier {
    let purpose = Purpose::Read(Shared::default());
    let (tier, got) = (tiers.in_memory(cid, &purpose).map(|got| (Tier::Memory, got)))
        .or_else(|| Some((Tier::Disk, tiers.disk.get(cid)?)))
        .unwrap_or((Tier::Members, bytes.clone()));
    assert!(got == bytes, "{tier:?} gave other bytes");
    tiers.came(tier, &[(cid.to_cid(), got)], &purpose);
    tier
}

fn read_and_write(tiers: &Tiers, numbers: impl IntoIterator<Item = u64>) {
    for n in numbers {
        read(tiers, &block(n));
        tiers.tend_disk().unwrap();
    }
}

fn files(disk: &SimDisk) -> Vec<(String, Vec<u8>)> {
    disk.dump().into_iter().filter(|(path, _)| path.starts_with("cache/")).collect()
}

fn move_to(tiers: &Tiers, cid: &Cid, to: LocalTier) -> Result<u64, PlaceError> {
    let mut placing = Placing::new(to);
    placing.copy(tiers, cid.clone())?;
    Ok(placing.drop_sources(tiers)?.blocks)
}

/// The figures, the tables and the files all say the same.
fn check_whole(tiers: &Tiers, disk: &SimDisk, all: &[Block]) {
    let listed = tiers.list(Some(LocalTier::Memory), usize::MAX);
    let found = all.iter().map(|(cid, _)| cid).filter(|cid| tiers.memory.has(cid));
    assert_eq!(BTreeSet::from_iter(found), listed.items.iter().map(|item| &item.cid).collect());
    assert_eq!(listed.total, listed.items.len() as u64);
    let costs = listed.items.iter().map(|item| item.size_bytes + memory::OVERHEAD_BYTES);
    assert_eq!(tiers.held(LocalTier::Memory).used_bytes, costs.sum::<u64>());
    let (files, held) = (files(disk), tiers.held(LocalTier::Disk));
    assert_eq!(files.len() as u64, held.blocks);
    assert!(files.iter().map(|(_, bytes)| bytes.len() as u64).sum::<u64>() <= held.used_bytes);
    let ahead = tiers.figures().prefetch[0];
    let waiting = all.iter().filter_map(|(cid, _)| tiers.ahead.read(|ahead| ahead.peek(cid)));
    let waiting_bytes: u64 = waiting.map(|bytes| bytes.len() as u64).sum();
    assert_eq!(ahead.prefetched_bytes, ahead.used_bytes + ahead.wasted_bytes + waiting_bytes);
    assert!(waiting_bytes <= BOUNDS.prefetch_bytes);
}

#[tokio::test(start_paused = true)]
async fn invariants_hold_under_a_million_random_operations() {
    let size = |n: u64| if n % 20 == 19 { n * 1_500 } else { 8 + n * 24 };
    let all: Vec<Block> = (0..100).map(|n| sized(n, size(n))).collect();
    let (disk, mut random) = (SimDisk::new(1), ChaCha8Rng::seed_from_u64(1));
    let (mut tiers, mut reads, mut served) = (open(&disk), 0, BTreeSet::new());
    let mut below = |bound: u64| random.next_u64() % bound;
    for step in 1..=1_000_000 {
        let popular = 1 + below(100);
        let block @ (cid, bytes) = &all[below(popular) as usize];
        let tier = LocalTier::ALL[below(2) as usize];
        match below(1_000) {
            0 => tiers.tend_disk().unwrap(),
            1..5 => drop(tiers.evict(Some(cid), Some(tier)).unwrap()),
            5..10 => assert!(matches!(
                move_to(&tiers, cid, tier),
                Ok(_) | Err(PlaceError::TooLarge { .. } | PlaceError::Displaced(_))
            )),
            10..20 => tokio::time::advance(Duration::from_secs(below(20))).await,
            20..60 => {
                let purpose = Purpose::Prefetch(Pattern::File);
                tiers.came(Tier::Members, &[(cid.to_cid(), bytes.clone())], &purpose);
            }
            _ => {
                served.insert(read(&tiers, block));
                reads += 1;
            }
        }
        assert!(tiers.held(LocalTier::Memory).used_bytes <= BOUNDS.memory_bytes);
        assert!(tiers.held(LocalTier::Disk).used_bytes <= BOUNDS.disk_bytes);
        if step % 1_000 == 0 {
            check_whole(&tiers, &disk, &all);
            let memory = tiers.figures().tiers[0];
            assert_eq!(memory.hits + memory.misses, reads);
        }
        if step % 5_000 == 0 {
            if below(2) == 0 {
                disk.kill_process()
            } else {
                _ = disk.crash()
            }
            (tiers, reads) = (open(&disk), 0);
        }
    }
    assert_eq!(served.len(), 3, "{served:?}");
}

#[tokio::test(start_paused = true)]
async fn what_is_hot_outlasts_a_scan_until_it_has_cooled() {
    let tiers = open(&SimDisk::new(1));
    // All but its first read are served by memory, and count on the disk all the same.
    read_and_write(&tiers, [0, 0, 0].into_iter().chain(1..40));
    assert!(tiers.disk.entry(&block(0).0).is_some());
    assert_eq!(tiers.held(LocalTier::Disk).evictions, 32);
    tokio::time::advance(Duration::from_millis(2 * HALF_LIFE_MS)).await;
    read_and_write(&tiers, 40..48);
    assert!(tiers.disk.entry(&block(0).0).is_none());
}

#[test]
fn it_outlives_the_process_within_the_new_bound_and_hits_write_nothing() {
    let disk = SimDisk::new(1);
    read_and_write(&open(&disk), 0..8);
    disk.kill_process();
    let tiers = open(&disk);
    let changes = disk.changes();
    read_and_write(&tiers, 0..8);
    assert_eq!((tiers.figures().tiers[1].hits, disk.changes()), (8, changes));
    for blocks in [3, 0] {
        disk.kill_process();
        open_with(&disk, Bounds { disk_bytes: blocks * 16 * KIB, ..BOUNDS }, 0);
        assert_eq!(files(&disk).len() as u64, blocks);
    }
}

#[test]
fn a_damaged_file_is_never_believed() {
    let disk = SimDisk::new(1);
    let tiers = open(&disk);
    read_and_write(&tiers, [1]);
    let damage = || disk.flip_bit(&files(&disk)[0].0, 100, 1).unwrap();
    damage();
    assert_eq!(move_to(&tiers, &block(1).0, LocalTier::Disk).unwrap(), 1);
    assert_eq!(tiers.disk.get(&block(1).0), Some(block(1).1), "the move has mended it");
    damage();
    assert_eq!(read(&tiers, &block(1)), Tier::Members);
    assert!(files(&disk).is_empty());
}

#[test]
fn a_move_that_fails_or_is_given_up_leaves_its_source() {
    let disk = SimDisk::new(1);
    let (tiers, (cid, _)) = (open(&disk), block(1));
    read(&tiers, &block(1));
    disk.fill_after(2, Full::Everything);
    assert!(matches!(move_to(&tiers, &cid, LocalTier::Disk), Err(PlaceError::Disk(_))));
    assert!(tiers.memory.has(&cid) && files(&disk).is_empty());
    disk.make_room();
    // As if the bytes had changed on their way.
    let changed = Placing::new(LocalTier::Disk).put(&tiers, cid.clone(), block(2).1);
    assert!(matches!(changed, Err(PlaceError::Unverified(_))));
    let mut displaced = Placing::new(LocalTier::Disk);
    displaced.copy(&tiers, cid.clone()).unwrap();
    tiers.evict(None, Some(LocalTier::Disk)).unwrap();
    assert!(matches!(displaced.drop_sources(&tiers), Err(PlaceError::Displaced(_))));
    assert_eq!(move_to(&tiers, &cid, LocalTier::Disk).unwrap(), 1);
    assert_eq!(read(&tiers, &block(1)), Tier::Disk);
}

#[test]
fn the_store_takes_as_much_beside_a_full_cache_as_beside_none() {
    let stored = |disk_bytes: u64, reserve_bytes| {
        let disk = SimDisk::new(1);
        let tiers = open_with(&disk, Bounds { disk_bytes, ..BOUNDS }, reserve_bytes);
        let space = disk.space().unwrap();
        disk.set_capacity(space.total_bytes - space.free_bytes + 2048 * KIB);
        read_and_write(&tiers, 0..200);
        assert!(tiers.held(LocalTier::Disk).used_bytes >= disk_bytes.min(1024 * KIB));
        let promised_bytes = tiers.store.stat().unwrap().free_bytes;
        let fits = |n: &u64| {
            read_and_write(&tiers, [n + 1_000]);
            let (cid, bytes) = block(*n);
            let put =
                tiers.store.put_verified(&[VerifiedBlock::already_checked(cid.to_cid(), bytes)]);
            put.is_ok() && tiers.store.sync().is_ok()
        };
        (promised_bytes, (0..).take_while(fits).count())
    };
    for reserve_bytes in [0, 256 * KIB] {
        assert_eq!(stored(1 << 30, reserve_bytes), stored(0, reserve_bytes));
    }
}

#[test]
fn the_store_does_not_wait_for_the_cache_to_notice() {
    let disk = SimDisk::new(1);
    let tiers = open(&disk);
    read_and_write(&tiers, 0..8);
    let space = disk.space().unwrap();
    disk.set_capacity(space.total_bytes - space.free_bytes);
    let (cid, bytes) = block(9);
    tiers.store.put_verified(&[VerifiedBlock::already_checked(cid.to_cid(), bytes)]).unwrap();
    tiers.store.sync().unwrap();
}

#[test]
fn threads_read_and_write_side_by_side() {
    let (disk, all) = (SimDisk::new(1), Vec::from_iter((0..12).map(block)));
    let tiers = &open(&disk);
    std::thread::scope(|scope| {
        for step in [1, 5, 7] {
            scope.spawn(move || read_and_write(tiers, (0..500).map(|n| n * step % 12)));
        }
    });
    check_whole(tiers, &disk, &all);
}

#[tokio::test(start_paused = true)]
async fn a_reader_waits_for_the_prefetcher_but_not_for_ever() {
    let under_way = UnderWay::default();
    let begin = |is_prefetch| under_way.begin(vec![block(1).0], is_prefetch).boxed_local();
    let (prefetch, mut waiting) = (begin(true).await, begin(false));
    assert!((&mut waiting).now_or_never().is_none());
    drop(prefetch);
    let _reader = waiting.now_or_never().unwrap();
    assert!(begin(false).now_or_never().is_some() && begin(true).now_or_never().is_none());
    let _stuck = begin(true).await;
    begin(false).await;
}

#[test]
fn a_block_that_is_placed_often_takes_its_space_once() {
    let (tiers, (cid, bytes)) = (open(&SimDisk::new(1)), block(1));
    let mut placing = Placing::new(LocalTier::Memory);
    (0..10_000).for_each(|_| placing.put(&tiers, cid.clone(), bytes.clone()).unwrap());
    assert_eq!(placing.arrived(&tiers).unwrap().blocks, 1);
}

#[tokio::test(start_paused = true)]
async fn with_private_content_only_external_blocks_stay_fresh() {
    let (disk, all) = (SimDisk::new(1), [0, 1, 2].map(block));
    let tiers = open(&disk);
    let fetch = |(cid, bytes): &Block, is_external| {
        tiers.fetched(&[(cid.to_cid(), bytes.clone())], is_external);
    };
    let fresh = |tiers: &Tiers| all.each_ref().map(|(cid, _)| tiers.is_cached(&cid.to_cid()));
    fetch(&all[0], true);
    fetch(&all[1], false);
    read_and_write(&tiers, 0..3);
    assert_eq!(fresh(&tiers), [true; 3]);
    tiers.freshness.require();
    fetch(&all[2], false);
    assert_eq!(fresh(&tiers), [true, false, true]);
    tokio::time::advance(Duration::from_millis(MAX_AGE_MS)).await;
    assert_eq!(fresh(&tiers), [true, false, false]);
    assert_eq!(tiers.in_memory(&all[2].0, &Purpose::Warm), None);

    (3..2_000).for_each(|n| fetch(&sized(n, 8), false));
    assert!(tiers.needs_pruning());
    tiers.prune();
    assert_eq!(tiers.freshness.count(), 2);

    let restarted = open(&disk);
    restarted.freshness.require();
    assert_eq!(fresh(&restarted), [true, false, false]);
    restarted.fetched(&[(all[1].0.to_cid(), all[1].1.clone())], true);
    restarted.keep(all[1].0.clone(), all[1].1.clone());
    restarted.tend_disk().unwrap();
    assert!(open(&disk).freshness.is_external(&all[1].0) && files(&disk).len() == 3);
}
