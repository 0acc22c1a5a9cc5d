//! Members: shown and taken out.

pub(crate) mod leaving;

use std::collections::BTreeSet;
use std::time::Duration;

use ipfs_kit_actors::api::Failure;
use ipfs_kit_core::command::{MemberOp, Op, Outcome};
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::NodeId;
use ipfs_kit_core::level::Feature;
use ipfs_kit_core::limits::HOST_LEN_BYTES_MAX;
use ipfs_kit_core::member::{Liveness, Member, RaftStanding, Role};
use ipfs_kit_core::ops::{
    self, Handles, HostRequest, MemberProgram, NodeInfo, NodeList, NodeRemoved, NodeRequest,
    Nothing, ProgramList,
};
use ipfs_kit_core::query;
use ipfs_kit_core::records::{TableId, Write};
use ipfs_kit_core::rights::Right;
use ipfs_kit_core::state::ClusterState;

use crate::members::leaving::{check_may_leave, name_warnings};
use crate::refusals::not_leader;
use crate::{Caller, Context, failure};

/// How long a master may take to leave Raft before its removal is given up.
const LEAVE_RAFT_WITHIN: Duration = Duration::from_secs(10);

/// A member with what only this leader knows of it.
pub(crate) fn node_info(ctx: &Context, node: NodeId) -> Option<NodeInfo> {
    describe(ctx, node, &ctx.away())
}

fn describe(ctx: &Context, node: NodeId, away: &BTreeSet<NodeId>) -> Option<NodeInfo> {
    let consensus = ctx.consensus();
    let pins = |state: &ClusterState| Some(state.holding_count(node) as u64);
    let mut info = consensus.state.read(|state| {
        state.members().get(&node).map(|member| query::node_info(member, pins(state)))
    })?;
    info.leader = consensus.leader() == Some(node);
    let cluster = &ctx.cluster;
    info.away = away.contains(&node);
    let heard = cluster.heard.read(|heard| heard.get(&node).cloned());
    if let Some(heard) = heard {
        let tells = consensus.state.read(ClusterState::level).has(Feature::RunningRoles);
        info.runs = tells.then_some(heard.runs);
        info.heard_ms_ago = Some(heard.at.elapsed().as_millis() as u64);
        info.usage = Some(heard.usage);
        info.unreachable = heard.unreachable.map(|(addr, reason)| format!("{addr}: {reason}"));
    }
    Some(info)
}

/// A member that must be named: what is done to it is for good, and a variable that is not set names nobody.
pub(crate) fn find_named(ctx: &Context, text: &str) -> Result<NodeId, Failure> {
    if text.is_empty() {
        return Err(failure(Code::Usage, "no member was specified".into())
            .hint("specify a number, name or peer id; `node.ls` lists the members"));
    }
    find_member(ctx, text)
}

/// A member by number, name or peer id; nothing means the one whose user asks.
pub(crate) fn find_member_for(
    ctx: &Context,
    text: &str,
    caller: Caller,
) -> Result<NodeId, Failure> {
    match (text, caller.member) {
        ("", member) => Ok(member),
        _ => find_member(ctx, text),
    }
}

/// A member by number, name or peer id.
pub fn find_member(ctx: &Context, text: &str) -> Result<NodeId, Failure> {
    let consensus = ctx.consensus();
    let found = consensus
        .state
        .read(|state| query::find_member(state.members(), text).map(|member| member.id));
    found.map_err(|error| {
        let code = match error {
            query::FindError::Unknown { .. } | query::FindError::OnlyNamed { .. } => Code::NotFound,
            query::FindError::Ambiguous { .. } => Code::Usage,
        };
        failure(code, error.to_string()).hint("`node.ls` shows the members")
    })
}

/// What a member runs, as far as this leader has heard.
fn program_of(ctx: &Context, member: &Member) -> MemberProgram {
    let heard =
        ctx.cluster.heard.read(|heard| heard.get(&member.id).and_then(|of| of.program.clone()));
    let (version, level) = heard.map(|program| (program.version, program.level)).unzip();
    MemberProgram { node: member.id, name: member.spec.name.clone(), version, level }
}

/// When this master knows the member no more.
fn removed(ctx: &Context, node: NodeId) -> Option<NodeRemoved> {
    let state = &ctx.consensus().state;
    state.read(|state| {
        let is_gone = !state.members().contains_key(&node);
        is_gone.then(|| NodeRemoved { node, index: state.index(), warnings: Vec::new() })
    })
}

pub(crate) fn is_in_raft(ctx: &Context, node: NodeId) -> Result<bool, Failure> {
    let state = &ctx.consensus().state;
    let standing = state.read(|state| state.members().get(&node).map(|member| member.raft));
    Ok(standing.is_some_and(|standing| standing != RaftStanding::None))
}

fn check_last_master(ctx: &Context, node: NodeId) -> Result<(), Failure> {
    let consensus = ctx.consensus();
    let others = consensus.state.read(|state| {
        let stays = |m: &&ipfs_kit_core::member::Member| {
            m.id != node && m.raft == RaftStanding::Voter && m.liveness == Liveness::Alive
        };
        state.members().values().filter(stays).count()
    });
    if others == 0 {
        return Err(failure(Code::Conflict, format!("{node} is the last live master"))
            .hint("add another master first: `cluster.token.create role=master`"));
    }
    Ok(())
}

/// Waits until the membership reconciler has taken a voter out of Raft that it was told to; it
/// transfers the leadership first if that one has it.
pub(crate) async fn out_of_raft(ctx: &Context, node: NodeId) -> Result<(), Failure> {
    let consensus = ctx.consensus();
    let is_out = || match is_in_raft(ctx, node) {
        Ok(false) => Some(Ok(())),
        Ok(true) => (!consensus.leading()).then(|| Err(not_leader())),
        Err(failure) => Some(Err(failure)),
    };
    let out = tokio::time::timeout(LEAVE_RAFT_WITHIN, consensus.until(is_out)).await;
    out.unwrap_or_else(|_| {
        // No live voter is demoted while a master lacks its vote.
        let promoted = consensus.state.read(|state| {
            let is_pending = |it: &&Member| {
                it.id != node && it.spec.role == Role::Master && it.raft != RaftStanding::Voter
            };
            state.members().values().find(is_pending).map(Member::label)
        });
        let (reason, hint) = match promoted {
            Some(member) => (
                format!("{member} is a master that does not vote yet"),
                "`status` on that member and its log say why; fix that, or demote it first",
            ),
            None => (
                "no safe membership change was possible".to_owned(),
                "a majority of the masters that stay must be up; demote one at a time, and see `node.ls`",
            ),
        };
        Err(failure(Code::Timeout, format!("{node} could not leave raft: {reason}")).hint(hint))
    })
}

impl Handles<ops::ClusterPrograms, Caller> for Context {
    async fn handle(&self, _: Nothing, _: Caller) -> Result<ProgramList, Failure> {
        let state = &self.consensus().state;
        let (level, members) = state.read(|state| {
            (state.level(), state.members().values().cloned().collect::<Vec<Member>>())
        });
        let items = members.iter().map(|member| program_of(self, member)).collect();
        Ok(ProgramList { level, items })
    }
}

impl Handles<ops::NodeRm, Caller> for Context {
    async fn handle(&self, request: NodeRequest, caller: Caller) -> Result<NodeRemoved, Failure> {
        let node = find_named(self, &request.node)?;
        let warnings = name_warnings(self, node).await;
        check_last_master(self, node)?;
        if is_in_raft(self, node)? {
            let draining = Op::SetLiveness { node, liveness: Liveness::Draining };
            self.submit(draining, caller.anew()).await?;
            out_of_raft(self, node).await?;
        }
        match self.submit(Op::Remove { node }, caller).await {
            Ok(Outcome::Done { index }) => Ok(NodeRemoved { node, index, warnings }),
            Ok(other) => Err(failure(
                Code::Protocol,
                format!("unexpected outcome of the removal: {other:?}"),
            )),
            // The planner removes a leaving member too, once nothing is asked of it, and may be first.
            Err(failure) => {
                removed(self, node).map(|it| NodeRemoved { warnings, ..it }).ok_or(failure)
            }
        }
    }
}

impl Handles<ops::NodeRetire, Caller> for Context {
    async fn handle(&self, request: NodeRequest, caller: Caller) -> Result<NodeInfo, Failure> {
        let node = find_named(self, &request.node)?;
        let member = self.linearizable(|state| state.members().get(&node).cloned()).await?;
        let (member, before) = member.zip(node_info(self, node)).ok_or_else(|| gone(node))?;
        if member.is_present() && !self.judged_away().contains(&node) {
            return Err(failure(Code::Conflict, format!("{} is up", member.label()))
                .hint("stop it first, or use `node.leave`"));
        }
        self.submit_to_see(Op::Member(MemberOp::Retire(Box::new(member))), caller).await?;
        Ok(node_info(self, node).unwrap_or(before))
    }
}

impl Handles<ops::NodeHost, Caller> for Context {
    async fn handle(&self, request: HostRequest, caller: Caller) -> Result<Nothing, Failure> {
        if request.host.len() > HOST_LEN_BYTES_MAX {
            return Err(failure(
                Code::Usage,
                format!("a host has at most {HOST_LEN_BYTES_MAX} bytes"),
            ));
        }
        let value = Some(request.host).filter(|it| !it.is_empty()).map(Into::into);
        let writes = vec![Write { key: caller.member.0.to_string(), value, expected: None }];
        self.submit(Op::WriteRecords { table: TableId::HOSTS, writes }, caller)
            .await
            .map(|_| Nothing {})
    }
}

impl Handles<ops::NodeLeave, Caller> for Context {
    async fn handle(&self, request: NodeRequest, caller: Caller) -> Result<NodeInfo, Failure> {
        let node = find_member_for(self, &request.node, caller)?;
        if caller.member != node {
            self.check_right(Right::LetOthersLeave, caller)?;
        }
        let mut warnings = name_warnings(self, node).await;
        warnings.extend(check_may_leave(self, node).await?);
        check_last_master(self, node)?;
        let before = node_info(self, node).ok_or_else(|| gone(node))?;
        let draining = Op::SetLiveness { node, liveness: Liveness::Draining };
        self.submit_to_see(draining, caller).await?;
        // Of whom nothing is asked the planner may have let go already.
        let left = NodeInfo { liveness: Liveness::Draining, ..before };
        Ok(NodeInfo { warnings, ..node_info(self, node).unwrap_or(left) })
    }
}

impl Handles<ops::NodeShow, Caller> for Context {
    async fn handle(&self, request: NodeRequest, caller: Caller) -> Result<NodeInfo, Failure> {
        let node = find_member_for(self, &request.node, caller)?;
        self.linearizable(|_| ()).await?;
        node_info(self, node).ok_or_else(|| gone(node))
    }
}

impl Handles<ops::NodeLs, Caller> for Context {
    async fn handle(&self, _: Nothing, _: Caller) -> Result<NodeList, Failure> {
        let ids = self.linearizable(|state| state.members().keys().copied().collect()).await?;
        let (ids, away): (Vec<NodeId>, _) = (ids, self.away());
        Ok(NodeList {
            items: ids.into_iter().filter_map(|node| describe(self, node, &away)).collect(),
        })
    }
}

impl Handles<ops::NodeKnown, Caller> for Context {
    /// Also where nothing can be decided, and on members that keep no pins but their own.
    async fn handle(&self, _: Nothing, _: Caller) -> Result<NodeList, Failure> {
        let cluster = &self.cluster;
        let away = cluster.outlook.away();
        let members: Vec<Member> =
            cluster.view.read(|view| view.members().values().cloned().collect());
        let consensus = &cluster.consensus;
        let has_all = cluster.has_state();
        let info = |member: &Member| {
            let count = |state: &ClusterState| state.holding_count(member.id) as u64;
            let pins = has_all.then(|| consensus.state.read(count));
            NodeInfo { away: away.contains(&member.id), ..query::node_info(member, pins) }
        };
        let items = members.iter().map(info).collect();
        Ok(NodeList { items })
    }
}

pub(crate) fn gone(node: NodeId) -> Failure {
    failure(Code::NotFound, format!("{node} is no longer a member"))
}
