//! The stored format. A change that fails a golden test cannot read what earlier versions have written.

use ipfs_kit_content::cid::{Block, Cid, Codec, Hash, Multihash, hashed_cid};
use ipfs_kit_content::ipld::{self, Ipld};
use ipfs_kit_content::limits::MAX_DIGEST_LEN_BYTES;
use ipfs_kit_content::links::links;
use ipfs_kit_content::private::Audience;

use super::{Split, blocks, code, lists};
use crate::part::BLOCKS_MAX;
use crate::{Code, Error, Group, Part, Rebuild, Splitter};

fn texts(texts: &[&'static str]) -> Vec<Block> {
    texts.iter().map(|text| Block::raw(text.as_bytes().into())).collect()
}

#[test]
fn golden_list_and_parity() {
    let split = Split::of(code("2+2"), 1 << 20, &texts(&["first", "second", "third"]));
    let group = &split.leaves[0];
    assert_eq!(
        hex::encode(&lists(group)[0].data),
        concat!(
            "a664636f6465820202",
            "6567726f75705820aa9ecae992082bc410f9581c368343793a19a61142809acbc4938911182dab91",
            "657368617264006573697a657382050566626c6f636b7382",
            "d82a58250001551220a7937b64b8caa58f03721bb6bacf5c78cb235febe0e70b1b84cd99541461a08e",
            "d82a58250001551220b1e99324505bd32da0e1f85dcf5e19a09db0481e8a15f62c41eb320304a8e927",
            "6d697066732d6b69742d7061727401"
        )
    );
    let parity =
        |shard: usize| hex::encode(split.get(&group.parts()[shard].entries()[0].cid).unwrap());
    assert_eq!(
        parity(2),
        concat!(
            "436c5c5a5558ecefd7e500000000000000000000000000000000000000000000",
            "0000000000000000000000000000000000000000000000000000000000000000"
        )
    );
    assert_eq!(
        parity(3),
        concat!(
            "56604d464f488486a58100000000000000000000000000000000000000000000",
            "0000000000000000000000000000000000000000000000000000000000000000"
        )
    );
}

#[test]
fn golden_manifest_that_no_content_can_imitate() {
    let (part, blocks) = Part::manifest(None, b"first");
    let list = part.list().unwrap();
    assert_eq!(
        hex::encode(&list.data),
        concat!(
            "a664636f6465820100",
            "6567726f757058200000000000000000000000000000000000000000000000000000000000000000",
            "657368617264006573697a6573810566626c6f636b7381",
            "d82a58250001551220a7937b64b8caa58f03721bb6bacf5c78cb235febe0e70b1b84cd99541461a08e",
            "6d697066732d6b69742d7061727401"
        )
    );
    assert!(Group::read(&[list]).unwrap().parts()[0].is_manifest());
    assert!(!Split::of(Code::NONE, 1 << 20, &blocks).leaves[0].parts()[0].is_manifest());
}

/// The last list covers the others, and so all boundaries and parity. The library has two algorithms, which it chooses
/// by the code.
#[test]
fn golden_layouts() {
    let block =
        |n: usize| Block::raw((0..n * 79_193 % 600_011).map(|at| (at * n % 251) as u8).collect());
    let blocks = Vec::from_iter((0..60).map(block));
    let root =
        |code| lists(Split::of(code, 1_500_000, &blocks).nodes.last().unwrap())[0].cid.to_string();
    let roots = [Code::NONE, code("4+2"), code("10+4"), code("2+5")].map(root);
    assert_eq!(
        roots,
        [
            "bafyreia6omnvy7audzni2px4sa2k4pf4smxjq2mmslf35a4wrzsah44iqe",
            "bafyreigdyfbmc6paucwivliwksuvuodxuuxjpakjivkazrddztfwninmqu",
            "bafyreif6hngex3pnatqrxvhkojxrijqwkutwuvzjfb4t2cf7ftcj2dm2mi",
            "bafyreiewnnpxbcsnyayuqghqm2mkd3d4crgl2iljdkxws5eyrga4mdtyz4"
        ]
    );
}

#[test]
fn codes_are_parsed_within_their_limits() {
    for text in ["2+1", "4+2", "32+8"] {
        assert_eq!(code(text).to_string(), text);
    }
    for text in
        ["", "4", "4+", "1+0", "1+2", "4+0", "33+2", "4+9", "4+2+1", "4++2", "260+2", "4 + 2"]
    {
        assert!(text.parse::<Code>().is_err(), "{text}");
    }
}

#[test]
fn a_list_with_any_other_content_is_refused() {
    let list = &lists(&Split::of(code("2+1"), 1 << 20, &texts(&["a"])).leaves[0])[0];
    let with = |key: &str, value: Ipld| {
        let Ipld::Map(mut fields) = ipld::decode(Codec::DagCbor, &list.data).unwrap() else {
            panic!()
        };
        fields.insert(key.to_owned(), value);
        let data = ipld::encode(Codec::DagCbor, &Ipld::Map(fields)).unwrap();
        Part::read(&Block {
            cid: hashed_cid(Codec::DagCbor, Hash::Sha2_256, &data),
            data: data.into(),
        })
    };
    let numbers =
        |numbers: &[i128]| Ipld::List(numbers.iter().copied().map(Ipld::Integer).collect());
    let link = |cid| Ipld::List(vec![Ipld::Link(cid)]);
    assert!(with("sizes", numbers(&[2 << 20])).is_ok());
    for (key, value) in [
        ("ipfs-kit-part", Ipld::Integer(2)),
        ("unknown", Ipld::Null),
        ("code", numbers(&[1, 1])),
        ("shard", Ipld::Integer(3)),
        ("group", Ipld::Bytes(vec![0; 31])),
        ("sizes", numbers(&[])),
        ("sizes", numbers(&[1, 1])),
        ("sizes", numbers(&[-1])),
        ("sizes", numbers(&[(2 << 20) + 1])),
        ("blocks", link(list.cid)),
        ("blocks", link(Audience::CLUSTER.key(&texts(&["a"])[0].cid))),
        ("blocks", link(Cid::new_v1(0x55, Multihash::wrap(0, b"a").unwrap()))),
    ] {
        assert!(matches!(with(key, value.clone()), Err(Error::NotAList(_))), "{key}: {value:?}");
    }
}

#[test]
fn the_longest_list_fits_in_a_block_and_a_longer_one_is_refused() {
    let mut part = Split::of(Code::NONE, 1 << 20, &texts(&["a"])).leaves[0].parts()[0].clone();
    let cid = Cid::new_v1(0x55, Multihash::wrap(0x1e, &[0; MAX_DIGEST_LEN_BYTES]).unwrap());
    (1..BLOCKS_MAX).for_each(|_| part.push(&cid, 2 << 20));
    assert_eq!(Part::read(&part.list().unwrap()).unwrap(), part);
    part.push(&cid, 1);
    assert!(matches!(Part::read(&part.list().unwrap()), Err(Error::NotAList(_))));
}

#[test]
fn shards_of_other_groups_are_refused() {
    let group = |code, seed| Split::of(code, 1 << 20, &blocks(seed, [100, 100])).leaves.remove(0);
    let own = group(code("2+2"), 1);
    assert_eq!(Group::read(&lists(&own)).unwrap(), own);
    let edited = |shard: usize, edit: fn(&mut Part)| {
        let mut part = own.parts()[shard].clone();
        edit(&mut part);
        (shard, part.list().unwrap())
    };
    for (shard, list) in [
        (3, lists(&group(code("2+2"), 2)).remove(3)),
        (2, lists(&group(code("2+1"), 1)).remove(2)),
        (2, lists(&own).remove(3)),
        edited(0, |part| part.entries[0].len -= 1),
        edited(3, |part| part.entries[0].len -= 64),
        edited(3, |part| part.push(&part.entries[0].cid.clone(), 64)),
        edited(3, |part| part.audience = Some(Audience::CLUSTER)),
    ] {
        let mut mixed = lists(&own);
        mixed[shard] = list;
        assert!(matches!(Group::read(&mixed), Err(Error::NotAGroup)), "{shard}");
    }
    assert!(matches!(Group::read(&lists(&own)[..3]), Err(Error::NotAGroup)));
    assert!(matches!(Group::read(&[]), Err(Error::NotAGroup)));
}

#[test]
fn equal_shards_have_distinct_lists() {
    let split = Split::of(code("3+2"), 1 << 20, &[Block::raw(vec![0; 64].into())]);
    let mut roots = Vec::from_iter(lists(&split.leaves[0]).iter().map(|it| it.cid));
    roots.sort();
    roots.dedup();
    assert_eq!(roots.len(), 5);
}

#[test]
fn all_blocks_of_private_content_are_private() {
    let (audience, public) = (Audience::of_user(7), blocks(1, [100, 200, 300]));
    let private =
        Vec::from_iter(public.iter().map(|it| Block { cid: audience.key(&it.cid), ..it.clone() }));
    let split = Split::within(Some(audience), code("2+1"), 1 << 20, &private);
    assert!(split.store.keys().all(|it| Audience::of(&Cid::new_v1(0x55, *it)) == Some(audience)));
    let group = Group::read(&lists(&split.leaves[0])).unwrap();
    for (part, list) in group.parts().iter().zip(lists(&group)) {
        let listed = Vec::from_iter(part.entries().iter().map(|it| it.cid));
        assert_eq!(links(&list.cid, &list.data).unwrap(), listed);
    }
    let rebuild = |cid| Rebuild::plan(&group, cid, &[], |_, _| true)?.run(|cid| split.get(cid));
    assert_eq!(rebuild(&private[0].cid).unwrap(), private[..1]);
    assert!(matches!(rebuild(&public[0].cid), Err(Error::NotInGroup(_))));
    for other in [None, Some(Audience::CLUSTER)] {
        let pushed = Splitter::new(code("2+1"), other, 1 << 20).push(&private[0]);
        assert!(matches!(pushed, Err(Error::Audience(_))));
    }
}
