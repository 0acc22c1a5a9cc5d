//! Who reaches whom: each member is dialled from here, dials back, and says what time it has.

use std::time::Duration;

use futures_util::{StreamExt, stream};
use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::cluster::dial_back::{DIAL_WITHIN, dial_back};
use ipfs_kit_actors::node::Cluster;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::NodeId;
use ipfs_kit_core::level::Feature;
use ipfs_kit_core::limits;
use ipfs_kit_core::member::{Member, Role};
use ipfs_kit_core::ops::{
    self, ClockAnswer, Dial, Handles, NodeClock, NodeProbe, Nothing, Operation, ProbeAnswer,
    ProbeRequest, Reach, ReachList,
};
use tokio::time::Instant;

use crate::{Caller, Context, failure};

/// Members looked at together.
const AT_ONCE: usize = 8;

/// How long a member may take to dial back at all addresses.
const BACK_WITHIN: Duration = Duration::from_secs(12);

/// Between two dials back that one member asks for.
const DIAL_PAUSE: Duration = Duration::from_secs(1);

/// How long a member may take to say what time it has.
const CLOCK_WITHIN: Duration = Duration::from_secs(3);

/// Whether a node may be dialled for another member: that one itself, and now and then.
fn may_have_dialled(ctx: &Context, from: NodeId, node: NodeId) -> Result<(), Failure> {
    if from != node {
        let message =
            format!("{from} asked to dial {node}; a member may only request a dial to itself");
        return Err(failure(Code::NotPermitted, message));
    }
    ctx.dialled.write(|dialled| {
        dialled.retain(|_, at| at.elapsed() < DIAL_PAUSE);
        match dialled.insert(node, Instant::now()) {
            None => Ok(()),
            Some(_) => Err(failure(Code::Busy, format!("{node} was dialled a moment ago"))
                .hint("try again in a moment")),
        }
    })
}

async fn reach(ctx: &Context, cluster: &Cluster, member: Member) -> Reach {
    let there = dial(cluster, &member).await;
    let mut reach = Reach {
        node: member.id,
        name: member.spec.name,
        role: member.spec.role,
        there,
        back: None,
        silent: None,
        clock_ahead_ms: None,
        round_trip_ms: None,
    };
    let (asked, before_ms) = (Instant::now(), ctx.clock.wall_ms());
    match ask_member::<NodeClock>(cluster, member.id, &Nothing {}, CLOCK_WITHIN).await {
        Ok(ClockAnswer { wall_ms }) => {
            let round_trip_ms = asked.elapsed().as_millis() as u64;
            let here_ms = before_ms.saturating_add(round_trip_ms / 2);
            reach.clock_ahead_ms = Some(wall_ms.cast_signed() - here_ms.cast_signed());
            reach.round_trip_ms = Some(round_trip_ms);
        }
        Err(reason) => {
            reach.silent = Some(reason);
            return reach;
        }
    }
    let request = ProbeRequest { node: cluster.node };
    match ask_member::<NodeProbe>(cluster, member.id, &request, BACK_WITHIN).await {
        Ok(answer) => reach.back = Some(answer.dials),
        Err(reason) => reach.silent = Some(reason),
    }
    reach
}

impl Handles<ops::NodeReach, Caller> for Context {
    async fn handle(&self, _: Nothing, _: Caller) -> Result<ReachList, Failure> {
        let cluster = &self.cluster;
        let mut others: Vec<Member> = cluster.view.read(|view| {
            let others = view.members().values().filter(|member| member.id != cluster.node);
            others.cloned().collect()
        });
        others.sort_by_key(|member| (member.spec.role != Role::Master, member.id));
        let left_out = others.len().saturating_sub(limits::REACH_MEMBERS_MAX);
        others.truncate(limits::REACH_MEMBERS_MAX);
        let looks = others.into_iter().map(|member| reach(self, cluster, member));
        let items = stream::iter(looks).buffered(AT_ONCE).collect().await;
        Ok(ReachList { items, left_out })
    }
}

impl Handles<ops::NodeProbe, Caller> for Context {
    async fn handle(&self, request: ProbeRequest, caller: Caller) -> Result<ProbeAnswer, Failure> {
        if caller.is_elsewhere {
            let from = caller.member;
            may_have_dialled(self, from, request.node)?;
        }
        let cluster = &self.cluster;
        let member = cluster.view.read(|view| view.members().get(&request.node).cloned());
        let Some(member) = member else {
            let message = format!("node {} is not a member, according to this node", request.node);
            return Err(failure(Code::NotFound, message));
        };
        let peers = cluster.rpc.peers();
        let dials = member.spec.addrs.into_iter().map(|addr| async move {
            let error = dial_back(&**peers, member.spec.key, &addr, DIAL_WITHIN).await.err();
            Dial { addr, error }
        });
        Ok(ProbeAnswer { dials: futures_util::future::join_all(dials).await })
    }
}

impl Handles<ops::NodeClock, Caller> for Context {
    async fn handle(&self, _: Nothing, _: Caller) -> Result<ClockAnswer, Failure> {
        Ok(ClockAnswer { wall_ms: self.clock.wall_ms() })
    }
}

impl Handles<ops::NodeDisks, Caller> for Context {
    async fn handle(&self, _: Nothing, _: Caller) -> Result<ops::DiskHealth, Failure> {
        Ok(ops::DiskHealth { has_failed: self.blocks.dir_failure().is_some() })
    }
}

/// Whether a disk of this node, a master or a worker has failed. It asks them, because the alert comes later.
pub async fn has_failed_disk(ctx: &Context) -> Result<bool, Failure> {
    let cluster = &ctx.cluster;
    let is_asked = |it: &&Member| it.id != cluster.node && it.spec.role != Role::Leecher;
    let others =
        cluster.view.read(|view| Vec::from_iter(view.members().values().filter(is_asked).cloned()));
    let mut answers = stream::iter(others).map(|it| ask_for_disks(ctx, it)).buffered(AT_ONCE);
    let mut has_failed = ctx.blocks.dir_failure().is_some();
    while let Some(answer) = answers.next().await {
        has_failed |= answer?;
    }
    Ok(has_failed)
}

async fn ask_for_disks(ctx: &Context, member: Member) -> Result<bool, Failure> {
    match ask_member::<ops::NodeDisks>(&ctx.cluster, member.id, &Nothing {}, BACK_WITHIN).await {
        Ok(disks) => Ok(disks.has_failed),
        // An earlier release refuses the operation by name. Its disks cannot fail separately.
        Err(reason)
            if reason.contains(ops::NodeDisks::NAME) && !ctx.level().has(Feature::DiskAlerts) =>
        {
            Ok(false)
        }
        Err(reason) => {
            let message = format!(
                "a node that may have it could not be reached: {}: {reason}",
                member.label()
            );
            Err(failure(Code::Unavailable, message)
                .hint("start it, or if it is permanently gone, run `node.rm`"))
        }
    }
}

/// Dials every advertised address of a member anew, for a user of this node.
async fn dial(cluster: &Cluster, member: &Member) -> Vec<Dial> {
    let peers = cluster.rpc.peers();
    let dials = member.spec.addrs.iter().take(limits::ADDRS_MAX).map(|addr| async move {
        let probe = peers.probe(member.spec.key, addr.clone());
        let error = match tokio::time::timeout(DIAL_WITHIN, probe).await {
            Ok(result) => result.err(),
            Err(_) => Some(format!("no answer within {} s", DIAL_WITHIN.as_secs())),
        };
        Dial { addr: addr.clone(), error }
    });
    futures_util::future::join_all(dials).await
}

/// Runs an operation on another member, for this one's user.
pub async fn ask_member<O: Operation>(
    cluster: &Cluster,
    node: NodeId,
    request: &O::Request,
    within: Duration,
) -> Result<O::Response, String> {
    cluster.rpc.run::<O>(&cluster.view, node, request, within).await
}
