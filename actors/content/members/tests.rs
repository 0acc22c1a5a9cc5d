//! What an answer is worth.

use std::collections::BTreeMap;

use ipfs_kit_content::cid::{Codec, Version, sha2_256_cid};

use super::*;

const HOLDER: NodeId = NodeId(2);

fn cid(bytes: &[u8]) -> Cid {
    sha2_256_cid(Version::V1, Codec::Raw, bytes)
}

/// A question for two blocks.
fn question() -> Question {
    let mut fetch = Fetch::new(Config::COPY, None, &[HOLDER]);
    fetch.want([cid(b"a"), cid(b"b")]);
    let facts = Facts {
        now_ms: 0,
        members: &BTreeMap::new(),
        is_connected: &|node| node == HOLDER,
        silences: &Silences::new(),
        has_gateways: false,
    };
    let Next::Ask(mut questions) = fetch.next(&facts) else { panic!("nobody is asked") };
    questions.remove(0)
}

#[test]
fn only_blocks_that_are_right_are_good() {
    let names: [&[u8]; 5] = [b"a", b"b", b"c", b"d", b"e"];
    let [a, b, c, d, e] = names.map(cid);
    let came = [Some("a"), None, Some("x"), Some("d")];
    let came = came.map(|block| block.map(|text| Bytes::from_static(text.as_bytes())));
    let (good, given) = check(HOLDER, vec![a, b, c, d, e], came.to_vec());
    assert_eq!(good, [(a, Bytes::from_static(b"a")), (d, Bytes::from_static(b"d"))]);
    let expected = Given { came: 2, lacking: vec![b, c], has_wrong: true, left: vec![e] };
    assert_eq!(given, expected);
    let (_, honest) = check(HOLDER, vec![a], vec![None]);
    assert!(!honest.has_wrong);
}

/// They would be asked for again for ever.
#[test]
fn an_answer_without_any_of_the_blocks_is_none() {
    let question = question();
    let answers = [0, 1, 2, 3].map(|len| read(&question, Response::Blocks(vec![None; len])));
    assert_eq!(answers.map(|answer| answer.is_ok()), [false, true, true, false]);
    assert!(read(&question, Response::Have(vec![true])).is_err());
}

#[test]
fn a_search_among_some_members_does_not_prove_that_a_block_is_absent() {
    let nobody_has_it = Asked { without: 2, silent: 0 };
    assert_eq!(with_unknown(nobody_has_it), Asked { without: 2, silent: 1 });
}
