//! Tables: who has a block, how everybody answers, and who is asked for it in which order.

use super::*;
use crate::content::silence::Silences;
use crate::fixture::{cid, member};
use crate::member::Liveness;

/// A master, three workers and a leecher; the one that asks is another worker.
const ROLES: [(u64, Role); 6] = [
    (1, Role::Master),
    (2, Role::Worker),
    (3, Role::Worker),
    (4, Role::Worker),
    (5, Role::Leecher),
    (ME, Role::Worker),
];
const ME: u64 = 9;

/// How a member answers who asks for a block.
#[derive(Clone, Copy, PartialEq, Debug)]
enum Manner {
    Has,
    Lacks,
    /// It has it, and gives other bytes.
    Wrong,
    /// It gives no answer to so many questions, and then has it.
    Silent(u32),
}

use Manner::{Has, Lacks, Silent, Wrong};

const FROZEN: Manner = Silent(u32::MAX);

struct Scene {
    fetch: Fetch,
    members: BTreeMap<NodeId, Member>,
    connected: Vec<NodeId>,
    silences: Silences,
    now_ms: u64,
    /// Whether gateways have everything; `None`: there are none.
    gateways: Option<bool>,
    /// All others lack it.
    manners: BTreeMap<u64, Manner>,
}

fn block(n: u64) -> ParsedCid {
    cid(n).to_cid()
}

fn blocks(numbers: std::ops::Range<u64>) -> Vec<ParsedCid> {
    numbers.map(block).collect()
}

fn nodes(numbers: &[u64]) -> Vec<NodeId> {
    numbers.iter().copied().map(NodeId).collect()
}

impl Scene {
    fn new(config: Config, holders: &[u64], manners: &[(u64, Manner)]) -> Self {
        Self {
            fetch: Fetch::new(config, Some(NodeId(ME)), &nodes(holders)),
            members: ROLES.into_iter().map(|(n, role)| (NodeId(n), member(n, role))).collect(),
            connected: Vec::new(),
            silences: Silences::new(),
            now_ms: 0,
            gateways: None,
            manners: manners.iter().copied().collect(),
        }
    }

    fn lost(mut self, node: u64) -> Self {
        self.members.get_mut(&NodeId(node)).unwrap().liveness = Liveness::Lost;
        self
    }

    fn connected(mut self, node: u64) -> Self {
        self.connected.push(NodeId(node));
        self
    }

    fn silent_before(mut self, node: u64) -> Self {
        self.silences.fell_silent(0, NodeId(node), 0);
        self
    }

    fn with_gateways(mut self, have_it: bool) -> Self {
        self.gateways = Some(have_it);
        self
    }

    fn next(&mut self) -> Next {
        self.fetch.next(&Facts {
            now_ms: self.now_ms,
            members: &self.members,
            is_connected: &|node| self.connected.contains(&node),
            silences: &self.silences,
            has_gateways: self.gateways.is_some(),
        })
    }

    /// The one question for blocks that is asked next.
    #[track_caller]
    fn question(&mut self) -> Question {
        match self.next() {
            Next::Ask(mut questions) if questions.len() == 1 => questions.remove(0),
            next => panic!("{next:?}"),
        }
    }

    fn fail(&mut self, question: Question) {
        self.silences.fell_silent(self.now_ms, question.node, question.times_silent);
        self.fetch.unanswered(question);
    }

    fn give(&mut self, question: Question) {
        self.silences.answered(question.node);
        let given = Given { came: question.blocks.len(), ..Given::default() };
        self.fetch.gave(question.node, given);
    }

    /// Answers a question for one block in the member's manner; whether the block came.
    fn answer(&mut self, question: Question) -> bool {
        let manner = self.manners.entry(question.node.0).or_insert(Lacks);
        if let Silent(times) = manner
            && *times > 0
        {
            *times -= 1;
            self.fail(question);
            return false;
        }
        let (manner, node) = (*manner, question.node);
        if question.kind == Kind::Have {
            self.silences.answered(node);
            self.fetch.said(&question, &[manner != Lacks]);
            return false;
        }
        if matches!(manner, Has | Silent(_)) {
            self.give(question);
            return true;
        }
        let has_wrong = manner == Wrong;
        self.fetch.gave(node, Given { lacking: question.blocks, has_wrong, ..Given::default() });
        false
    }

    /// Who is asked until one block is there: members for the block itself, in brackets whether they have it.
    fn asked(mut self) -> String {
        self.fetch.want([block(0)]);
        let (mut asked, mut under_way) = (Vec::new(), VecDeque::new());
        for _ in 0..100 {
            match self.next() {
                Next::Ask(questions) => {
                    let names: Vec<String> =
                        questions.iter().map(|question| question.node.0.to_string()).collect();
                    let names = names.join(" ");
                    let is_for_blocks = questions[0].kind == Kind::Blocks;
                    asked.push(if is_for_blocks { names } else { format!("({names})") });
                    under_way.extend(questions);
                }
                Next::Wait => {
                    let question = under_way.pop_front().expect("something is under way");
                    if self.answer(question) {
                        return asked.join(" ");
                    }
                }
                Next::Outside(_) => {
                    asked.push("gateways".into());
                    if self.gateways == Some(true) {
                        return asked.join(" ");
                    }
                    self.fetch.asked_outside(false);
                }
                Next::Nobody { members: Asked { without, silent }, .. } => {
                    asked.push(format!("nobody: {without} lack it, {silent} are silent"));
                    return asked.join(" ");
                }
            }
        }
        panic!("it asks for ever: {asked:?}");
    }
}

#[test]
fn everybody_is_asked_in_the_right_order() {
    let read =
        |holders: &[u64], manners: &[(u64, Manner)]| Scene::new(Config::READ, holders, manners);
    let cases = [
        ("the first holder named is asked first", read(&[3, 2], &[(2, Has), (3, Has)]), "3"),
        ("nobody asks itself", read(&[ME, 2], &[(2, Has), (ME, Has)]), "2"),
        ("a holder without it is not asked again", read(&[3, 2], &[(2, Has)]), "3 2"),
        ("whoever may have it is asked at once", read(&[], &[(4, Has)]), "(1 2 3 4) 4"),
        ("the first yes is enough", read(&[], &[(1, Has), (4, Has)]), "(1 2 3 4) 1"),
        ("nobody waits for the others then", read(&[], &[(1, Has), (2, FROZEN)]), "(1 2 3 4) 1"),
        ("leechers are asked after all others", read(&[], &[(5, Has)]), "(1 2 3 4) (5) 5"),
        ("but first if they are named", read(&[5], &[(5, Has)]), "5"),
        ("a lost holder is passed over", read(&[3, 2], &[(2, Has), (3, FROZEN)]).lost(3), "2"),
        (
            "unless there is a connection",
            read(&[3, 2], &[(2, Has), (3, Has)]).lost(3).connected(3),
            "3",
        ),
        (
            "a lost one may be back: it is asked after the others",
            read(&[3], &[(3, Has)]).lost(3),
            "(1 2 4) (3 5) 3",
        ),
        (
            "and only once",
            read(&[3], &[(3, FROZEN)]).lost(3),
            "(1 2 4) (3 5) nobody: 4 lack it, 1 are silent",
        ),
        (
            "who was silent to somebody else is asked after the others",
            read(&[3, 2], &[(2, Has), (3, Has)]).silent_before(3),
            "2",
        ),
        (
            "a restarted holder answers the third question",
            read(&[3], &[(3, Silent(2))]),
            "3 (1 2 4) (3 5) (3) 3",
        ),
        (
            "nobody is asked a fourth one",
            read(&[3], &[(3, FROZEN)]),
            "3 (1 2 4) (3 5) (3) nobody: 4 lack it, 1 are silent",
        ),
        ("a wrong block counts as none", read(&[3, 2], &[(2, Has), (3, Wrong)]), "3 2"),
        (
            "and its sender is not asked again",
            read(&[3], &[(3, Wrong)]),
            "3 (1 2 4) (5) nobody: 5 lack it, 0 are silent",
        ),
        ("gateways come last", read(&[3], &[]).with_gateways(true), "3 (1 2 4) (5) gateways"),
        (
            "and are asked once",
            read(&[3], &[]).with_gateways(false),
            "3 (1 2 4) (5) gateways nobody: 5 lack it, 0 are silent",
        ),
    ];
    for (what, scene, expected) in cases {
        assert_eq!(scene.asked(), expected, "{what}");
    }
}

#[test]
fn a_node_alone_asks_gateways_or_nobody() {
    for (has_gateways, expected) in [
        (true, Next::Outside(vec![block(0)])),
        (false, Next::Nobody { block: block(0), members: Asked::default() }),
    ] {
        let mut fetch = Fetch::new(Config::READ, None, &[]);
        fetch.want([block(0)]);
        assert_eq!(fetch.next(&Facts::alone(has_gateways)), expected);
    }
}

/// Whatever three members do, every search ends, and finds what somebody has who answers in time.
#[test]
fn every_search_ends_and_finds_what_is_there() {
    let manners = [Has, Lacks, Wrong, Silent(1), Silent(2), FROZEN];
    for (one, two, three) in (0..216).map(|n| (n % 6, n / 6 % 6, n / 36)) {
        let all = [(1, manners[one]), (2, manners[two]), (5, manners[three])];
        for holders in [&[][..], &[2], &[5, 1]] {
            let asked = Scene::new(Config::READ, holders, &all).asked();
            let is_there = all.iter().any(|(_, m)| matches!(m, Has | Silent(1 | 2)));
            assert_eq!(!asked.contains("nobody"), is_there, "{all:?}, {holders:?}: {asked}");
        }
    }
}

#[test]
fn a_silent_member_gets_more_time_each_time() {
    let mut scene = Scene::new(Config::READ, &[2], &[]);
    scene.members.retain(|node, _| *node == NodeId(2));
    scene.fetch.want([block(0)]);
    let mut given = Vec::new();
    while let Next::Ask(mut questions) = scene.next() {
        let question = questions.remove(0);
        given.push((question.kind, question.times_silent, question.answer_ms));
        scene.fail(question);
    }
    let expected = [(Kind::Blocks, 0, 10_000), (Kind::Have, 1, 4_000), (Kind::Have, 2, 4_000)];
    assert_eq!(given, expected);
}

#[test]
fn a_copy_keeps_all_its_holders_busy() {
    let mut scene = Scene::new(Config::COPY, &[3, 2], &[]);
    assert_eq!(scene.fetch.room(), 1_536);
    scene.fetch.want(blocks(0..2_000));
    assert_eq!(scene.fetch.room(), 0);
    let questions: Vec<Question> = (0..6).map(|_| scene.question()).collect();
    let asked = questions.iter().map(|question| question.node.0);
    assert_eq!(asked.collect::<Vec<_>>(), [3, 2, 3, 2, 3, 2]);
    assert!(questions.iter().all(|question| question.blocks.len() == 256));
    assert_eq!(questions[1].blocks, blocks(256..512));
    assert_eq!(scene.next(), Next::Wait, "as many are under way as there may be");
    // Whoever is done gets the next ones.
    let [_, done, ..] = &questions[..] else { unreachable!() };
    scene.give(done.clone());
    let next = scene.question();
    assert_eq!((next.node, next.blocks), (NodeId(2), blocks(1_536..1_792)));
}

#[test]
fn what_did_not_come_is_asked_for_before_anything_new() {
    let mut scene = Scene::new(Config { share_min: 256, ..Config::COPY }, &[3, 2], &[]);
    scene.fetch.want(blocks(0..300));
    let first = scene.question();
    let (lacking, left) = (blocks(10..12), blocks(200..256));
    scene.fetch.gave(first.node, Given { came: 198, lacking, left, has_wrong: false });
    let second = scene.question();
    assert_eq!(second.node, NodeId(2), "the other one lacks it");
    assert_eq!(second.blocks, [blocks(10..12), blocks(200..300)].concat());
    // A question is for what its member may have; what it lacks stays in front of all others.
    scene.fail(second);
    scene.fetch.want_first(blocks(7..8));
    let third = scene.question();
    assert_eq!(third.node, NodeId(3));
    assert_eq!(third.blocks, [blocks(7..8), blocks(200..300)].concat());
    assert_eq!(scene.fetch.wanted, blocks(10..12));
}

#[test]
fn blocks_that_may_be_anywhere_are_asked_after_together_and_those_that_are_nowhere_left_out() {
    let mut scene = Scene::new(Config::BLOCKS, &[], &[]);
    scene.fetch.want(blocks(0..100));
    let has = |node, block: usize| node == NodeId(3) && !block.is_multiple_of(10);
    let (mut rounds, mut nowhere) = (0, 0);
    let came = loop {
        match scene.next() {
            Next::Ask(questions) if questions[0].kind == Kind::Blocks => {
                break questions[0].blocks.len();
            }
            Next::Ask(questions) => {
                rounds += 1;
                for question in questions {
                    let answer: Vec<bool> = (0..100).map(|at| has(question.node, at)).collect();
                    scene.fetch.said(&question, &answer);
                }
            }
            Next::Nobody { .. } => {
                nowhere += 1;
                scene.fetch.go_without();
            }
            next => panic!("{next:?}"),
        }
    };
    assert_eq!((came, nowhere), (90, 0), "those that are nowhere keep no other waiting");
    assert!(rounds <= 3, "{rounds} rounds");
}

#[test]
fn going_without_a_block_hides_no_source_of_those_behind_it() {
    let mut scene = Scene::new(Config::BLOCKS, &[3], &[]);
    scene.members.retain(|node, _| *node == NodeId(3));
    scene.fetch.want(blocks(0..3));
    let Question { node, blocks: lacking, .. } = scene.question();
    scene.fetch.gave(node, Given { lacking, ..Given::default() });
    assert!(matches!(scene.next(), Next::Nobody { .. }));
    scene.fetch.go_without();

    scene.fetch.want(blocks(3..4));
    let question = scene.question();
    assert_eq!((question.kind, &question.blocks), (Kind::Blocks, &blocks(3..4)));
    scene.give(question);
    for _ in 1..3 {
        assert!(matches!(scene.next(), Next::Nobody { .. }));
        scene.fetch.go_without();
    }
    assert!(scene.fetch.is_idle());
}

#[test]
fn questions_that_fail_together_count_once() {
    let mut scene = Scene::new(Config::COPY, &[3], &[]);
    scene.members.retain(|node, _| *node == NodeId(3));
    scene.fetch.want(blocks(0..2_000));
    for question in (0..6).map(|_| scene.question()).collect::<Vec<_>>() {
        scene.fail(question);
    }
    let question = scene.question();
    assert_eq!((question.kind, question.times_silent), (Kind::Have, 1));
    scene.fetch.said(&question, &[true]);
    assert_eq!(scene.question().node, NodeId(3), "its word counts more than its silence");
}

#[test]
fn a_silent_holder_is_tried_again_after_a_while() {
    let mut scene = Scene::new(Config::COPY, &[3, 2], &[]);
    scene.fetch.want(blocks(0..2_000));
    let question = scene.question();
    scene.fail(question);
    let busy = [scene.question(), scene.question()];
    assert_eq!(busy.map(|question| question.node.0), [2, 2]);
    scene.now_ms = crate::content::silence::SILENT_MS;
    assert_eq!(scene.question().node, NodeId(3));
}

#[test]
fn gateways_wait_until_members_have_given_what_they_have() {
    let mut scene =
        Scene::new(Config { share_min: 256, ..Config::COPY }, &[3, 2], &[]).with_gateways(true);
    scene.members.retain(|node, _| [2, 3].contains(&node.0));
    scene.fetch.want(blocks(0..257));
    let (one, other) = (scene.question(), scene.question());
    scene.fetch.gave(other.node, Given { lacking: other.blocks, ..Given::default() });
    let last = scene.question();
    assert_eq!((last.node, last.blocks.clone()), (NodeId(3), blocks(256..257)));
    let lacking = last.blocks;
    scene.fetch.gave(last.node, Given { lacking, has_wrong: true, ..Given::default() });
    assert_eq!(scene.next(), Next::Wait);
    scene.give(one);
    assert_eq!(scene.next(), Next::Outside(blocks(256..257)));
    // The walk begins anew, and so do the members, but for the one that sent a wrong block.
    scene.fetch.asked_outside(true);
    assert!(scene.fetch.is_idle());
    scene.fetch.want(blocks(256..258));
    let again = scene.question();
    assert_eq!((again.node, again.blocks), (NodeId(2), blocks(256..258)));
}

#[test]
fn gateways_are_asked_for_few_blocks_that_nobody_needs() {
    for (config, expected) in [(Config::READ, 100), (Config::OPTIONAL, 16), (Config::COPY, 1)] {
        let mut fetch = Fetch::new(config, None, &[]);
        fetch.want(blocks(0..100));
        assert_eq!(fetch.next(&Facts::alone(true)), Next::Outside(blocks(0..expected)));
    }
}

#[test]
fn the_leaves_of_a_large_file_keep_all_connections_busy() {
    let mut scene = Scene::new(Config::COPY, &[2], &[]);
    scene.fetch.want(blocks(0..240));
    assert_eq!([(); 6].map(|()| scene.question().blocks.len()), [40; 6]);

    let mut scene = Scene::new(Config::COPY, &[2], &[]);
    scene.fetch.want(blocks(0..28));
    let first = scene.question();
    scene.fetch.gave(first.node, Given { came: 4, left: blocks(4..28), ..Given::default() });
    assert_eq!([(); 6].map(|()| scene.question().blocks.len()), [4; 6]);
}
