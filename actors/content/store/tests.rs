//! The usage that a node reports, and the former replicas that it keeps.

use ipfs_kit_content::cid::{Codec, Version, sha2_256_cid};
use ipfs_kit_content::hash::matches;
use ipfs_kit_store::blocks::{BlockStoreOptions, VerifiedBlock};
use ipfs_kit_store::disk::{Disk, SimDisk, create_dir_durable};

use super::*;
use crate::content::leases::{lease_import, lease_unpinned};

#[test]
fn a_disk_that_cannot_be_measured_reports_current_blocks_and_no_free_space() {
    let sim = Arc::new(SimDisk::new(1));
    let disk: Arc<dyn Disk> = sim.clone();
    let options = BlockStoreOptions::new([7; 16], matches);
    let blocks = BlockStore::open(Arc::clone(&disk), "blocks", options).unwrap().0;
    let cid = sha2_256_cid(Version::V1, Codec::Raw, b"block");
    blocks.put_verified(&[VerifiedBlock::already_checked(cid, b"block".to_vec().into())]).unwrap();
    blocks.sync().unwrap();

    sim.stop_after(0);
    assert!(create_dir_durable(&*disk, "stops").is_err());
    assert!(blocks.stat().is_err());
    let (usage, damaged) = measured(&blocks);
    assert_eq!((usage.blocks, usage.max_bytes, damaged), (1, usage.used_bytes, 0));
}

#[test]
fn the_reported_limit_is_what_the_file_system_leaves_above_the_reserve() {
    let sim = Arc::new(SimDisk::new(1));
    let options = BlockStoreOptions {
        max_bytes: Some(100 << 20),
        reserve_bytes: 10 << 20,
        ..BlockStoreOptions::new([7; 16], matches)
    };
    let blocks = BlockStore::open(sim.clone(), "blocks", options).unwrap().0;
    let reported = |capacity_bytes| {
        sim.set_capacity(capacity_bytes);
        measured(&blocks).0.max_bytes
    };
    assert_eq!(reported(1 << 30), 100 << 20);
    assert!((19 << 20..=20 << 20).contains(&reported(30 << 20)));
    assert_eq!(reported(5 << 20), 1);
}

#[test]
fn a_corrupt_root_is_not_gone() {
    let (disk, segment) = (Arc::new(SimDisk::new(1)), "blocks/00000001.seg");
    let options = BlockStoreOptions::new([7; 16], matches);
    let blocks = BlockStore::open(disk.clone(), "blocks", options).unwrap().0;
    let root = crate::content::fixture::put(&blocks, Codec::Raw, b"small");
    blocks.sync().unwrap();
    assert!(!is_gone(&blocks, &root));
    let offset = disk.written(segment).unwrap().windows(5).position(|it| it == b"small").unwrap();
    disk.flip_bit(segment, offset as u64, 0).unwrap();
    assert!(blocks.get(root).is_err() && !is_gone(&blocks, &root));
    assert!(is_gone(&blocks, &sha2_256_cid(Version::V1, Codec::Raw, b"other")));
}

#[tokio::test(start_paused = true)]
async fn later_imports_extend_only_the_leases_of_unpinned_roots() {
    let blocks = BlockStoreOptions::new([7; 16], matches);
    let blocks = BlockStore::open(Arc::new(SimDisk::new(1)), "blocks", blocks).unwrap().0;
    let (flights, root) = (Flights::default(), sha2_256_cid(Version::V1, Codec::Raw, b"block"));
    let own = flights.begin(blocks.clone());
    lease_import(&blocks, &root).unwrap();
    lease_unpinned(&blocks, &root).unwrap();
    let mut absent = BTreeMap::new();
    let mut review = async || {
        tokio::time::advance(ABSENT_FOR).await;
        let is_over = |lease| is_over(LeaseVerdict::NoPin, lease, flights.since(), &mut absent);
        Vec::from_iter(blocks.leases().iter().map(is_over))
    };
    assert_eq!([review().await, review().await], [[false, false]; 2]);
    let later = flights.begin(blocks.clone());
    drop(own);
    assert_eq!(review().await, [true, false]);
    drop(later);
    assert!(review().await[1]);
}
