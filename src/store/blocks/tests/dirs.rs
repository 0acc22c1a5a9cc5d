//! Several directories: limits, failures, draining, and crashes during all of them.

use std::ops::Range;

use super::*;
use crate::disk::DirFault;
use crate::files::write_atomic;

const ALL: &[&str] = &["/a", "/b", "/c"];
const FAULTS: [DirFault; 3] = [DirFault::Dead, DirFault::ReadOnly, DirFault::Unmounted];

fn machine(seed: u64) -> SimDisk {
    let disk = SimDisk::new(seed);
    ALL.iter().for_each(|dir| crate::disk::create_dir_durable(&disk, &dir[1..]).unwrap());
    disk
}

/// `PATH` or `PATH=KIB`.
fn try_open(disk: &SimDisk, dirs: &[&str]) -> Result<BlockStore, OpenError> {
    let spec = |text: &&str| match text.split_once('=') {
        Some((path, kib)) => {
            DirSpec { path: path.into(), max_bytes: Some(kib.parse::<u64>().unwrap() << 10) }
        }
        None => DirSpec::new(text),
    };
    let (store, report) = BlockStore::open_in(
        port(disk),
        "blocks",
        Some(&Vec::from_iter(dirs.iter().map(spec))),
        OPTIONS,
    )?;
    assert_eq!(report.damaged, []);
    Ok(store)
}

fn restart(disk: &SimDisk, dirs: &[&str]) -> BlockStore {
    disk.crash();
    try_open(disk, dirs).unwrap()
}

fn upload(store: &BlockStore, range: Range<u64>) -> Result<(), PutError> {
    let upload = store.for_upload();
    upload.put_many(&blocks(range))?;
    upload.sync()
}

fn drain(store: &BlockStore) -> Result<(), GcError> {
    while store.drain_step()? {}
    Ok(())
}

fn collect(store: &BlockStore, kept: Range<u64>) {
    let mut session = store.begin_gc().unwrap();
    kept.for_each(|n| _ = session.mark(block(n).0).unwrap());
    session.sweep(&mut |_| SweepControl::Continue).unwrap();
}

fn used(store: &BlockStore) -> Vec<u64> {
    store
        .dirs()
        .unwrap()
        .iter()
        .filter(|dir| dir.failure.is_none())
        .map(|dir| dir.used_bytes)
        .collect()
}

#[test]
fn directories_fill_up_to_their_limits() {
    let disk = machine(1);
    let store = restart(&disk, &["/a=100", "/b=300", "blocks=200"]);
    assert_eq!(store.stat().unwrap().free_bytes, 600 << 10);
    let count =
        (0..1000).find(|n| upload(&store, *n..n + 1).is_err_and(|it| it.is_full())).unwrap();
    for (used, limit) in used(&store).into_iter().zip([100, 300, 200]) {
        assert!((limit - 48..=limit).contains(&(used >> 10)), "{used} of {limit} KiB");
    }
    assert!(store.stat().unwrap().is_full);
    collect(&store, 0..count / 2);
    upload(&store, count..count + 10).unwrap();
    let store = restart(&disk, &["/a", "/b", "blocks"]);
    expect_blocks(&store, 0..count / 2);
    assert_eq!(
        store.stat().unwrap().free_bytes,
        disk.space().unwrap().free_bytes,
        "one file system"
    );
}

#[test]
fn a_crash_at_every_change_of_adding_and_draining_loses_nothing() {
    let dirs = ["blocks=0", "/a", "/b"];
    for stop in 0.. {
        let disk = machine(stop);
        upload(&open(&disk).0, 0..50).unwrap();
        disk.stop_after(stop);
        let store = try_open(&disk, &dirs).ok().filter(|store| upload(store, 50..80).is_ok());
        let is_done =
            store.as_ref().is_some_and(|it| drain(it).is_ok() && it.dir_failure().is_none());
        let again = restart(&disk, &dirs);
        drain(&again).unwrap();
        assert_eq!(again.dir_failure(), None);
        expect_blocks(&restart(&disk, &dirs[1..]), 0..if store.is_some() { 80 } else { 50 });
        if is_done {
            return assert!(stop > 50);
        }
    }
}

#[test]
fn a_disk_that_fails_at_any_change_takes_only_its_blocks_and_brings_them_back() {
    for (at, fault) in (0..90).flat_map(|at| FAULTS.map(|fault| (at, fault))) {
        let disk = machine(at);
        upload(&restart(&disk, ALL), 0..60).unwrap();
        disk.crash();
        disk.fail_dir_after(at, "b", Some(fault));
        let store = try_open(&disk, ALL).unwrap();
        for from in (60..240).step_by(10) {
            if upload(&store, from..from + 10).is_err() {
                store.probe_dirs();
                upload(&store, from..from + 10).unwrap();
            }
        }
        store.probe_dirs();
        assert!(store.dir_failure().unwrap().starts_with("/b: ") && store.has_unchecked_loss());
        let left = Vec::from_iter((0..240).filter_map(|n| store.get(block(n).0).unwrap()));
        let stat = store.stat().unwrap();
        assert!((120..240).contains(&left.len()) && store.failure().is_none());
        assert_eq!(
            (stat.blocks, stat.block_bytes, stat.used_bytes, stat.damaged),
            (left.len() as u64, left.concat().len() as u64, used(&store).iter().sum(), 0)
        );
        // Some are fetched again, and then exist twice.
        upload(&restart(&disk, ALL), 0..40).unwrap();
        disk.fail_dir_after(0, "b", None);
        collect(&restart(&disk, ALL), 0..240);
        expect_blocks(&restart(&disk, ALL), 0..240);
    }
}

#[test]
fn the_numbers_of_an_absent_disk_are_not_used_again() {
    let disk = machine(1);
    upload(&restart(&disk, &["/a"]), 0..30).unwrap();
    disk.fail_dir_after(0, "a", Some(DirFault::Unmounted));
    upload(&restart(&disk, &["/b"]), 30..60).unwrap();
    disk.fail_dir_after(0, "a", None);
    expect_blocks(&restart(&disk, ALL), 0..60);
}

#[test]
fn work_that_spans_a_failure_fails() {
    let disk = machine(1);
    let store = restart(&disk, ALL);
    let (open, mut session) = (store.for_upload(), store.begin_gc().unwrap());
    open.put_many(&blocks(0..90)).unwrap();
    disk.fail_dir_after(0, "b", Some(DirFault::Dead));
    // A reader finds out.
    assert!((0..90).any(|n| store.get(block(n).0).unwrap().is_none()));
    assert!(matches!(open.sync(), Err(PutError::DirFailed { .. })));
    assert!(session.sweep(&mut |_| SweepControl::Continue).is_err() && store.keep_all().is_err());
    session.note_roots_checked();
    assert!(store.has_unchecked_loss());
    upload(&store, 0..90).unwrap();
}

#[test]
fn a_write_to_a_wiped_disk_is_not_acknowledged() {
    let disk = machine(1);
    let store = restart(&disk, &["/a"]);
    upload(&store, 0..1).unwrap();
    disk.list("a").unwrap().iter().for_each(|it| disk.remove(&format!("a/{}", it.name)).unwrap());
    disk.sync_dir("a").unwrap();
    assert!(upload(&store, 1..2).is_err());
    assert!(upload(&restart(&disk, &["/a"]), 1..2).unwrap_err().is_full());
    assert_eq!(disk.list("a").unwrap(), []);
    write_atomic(&disk, &format!("a/{MARKER}"), b"").unwrap();
    let store = restart(&disk, &["/a"]);
    assert!(upload(&store, 1..2).is_ok() && store.has_unchecked_loss());
}

#[test]
fn a_block_stays_where_it_was_if_the_disk_that_it_moves_to_fails() {
    for at in 0..8 {
        let disk = machine(at);
        upload(&restart(&disk, &["/a"]), 0..15).unwrap();
        let store = restart(&disk, &["/a=0", "/b"]);
        disk.fail_dir_after(at + 4, "b", Some(DirFault::Dead));
        assert!(drain(&store).is_err());
        store.probe_dirs();
        collect(&store, 0..15);
        expect_blocks(&store, 0..15);
        assert!(drain(&store).is_err() && store.drain_failure().unwrap().contains("no space"));
    }
}

#[test]
fn a_list_that_would_lose_or_mix_up_blocks_is_refused() {
    let disk = machine(1);
    let refused = |dirs: &[&str], text: &str| {
        let error = try_open(&disk, dirs).unwrap_err().to_string();
        assert!(error.contains(text), "{error}");
    };
    upload(&open(&disk).0, 0..10).unwrap();
    refused(&["/a"], "blocks: it still has blocks");
    upload(&restart(&disk, &["blocks", "/a"]), 10..60).unwrap();
    refused(&["blocks"], "/a: it still has blocks");
    refused(&["blocks", "/a", "/typo"], "/typo: it cannot be initialised");
    refused(&["blocks", "/a", "//a"], "two paths");
    write_atomic(&disk, "b/notes.tmp", b"mine").unwrap();
    refused(&["blocks", "/a", "/b"], "/b: it is neither empty");
    write_atomic(&disk, &format!("b/{MARKER}"), b"another node").unwrap();
    refused(&["blocks", "/a", "/b"], "/b: it is neither empty");
    expect_blocks(&open(&disk).0, 0..60);
    for (path, bytes) in disk.dump().iter().filter(|(path, _)| path.starts_with("a/")) {
        write_atomic(&disk, &path.replacen('a', "c", 1), bytes).unwrap();
    }
    refused(&["blocks", "/a", "/c"], "same segment files as /a");
    disk.fail_dir_after(0, "a", Some(DirFault::Unmounted));
    expect_blocks(&restart(&disk, &["blocks", "/c"]), 0..60);
}

#[test]
fn a_write_to_a_deleted_segment_is_not_acknowledged() {
    for (dir, end) in [("/a", 2), ("/a", 60), ("blocks", 2), ("blocks", 60)] {
        let disk = machine(1);
        let store = restart(&disk, &[dir]);
        upload(&store, 0..1).unwrap();
        disk.remove(&store.inner.dirs.all[0].path(1, ".seg")).unwrap();
        assert!(upload(&store, 1..end).is_err());
        store.probe_dirs();
        upload(&store, 0..end).unwrap();
        expect_blocks(&restart(&disk, &[dir]), 0..end);
    }
}

#[test]
fn a_store_that_was_shut_down_leaves_its_directories_to_the_next() {
    let disk = machine(1);
    upload(&restart(&disk, ALL), 0..60).unwrap();
    let old = restart(&disk, &["/a=0", "/b", "/c"]);
    old.shut_down().unwrap();
    let new = try_open(&disk, ALL).unwrap();
    assert!(drain(&old).is_err() && upload(&old, 60..61).is_err());
    expect_blocks(&new, 0..60);
}

#[test]
fn the_blocks_of_a_deleted_segment_count_as_absent_and_can_be_put_again() {
    let ways: [fn(&BlockStore, u32); 4] = [
        |store, _| {
            assert!(upload(store, 0..60).is_err());
            store.inner.detach_failed();
        },
        |store, _| store.probe_dirs(),
        |store, segment| _ = store.checker().check(Place { segment, offset: 0 }, 1).unwrap(),
        |store, segment| {
            store.inner.handles.remove(segment);
            (0..60).for_each(|n| _ = store.get(block(n).0).unwrap());
        },
    ];
    let cases = [("/a", false), ("/a", true), ("blocks", false), ("blocks", true)];
    for ((dir, is_open), notice) in cases.into_iter().flat_map(|it| ways.map(|way| (it, way))) {
        let disk = machine(1);
        let store = restart(&disk, &[dir]);
        upload(&store, 0..60).unwrap();
        let segment = if is_open { store.segments().last().unwrap().number } else { 1 };
        let relying = store.watching();
        disk.remove(&store.inner.dirs.all[0].path(segment, ".seg")).unwrap();
        notice(&store, segment);
        assert!(store.dir_failure().unwrap().starts_with(&format!("{dir}: {segment:08x}.seg")));
        assert!(relying.check().is_err() && store.has_unchecked_loss());
        let stat = store.stat().unwrap();
        assert!((20..60).contains(&stat.blocks) && used(&store) == [stat.used_bytes]);
        upload(&store, 0..60).unwrap();
        expect_blocks(&restart(&disk, &[dir]), 0..60);
    }
}

#[test]
fn a_missing_segment_keeps_its_number_until_it_is_back_or_given_up() {
    for comes_back in [true, false] {
        let disk = machine(1);
        let store = restart(&disk, &["blocks"]);
        upload(&store, 0..3).unwrap();
        disk.rename("blocks/00000001.seg", "blocks/away").unwrap();
        store.probe_dirs();
        let store = restart(&disk, &["blocks"]);
        assert!(store.dir_failure().is_some() && store.has_unchecked_loss());
        upload(&store, 3..6).unwrap();
        write_atomic(&disk, "blocks/00000001.seg", &disk.written("blocks/away").unwrap()[..100])
            .unwrap();
        let store = restart(&disk, &["blocks=0", "/a"]);
        drain(&store).unwrap();
        assert!(store.dirs().unwrap()[0].missing.is_some(), "a part is not enough");
        disk.remove("blocks/00000001.seg").unwrap();
        disk.kill_process();
        assert!(matches!(
            try_open(&disk, &["/a"]),
            Err(OpenError::Dir { problem: DirProblem::NotDrained, .. })
        ));
        match comes_back {
            true => disk.rename("blocks/away", "blocks/00000001.seg").unwrap(),
            false => disk.remove("blocks/00000001.missing").unwrap(),
        }
        disk.sync_dir("blocks").unwrap();
        let store = restart(&disk, &["blocks", "/a"]);
        expect_blocks(&store, if comes_back { 0..6 } else { 3..6 });
        collect(&store, 0..0);
        assert_eq!(restart(&disk, &["blocks", "/a"]).dir_failure(), None);
    }
}

#[test]
fn a_write_to_a_file_that_a_copy_has_replaced_is_not_acknowledged() {
    let disk = machine(1);
    let store = restart(&disk, &["blocks"]);
    upload(&store, 0..1).unwrap();
    let (path, bytes) = disk.dump().into_iter().find(|(path, _)| path.ends_with(".seg")).unwrap();
    write_atomic(&disk, &path, &bytes).unwrap();
    assert!(upload(&store, 1..2).is_err());
    store.probe_dirs();
    upload(&store, 1..2).unwrap();
    let store = restart(&disk, &["blocks"]);
    expect_blocks(&store, 0..2);
    let (path, outdated) =
        disk.dump().into_iter().rfind(|(path, _)| path.ends_with(".seg")).unwrap();
    upload(&store, 2..3).unwrap();
    write_atomic(&disk, &path, &outdated).unwrap();
    assert!(upload(&store, 3..4).is_err() && restart(&disk, &["blocks"]).dir_failure().is_some());
}

#[test]
fn a_segment_that_leaves_a_stopped_store_is_missing_even_on_a_full_disk() {
    for (is_last, is_upgraded, comes_back) in (0..8).map(|n| (n & 1 > 0, n & 2 > 0, n & 4 > 0)) {
        let disk = machine(1);
        let store = restart(&disk, &["blocks"]);
        upload(&store, 0..60).unwrap();
        let segment = if is_last { store.segments().last().unwrap().number } else { 1 };
        let path = |suffix| store.inner.dirs.all[0].path(segment, suffix);
        let reopen = || disk.sync_dir("blocks").map(|()| restart(&disk, &["blocks"])).unwrap();
        if is_upgraded {
            disk.remove(&path(".expected")).unwrap();
            reopen();
        }
        disk.crash();
        disk.rename(&path(".seg"), "blocks/away").unwrap();
        disk.fill_after(0, crate::disk::Full::Growth);
        assert!(reopen().dir_failure().is_some());
        disk.make_room();
        write_atomic(
            &disk,
            &path(".seg"),
            &disk.written("blocks/away").unwrap()[..if is_last { 1_000 } else { 20_000 }],
        )
        .unwrap();
        assert!(reopen().dir_failure().is_some(), "a part is not enough");
        disk.remove(&path(".seg")).unwrap();
        match comes_back {
            true => disk.rename("blocks/away", &path(".seg")).unwrap(),
            false => disk.remove(&path(".missing")).unwrap(),
        }
        let store = reopen();
        assert_eq!((store.dir_failure(), store.stat().unwrap().blocks == 60), (None, comes_back));
    }
}

#[test]
fn a_segment_may_be_moved_to_another_directory_of_a_stopped_store() {
    let disk = machine(1);
    upload(&restart(&disk, &["/a"]), 0..60).unwrap();
    restart(&disk, &["/a", "/b"]);
    write_atomic(&disk, "b/00000001.seg", &disk.written("a/00000001.seg").unwrap()).unwrap();
    disk.remove("a/00000001.seg").and_then(|()| disk.sync_dir("a")).unwrap();
    let store = restart(&disk, &["/a", "/b"]);
    expect_blocks(&store, 0..60);
    collect(&store, 0..0);
    assert_eq!(restart(&disk, &["/a", "/b"]).dir_failure(), None);
}

#[test]
fn a_truncated_segment_is_missing_until_its_rest_is_accepted() {
    let disk = machine(1);
    upload(&restart(&disk, &["blocks"]), 0..60).unwrap();
    let path = "blocks/00000001.seg";
    write_atomic(&disk, path, &disk.written(path).unwrap()[..OPTIONS.frame_bytes]).unwrap();
    assert!(restart(&disk, &["blocks"]).dir_failure().is_some());
    disk.remove("blocks/00000001.missing").and_then(|()| disk.sync_dir("blocks")).unwrap();
    disk.crash();
    let store = BlockStore::open(port(&disk), "blocks", OPTIONS).unwrap().0;
    expect_blocks(&store, 0..1);
    upload(&store, 0..60).unwrap();
    expect_blocks(&store, 0..60);
    assert_eq!(restart(&disk, &["blocks"]).dir_failure(), None);
}

#[test]
fn truncation_is_noticed_and_undone_by_a_whole_copy() {
    let ways: [fn(&BlockStore); 4] = [
        |_| {},
        |store| assert!(upload(store, 0..3).is_err()),
        |store| assert!(upload(store, 3..4).is_err()),
        |store| assert!(upload(store, 3..60).is_err()),
    ];
    for (notice, is_accepted) in ways.into_iter().flat_map(|it| [(it, false), (it, true)]) {
        let (disk, path) = (machine(1), "blocks/00000001.seg");
        let store = restart(&disk, &["blocks"]);
        upload(&store, 0..1).unwrap();
        let first = store.stat().unwrap().used_bytes;
        upload(&store, 1..3).unwrap();
        let (mut whole, file) =
            (disk.written(path).unwrap(), disk.open(path, Open::Write, Io::Buffered).unwrap());
        whole.resize(file.len().unwrap() as usize, 0);
        file.set_len(first).and_then(|()| file.sync()).unwrap();
        notice(&store);
        assert!(restart(&disk, &["blocks"]).dir_failure().is_some());
        if is_accepted {
            write_atomic(&disk, path, &whole[..first as usize]).unwrap();
            disk.remove("blocks/00000001.missing").and_then(|()| disk.sync_dir("blocks")).unwrap();
            restart(&disk, &["blocks", "/a"]);
        }
        write_atomic(&disk, path, &whole).unwrap();
        expect_blocks(&restart(&disk, &["blocks", "/a"]), 0..3);
    }
}
