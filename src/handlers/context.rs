//! The [`Context`] of every handler: who is calling, and how to commit, read and call other operations.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Deref;
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures_util::future::BoxFuture;
use ipfs_kit_actors::api::{CallOptions, Failure};
use ipfs_kit_actors::cluster::coordination::{
    ReadBarrier, Submit, SubmitError, no_quorum, no_quorum_now, refusal_failure,
};
use ipfs_kit_actors::consensus::ProposeError;
use ipfs_kit_actors::content::guard::Whole;
use ipfs_kit_actors::node::Parts;
use ipfs_kit_actors::planted::Bug;
use ipfs_kit_actors::shared::Shared;
use ipfs_kit_content::cid::Cid as BlockCid;
use ipfs_kit_core::access::{Credential, Principal};
use ipfs_kit_core::accounts::Accounts;
use ipfs_kit_core::claim::{Owner, UserId};
use ipfs_kit_core::cluster::follow::View;
use ipfs_kit_core::command::{Author, Command, Measured, Op, Outcome};
use ipfs_kit_core::constraint::Constraint;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::{Cid, NodeId};
use ipfs_kit_core::level::{Feature, Level};
use ipfs_kit_core::member::Role;
use ipfs_kit_core::ops::{
    self, Announcing, CidRequest, Erased, Operation, PinAddRequest, undeclared,
};
use ipfs_kit_core::pin::direct;
use ipfs_kit_core::private;
use ipfs_kit_core::rights::{self, Right};
use ipfs_kit_core::state::ClusterState;
use tokio::sync::{Mutex, OnceCell, RwLock};
use tokio::time::Instant;

use crate::denylist::Built;
use crate::import_pins::{ImportPins, Kept};
use crate::refusals::{WITHIN, busy, commit_failure, not_leader, stopping, token_failure};
use crate::{Caller, Privacy, failure};

/// How long coordination may take: a little longer than it tries, so that its own word is heard.
pub const ASK_WITHIN: Duration = Duration::from_secs(21);

/// How long this node's own leadership is relied on: it may be one of the past, or wait for its disk.
const DIRECT_WITHIN: Duration = Duration::from_secs(5);

/// Pause before another member is asked while nobody leads.
pub const LEADER_PAUSE: Duration = Duration::from_millis(40);

/// The paths of a fan-out, once they are read.
type List = Arc<OnceCell<Arc<[String]>>>;

/// What handlers reach above them: the router, and the services that take part in reading and pinning.
pub trait Services: Send + Sync {
    /// Runs a unary operation on the member where it belongs.
    fn route(
        &self,
        name: &'static str,
        request: Erased,
        caller: Caller,
    ) -> BoxFuture<'_, Result<Erased, Failure>>;

    /// Keeps a pin that is being read from being archived.
    fn note_read(&self, root: &BlockCid);

    /// Fails if a pin is about to rely on a remote copy that is damaged.
    fn check_before_archiving<'a>(&'a self, root: &'a Cid) -> BoxFuture<'a, Result<(), Failure>>;

    /// `None` until the announcer has listed the pins.
    fn announcing(&self) -> Option<Announcing>;
}

pub type Pending<'a, T> = BoxFuture<'a, Result<T, Failure>>;

/// Who stores the content of a claim: members after its commit, or a standalone node before it.
pub trait Holders: Sync {
    /// Refuses what can never be placed, before any content is read.
    fn check_placement(
        &self,
        replicas: Option<u16>,
        constraint: &Constraint,
    ) -> Result<(), Failure>;

    /// The content, if it must be stored before the commit. The proof must be kept until then.
    fn fetch<'a>(
        &self,
        ctx: &'a Context,
        request: &'a PinAddRequest,
        owner: Owner,
    ) -> Pending<'a, Option<Whole>>;

    /// Keeps this node's blocks below some roots until the holders have them. `true` marks a direct pin.
    fn lease<'a>(&self, ctx: &'a Context, roots: Vec<(Cid, bool)>) -> Pending<'a, ()>;

    /// Commits the pins of an import, and waits for their replicas.
    fn keep<'a>(&self, ctx: &'a Context, import: ImportPins<'a>) -> Pending<'a, Vec<Kept>>;
}

/// A node as its handlers and services see it. It dereferences to the handles of its actors and stores.
pub struct Context {
    pub parts: Parts,
    pub holders: &'static dyn Holders,
    /// Weak, because the services hold the context.
    services: Weak<dyn Services>,
    /// Read from computing an expiry until its commit, and written to confirm a clock jump. An expiry that was computed
    /// before the confirmation and committed after it would be early by the whole jump.
    pub time_base: RwLock<()>,
    /// Members that content was read from a moment ago.
    pub recent: Shared<(Option<Instant>, Shared<Vec<NodeId>>)>,
    /// Whether the leader may remove this member without asking for its leases again.
    pub(crate) is_leaving: Shared<bool>,
    /// Members that were dialled back a moment ago because they asked for it.
    pub(crate) dialled: Shared<BTreeMap<NodeId, Instant>>,
    /// The lists that jobs have read last: every item of a fan-out needs the same one.
    pub(crate) lists: Shared<VecDeque<(Cid, List)>>,
    pub(crate) denylist: Shared<Option<Built>>,
    /// Held from reading a claim until it is changed, where no single command does both.
    pub(crate) claims_lock: Mutex<()>,
    /// Held while the former standalone state is handed over, or a part of it is removed.
    pub handover_lock: Mutex<()>,
    /// Held while a plan of rebalancing is computed.
    pub(crate) rebalance_plan_lock: Mutex<()>,
}

impl Deref for Context {
    type Target = Parts;

    fn deref(&self) -> &Parts {
        &self.parts
    }
}

impl Context {
    pub fn new(parts: Parts, holders: &'static dyn Holders, services: Weak<dyn Services>) -> Self {
        Self {
            parts,
            holders,
            services,
            time_base: RwLock::default(),
            recent: Shared::default(),
            is_leaving: Shared::default(),
            dialled: Shared::default(),
            lists: Shared::default(),
            denylist: Shared::default(),
            handover_lock: Mutex::default(),
            claims_lock: Mutex::default(),
            rebalance_plan_lock: Mutex::default(),
        }
    }

    pub fn services(&self) -> Result<Arc<dyn Services>, Failure> {
        self.services.upgrade().ok_or_else(stopping)
    }

    pub(crate) fn note_read(&self, root: &BlockCid) {
        self.services.upgrade().inspect(|it| it.note_read(root));
    }

    /// Runs an operation for this node itself, here or where it belongs.
    pub async fn ask<O: Operation>(&self, request: O::Request) -> Result<O::Response, Failure> {
        self.ask_for::<O>(request, self.local_caller()).await
    }

    /// The same for a user of this node. Another member's user would be forwarded with this node's rights.
    pub async fn ask_for<O: Operation>(
        &self,
        request: O::Request,
        caller: Caller,
    ) -> Result<O::Response, Failure> {
        let response = self.services()?.route(O::NAME, Box::new(request), caller).await?;
        response.downcast().map(|response| *response).map_err(|_| undeclared(O::NAME))
    }

    pub fn is_leader(&self) -> bool {
        self.consensus().leading()
    }

    /// This node, for commands that must fail once it no longer leads. The next leader decides from its own state.
    pub fn leader_caller(&self) -> Caller {
        Caller { is_elsewhere: true, ..self.local_caller() }
    }

    /// Commits one command. Where this node does not lead by itself, or when that failed, coordination goes on for
    /// its own users; other members ask the next leader themselves, so that nothing that they have given up here
    /// takes effect when they have long been answered elsewhere.
    pub async fn submit(&self, op: Op, caller: Caller) -> Result<Outcome, Failure> {
        // A request may have taken hours, and its token may have been revoked meanwhile.
        if let Some(Credential::Token(secret)) = caller.credential {
            self.known_accounts(|accounts| accounts.verify(&secret, self.clock.wall_ms()))
                .map_err(token_failure)?;
        }
        let cluster = &self.cluster;
        let attributed = |op: Op| match self.author(caller) {
            Some(author) => op.attributed_to(author),
            None => op,
        };
        if let Some(local) = &self.standalone {
            let (op, measure) = Box::pin(self.measured(op)).await?;
            return local
                .commit([attributed(op)].into_iter().chain(measure).collect())
                .await
                .map_err(commit_failure);
        }
        let op = attributed(op);
        let begun = Instant::now();
        let request = caller.request.unwrap_or_else(|| cluster.requests.next());
        let member = caller.member;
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

    /// A user's claims with their measured sizes, and the command that records these. The content must be stored here.
    async fn measured(&self, mut op: Op) -> Result<(Op, Option<Op>), Failure> {
        let Op::Upsert(Owner::User(_), upserts) = &mut op else { return Ok((op, None)) };
        let mut sizes = Vec::new();
        for upsert in upserts {
            let spec = &mut upsert.claim.placed.spec;
            let (cid, is_direct) = (spec.cid.clone(), direct::is_direct(&spec.metadata));
            let size_bytes = self
                .ask::<ops::DagStat>(CidRequest { cid: direct::scope(&cid, is_direct).into() })
                .await?
                .size_bytes;
            spec.size_bytes = Some(size_bytes);
            sizes.push(Measured { cid, is_direct, size_bytes });
        }
        Ok((op, Some(Op::Measure { sizes })))
    }

    /// Waits until this master's state covers everything acknowledged before, then looks at it.
    pub async fn linearizable<R>(
        &self,
        look: impl FnOnce(&ClusterState) -> R,
    ) -> Result<R, Failure> {
        let consensus = self.consensus();
        if consensus.stands_still() {
            return Err(not_leader());
        }
        if self.standalone.is_some() || self.bugs.has(Bug::ReadIndex) {
            return Ok(consensus.state.read(look));
        }
        if consensus.leading() {
            consensus.read_index().await.map_err(|_| not_leader())?;
        } else {
            let asked = self
                .cluster
                .coordination
                .ask_within(ReadBarrier { within: WITHIN }, ASK_WITHIN)
                .await;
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
    pub async fn submit_to_see(&self, op: Op, caller: Caller) -> Result<(), Failure> {
        self.outcome_of(op, caller).await.map(drop)
    }

    /// The same with its outcome.
    pub(crate) async fn outcome_of(&self, op: Op, caller: Caller) -> Result<Outcome, Failure> {
        let consensus = self.consensus();
        let outcome = self.submit(op, caller).await?;
        let Some(index) = outcome.index() else { return Ok(outcome) };
        // At once, unless the leadership has moved meanwhile. Then whoever leads knows what became of the command.
        match tokio::time::timeout(WITHIN, consensus.reach(index)).await {
            Ok(Ok(())) => Ok(outcome),
            Ok(Err(_)) | Err(_) => Err(not_leader()),
        }
    }

    /// Who the caller is, if it has presented a named token. These exist only where `Feature::Users` does.
    pub(crate) fn author(&self, caller: Caller) -> Option<Author> {
        let Some(Credential::Token(_)) = caller.credential else { return None };
        let (user, token) = self.names_of(caller);
        Some(Author { node: Some(caller.member), user, token: token? })
    }

    /// Looks at the newest users and tokens that this node has, without asking any other.
    pub fn known_accounts<R>(&self, look: impl FnOnce(Accounts<'_>) -> R) -> R {
        self.cluster.known_records(|records| look(Accounts(records)))
    }

    /// The same for the table about private content.
    pub fn privacy<R>(&self, look: impl FnOnce(private::Privacy<'_>) -> R) -> R {
        self.known_accounts(|accounts| look(private::Privacy(accounts.0)))
    }

    /// See [`rights::is_trusted`]; it is about the caller's node.
    pub fn is_trusted(&self, caller: Caller) -> bool {
        self.standing(caller).is_ok_and(|(_, role)| rights::is_trusted(role))
    }

    /// The names of the caller's user and token.
    pub fn names_of(&self, caller: Caller) -> (Option<String>, Option<String>) {
        let Principal::Token { id, user, .. } = caller.principal else { return (None, None) };
        self.known_accounts(|accounts| {
            let user =
                user.map(|id| accounts.user(id).map_or_else(|| id.to_string(), |it| it.name));
            (user, Some(accounts.token(id).map_or_else(|| id.to_string(), |it| it.name)))
        })
    }

    /// This node itself, or its operator.
    pub fn local_caller(&self) -> Caller {
        Caller {
            request: None,
            member: self.cluster.node,
            is_elsewhere: false,
            credential: None,
            principal: Principal::Operator,
            options: CallOptions::default(),
            privacy: Privacy::Any,
        }
    }

    /// This master or worker acting for a user, or for itself while the cluster version does not allow that.
    pub fn caller_for(&self, user: Option<UserId>) -> Caller {
        let node = self.local_caller();
        if !self.level().has(Feature::Delegation) {
            return node;
        }
        let credential = Some(Credential::Delegated(user));
        Caller { credential, principal: Principal::delegated(user), ..node }
    }

    /// The caller's node, and the role that the cluster has given it, whatever it says of itself.
    pub fn standing(&self, caller: Caller) -> Result<(NodeId, Role), Failure> {
        let cluster = &self.cluster;
        let node = caller.member;
        let role_of = |view: &View| view.members().get(&node).map(|member| member.spec.role);
        let role = cluster
            .view
            .read(role_of)
            .ok_or_else(|| failure(Code::NotPermitted, format!("{node} is not a member")))?;
        Ok((node, role))
    }

    /// Whether the caller has a right.
    pub fn check_right(&self, right: Right, caller: Caller) -> Result<(), Failure> {
        caller.check_scope(right.scope(), right.words())?;
        let (_, role) = self.standing(caller)?;
        right.check(role).map_err(|missing| {
            failure(Code::NotPermitted, missing.to_string())
                .hint(format!("run it on a {}; `node.ls` shows them", missing.least))
        })
    }

    /// Whose claims the caller makes and ends.
    pub fn owner(&self, caller: Caller) -> Result<Owner, Failure> {
        match caller.principal.user() {
            Some(user) => Ok(Owner::User(user)),
            None => self.standing(caller).map(|(node, role)| rights::owner(node, role)),
        }
    }

    /// Fails once the leader may remove this member without looking at its leases again.
    pub fn check_not_leaving(&self) -> Result<(), Failure> {
        if self.is_leaving.read(|it| *it) {
            return Err(failure(Code::Conflict, "this member is leaving the cluster".into())
                .hint("add or pin the content on another member"));
        }
        Ok(())
    }

    /// Members that are not known to be up.
    pub fn away(&self) -> BTreeSet<NodeId> {
        self.cluster.outlook.away()
    }

    /// Members that are known to be silent, and so get no work.
    pub fn judged_away(&self) -> BTreeSet<NodeId> {
        self.cluster.outlook.judged_away()
    }

    /// Fails at once where nothing can be decided now.
    pub fn check_quorum(&self) -> Result<(), Failure> {
        let cluster = &self.cluster;
        cluster.outlook.check_quorum().map_err(|why| no_quorum_now(&why))
    }

    pub fn level(&self) -> Level {
        self.view().read(View::level)
    }
}
