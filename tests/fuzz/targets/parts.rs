//! The lists of parts, as another member may send them.

use ipfs_kit_content::cid::{Block, Codec, Hash, hashed_cid};
use ipfs_kit_content::links::links;
use ipfs_kit_parts::{Code, Group, Output, Part, Splitter};

pub fn list(bytes: &[u8]) {
    let cid = hashed_cid(Codec::DagCbor, Hash::Sha2_256, bytes);
    let list = Block { cid, data: bytes.to_vec().into() };
    let Ok(part) = Part::read(&list) else { return };
    let listed = Vec::from_iter(part.entries().iter().map(|it| it.cid));
    assert_eq!(
        links(&cid, bytes).expect("a list can be walked"),
        listed,
        "a pin keeps its entries"
    );
    if let Ok(group) = Group::read(&[list]) {
        assert!(listed.iter().all(|cid| group.find(cid).count() > 0));
    }
}

pub fn list_seeds() -> Vec<Vec<u8>> {
    let lists = |code| {
        let mut splitter = Splitter::new(code, None, 1 << 20);
        for data in [&b"leaf"[..], b"", &[1; 300]] {
            splitter.push(&Block::raw(data.to_vec().into())).expect("a raw block is valid");
        }
        splitter.finish().expect("coding succeeds").into_iter().filter_map(|output| match output {
            Output::Block(it) if Codec::of(&it.cid) == Some(Codec::DagCbor) => {
                Some(it.data.to_vec())
            }
            _ => None,
        })
    };
    [Code::NONE, Code::new(2, 1).expect("2+1 is a code")].into_iter().flat_map(lists).collect()
}
