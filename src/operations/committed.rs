//! What consensus decides for operations, and what it shows them.

use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::cluster::coordination::{
    ReadBarrier, Submit, SubmitError, no_quorum, no_quorum_now, refusal_failure,
};
use ipfs_kit_actors::consensus::ProposeError;
use ipfs_kit_actors::planted::Bug;
use ipfs_kit_core::command::{Command, Op, Outcome};
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::state::ClusterState;
use tokio::time::Instant;

use super::{
    ASK_WITHIN, Caller, DIRECT_WITHIN, LEADER_PAUSE, Operations, WITHIN, busy, failure, no_cluster,
    not_leader,
};

impl Operations {
    /// Commits one command. Where this node does not lead by itself, or when that failed, coordination goes on for
    /// its own users; other members ask the next leader themselves, so that nothing that they have given up here
    /// takes effect when they have long been answered elsewhere.
    pub(super) async fn submit(&self, op: Op, caller: Caller) -> Result<Outcome, Failure> {
        let cluster = self.parts.cluster.as_ref().ok_or_else(no_cluster)?;
        let op = match self.author(caller) {
            Some(author) => op.attributed_to(author),
            None => op,
        };
        let begun = Instant::now();
        let request = caller.request.unwrap_or_else(|| cluster.requests.next());
        let member = caller.member.unwrap_or(cluster.node);
        while cluster.consensus.leading() && begun.elapsed() < WITHIN {
            let command = Command { request, op: op.clone() };
            let proposed = cluster.consensus.propose(member, vec![command]);
            match tokio::time::timeout(DIRECT_WITHIN, proposed).await {
                Ok(Ok(outcomes)) => match outcomes.into_iter().next() {
                    Some(Outcome::Refused(refusal)) => return Err(refusal_failure(&refusal)),
                    Some(outcome) => return Ok(outcome),
                    None => break,
                },
                Ok(Err(ProposeError::TooLarge { len_bytes })) => {
                    return Err(no_quorum(&SubmitError::TooLarge { len_bytes }));
                }
                Ok(Err(error @ ProposeError::Overloaded)) => {
                    if begun.elapsed() >= DIRECT_WITHIN {
                        return Err(failure(Code::Busy, error.to_string())
                            .hint("try again in a moment, with fewer concurrent requests"));
                    }
                    tokio::time::sleep(LEADER_PAUSE).await;
                }
                Ok(Err(_)) | Err(_) => break,
            }
        }
        if caller.is_elsewhere {
            return Err(not_leader());
        }
        let within = WITHIN.saturating_sub(begun.elapsed());
        let submit = Submit { op, request: Some(request), within, member: Some(member) };
        let asked = cluster.coordination.ask_within(submit, within + (ASK_WITHIN - WITHIN)).await;
        asked.map_err(|error| busy(&error))?.map_err(|error: SubmitError| no_quorum(&error))
    }

    /// Waits until this master's state covers everything acknowledged before, then looks at it.
    pub(super) async fn linearizable<R>(
        &self,
        look: impl FnOnce(&ClusterState) -> R,
    ) -> Result<R, Failure> {
        let consensus = self.parts.consensus().ok_or_else(no_cluster)?;
        if consensus.stands_still() {
            return Err(not_leader());
        }
        if self.parts.bugs.has(Bug::ReadIndex) {
            return Ok(consensus.state.read(look));
        }
        if consensus.leading() {
            consensus.read_index().await.map_err(|_| not_leader())?;
        } else {
            let asked =
                self.coordination()?.ask_within(ReadBarrier { within: WITHIN }, ASK_WITHIN).await;
            asked.map_err(|error| busy(&error))?.map_err(|error| match error {
                SubmitError::NoQuorum(why) => no_quorum_now(&why),
                // Another master may know more.
                _ => not_leader(),
            })?;
        }
        Ok(consensus.state.read(look))
    }

    /// Commits one command, and waits until this master's state has it. What is seen there then shows at least what
    /// the command did, so that no majority has to confirm it.
    pub(super) async fn submit_to_see(&self, op: Op, caller: Caller) -> Result<(), Failure> {
        let consensus = self.parts.consensus().ok_or_else(no_cluster)?;
        let outcome = self.submit(op, caller).await?;
        let Some(index) = outcome.index() else { return Ok(()) };
        // At once, unless the leadership has moved meanwhile. Then whoever leads knows what became of the command.
        match tokio::time::timeout(WITHIN, consensus.reach(index)).await {
            Ok(Ok(())) => Ok(()),
            Ok(Err(_)) | Err(_) => Err(not_leader()),
        }
    }
}
