//! What a leader does with a heartbeat: it judges the member, its registration, its addresses and its program.

use std::time::Duration;

use actix::{Handler, Message};
use ipfs_kit_core::cluster::announced::differs;
use ipfs_kit_core::cluster::failure::{self, HeartbeatAnswer};
use ipfs_kit_core::command::Op;
use ipfs_kit_core::id::{Incarnation, NodeId};
use ipfs_kit_core::level::{Level, Program};
use ipfs_kit_core::member::{Member, Role};
use ipfs_kit_core::proto::{Heartbeat, HeartbeatReply, Request, Response};
use ipfs_kit_core::role::probe::Probe;
use ipfs_kit_core::setting::Setting;
use ipfs_kit_core::state::ClusterState;
use tokio::time::Instant;

use super::{HeardOf, Monitoring};
use crate::cluster::dial_back::{DIAL_WITHIN, dial_back};
use crate::cluster::rpc::{Rpc, RpcError, unexpected};
use crate::deadlines;
use crate::supervision::Ctx;

/// How long a member may take to say what it runs.
const PROGRAM_WITHIN: Duration = Duration::from_secs(2);

/// What a member said of its program.
#[derive(Message)]
#[rtype(result = "()")]
struct Counted {
    node: NodeId,
    incarnation: Incarnation,
    answer: Result<Option<Program>, RpcError>,
}

#[derive(Message)]
#[rtype(result = "()")]
struct Probed {
    node: NodeId,
    unreachable: Option<(String, String)>,
}

impl Monitoring {
    /// The leader's answer to a heartbeat; none while it does not know where the log is.
    pub(super) fn judge(
        &mut self,
        ctx: &mut Ctx<Self>,
        heartbeat: Heartbeat,
        probe: Option<Probe>,
    ) -> Option<HeartbeatReply> {
        let node = heartbeat.node;
        let member = self.deps.consensus.state.read(|state| state.members().get(&node).cloned());
        let Some(member) = member else { return Some(HeartbeatReply::NotAMember) };
        if let Some(level) = self.check_program(ctx, node, heartbeat.incarnation) {
            return Some(HeartbeatReply::Outdated { level });
        }
        let runs = heartbeat.spec.role;
        let judged = match differs(&member.spec, &heartbeat.spec) {
            true => self.deps.consensus.state.read(|state| {
                state.judge_registration(node, &heartbeat.spec).map(|()| heartbeat.spec)
            }),
            false => Ok(heartbeat.spec),
        };
        let (spec, refused) = match judged {
            Ok(spec) => (spec, None),
            Err(refusal) => (member.spec.clone(), Some(refusal.to_string())),
        };
        let (incarnation, addrs) = (heartbeat.incarnation, spec.addrs.clone());
        let answer = self.drive(ctx, failure::Input::Heartbeat { node, incarnation, addrs });
        match answer? {
            HeartbeatAnswer::Welcome => {}
            HeartbeatAnswer::Wait { retry_ms } => return Some(HeartbeatReply::Wait { retry_ms }),
            HeartbeatAnswer::IdentityInUse { other, addrs } => {
                return Some(HeartbeatReply::IdentityInUse { other, addrs });
            }
            // The detector learns of a member with the next change of the view.
            HeartbeatAnswer::NotAMember => return None,
        }
        if node != self.deps.node {
            self.note_accepted();
        }
        self.deps.consensus.hear_clock(node, heartbeat.wall_ms);
        let wishes = self.announced.hear(self.now_ms(), node, &member.spec, &spec);
        if wishes.dial && node != self.deps.node {
            self.probe(ctx, &member, spec.addrs.clone());
        }
        if wishes.register {
            self.submit(ctx, Op::Register { node, spec });
        }
        if !heartbeat.reports.is_empty() {
            (self.deps.outcomes)(node, heartbeat.reports);
        }
        let unreachable = self.deps.heard.write(|heard| {
            let of = heard.entry(node).or_insert_with(|| HeardOf {
                at: Instant::now(),
                runs,
                usage: heartbeat.usage,
                wall_ms: heartbeat.wall_ms,
                program: self.census.program(node).cloned(),
                unreachable: None,
                probed: None,
            });
            (of.at, of.runs, of.usage) = (Instant::now(), runs, heartbeat.usage);
            of.wall_ms = heartbeat.wall_ms;
            of.unreachable.clone()
        });
        if let Some(probe) = probe {
            self.hear_probe(node, probe);
        }
        let mut away = self.machine.away().clone();
        // Only masters connect to every member, so the others cannot tell which ones a new leader has not found.
        if member.spec.role != Role::Master && self.deps.outlook.has_dialled.read(|it| *it) {
            let is_unheard = |node: &NodeId| self.machine.incarnation(*node).is_none();
            away.extend(self.deps.outlook.unconfirmed().into_iter().filter(is_unheard));
        }
        let away = away.into_iter().collect();
        self.own_beacon().map(|beacon| HeartbeatReply::Welcome {
            beacon,
            unreachable,
            refused,
            away,
        })
    }

    /// Asks each run of a member once what it is; the cluster's level, if its program does not know it.
    fn check_program(
        &mut self,
        ctx: &mut Ctx<Self>,
        node: NodeId,
        incarnation: Incarnation,
    ) -> Option<Level> {
        if self.census.hear(node, incarnation) {
            let (own, rpc) = (self.deps.node, self.deps.rpc.clone());
            ctx.task("ask-program", deadlines::PULSE, async move {
                let answer = match node == own {
                    true => Ok(Some(Program::own())),
                    false => ask_program(&rpc, node).await,
                };
                Counted { node, incarnation, answer }
            });
        }
        let level = self.deps.consensus.state.read(ClusterState::level);
        self.census.is_outdated(node, level).then_some(level)
    }

    /// Commits the next level once every member knows it.
    pub(super) fn raise_level(&self, ctx: &mut Ctx<Self>) {
        let next = self
            .deps
            .consensus
            .state
            .read(|state| self.census.next(state.level(), state.members().values()));
        if let Some(level) = next {
            tracing::info!(%level, "every member knows a higher level");
            self.submit(ctx, Op::Set { setting: Setting::Level(level) });
        }
    }

    /// Dials a member back at each advertised address.
    fn probe(&mut self, ctx: &mut Ctx<Self>, member: &Member, addrs: Vec<String>) {
        let (node, key) = (member.id, member.spec.key);
        let peers = self.deps.rpc.peers().clone();
        ctx.task("dial-back", deadlines::MEMBERS, async move {
            let mut unreachable = None;
            for addr in addrs {
                if let Err(reason) = dial_back(&*peers, key, &addr, DIAL_WITHIN).await {
                    unreachable.get_or_insert((addr, reason));
                }
            }
            Probed { node, unreachable }
        });
    }
}

/// What a member runs; `None` if its program does not know the question.
async fn ask_program(rpc: &Rpc, node: NodeId) -> Result<Option<Program>, RpcError> {
    match rpc.call(node, &Request::Program, PROGRAM_WITHIN).await {
        Ok(Response::Program(program)) => Ok(Some(program)),
        Ok(other) => Err(unexpected(node, &other)),
        Err(RpcError::Refused { .. }) => Ok(None),
        Err(error) => Err(error),
    }
}

impl Handler<Counted> for Monitoring {
    type Result = ();

    fn handle(&mut self, counted: Counted, ctx: &mut Ctx<Self>) {
        let Counted { node, incarnation, answer } = counted;
        match answer {
            Ok(program) => {
                self.census.learn(node, incarnation, program);
                let program = self.census.program(node).cloned();
                self.deps.heard.write(|heard| {
                    if let Some(of) = heard.get_mut(&node) {
                        of.program = program;
                    }
                });
            }
            Err(reason) => {
                tracing::debug!(%node, %reason, "it did not say what it runs");
                self.census.miss(node, incarnation);
            }
        }
        if self.leading {
            self.raise_level(ctx);
        }
    }
}

impl Handler<Probed> for Monitoring {
    type Result = ();

    fn handle(&mut self, probed: Probed, _: &mut Ctx<Self>) {
        self.deps.heard.write(|heard| {
            if let Some(of) = heard.get_mut(&probed.node) {
                of.unreachable = probed.unreachable;
            }
        });
    }
}
