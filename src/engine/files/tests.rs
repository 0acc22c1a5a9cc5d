//! Tests of the small files in a data directory.

use ipfs_kit_content::hash::matches;
use ipfs_kit_store::blocks::{BlockStore, BlockStoreOptions, Key};
use ipfs_kit_store::disk::SimDisk;

use super::*;

#[test]
fn a_killed_node_starts_on_a_disk_that_its_preallocation_has_filled() {
    let sim = Arc::new(SimDisk::new(1));
    let disk: Arc<dyn Disk> = sim.clone();
    let open = || {
        let options = BlockStoreOptions {
            max_bytes: Some(1 << 20),
            reserve_bytes: 0,
            ..BlockStoreOptions::new([7; 16], matches)
        };
        BlockStore::open(disk.clone(), "blocks", options).unwrap().0
    };
    let (blocks, key) = (open(), Key::sha2_256(b"a"));
    blocks.put_many(&[(key, "a".into())]).unwrap();
    blocks.sync().unwrap();
    sim.kill_process();
    sim.set_capacity(sim.dump().iter().map(|(_, bytes)| bytes.len() as u64).sum());
    assert!(write_atomic(&*disk, INCARNATION_FILE, b"1").unwrap_err().is_full());

    next_incarnation(Path::new(""), &disk, &PeerKey([7; 32])).unwrap();
    assert_eq!(open().get(key).unwrap(), Some("a".into()));
}
