//! A member with a changed program: it says what its role may not, and the others do not do it.

use std::time::Duration;

use bytes::Bytes;
use ipfs_kit_actors::api::Failure;
use ipfs_kit_core::codec::{self, Kind};
use ipfs_kit_core::id::{NodeId, TokenId};
use ipfs_kit_core::limits;
use ipfs_kit_core::member::{Liveness, Role};
use ipfs_kit_core::ops::{
    self, ClusterConfigSet, ClusterLimitsSet, ConfigSetRequest, NodeCordon, NodeDrain, NodeLeave,
    NodeRequest, NodeRm, NodeRole, NodeRoleRequest, NodeUncordon, Operation, Packing, PinAdd,
    PinAddRequest, PinAdopt, PinRm, PinRmRequest, TaskCancel, TaskLogs, TaskLogsRequest,
    TaskRequest, TaskRetry, TaskSpecShow, TasksSubmit, TasksSubmitRequest, TokenCreate,
    TokenCreateRequest, TokenRequest, TokenRevoke,
};
use ipfs_kit_core::proto::{Request, Response};
use ipfs_kit_core::setting::LeecherLimits;
use ipfs_kit_core::state::ClusterState;
use ipfs_kit_core::task::spec::{Kind as TaskKind, Step, TaskSpec};
use ipfs_kit_simulations::cluster::node::Handle;
use ipfs_kit_simulations::runner::play_scene;
use ipfs_kit_simulations::scenarios::{LEECHER, WORKERS, story, tasks};
use ipfs_kit_simulations::stage::{Broken, Stage};
use ipfs_kit_simulations::world::HostId;

/// Far more than the elections of a scene.
const FAR_TERM: u64 = 1_000;
/// Longer than an election, in virtual milliseconds.
const A_WHILE_MS: u64 = 10_000;
/// How long a member may take to answer, in virtual time.
const ANSWER_WITHIN: Duration = Duration::from_secs(5);
/// A worker.
const WORKER: HostId = HostId(3);

pub(super) fn node(stage: &Stage, host: HostId) -> NodeId {
    stage.cluster.borrow().machine(host).node().expect("it has joined")
}

pub(super) fn leader(stage: &Stage) -> (HostId, Handle) {
    stage.cluster.borrow().leader().expect("somebody leads")
}

/// A heartbeat of a leader in a far term, in consensus' envelope.
fn heartbeat(from: NodeId, to: NodeId) -> Bytes {
    let mut frame = vec![1, 7];
    for number in [from.0, to.0, FAR_TERM] {
        push_varint(&mut frame, number);
    }
    // Nothing is committed, and no read waits for it.
    frame.extend([0, 0]);
    frame.into()
}

fn push_varint(frame: &mut Vec<u8>, mut number: u64) {
    while number >= 0x80 {
        frame.push(number as u8 | 0x80);
        number >>= 7;
    }
    frame.push(number as u8);
}

#[test]
fn a_raft_message_of_a_member_that_is_no_master_moves_nothing() {
    play_scene(14, async |stage| {
        story::gather(stage).await?;
        let (at, handle) = leader(stage);
        let term = handle.raft().expect("it leads").term;
        for host in [LEECHER, WORKER] {
            let from = node(stage, host);
            assert!(handle.hear_raft(from, heartbeat(from, node(stage, at))));
        }
        stage.pass(A_WHILE_MS).await?;
        let (still_at, still) = leader(stage);
        assert_eq!((still_at, still.raft().expect("it leads").term), (at, term));
        // The same of a master is believed: it was the sender that made the difference.
        let master = (0..3).map(HostId).find(|host| *host != at).expect("there are three");
        let from = node(stage, master);
        assert!(handle.hear_raft(from, heartbeat(from, node(stage, at))));
        stage.pass(A_WHILE_MS).await?;
        assert!(leader(stage).1.raft().expect("it leads").term > FAR_TERM);
        Ok(())
    });
}

/// What a member answers when another one asks for an operation, without asking its own node first.
pub(super) async fn asked<O: Operation>(
    stage: &mut Stage,
    from: HostId,
    to: NodeId,
    request: O::Request,
) -> Result<Result<O::Response, Failure>, Broken> {
    let request =
        Request::Operation { name: O::NAME.into(), asked: ops::pack(Packing::Names, &request) };
    let request = Bytes::from(codec::seal(Kind::Request, &request));
    let peers = stage.cluster.borrow().world.host(from).peers();
    let answer = stage.during(peers.call(to, request, ANSWER_WITHIN)).await?;
    let answer = answer.expect("the leader can be reached");
    match codec::open(Kind::Response, &answer, limits::RESPONSE_BYTES_MAX) {
        Ok(Response::Operation { result }) => {
            Ok(result.map(|answer| ops::unpack(&answer).expect("it is its answer")))
        }
        other => panic!("{} led to {other:?}", O::NAME),
    }
}

/// A master refuses it, whatever the member's own node would have said.
async fn refused<O: Operation>(
    stage: &mut Stage,
    from: HostId,
    request: O::Request,
    why: &str,
) -> Result<(), Broken> {
    let (at, _) = leader(stage);
    let to = node(stage, at);
    let answer = asked::<O>(stage, from, to, request).await?;
    let refused = answer.map(drop).expect_err(&format!("{} from {from}", O::NAME));
    assert_eq!(refused.code, "E_NOT_PERMITTED", "{}", O::NAME);
    assert!(refused.message.contains(why), "{}: {}", O::NAME, refused.message);
    Ok(())
}

#[test]
fn what_a_users_node_may_not_is_refused_by_the_masters() {
    play_scene(15, async |stage| {
        story::gather(stage).await?;
        let (at, handle) = leader(stage);
        let to = node(stage, at);
        let named = |host| NodeRequest { node: node(stage, host).to_string() };
        let (leecher, worker, master) = (named(LEECHER), named(WORKER), named(at));
        let known = |handle: &Handle| {
            let members = |state: &ClusterState| (state.members().clone(), state.tokens().len());
            handle.state(members).expect("it leads")
        };
        let before = known(&handle);
        for from in [LEECHER, WORKER] {
            let for_masters = "it is for masters";
            let role = NodeRoleRequest { node: leecher.node.clone(), role: Role::Master };
            refused::<NodeRole>(stage, from, role, for_masters).await?;
            refused::<NodeRm>(stage, from, master.clone(), for_masters).await?;
            refused::<PinAdopt>(stage, from, leecher.clone(), for_masters).await?;
            refused::<ClusterLimitsSet>(stage, from, LeecherLimits::default(), for_masters).await?;
            let id = TokenId([0; 8]);
            refused::<TokenRevoke>(stage, from, TokenRequest { id }, for_masters).await?;
            refused::<NodeLeave>(stage, from, master.clone(), "those of a master may").await?;
            refused::<NodeCordon>(stage, from, master.clone(), "those of a master may").await?;
            refused::<NodeDrain>(stage, from, master.clone(), "those of a master may").await?;
            refused::<NodeUncordon>(stage, from, master.clone(), "those of a master may").await?;
        }
        refused::<NodeLeave>(stage, LEECHER, worker, "those of a master may").await?;
        let token = TokenCreateRequest::of;
        refused::<TokenCreate>(stage, LEECHER, token(Role::Leecher), "masters and workers").await?;
        refused::<TokenCreate>(stage, WORKER, token(Role::Master), "tokens for masters").await?;
        refused::<TokenCreate>(stage, WORKER, token(Role::Worker), "tokens for workers").await?;
        assert_eq!(before, known(&handle));
        let made = asked::<TokenCreate>(stage, WORKER, to, token(Role::Leecher)).await?;
        made.expect("workers let leechers in");
        Ok(())
    });
}

#[test]
fn a_leechers_users_change_and_end_nothing_but_their_own_claims() {
    play_scene(17, async |stage| {
        story::gather(stage).await?;
        let (at, handle) = leader(stage);
        let to = node(stage, at);
        let cid = story::add(stage, WORKER, 1).await?;
        let kept = |handle: &Handle| {
            let spec = |state: &ClusterState| state.pins().get(&cid).map(|pin| pin.read().spec);
            handle.state(spec).expect("it leads").expect("it is pinned")
        };
        let promised = kept(&handle);
        let brief = PinAddRequest {
            replicas_min: Some(1),
            replicas_max: Some(1),
            expires_in_ms: Some(1_000),
            name: promised.name.clone(),
            ..PinAddRequest::of(cid.clone())
        };
        let info = asked::<PinAdd>(stage, LEECHER, to, brief).await?.expect("it may claim it, too");
        assert_eq!((info.claim_count, info.expires_ms), (2, None));
        stage.pass(A_WHILE_MS).await?;
        let end = PinRmRequest::of(cid.clone());
        refused::<PinRm>(stage, LEECHER, end.clone(), "claimed by the cluster").await?;
        for from in [LEECHER, WORKER] {
            let all = PinRmRequest { all: true, ..end.clone() };
            refused::<PinRm>(stage, from, all, "may not remove the claims of others").await?;
        }
        assert_eq!(kept(&handle), promised);
        let limits = LeecherLimits { replicas_max: Some(1), ..LeecherLimits::default() };
        stage.during(handle.operate::<ClusterLimitsSet>(limits)).await?.expect("a master may");
        let greedy = PinAddRequest { replicas_max: Some(2), ..PinAddRequest::of(cid.clone()) };
        refused::<PinAdd>(stage, LEECHER, greedy, "users of a leecher may have").await?;
        Ok(())
    });
}

#[test]
fn who_names_no_member_means_itself_wherever_that_is_decided() {
    play_scene(16, async |stage| {
        story::gather(stage).await?;
        let (at, handle) = leader(stage);
        let (to, leecher) = (node(stage, at), node(stage, LEECHER));
        let itself = NodeRequest { node: String::new() };
        asked::<NodeLeave>(stage, LEECHER, to, itself).await?.expect("it may leave");
        let staying = handle.state(|state| {
            let members = state.members().values();
            let staying = members.filter(|member| member.liveness == Liveness::Alive);
            staying.map(|member| member.id).collect::<Vec<_>>()
        });
        let staying = staying.expect("it leads");
        assert_eq!((staying.len(), staying.contains(&leecher)), (6, false));
        Ok(())
    });
}

#[test]
fn a_task_is_its_submitters_and_leechers_have_only_what_they_are_allowed() {
    play_scene(19, async |stage| {
        story::gather(stage).await?;
        let (at, handle) = leader(stage);
        let to = node(stage, at);
        let of = |step, count| TasksSubmitRequest {
            tasks: vec![TaskSpec::of(step); count],
            manifest: None,
        };
        let (long, noop) = (|| tasks::work(60_000, ""), || Step::of(TaskKind::Noop, &[]));
        let id = asked::<TasksSubmit>(stage, WORKER, to, of(long(), 1)).await?.expect("it may").id;
        for from in [LEECHER, WORKERS[1]] {
            let (task, why) = (TaskRequest { id }, "those of a master may");
            refused::<TaskCancel>(stage, from, task, why).await?;
            refused::<TaskRetry>(stage, from, task, why).await?;
            refused::<TaskSpecShow>(stage, from, task, why).await?;
            refused::<TaskLogs>(
                stage,
                from,
                TaskLogsRequest { id, item: 0, attempt: 0, offset: 0 },
                why,
            )
            .await?;
        }
        asked::<TaskCancel>(stage, WORKER, to, TaskRequest { id }).await?.expect("it is its own");

        refused::<TasksSubmit>(stage, LEECHER, of(noop(), 1), "leechers.tasks_max").await?;
        let values = [("leechers.tasks_max".to_owned(), "2".to_owned())].into();
        let allow = handle.operate::<ClusterConfigSet>(ConfigSetRequest { values, base: None });
        stage.during(allow).await?.expect("a master may");
        refused::<TasksSubmit>(stage, LEECHER, of(noop(), 3), "more than 2").await?;
        refused::<TasksSubmit>(stage, LEECHER, of(long(), 1), "kind exec").await?;
        asked::<TasksSubmit>(stage, LEECHER, to, of(noop(), 2)).await?.expect("it is allowed");
        Ok(())
    });
}
