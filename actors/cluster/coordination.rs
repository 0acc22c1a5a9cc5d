//! Coordination: commands and questions from anywhere on this node reach the leader.
//!
//! A command gets its request id here, once; every retry carries the same id, so that it takes effect
//! at most once however often the leadership moves while it is on its way.

use std::time::Duration;

use actix::{Actor, Handler, Message};
use bytes::Bytes;
use ipfs_kit_core::access::Credential;
use ipfs_kit_core::command::{Command, Op, Outcome, Refusal, RequestId};
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::hint::Step;
use ipfs_kit_core::id::NodeId;
use ipfs_kit_core::ops::Site;
use ipfs_kit_core::proto::{Forwarded, OperationFailure, Request, Response};
use ipfs_kit_core::quorum::NoQuorum;
use ipfs_kit_core::task::TaskRefusal;
use tokio::time::Instant;

use crate::cluster::guide::Guide;
use crate::cluster::outlook::Outlook;
use crate::cluster::request_ids::RequestIds;
use crate::cluster::rpc::unexpected;
use crate::consensus::{ConsensusHandle, ProposeError};
use crate::supervision::{Answer, Ctx, supervised};

/// First pause between two tries; doubles up to [`PAUSE_MAX`].
const PAUSE_MIN: Duration = Duration::from_millis(20);
/// Longest pause between two tries.
const PAUSE_MAX: Duration = Duration::from_millis(150);
/// One try. A command may be asked for twice, and reading twice costs little.
const TRY_MAX: Duration = Duration::from_millis(1_500);

/// What the actor is made of; everything in it survives its restarts.
#[derive(Clone)]
pub struct Deps {
    /// This node.
    pub node: NodeId,
    /// Consensus, where it runs here.
    pub consensus: ConsensusHandle,
    /// Whom to ask.
    pub guide: Guide,
    /// Whether anything can be decided.
    pub outlook: Outlook,
    /// Request ids of this run. They outlive restarts: an id is never used twice.
    pub requests: RequestIds,
}

/// See the module.
pub struct Coordination {
    deps: Deps,
}

/// Commits one command, wherever the leader is.
#[derive(Message, Debug, Clone)]
#[rtype(result = "Result<Outcome, SubmitError>")]
pub struct Submit {
    /// The command.
    pub op: Op,
    /// The id under which it was proposed before; it takes effect once. None: a new command.
    pub request: Option<RequestId>,
    /// How long to try.
    pub within: Duration,
    /// For which member; none: this one. Where this node leads, members take turns.
    pub member: Option<NodeId>,
}

impl Submit {
    /// A new command.
    pub fn new(op: Op, within: Duration) -> Self {
        Self { op, request: None, within, member: None }
    }

    /// For another member than this one.
    #[must_use]
    pub fn of(self, member: NodeId) -> Self {
        Self { member: Some(member), ..self }
    }
}

/// Waits until everything acknowledged before now shows in this master's state. Gives up at once where no
/// leader feeds it: then another master has to answer.
#[derive(Message, Debug, Clone, Copy)]
#[rtype(result = "Result<u64, SubmitError>")]
pub struct ReadBarrier {
    /// How long to try.
    pub within: Duration,
}

/// Runs an operation of the registry on a member that can; one member is asked.
#[derive(Message, Debug, Clone)]
#[rtype(result = "Result<Bytes, ForwardError>")]
pub struct Forward {
    /// The id under which it takes effect once.
    pub request: RequestId,
    /// Where it belongs.
    pub site: Site,
    /// Its name.
    pub name: String,
    /// Its request, packed.
    pub asked: Bytes,
    /// How long the member may take.
    pub within: Duration,
    /// How often it was tried before; another member is asked each time.
    pub attempt: u32,
    /// What its caller has presented, unless that is the operator.
    pub credential: Option<Credential>,
}

/// Why an operation has no result.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ForwardError {
    /// It ran and failed, or was refused.
    Failed(OperationFailure),
    /// Nobody could be asked, or who was asked is not the right one; ask again.
    Nowhere(String),
}

/// Why a command has no outcome.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SubmitError {
    /// It was committed and refused; nothing changed, and a retry gets the same answer.
    #[error(transparent)]
    Refused(#[from] Refusal),
    /// Nothing can be decided now. What was proposed before may still take effect, at most once.
    #[error(transparent)]
    NoQuorum(#[from] NoQuorum),
    /// Nobody led, or nobody answered, for the whole time. It may still take effect, at most once.
    #[error("no leader answered within {within_ms} ms ({last})")]
    NoLeader {
        /// How long was tried.
        within_ms: u64,
        /// The last failure.
        last: String,
    },
    /// It never fits into an entry.
    #[error("{len_bytes} bytes of commands exceed the size limit of a log entry")]
    TooLarge {
        /// Its size.
        len_bytes: usize,
    },
}

impl Coordination {
    /// A fresh actor over what survives.
    pub fn new(deps: Deps) -> Self {
        Self { deps }
    }
}

impl Actor for Coordination {
    type Context = Ctx<Self>;
}

supervised!(Coordination);

impl Handler<Submit> for Coordination {
    type Result = Answer<Result<Outcome, SubmitError>>;

    fn handle(&mut self, submit: Submit, _: &mut Ctx<Self>) -> Self::Result {
        let deps = self.deps.clone();
        Answer::later("submit", async move { deps.submit(submit).await })
    }
}

impl Handler<ReadBarrier> for Coordination {
    type Result = Answer<Result<u64, SubmitError>>;

    fn handle(&mut self, barrier: ReadBarrier, _: &mut Ctx<Self>) -> Self::Result {
        let deps = self.deps.clone();
        Answer::later("read-barrier", async move { deps.read_barrier(barrier.within).await })
    }
}

impl Handler<Forward> for Coordination {
    type Result = Answer<Result<Bytes, ForwardError>>;

    fn handle(&mut self, forward: Forward, _: &mut Ctx<Self>) -> Self::Result {
        let deps = self.deps.clone();
        Answer::later("forward", async move { deps.forward(forward).await })
    }
}

impl Deps {
    async fn submit(&self, submit: Submit) -> Result<Outcome, SubmitError> {
        let request = submit.request.unwrap_or_else(|| self.requests.next());
        let command = Command { request, op: submit.op };
        let member = submit.member.unwrap_or(self.node);
        let mut tries = Tries::new(submit.within);
        loop {
            self.outlook.check_quorum()?;
            let target = self.guide.for_leader(tries.count);
            match self.propose_to(target, member, &command).await? {
                Ok(Outcome::Refused(refusal)) => return Err(refusal.into()),
                Ok(outcome) => return Ok(outcome),
                Err(reason) => tries.pause(reason).await?,
            }
        }
    }

    async fn propose_to(
        &self,
        target: Option<NodeId>,
        member: NodeId,
        command: &Command,
    ) -> Result<Result<Outcome, String>, SubmitError> {
        let Some(target) = target else { return Ok(Err("no master is known".into())) };
        let outcomes = if target == self.node {
            let proposed = self.consensus.propose(member, vec![command.clone()]);
            match tokio::time::timeout(TRY_MAX, proposed).await {
                Ok(Ok(outcomes)) => outcomes,
                Ok(Err(ProposeError::TooLarge { len_bytes })) => {
                    return Err(SubmitError::TooLarge { len_bytes });
                }
                Ok(Err(error)) => return Ok(Err(self.denied_here(&error))),
                Err(_) => return Ok(Err(silence(target))),
            }
        } else {
            let request = Request::Propose { commands: vec![command.clone()] };
            match self.guide.ask(target, &request, TRY_MAX).await {
                Ok(Response::Proposed(outcomes)) => outcomes,
                Ok(other) => return Ok(Err(unexpected(target, &other).to_string())),
                Err(error) => return Ok(Err(error.to_string())),
            }
        };
        let outcome = outcomes.into_iter().next();
        Ok(outcome.ok_or_else(|| format!("node {target} answered without an outcome")))
    }

    async fn read_barrier(&self, within: Duration) -> Result<u64, SubmitError> {
        let mut tries = Tries::new(within);
        loop {
            self.outlook.check_quorum()?;
            // Only the leader that feeds this master is of use: what another one knows does not get here.
            let Some(leader) = self.consensus.leader().filter(|_| self.guide.follows()) else {
                return Err(tries.give_up("this master has no contact with a leader".into()));
            };
            let index = if leader == self.node {
                match tokio::time::timeout(TRY_MAX, self.consensus.read_index()).await {
                    Ok(index) => index.map_err(|error| self.denied_here(&error)),
                    Err(_) => Err(silence(leader)),
                }
            } else {
                match self.guide.ask(leader, &Request::ReadIndex, TRY_MAX).await {
                    Ok(Response::ReadIndex(index)) => Ok(index),
                    Ok(other) => Err(unexpected(leader, &other).to_string()),
                    Err(error) => Err(error.to_string()),
                }
            };
            match index {
                Ok(index) => {
                    self.wait_applied(index, &tries).await?;
                    return Ok(index);
                }
                Err(reason) => tries.pause(reason).await?,
            }
        }
    }

    async fn wait_applied(&self, index: u64, tries: &Tries) -> Result<(), SubmitError> {
        match tokio::time::timeout_at(tries.until, self.consensus.reach(index)).await {
            Ok(reached) => reached.map_err(|unfed| tries.give_up(unfed.to_string())),
            Err(_) => Err(tries.give_up("this master lags behind the leader".into())),
        }
    }

    async fn forward(&self, forward: Forward) -> Result<Bytes, ForwardError> {
        let Forward { request, name, asked, within, attempt, credential, .. } = forward;
        let forwarded = Forwarded { request, term: self.guide.term(), name, asked };
        let request = Request::forwarding(forwarded, credential);
        let target = match forward.site {
            Site::Leader => self.guide.for_leader(attempt),
            Site::Master | Site::AnyMaster | Site::Local | Site::Any => {
                self.guide.for_master(attempt)
            }
        };
        let Some(node) = target.filter(|target| *target != self.node) else {
            return Err(ForwardError::Nowhere("no leader is known".into()));
        };
        let reason = match self.guide.ask(node, &request, within).await {
            Ok(Response::Operation { result }) => return result.map_err(ForwardError::Failed),
            Ok(Response::OperationFailed { failure, reason }) => {
                return Err(ForwardError::Failed(failure.reason(reason)));
            }
            Ok(other) => unexpected(node, &other).to_string(),
            Err(error) => error.to_string(),
        };
        Err(ForwardError::Nowhere(reason))
    }

    /// Consensus on this node did not do it.
    fn denied_here(&self, error: &ProposeError) -> String {
        if let ProposeError::NotLeader { leader } | ProposeError::Lost { leader } = error {
            self.guide.denied(self.node, *leader);
        }
        error.to_string()
    }
}

struct Tries {
    within: Duration,
    until: Instant,
    pause: Duration,
    count: u32,
}

impl Tries {
    fn new(within: Duration) -> Self {
        Self { within, until: Instant::now() + within, pause: PAUSE_MIN, count: 0 }
    }

    fn over(&self) -> bool {
        Instant::now() >= self.until
    }

    fn give_up(&self, last: String) -> SubmitError {
        SubmitError::NoLeader { within_ms: self.within.as_millis() as u64, last }
    }

    /// After a try that failed; an error when the time is over.
    async fn pause(&mut self, reason: String) -> Result<(), SubmitError> {
        if self.over() {
            return Err(self.give_up(reason));
        }
        // Whoever was named is asked at once, but only now and then: two confused masters naming each other
        // must not make this a busy loop.
        if !self.count.is_multiple_of(4) {
            tokio::time::sleep(self.pause).await;
            self.pause = (self.pause * 2).min(PAUSE_MAX);
        }
        self.count += 1;
        Ok(())
    }
}

fn silence(node: NodeId) -> String {
    format!("node {node} did not answer within {} ms", TRY_MAX.as_millis())
}

/// The failure that users see when nobody leads.
pub fn no_quorum(error: &SubmitError) -> OperationFailure {
    match error {
        SubmitError::Refused(refusal) => refusal_failure(refusal),
        SubmitError::NoQuorum(why) => no_quorum_now(why),
        SubmitError::NoLeader { .. } => OperationFailure::new(Code::NoQuorum, error.to_string())
            .hint("try again; `status` shows the leader and which members are up"),
        SubmitError::TooLarge { .. } => OperationFailure::new(Code::TooLarge, error.to_string())
            .hint("split it into smaller requests"),
    }
}

/// The failure that users see while nothing can be decided.
pub fn no_quorum_now(why: &NoQuorum) -> OperationFailure {
    let missing: Vec<String> = why.missing.iter().map(NodeId::to_string).collect();
    let hint = match missing.is_empty() {
        true => Step::CheckWays.to_string(),
        false => format!(
            "restart {}, or {}; stored content can still be read",
            missing.join(", "),
            Step::CheckWays
        ),
    };
    OperationFailure::new(Code::NoQuorum, why.to_string()).hint(hint)
}

/// The failure that users see when a command was refused.
pub fn refusal_failure(refusal: &Refusal) -> OperationFailure {
    let (code, hint) = match refusal {
        Refusal::NotPinned { .. } => (Code::NotFound, Some("`pin.ls` shows what is pinned")),
        Refusal::NotClaimed { .. } => (
            Code::NotPermitted,
            Some("owners can remove their own claims; users of masters can remove any"),
        ),
        Refusal::OverLimit { .. } => (
            Code::NotPermitted,
            Some("`cluster.limits` shows the limits; users of masters can change them"),
        ),
        Refusal::NothingClaimed { .. } => {
            (Code::NotFound, Some("`pin.status` lists the claims on a root and their owners"))
        }
        Refusal::SeveralClaims { .. } => {
            (Code::Usage, Some("specify the name of the claim to remove"))
        }
        Refusal::UnknownNode { .. } => (Code::NotFound, Some("`node.ls` shows the members")),
        Refusal::UnknownToken
        | Refusal::WrongSecret
        | Refusal::TokenExpired
        | Refusal::TokenUsed
        | Refusal::RoleAboveCap { .. } => {
            (Code::Token, Some("`cluster.token.create` creates a new one"))
        }
        Refusal::Task(TaskRefusal::Unknown { .. }) => {
            (Code::NotFound, Some("`task.ls` lists the retained tasks"))
        }
        Refusal::Task(TaskRefusal::Full) => (Code::Busy, Some("try again when some have finished")),
        Refusal::Task(TaskRefusal::NotForLeechers { .. }) => {
            (Code::NotPermitted, Some("`cluster.config` shows what leechers may do"))
        }
        Refusal::Task(TaskRefusal::Invalid { .. }) => {
            (Code::Usage, Some("nothing was submitted; `task.kinds` shows what can be run"))
        }
        Refusal::Task(TaskRefusal::Untimely { .. }) => {
            (Code::Conflict, Some("`task.show` shows its state"))
        }
        Refusal::Quota { .. } | Refusal::Task(TaskRefusal::Quota { .. }) => {
            (Code::Quota, Some(QUOTA_HINT))
        }
        Refusal::OutOfBounds { .. } => (Code::Usage, None),
        Refusal::NameTaken { .. } => {
            (Code::Conflict, Some("choose another name, or remove the other member first"))
        }
        _ => (Code::Conflict, None),
    };
    let failure = OperationFailure::new(code, refusal.to_string());
    match hint {
        Some(hint) => failure.hint(hint),
        None => failure,
    }
}

const QUOTA_HINT: &str =
    "remove pins or files, wait for unfinished work, or ask an administrator to run `user.quota`";
