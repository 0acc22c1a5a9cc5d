//! Tables over all roles, and over everything that one member can ask of another.

use super::*;
use crate::command::{Command, Op, RequestId};
use crate::error_code::Code;
use crate::fixture::{cid, spec};
use crate::id::Incarnation;
use crate::proto::{Forwarded, Heartbeat, Usage};

const ROLES: [Role; 3] = [Role::Master, Role::Worker, Role::Leecher];
const ME: NodeId = NodeId(7);
const OTHER: NodeId = NodeId(8);

/// The roles that may make a request, in the name of [`ME`].
fn allowed(request: &Request) -> Vec<Role> {
    ROLES.into_iter().filter(|role| judged(*role, request).is_ok()).collect()
}

/// What becomes of a request of [`ME`] in some role; [`OTHER`] is a leecher.
fn judged(role: Role, request: &Request) -> Result<(), Refusal> {
    let roles = [(ME, role), (OTHER, Role::Leecher)];
    let role_of = |node| roles.iter().find(|(known, _)| *known == node).map(|(_, role)| *role);
    authorise(ME, role_of, request)
}

fn propose(owner: NodeId, ops: impl IntoIterator<Item = Op>) -> Request {
    let request = RequestId { node: owner, incarnation: Incarnation(1), seq: 1 };
    Request::Propose { commands: ops.into_iter().map(|op| Command { request, op }).collect() }
}

fn heartbeat(node: NodeId) -> Request {
    Request::Heartbeat(Heartbeat {
        node,
        incarnation: Incarnation(1),
        spec: spec(7, Role::Leecher),
        index: 1,
        wall_ms: 1,
        usage: Usage::default(),
        reports: Vec::new(),
    })
}

fn feed(scope: Scope) -> Request {
    Request::Feed { from: 1, epoch: 1, scope, wait_ms: 0 }
}

fn operation(name: &str) -> Request {
    Request::Operation { name: name.into(), asked: Default::default() }
}

fn forwarded(owner: NodeId, name: &str) -> Request {
    let request = RequestId { node: owner, incarnation: Incarnation(1), seq: 1 };
    Request::Forwarded(Forwarded { request, term: 1, name: name.into(), asked: Default::default() })
}

#[test]
fn masters_and_whoever_has_a_place_in_raft_send_its_messages() {
    for role in ROLES {
        assert_eq!(may_send_raft(role, RaftStanding::None), role == Role::Master);
        assert!(may_send_raft(role, RaftStanding::Learner));
        assert!(may_send_raft(role, RaftStanding::Voter));
    }
}

#[test]
fn nobody_but_a_master_expels() {
    assert_eq!(ROLES.map(may_expel), [true, false, false]);
}

#[test]
fn masters_author_every_topic_and_workers_their_own_outcomes() {
    for (topic, roles) in [
        (Topic::Pins, &[Role::Master][..]),
        (Topic::Discovery, &[Role::Master]),
        (Topic::Status, &[Role::Master, Role::Worker]),
    ] {
        for role in ROLES {
            assert_eq!(may_author(role, topic), roles.contains(&role), "{role} {topic:?}");
        }
    }
}

#[test]
fn each_request_is_for_these_roles() {
    use Role::{Leecher, Master, Worker};
    let cids = vec![cid(1)];
    let everyone: &[Role] = &[Master, Worker, Leecher];
    let (masters, nobody): (&[Role], &[Role]) = (&[Master], &[]);
    let (root, node, incarnation) = ([0; 32], ME, Incarnation(1));
    let table: &[(Request, &[Role])] = &[
        (Request::ReadIndex, everyone),
        (Request::Alive, everyone),
        (forwarded(ME, "pin.add"), everyone),
        (forwarded(ME, "node.rm"), masters),
        (forwarded(ME, "cluster.token.create"), &[Master, Worker]),
        (forwarded(ME, "store.gc"), nobody),
        // Who passes on neither gains the other's rights nor lends it its own.
        (forwarded(OTHER, "pin.add"), masters),
        (forwarded(OTHER, "node.rm"), nobody),
        (forwarded(NodeId(9), "pin.add"), nobody),
        (heartbeat(ME), everyone),
        (heartbeat(OTHER), masters),
        (Request::Goodbye { node, incarnation }, everyone),
        (Request::Goodbye { node: OTHER, incarnation }, nobody),
        (feed(Scope::MembersOnly), everyone),
        (feed(Scope::Holder(ME)), everyone),
        (feed(Scope::Holder(OTHER)), nobody),
        (
            Request::Path { root: cids[0].clone(), names: Vec::new(), from: cids[0].clone() },
            everyone,
        ),
        (Request::Blocks { cids: cids.clone() }, everyone),
        (Request::Have { cids }, everyone),
        (Request::Store(Vec::new()), masters),
        (Request::VoidReceipts { through: 1 }, everyone),
        (Request::StateHashes { root }, masters),
        (Request::StateChunk { root, chunk: 0 }, masters),
        (propose(ME, []), masters),
        (propose(ME, [Op::Expire]), masters),
        (propose(OTHER, [Op::Expire]), nobody),
        (propose(ME, [Op::Report { node, items: Vec::new() }]), masters),
        (propose(ME, [Op::Register { node, spec: spec(7, Worker) }]), masters),
        (propose(ME, [Op::SetRole { node, role: Master }]), masters),
    ];
    for (request, roles) in table {
        assert_eq!(allowed(request), *roles, "{request:?}");
    }
}

#[test]
fn an_operation_is_run_for_the_roles_of_its_row_and_only_where_it_leaves_the_node() {
    for info in ops::ALL.iter() {
        let runs_for_others = info.site != Site::Local && info.shape == Shape::Unary;
        let expected: Vec<Role> =
            ROLES.into_iter().filter(|role| runs_for_others && info.roles.contains(role)).collect();
        assert_eq!(allowed(&operation(info.name)), expected, "{}", info.name);
    }
    let code = |role, name: &str| match judged(role, &operation(name)) {
        Err(Refusal::Operation(refusal)) => refusal.code(),
        other => panic!("{other:?}"),
    };
    for name in ["cluster.token.create", "node.rm", "node.role"] {
        assert_eq!(code(Role::Leecher, name), Code::NotPermitted);
    }
    assert_eq!(code(Role::Master, "pin.bake"), Code::UnknownOperation);
}

#[test]
fn streams_and_what_is_about_a_node_itself_do_not_leave_it() {
    for site in [Site::Local, Site::Any, Site::Master, Site::Leader] {
        for shape in [Shape::Unary, Shape::Stream] {
            let info = OpInfo { site, shape, ..ops::ALL[0] };
            let expected = site != Site::Local && shape == Shape::Unary;
            assert_eq!(is_for_others(&info), expected, "{site:?} {shape:?}");
        }
    }
}

#[test]
fn a_refusal_says_who_asked_for_what() {
    let said = |request: &Request| judged(Role::Worker, request).unwrap_err().to_string();
    assert_eq!(said(&heartbeat(OTHER)), "n7 tried to act on behalf of n8");
    let foreign = judged(Role::Master, &propose(OTHER, [Op::Expire])).unwrap_err();
    assert_eq!(foreign.to_string(), "foreign request id: n7 used one that belongs to n8");
    let remove = propose(ME, [Op::Remove { node: OTHER }]);
    assert_eq!(said(&remove), "the log is for masters only, n7 is a worker");
    assert_eq!(said(&feed(Scope::Holder(OTHER))), "foreign pins: n7 requested those of n8");
    let state = Request::StateHashes { root: [0; 32] };
    assert_eq!(said(&state), "the state is for masters only, n7 is a worker");
    assert_eq!(said(&operation("store.gc")), "store.gc can't be run on behalf of another node");
}
