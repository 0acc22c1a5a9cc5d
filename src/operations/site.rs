//! Where an operation runs, and how it gets there.

use std::time::Duration;

use bytes::Bytes;
use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::cluster::coordination::{Coordination, Forward, ForwardError, no_quorum_now};
use ipfs_kit_actors::cluster::rpc::RpcError;
use ipfs_kit_core::access::Credential;
use ipfs_kit_core::command::RequestId;
use ipfs_kit_core::follow::View;
use ipfs_kit_core::id::NodeId;
use ipfs_kit_core::level::{Feature, Level};
use ipfs_kit_core::limits;
use ipfs_kit_core::ops::{
    self, Dispatcher, Erased, Handles, OpInfo, Operation, Packing, Route, Site,
};
use ipfs_kit_core::proto::{Forwarded, Request, Response};
use ipfs_kit_supervision::ActorRef;
use tokio::time::Instant;

use super::{
    ASK_WITHIN, Caller, LEADER_PAUSE, NOT_LEADER, Operations, WITHIN, busy, no_cluster,
    nobody_leads,
};

/// What became of an operation that belongs elsewhere.
enum Passed {
    /// Another member's answer.
    Answer(Result<Bytes, Failure>),
    /// Nobody could be asked just now.
    Nowhere(Failure),
}

impl Operations {
    /// Runs an operation with its types for this node itself, here or where it belongs.
    pub fn ask<O: Operation>(
        &self,
        request: O::Request,
    ) -> impl Future<Output = Result<O::Response, Failure>>
    where
        Self: Handles<O, Caller>,
    {
        self.ask_for::<O>(request, self.local_caller())
    }

    /// The same for a user of this node. Another member's user would be forwarded with this node's rights.
    pub(super) async fn ask_for<O: Operation>(
        &self,
        request: O::Request,
        caller: Caller,
    ) -> Result<O::Response, Failure>
    where
        Self: Handles<O, Caller>,
    {
        let response = self.route_request(&Route::of::<O>(), Box::new(request), caller).await?;
        response.downcast().map(|response| *response).map_err(|_| ops::undeclared(O::NAME))
    }

    /// Runs a request here or forwards it, and retries while the leadership moves.
    pub(super) async fn route_request(
        &self,
        route: &Route<Self, Caller>,
        request: Erased,
        caller: Caller,
    ) -> Result<Erased, Failure> {
        let info = self.admit(route.name)?;
        let caller = self.with_request_id(caller);
        // Packed once, however often it is forwarded.
        let mut packed: Option<Bytes> = None;
        let until = Instant::now() + WITHIN;
        let mut attempt = 0;
        loop {
            if self.runs_here(info) {
                let request = route.clone_request(&*request)?;
                match self.handle_and_audit(route, request, caller).await {
                    Err(failure) if failure.code == NOT_LEADER => {
                        if Instant::now() >= until {
                            return Err(nobody_leads(failure.message));
                        }
                    }
                    result => return result,
                }
            } else if self.lacks_view() {
                // It would use the first version's encoding, in which responses lack claims and other later fields.
                if Instant::now() >= until {
                    return Err(nobody_leads(
                        "no master has sent this node the cluster state".into(),
                    ));
                }
            } else {
                let asked = match &packed {
                    Some(asked) => asked.clone(),
                    None => packed.insert(route.pack_request(self.packing(), &*request)?).clone(),
                };
                match self.pass_on(info, asked, caller, attempt, until - Instant::now()).await? {
                    Passed::Answer(result) => return route.unpack_response(&result?),
                    Passed::Nowhere(failure) if Instant::now() >= until => return Err(failure),
                    Passed::Nowhere(_) => {}
                }
            }
            // What any master can do, one that is there does without the others.
            if info.site == Site::Leader || attempt >= limits::MASTERS_MAX as u32 {
                self.check_quorum()?;
            }
            // The leadership is moving; it may come here.
            attempt += 1;
            tokio::time::sleep(LEADER_PAUSE).await;
        }
    }

    /// Fails at once where nothing can be decided now.
    pub(super) fn check_quorum(&self) -> Result<(), Failure> {
        let Some(cluster) = &self.parts.cluster else { return Ok(()) };
        cluster.outlook.check_quorum().map_err(|why| no_quorum_now(&why))
    }

    /// What the other members can read.
    fn packing(&self) -> Packing {
        Packing::at(self.level())
    }

    /// Whether this member has yet to learn the cluster version.
    fn lacks_view(&self) -> bool {
        let is_seed = |view: &View| view.index() == 0 && view.level() == Level::FIRST;
        self.parts.cluster.as_ref().is_some_and(|cluster| cluster.view.read(is_seed))
    }

    pub(super) fn level(&self) -> Level {
        let cluster = self.parts.cluster.as_ref();
        cluster.map_or(Level::FIRST, |cluster| cluster.view.read(View::level))
    }

    /// The caller with a new request ID, which all attempts of one request share.
    fn with_request_id(&self, caller: Caller) -> Caller {
        let request = self.parts.cluster.as_ref().map(|cluster| cluster.requests.next());
        Caller { request, ..caller }
    }

    /// [`Operations::serve`], for a member that asks whoever leads or was asked to pass it on. It is passed on here,
    /// if at all, in the name of the member that it came from.
    pub(super) async fn run_forwarded(
        &self,
        from: NodeId,
        forwarded: Forwarded,
        credential: Option<Credential>,
    ) -> Response {
        let owner = forwarded.request.node;
        let is_here = ops::find(&forwarded.name)
            .is_none_or(|info| info.site != Site::Leader || self.runs_here(info) || from != owner);
        let leader = self.parts.consensus().and_then(|consensus| consensus.leader());
        match (&self.parts.cluster, leader) {
            (Some(cluster), Some(leader))
                if !is_here
                    && leader != cluster.node
                    && leader != from
                    && forwarded.term == cluster.guide.term() =>
            {
                let request = Request::forwarding(forwarded, credential);
                let passed_on = cluster.guide.ask(leader, &request, WITHIN).await;
                passed_on.unwrap_or_else(|error| match error {
                    RpcError::NotLeader { leader, .. } => Response::NotLeader { leader },
                    RpcError::Refused { reason, .. } => Response::Refused { reason },
                    other => Response::Unavailable { reason: other.to_string() },
                })
            }
            _ => {
                let Forwarded { request, name, asked, .. } = forwarded;
                self.serve(owner, &name, &asked, Some(request), credential).await
            }
        }
    }

    /// Runs an operation for a user of another member.
    pub(super) async fn serve(
        &self,
        from: NodeId,
        name: &str,
        asked: &[u8],
        request: Option<RequestId>,
        credential: Option<Credential>,
    ) -> Response {
        let caller =
            Caller { request, member: Some(from), is_elsewhere: true, ..self.local_caller() };
        let Some(info) = ops::find(name) else {
            return Response::Refused { reason: format!("there is no operation {name:?}") };
        };
        if !self.runs_here(info) {
            let leader = self.parts.consensus().and_then(|consensus| consensus.leader());
            return Response::NotLeader { leader };
        }
        let served = async {
            let caller = match credential {
                Some(it) => {
                    self.authorise_forwarded(caller.presenting(it), info.need, name).await?
                }
                None => caller,
            };
            self.serve_packed(name, asked, caller).await
        };
        match served.await {
            Err(failure) if failure.code == NOT_LEADER => {
                let leader = self.parts.consensus().and_then(|consensus| consensus.leader());
                Response::NotLeader { leader }
            }
            result => Response::operation(result, self.level()),
        }
    }

    fn runs_here(&self, info: &OpInfo) -> bool {
        let consensus = self.parts.consensus();
        match info.site {
            Site::Local | Site::Any => true,
            // Whatever gets here without a cluster needs none.
            Site::Master | Site::AnyMaster | Site::Leader if self.parts.cluster.is_none() => true,
            Site::AnyMaster => consensus.is_some_and(|c| c.status.read(|status| status.running)),
            // One that no leader feeds shows the past.
            Site::Master => {
                let follows = self.parts.cluster.as_ref().is_some_and(|c| c.guide.follows());
                consensus.is_some_and(|c| c.is_moving()) && follows
            }
            Site::Leader => consensus.is_some_and(|c| c.leading()),
        }
    }

    async fn pass_on(
        &self,
        info: &OpInfo,
        asked: Bytes,
        caller: Caller,
        attempt: u32,
        within: Duration,
    ) -> Result<Passed, Failure> {
        let forward = Forward {
            request: caller.request.ok_or_else(no_cluster)?,
            site: info.site,
            name: info.name.into(),
            asked,
            within,
            attempt,
            // Before there are named users, the anonymous caller sees and owns what the operator does.
            credential: caller
                .credential
                .filter(|it| *it != Credential::Anonymous || self.level().has(Feature::Users)),
        };
        let patience = within + (ASK_WITHIN - WITHIN);
        let passed_on = self.coordination()?.ask_within(forward, patience).await;
        Ok(match passed_on.map_err(|error| busy(&error))? {
            Ok(answer) => Passed::Answer(Ok(answer)),
            Err(ForwardError::Nowhere(reason)) => Passed::Nowhere(nobody_leads(reason)),
            Err(ForwardError::Failed(failure)) => Passed::Answer(Err(failure)),
        })
    }

    pub(super) fn coordination(&self) -> Result<ActorRef<Coordination>, Failure> {
        self.parts
            .cluster
            .as_ref()
            .map(|cluster| cluster.coordination.clone())
            .ok_or_else(no_cluster)
    }
}
