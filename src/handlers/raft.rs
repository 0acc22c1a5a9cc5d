//! Who leads, who is where in the log, and what stands there.

use std::sync::Arc;
use std::time::Duration;

use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::causes::with_causes;
use ipfs_kit_actors::consensus::{ConsensusHandle, ProposeError, RaftStatus, newest_entries};
use ipfs_kit_actors::ports::{WorkLane, work};
use ipfs_kit_consensus::{EntryKind, LogEntry, MembershipEntry, PeerState, RaftId};
use ipfs_kit_core::codec::{self, Kind};
use ipfs_kit_core::command::Entry;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::NodeId;
use ipfs_kit_core::limits;
use ipfs_kit_core::member::RaftStanding;
use ipfs_kit_core::ops::{
    self, Handles, LeaderInfo, LeaderTransferRequest, Nothing, RaftLogEntry, RaftLogPage,
    RaftLogRequest, RaftPeer, RaftPeers, RaftSnapshot,
};

use crate::members::find_member;
use crate::refusals::{not_leader, stopping};
use crate::{Caller, Context, failure};

/// How long a planned transfer may take: several elections.
const TRANSFER_WITHIN: Duration = Duration::from_secs(10);

/// Raft gives a transfer up after an election timeout; then it is asked for again.
const ASK_AGAIN: Duration = Duration::from_secs(2);

/// Entries that are shown when nobody says how many.
const ENTRIES: u32 = 20;

/// Bytes of entries that are read for one answer.
const ENTRIES_BYTES: u64 = 4 << 20;

/// Commands of an entry that are shown.
const COMMANDS_SHOWN: usize = 5;

fn name_of(ctx: &Context, node: NodeId) -> Result<String, Failure> {
    let name = |consensus: &ConsensusHandle| {
        consensus.state.read(|state| state.members().get(&node).map(|m| m.spec.name.clone()))
    };
    Ok(name(ctx.consensus()).unwrap_or_default())
}

fn leader_info(ctx: &Context) -> Result<LeaderInfo, Failure> {
    let (leader, term) =
        ctx.consensus().status.read(|status: &RaftStatus| (status.leader, status.term));
    let node = leader.ok_or_else(not_leader)?;
    Ok(LeaderInfo { node, name: name_of(ctx, node)?, term })
}

/// The other voter that has most of the log and answers.
async fn successor(ctx: &Context) -> Result<NodeId, Failure> {
    let seen = ctx.consensus().look().await.map_err(|_| not_leader())?;
    let status = seen.status;
    let ticks = (TRANSFER_WITHIN.as_millis() / seen.tick.as_millis().max(1)) as u64;
    let heard = status.heard_within(ticks);
    let voters = status.conf.voters.iter().filter(|id| **id != status.id && heard.contains(id));
    let best = voters.max_by_key(|id| (status.matched(**id), std::cmp::Reverse(id.get())));
    best.map(|id| NodeId(id.get())).ok_or_else(|| {
        let message = "there is no other master that could become leader".to_owned();
        failure(Code::Conflict, message)
            .hint("add one: `cluster.token.create role=master`; `cluster.raft.peers` lists them")
    })
}

impl Handles<ops::LeaderShow, Caller> for Context {
    async fn handle(&self, _: Nothing, _: Caller) -> Result<LeaderInfo, Failure> {
        // One that has been replaced without knowing finds out.
        self.linearizable(|_| ()).await?;
        leader_info(self)
    }
}

impl Handles<ops::LeaderTransfer, Caller> for Context {
    async fn handle(
        &self,
        request: LeaderTransferRequest,
        _: Caller,
    ) -> Result<LeaderInfo, Failure> {
        let consensus = self.consensus();
        let (voters, term, own) = consensus
            .status
            .read(|status: &RaftStatus| (status.voters.clone(), status.term, status.leader));
        let own = own.ok_or_else(not_leader)?;
        let to = match request.node.as_str() {
            "" if request.term.is_some_and(|ends| ends < term) => return leader_info(self),
            "" => successor(self).await?,
            text => find_member(self, text)?,
        };
        if to == own {
            return leader_info(self);
        }
        if !voters.contains(&to) {
            return Err(failure(
                Code::Conflict,
                format!("{to} is not a voter, so it can't become leader"),
            )
            .hint("`cluster.raft.peers` shows the voters"));
        }
        let has_moved = || consensus.leader().filter(|leader| *leader != own);
        let moved = async {
            loop {
                consensus.transfer(to).map_err(|_| not_leader())?;
                let wait = tokio::time::timeout(ASK_AGAIN, consensus.until(has_moved));
                if let Ok(leader) = wait.await {
                    return Ok(leader);
                }
            }
        };
        let leader = tokio::time::timeout(TRANSFER_WITHIN, moved).await.unwrap_or_else(|_| {
            let message = format!("{to} did not take over leadership; {own} remains the leader");
            Err(failure(Code::Timeout, message)
                .hint("`cluster.raft.peers` shows whether it is up and has the whole log"))
        })?;
        if leader != to {
            return Err(failure(Code::Conflict, format!("{leader} was elected instead of {to}"))
                .hint("run `cluster.leader.transfer` again"));
        }
        leader_info(self)
    }
}

impl Handles<ops::RaftPeersShow, Caller> for Context {
    async fn handle(&self, _: Nothing, _: Caller) -> Result<RaftPeers, Failure> {
        let seen = self.consensus().look().await.map_err(|_| not_leader())?;
        let status = &seen.status;
        if !status.is_leader() {
            return Err(not_leader());
        }
        let peer = |id: &RaftId, raft: RaftStanding| {
            let (node, matched) = (NodeId(id.get()), status.matched(*id));
            let known = status.peers.get(id);
            let silent = known.map(|peer| peer.silent_ticks).filter(|ticks| *ticks != u64::MAX);
            let tick_ms = seen.tick.as_millis() as u64;
            Ok(RaftPeer {
                node,
                name: name_of(self, node)?,
                raft,
                leader: *id == status.id,
                matched,
                behind: status.last.saturating_sub(matched),
                gets_checkpoint: known.is_some_and(|peer| peer.state == PeerState::Snapshot),
                heard_ms_ago: if *id == status.id { Some(0) } else { silent.map(|t| t * tick_ms) },
            })
        };
        let voters = status.conf.voters.iter().map(|id| peer(id, RaftStanding::Voter));
        let learners = status.conf.learners.iter().map(|id| peer(id, RaftStanding::Learner));
        let mut items = voters.chain(learners).collect::<Result<Vec<_>, Failure>>()?;
        items.sort_by_key(|peer| peer.node);
        Ok(RaftPeers {
            leader: NodeId(status.id.get()),
            term: status.term,
            committed: status.commit,
            first: status.first,
            last: status.last,
            items,
        })
    }
}

impl Handles<ops::RaftLog, Caller> for Context {
    async fn handle(&self, request: RaftLogRequest, _: Caller) -> Result<RaftLogPage, Failure> {
        let cluster = &self.cluster;
        let limit = u64::from(request.limit.unwrap_or(ENTRIES)).clamp(1, limits::PAGE_MAX as u64);
        let log = Arc::clone(&cluster.log);
        let read = move || newest_entries(&log, limit, ENTRIES_BYTES);
        let read = work(&*self.executor, WorkLane::Bulk, read).await;
        let entries = read.map_err(|_| stopping())?;
        let entries = entries.map_err(|error| failure(Code::Store, with_causes(&error)))?;
        let committed = cluster.consensus.status.read(|status| status.commit);
        let items = entries.into_iter().map(|entry| in_words(entry, committed)).collect();
        Ok(RaftLogPage { node: cluster.node, items })
    }
}

impl Handles<ops::RaftSnapshotTake, Caller> for Context {
    async fn handle(&self, _: Nothing, _: Caller) -> Result<RaftSnapshot, Failure> {
        let cluster = &self.cluster;
        let written = cluster.consensus.checkpoint().await;
        let written = written.map_err(|error: ProposeError| {
            failure(Code::Busy, format!("no checkpoint was written: {error}"))
                .hint("try again in a moment")
        })??;
        let (index, term, size_bytes) = (written.index, written.term, written.size_bytes);
        Ok(RaftSnapshot { node: cluster.node, index, term, size_bytes })
    }
}

/// An entry for people. One that this program does not understand says so.
fn in_words(entry: LogEntry, committed: u64) -> RaftLogEntry {
    let LogEntry { index, term, kind, data } = entry;
    let shown = |commands: Vec<String>, command_count: usize, at_ms: u64| RaftLogEntry {
        index,
        term,
        committed: index <= committed,
        at_ms: Some(at_ms).filter(|at_ms| *at_ms > 0),
        commands,
        command_count: command_count as u64,
    };
    let data = match kind {
        EntryKind::Normal if data.is_empty() => {
            return shown(vec!["a new leader begins its term".to_owned()], 0, 0);
        }
        EntryKind::Normal => Ok(data),
        EntryKind::Membership => MembershipEntry::decode(data).map(|change| change.context),
    };
    let entry = data.map_err(|error| error.to_string()).and_then(|data| {
        codec::open::<Entry>(Kind::Entry, &data, limits::ENTRY_BYTES_MAX)
            .map_err(|error| error.to_string())
    });
    match entry {
        Ok(entry) => {
            let words = entry.commands.iter().take(COMMANDS_SHOWN);
            let words = words.map(|command| command.op.in_words()).collect();
            shown(words, entry.commands.len(), entry.stamped_ms)
        }
        Err(reason) => shown(vec![format!("can't be read: {reason}")], 0, 0),
    }
}
