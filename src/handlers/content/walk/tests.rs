//! What a walk comes to, how deep it goes, and whom it asks how often.

use std::sync::Mutex;

use ipfs_kit_content::cid::Block;
use ipfs_kit_content::hash::matches;
use ipfs_kit_content::import::{BlockSink, FileImporter, Hashing, SinkError, TreeBuilder};
use ipfs_kit_content::profile::{ImportParams, LeafFormat};
use ipfs_kit_store::blocks::{BlockStore, BlockStoreOptions, VerifiedBlock};
use ipfs_kit_store::disk::SimDisk;

use super::*;

const CID: &str = "bafkreifzjut3te2nhyekklss27nh3k72ysco7y32koao5eei66wof36n5e";

fn directories(levels: usize, entries: usize) -> Vec<OpenDirectory> {
    let cid: Cid = CID.parse().unwrap();
    let directory = |level: usize| {
        let name = if level == 0 { String::new() } else { format!("d{level}") };
        let entry =
            DirectoryEntry { name: Box::from(*b"file"), cid: Ok(cid), tsize: None, kind: None };
        OpenDirectory {
            next: (entries > 0).then_some(entry),
            ..OpenDirectory::new(name.into_bytes().into(), cid)
        }
    };
    (0..levels).map(directory).collect()
}

#[test]
fn what_lies_too_deep_is_an_error_and_never_left_out() {
    let max = limits::TREE_DEPTH_MAX;
    assert!(check_depth(&directories(max, 1)).is_ok());
    assert!(check_depth(&directories(max + 1, 0)).is_ok(), "an empty folder hides nothing");
    let error = check_depth(&directories(max + 1, 1)).unwrap_err();
    let failure = read_failure(&error);
    assert_eq!(failure.code, "E_TOO_LARGE");
    assert_eq!(failure.message, "d1/d2/d3/d4/d5/d6/d7/… is nested deeper than 256 directories");
    assert!(failure.hint.unwrap().contains("`get CID/PATH`"));
}

#[derive(Default)]
struct Sink(Mutex<Vec<Block>>);

impl BlockSink for Sink {
    fn put(&self, block: Block) -> Result<(), SinkError> {
        self.0.lock().unwrap().push(block);
        Ok(())
    }
}

fn kept_whole(leaves: LeafFormat, content: &[u8]) -> Option<Bytes> {
    let params = ImportParams { chunk_len_bytes: 10, leaves, ..ImportParams::default() };
    let sink = Sink::default();
    let file = FileImporter::new(params, Hashing::Inline).import(content, &sink).unwrap();
    let blocks = sink.0.into_inner().unwrap();
    let root = blocks.iter().find(|block| block.cid == file.cid).unwrap();
    whole_file(file.cid, file.size_bytes, root.data.clone())
}

#[test]
fn a_file_of_one_block_is_handed_on_with_the_walk_and_a_longer_one_is_not() {
    for leaves in [LeafFormat::Raw, LeafFormat::DagPb] {
        assert_eq!(kept_whole(leaves, b"").as_deref(), Some(&b""[..]));
        assert_eq!(kept_whole(leaves, b"ten bytes.").as_deref(), Some(&b"ten bytes."[..]));
        assert_eq!(kept_whole(leaves, b"eleven byte"), None);
    }
}

const FILES: usize = 300;

/// A folder in several shards, with files of which every third is like the others, and a folder behind them.
fn tree() -> (Cid, Vec<Block>) {
    let params = ImportParams { directory_limit_bytes: 1000, ..ImportParams::default() };
    let sink = Sink::default();
    let mut builder = TreeBuilder::new(params, Hashing::Inline, &sink).unwrap();
    for number in 0..FILES {
        let content = if number % 3 == 0 { String::new() } else { number.to_string() };
        builder.add_file(format!("f{number}").as_bytes(), content.as_bytes()).unwrap();
    }
    builder.add_file(b"z/inner", &b"below"[..]).unwrap();
    let root = builder.finish().unwrap().cid;
    (root, sink.0.into_inner().unwrap())
}

/// Walks over what is in the store and, where it lacks something, over what `others` have. Says how often they were
/// asked.
fn walk(root: Cid, here: &[Block], others: &[Block]) -> (Vec<Walked>, usize) {
    walk_with(root, here, others, false)
}

fn walk_with(root: Cid, here: &[Block], others: &[Block], skips_raw: bool) -> (Vec<Walked>, usize) {
    let options = BlockStoreOptions::new([7; 16], matches);
    let (store, _) = BlockStore::open(Arc::new(SimDisk::new(1)), "blocks", options).unwrap();
    let verified = here.iter().map(|b| VerifiedBlock::already_checked(b.cid, b.data.clone()));
    store.put_verified(&verified.collect::<Vec<_>>()).unwrap();
    let block = here.iter().chain(others).find(|block| block.cid == root).unwrap();
    let resolved = Resolved::of_block(root, &block.data).unwrap();
    let mut walk = Walk::new(
        resolved,
        if skips_raw { Extent::EntryNodes } else { Extent::Entries },
        Stored::new(&store, &Default::default()),
    );
    let (mut entries, mut asked) = (Vec::new(), 0);
    loop {
        let mut batch = Batch::default();
        let pause = walk.go_on(&mut batch).unwrap();
        entries.append(&mut batch.entries);
        match pause {
            Pause::Ended => return (entries, asked),
            Pause::Full => {}
            Pause::Lacks(_) => {
                let cids = walk.supply.ahead.requests(4 << 20, 4 << 20, 1).concat();
                assert!(!(skips_raw && cids.iter().any(is_raw)), "{cids:?}");
                asked += 1;
                let found = others.iter().filter(|block| cids.contains(&block.cid));
                walk.supply.ahead.answered(&cids, found.map(|b| (b.cid, b.data.clone())).collect());
            }
        }
    }
}

#[test]
fn what_is_not_here_is_asked_for_in_batches_and_told_the_same() {
    let (root, blocks) = tree();
    let (entries, asked) = walk(root, &blocks, &[]);
    assert_eq!((entries.len(), asked), (FILES + 3, 0));
    let whole = |walked: &Walked| match walked {
        Walked::Entry(entry) => !matches!(entry.kind, WalkKind::File { bytes: None, .. }),
        Walked::LeftOut { .. } => false,
    };
    assert!(entries.iter().all(whole), "{entries:?}");

    let (from_others, asked) = walk(root, &[], &blocks);
    assert_eq!(from_others, entries);
    assert!(asked < FILES / 10, "{asked} requests for {} blocks", blocks.len());

    // A part of it is here.
    let (mut is_here, mut here, mut others) = (false, Vec::new(), Vec::new());
    for block in blocks {
        is_here = !is_here;
        if is_here { here.push(block) } else { others.push(block) }
    }
    assert_eq!(walk(root, &here, &others).0, entries);
}

#[test]
fn skipping_raw_blocks_lists_the_same_entries_without_requesting_them() {
    let (root, blocks) = tree();
    assert!(blocks.iter().any(|block| is_raw(&block.cid)));
    let (mut expected, _) = walk(root, &blocks, &[]);
    for walked in &mut expected {
        if let Walked::Entry(WalkEntry { kind: kind @ WalkKind::File { .. }, .. }) = walked {
            *kind = WalkKind::File { size_bytes: 0, bytes: None };
        }
    }
    assert_eq!(walk_with(root, &[], &blocks, true).0, expected);
}
