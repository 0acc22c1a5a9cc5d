//! The first start on a release's block store loses power at every write, with and without its listings.

use std::sync::Arc;

use ipfs_kit_store::blocks::{BlockStore, BlockStoreOptions};
use ipfs_kit_store::disk::{SimDisk, create_dir_durable};
use ipfs_kit_store::files::write_atomic;

fn open(disk: &SimDisk) -> Option<BlockStore> {
    let options = BlockStoreOptions::new([1; 16], ipfs_kit_content::hash::matches);
    Some(BlockStore::open(Arc::new(disk.clone()), "blocks", options).ok()?.0)
}

fn content(disk: &SimDisk) -> Vec<bytes::Bytes> {
    let store = open(disk).unwrap();
    store
        .page(None, usize::MAX)
        .unwrap()
        .iter()
        .map(|it| store.get(it.0).unwrap().unwrap())
        .collect()
}

#[test]
fn a_store_of_every_release_survives_a_crash_while_its_index_is_built() {
    for archive in std::fs::read_dir(super::archives()).unwrap() {
        let name = archive.unwrap().file_name().into_string().unwrap();
        let place = super::unpack(name.strip_suffix(".tar.gz").unwrap());
        let copy = |seed, has_listings: bool| {
            let disk = SimDisk::new(seed);
            create_dir_durable(&disk, "blocks").unwrap();
            for file in std::fs::read_dir(place.path("standalone/blocks")).unwrap().flatten() {
                let path = format!("blocks/{}", file.file_name().display());
                if file.path().is_file() && (has_listings || !path.ends_with(".idx")) {
                    write_atomic(&disk, &path, &std::fs::read(file.path()).unwrap()).unwrap();
                }
            }
            disk
        };
        let whole = content(&copy(0, true));
        for has_listings in [true, false] {
            let is_uninterrupted = |stop: &u64| {
                let disk = copy(*stop, has_listings);
                let stops_at = disk.changes() + stop;
                disk.stop_after(*stop);
                drop(open(&disk).map(|store| store.close()));
                let has_ended = disk.changes() < stops_at;
                disk.crash();
                assert!(content(&disk) == whole, "{name}, stopped after {stop}");
                has_ended
            };
            assert!(!whole.is_empty() && (0..).find(is_uninterrupted) > Some(5));
        }
    }
}
