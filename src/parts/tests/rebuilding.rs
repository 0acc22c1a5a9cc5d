//! Lost shards and lost blocks.

use std::collections::BTreeSet;

use ipfs_kit_content::cid::{Block, Cid};
use proptest::prelude::*;

use super::{Split, blocks, code};
use crate::{Code, Error, Group, Rebuild};

/// Rebuilds all blocks of some shards, as a repair would. It keeps each plan's inputs for the next, and returns the bytes
/// that it fetched.
fn repair(split: &Split, group: &Group, lost: &[usize]) -> Result<u64, Error> {
    let mut entries = Vec::from_iter(lost.iter().flat_map(|it| group.parts()[*it].entries()));
    entries.sort_by_key(|it| it.offset);
    let mut missing = Vec::from_iter(entries.iter().map(|it| it.cid));
    let (mut kept, mut fetched) = (BTreeSet::new(), 0);
    while let Some(needed) = missing.first() {
        let plan = Rebuild::plan(group, needed, &missing, |shard, _| !lost.contains(&shard))?;
        assert!(plan.inputs().all(|(shard, _)| !lost.contains(&shard)));
        let inputs = BTreeSet::from_iter(plan.inputs().map(|(_, it)| it.cid));
        let rebuilt = plan.run(|cid| split.get(inputs.get(cid)?))?;
        assert_eq!(rebuilt[0].cid, *needed);
        assert!(rebuilt.iter().all(|it| split.get(&it.cid) == Some(it.data.clone())));
        missing.retain(|cid| rebuilt.iter().all(|it| it.cid != *cid));
        fetched +=
            inputs.difference(&kept).map(|cid| split.get(cid).unwrap().len() as u64).sum::<u64>();
        kept = inputs;
    }
    Ok(fetched)
}

fn one_group(code: Code, blocks: &[Block]) -> (Split, Group) {
    let mut split = Split::of(code, 1 << 30, blocks);
    assert_eq!(split.leaves.len(), 1);
    let group = split.leaves.remove(0);
    (split, group)
}

#[test]
fn any_two_of_six_shards_are_rebuilt_and_no_three() {
    let (split, group) =
        one_group(code("4+2"), &blocks(1, (0..24).map(|it| it * 7919 * 7 % 450_001)));
    assert!(group.parts()[5].entries().len() > 1);
    for bits in 1_u32..64 {
        let lost = Vec::from_iter((0..6).filter(|shard| bits >> shard & 1 == 1));
        match repair(&split, &group, &lost) {
            Ok(_) => assert!(lost.len() <= 2),
            Err(Error::TooFewShards { needed: 4, available, .. }) => {
                assert!(lost.len() > 2 && available < 4, "{lost:?}");
            }
            Err(error) => panic!("{lost:?}: {error}"),
        }
    }
}

#[test]
fn repairing_a_shard_reads_four_times_its_bytes() {
    // The leaves of the default profile, and those of CIDv0, which are not aligned.
    for (len, count) in [(1 << 20, 16), (262_158, 64)] {
        let (split, group) = one_group(code("4+2"), &blocks(2, vec![len; count]));
        for (shard, part) in group.parts().iter().enumerate() {
            let ratio = repair(&split, &group, &[shard]).unwrap() as f64 / part.len_bytes() as f64;
            assert!((3.99..4.01).contains(&ratio), "{ratio}");
        }
    }
}

#[test]
fn one_block_needs_only_its_own_range() {
    let content = blocks(3, [4096; 3000]);
    let (split, group) = one_group(code("4+2"), &content);
    // The last is far away, and is left for another plan.
    let others = [content[505].cid, content[900].cid];
    let plan = Rebuild::plan(&group, &content[501].cid, &others, |shard, _| shard != 1).unwrap();
    assert_eq!(plan.inputs().map(|(_, it)| it.len).sum::<u32>(), 3 * 2 * 4096 + (1 << 20));
    assert_eq!(
        plan.run(|cid| split.get(cid)).unwrap(),
        [content[501].clone(), content[505].clone()]
    );
}

#[test]
fn damage_in_every_shard_is_repaired_if_it_is_in_different_places() {
    let content = blocks(4, [640; 16]);
    let (split, group) = one_group(code("4+1"), &content);
    let damaged = [0, 5, 10, 15].map(|it| content[it].cid);
    for cid in &damaged {
        let plan = Rebuild::plan(&group, cid, &damaged, |_, it| !damaged.contains(it)).unwrap();
        let rebuilt = plan.run(|it| split.get(it).filter(|_| !damaged.contains(it))).unwrap();
        assert_eq!(rebuilt[0].data, split.get(cid).unwrap());
    }
}

#[test]
fn wrong_or_missing_inputs_give_an_error_and_no_block() {
    let content = blocks(5, [1000; 4]);
    let (split, group) = one_group(code("4+2"), &content);
    let plan = Rebuild::plan(&group, &content[0].cid, &[], |_, _| true).unwrap();
    let parity = group.parts()[4].entries()[0].cid;
    let with = |bytes: Option<Vec<u8>>| {
        plan.run(|cid| if *cid == parity { bytes.clone().map(Into::into) } else { split.get(cid) })
    };
    assert!(matches!(with(Some(vec![1; 1024])), Err(Error::Rebuilt(_))));
    assert!(matches!(with(Some(vec![1; 1023])), Err(Error::Input(_))));
    assert!(matches!(with(None), Err(Error::Input(_))));

    let (_, plain) = one_group(Code::NONE, &content);
    let plan = Rebuild::plan(&plain, &content[0].cid, &[], |_, _| true);
    assert!(matches!(plan, Err(Error::TooFewShards { .. })));
}

#[test]
fn a_block_is_returned_under_the_cid_that_was_asked_for() {
    let content = blocks(6, [10, 10]);
    let (split, group) = one_group(code("2+1"), &content);
    let cid = Cid::new_v0(*content[0].cid.hash()).unwrap();
    let rebuilt = Rebuild::plan(&group, &cid, &[], |_, _| true).unwrap().run(|it| split.get(it));
    assert_eq!(rebuilt.unwrap(), [Block { cid, data: content[0].data.clone() }]);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn as_many_shards_as_there_is_parity_can_be_lost(
        (data, parity) in (2_u8..=32, 1_u8..=8),
        lens in prop::collection::vec(prop_oneof![9 => 0_usize..300, 1 => 0_usize..400_000], 1..60),
        // Blocks of zeros make parity that equals other blocks.
        zeros in prop::collection::vec(prop_oneof![Just(0_usize), Just(64), Just(128), 0_usize..200], 0..4),
        order in Just(Vec::from_iter(0_usize..40)).prop_shuffle(),
        part_bytes in 1_u64..100_000,
    ) {
        let code = Code::new(data, parity).unwrap();
        let mut content = blocks(lens.len() as u64, lens);
        content.extend(zeros.into_iter().map(|len| Block::raw(vec![0; len].into())));
        let split = Split::of(code, part_bytes, &content);
        let lost = Vec::from_iter(order.into_iter().filter(|it| *it < code.shards()).take(code.parity()));
        for group in &split.leaves {
            repair(&split, group, &lost).unwrap();
        }
        prop_assert!(content.iter().all(|block| split.leaves.iter().any(|it| it.find(&block.cid).count() > 0)));
    }
}
