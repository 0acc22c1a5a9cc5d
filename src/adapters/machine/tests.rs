//! What Linux writes is understood, and a look at this machine finds something.

use ipfs_kit_store::disk::{Io, Open, RealDisk};

use super::*;

#[test]
fn a_look_at_a_real_machine_tells_its_processors_memory_and_disk() {
    let folder = tempfile::tempdir().unwrap();
    let syncs = Arc::new(Syncs::default());
    let disk: Arc<dyn Disk> =
        Arc::new(TimedDisk::new(Arc::new(RealDisk::new(folder.path()).unwrap()), syncs.clone()));
    let seen = SystemMachine::new(Arc::clone(&disk), Arc::clone(&syncs), false).look();
    assert!(seen.processors.unwrap() > 0);
    assert!(seen.memory_free_bytes.unwrap() <= seen.memory_total_bytes.unwrap());
    assert!(seen.disk_free_bytes.unwrap() <= seen.disk_total_bytes.unwrap());
    assert!(seen.sync_us.is_some(), "nothing was written, so it tried the disk out");
    assert!(disk.list("").unwrap().is_empty(), "and left nothing behind");
}

#[test]
fn only_small_writes_of_the_stores_are_timed() {
    let folder = tempfile::tempdir().unwrap();
    let syncs = Arc::new(Syncs::default());
    let disk = TimedDisk::new(Arc::new(RealDisk::new(folder.path()).unwrap()), syncs.clone());
    let times = |path: &str, bytes: usize| {
        let file = disk.open(path, Open::Create, Io::Buffered).unwrap();
        file.write_at(0, &vec![1; bytes]).unwrap();
        file.sync().unwrap();
        let before = std::mem::take(&mut *syncs.inner()).0;
        before.median().is_some()
    };
    disk.create_dir("raft").unwrap();
    assert!(times("raft/log", 100));
    assert!(!times("raft/log", 1 << 20));
    assert!(!times("view", 100));
}
