//! A node with the claims of one owner. It lists them without filtering, and records the filters.

use std::any::Any;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard};

use axum::body::Bytes;
use futures_util::future::{self, BoxFuture};
use ipfs_kit_interface::{Failure, Node};
use ipfs_kit_model::access::Credential;
use ipfs_kit_model::claim::{ClaimId, Owner, Source};
use ipfs_kit_model::constraint::Constraint;
use ipfs_kit_model::error_code::Code;
use ipfs_kit_model::id::Cid;
use ipfs_kit_model::limits::CLAIMS_SHOWN_MAX;
use ipfs_kit_model::ops::{
    CallerInfo, ClaimInfo, ClaimList, ClaimLsRequest, NetworkMode, NodeList, OwnClaim,
    PinAddRequest, PinClaimsRequest, PinInfo, PinRemoved, PinRmRequest, PinStatusKind,
    Reachability, SwarmInfo,
};
use ipfs_kit_model::pin::ContentKind;

/// 2026-01-01T00:00:00Z, the creation time of the first claim.
pub(super) const START_MS: u64 = 1_767_225_600_000;

type Erased = Box<dyn Any + Send>;

#[derive(Default)]
pub(super) struct Fake(Mutex<State>);

#[derive(Default)]
pub(super) struct State {
    pub(super) claims: Vec<OwnClaim>,
    pub(super) added: Vec<PinAddRequest>,
    pub(super) listed: Vec<ClaimLsRequest>,
    /// The caller's named user.
    pub(super) user: Option<String>,
    /// The node's IPFS addresses.
    pub(super) addrs: Vec<String>,
    /// For an operation, the outcomes of its next calls, last first; `None` runs it.
    failures: BTreeMap<&'static str, Vec<Option<Code>>>,
}

impl Fake {
    pub(super) fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap()
    }

    pub(super) fn fail(&self, operation: &'static str, after_calls: usize, code: Code) {
        let mut outcomes = vec![None; after_calls];
        outcomes.insert(0, Some(code));
        self.state().failures.insert(operation, outcomes);
    }

    pub(super) fn set_status(&self, cid: &str, status: PinStatusKind) {
        let (mut state, cid) = (self.state(), cid.parse::<Cid>().unwrap());
        for own in state.claims.iter_mut().filter(|own| own.cid == cid) {
            own.claim.status = status;
        }
    }

    /// The root of each claim.
    pub(super) fn roots(&self) -> Vec<String> {
        self.state().claims.iter().map(|own| own.cid.to_string()).collect()
    }
}

fn typed<T: Any>(request: Erased) -> T {
    *request.downcast::<T>().unwrap()
}

fn erased<T: Any + Send>(response: T) -> Erased {
    Box::new(response)
}

fn list(items: Vec<OwnClaim>) -> Erased {
    erased(ClaimList { count: items.len() as u64, items })
}

impl State {
    fn run(&mut self, name: &'static str, request: Erased) -> Result<Erased, Failure> {
        if let Some(code) = self.failures.get_mut(name).and_then(Vec::pop).flatten() {
            return Err(Failure::new(code, "it failed"));
        }
        match name {
            "pin.add" => self.add(typed(request)).map(erased),
            "pin.rm" => self.remove(typed(request)).map(erased),
            "pin.claims" => {
                let PinClaimsRequest { cid, prefix } = typed(request);
                let own = self.claims.iter().filter(|it| it.cid == cid);
                Ok(list(own.filter(|it| it.claim.name.starts_with(&prefix)).cloned().collect()))
            }
            "claim.ls" => {
                let request: ClaimLsRequest = typed(request);
                let own =
                    self.claims.iter().filter(|it| it.claim.name.starts_with(&request.prefix));
                let items = own.rev().cloned().collect();
                self.listed.push(request);
                Ok(list(items))
            }
            "whoami" => Ok(erased(CallerInfo {
                owner: Owner::Cluster,
                user: self.user.clone(),
                token: None,
                scopes: BTreeSet::new(),
            })),
            "node.known" => Ok(erased(NodeList { items: Vec::new() })),
            "id" => Ok(erased(SwarmInfo {
                id: "Own".to_owned(),
                addrs: self.addrs.clone(),
                network: NetworkMode::Local,
                serves: true,
                reachability: Reachability::Unknown,
                peers: 0,
                bootstrap_answered: None,
                public_dht_peers: 0,
                lan_dht_peers: 0,
                announcing: None,
            })),
            _ => panic!("unexpected operation {name}"),
        }
    }

    fn add(&mut self, request: PinAddRequest) -> Result<PinInfo, Failure> {
        let number = self.added.len() as u64;
        self.added.push(request.clone());
        let PinAddRequest { cid, name, metadata, source, replaces, .. } = request;
        if let Some(old) = replaces {
            let (name, source) = (Some(old.name), Some(old.source));
            self.remove(PinRmRequest { name, source, ..PinRmRequest::of(old.cid) })?;
        }
        let claim = ClaimInfo {
            layout: None,
            id: ClaimId(number),
            owner: Owner::Cluster,
            name,
            replicas_min: 1,
            replicas_max: 2,
            copies: 0,
            status: PinStatusKind::Pinning,
            constraint: Constraint::default(),
            expires_ms: None,
            created_ms: START_MS + number,
            direct: false,
            source: Some(source),
        };
        let holders = Vec::new();
        self.claims.push(OwnClaim {
            cid: cid.clone(),
            claim,
            metadata,
            size_bytes: None,
            holders,
            private: false,
        });
        self.pin(&cid)
    }

    fn remove(&mut self, request: PinRmRequest) -> Result<PinRemoved, Failure> {
        let PinRmRequest { cid, name, all, source, .. } = request;
        assert!(!all && source == Some(Source::PinningService));
        let claims_left = self.pin(&cid)?.claim_count - 1;
        let is_it = |own: &OwnClaim| own.cid == cid && Some(&own.claim.name) == name.as_ref();
        let at = self.claims.iter().position(is_it);
        self.claims.remove(at.ok_or_else(|| Failure::new(Code::NotFound, "no such claim"))?);
        Ok(PinRemoved { cid, index: 1, claims_left })
    }

    fn pin(&self, cid: &Cid) -> Result<PinInfo, Failure> {
        let own = self.claims.iter().filter(|own| own.cid == *cid);
        let claims: Vec<ClaimInfo> = own.map(|own| own.claim.clone()).collect();
        let status =
            claims.first().ok_or_else(|| Failure::new(Code::NotFound, "not pinned"))?.status;
        Ok(PinInfo {
            private: false,
            still_public: false,
            layouts: Vec::new(),
            split: false,
            cid: cid.clone(),
            name: String::new(),
            status,
            replicas_min: 1,
            replicas_max: 2,
            replicas_live: 0,
            size_bytes: None,
            kind: ContentKind::Unknown,
            revision: 1,
            created_ms: START_MS,
            expires_ms: None,
            metadata: BTreeMap::new(),
            replicas: Vec::new(),
            constraint: Constraint::default(),
            claim_count: claims.len() as u64,
            claims: claims.into_iter().take(CLAIMS_SHOWN_MAX).collect(),
            direct: false,
            remotes: Vec::new(),
            dropped: Vec::new(),
            unavailable: false,
        })
    }
}

impl Node for Fake {
    fn call(&self, name: String, _: Bytes) -> BoxFuture<'static, Result<Bytes, Failure>> {
        panic!("unexpected call of {name}")
    }

    fn ask(
        &self,
        name: &'static str,
        request: Erased,
    ) -> BoxFuture<'static, Result<Erased, Failure>> {
        let response = self.state().run(name, request);
        Box::pin(future::ready(response))
    }

    fn open(&self, name: &'static str, _: Erased) -> BoxFuture<'static, Result<Erased, Failure>> {
        panic!("unexpected stream {name}")
    }

    /// The token of all ones belongs to a user who has no claims.
    fn with_options(self: Arc<Self>, _: ipfs_kit_interface::CallOptions) -> Arc<dyn Node> {
        self
    }

    fn acting_as(self: Arc<Self>, credential: Credential) -> Result<Arc<dyn Node>, Failure> {
        match credential {
            Credential::Token(secret) if secret.0 == [1; 32] => Ok(Arc::new(Self::default())),
            Credential::Token(_) | Credential::Delegated(_) => {
                Err(Failure::new(Code::Unauthorised, "the token is not valid"))
            }
            Credential::Anonymous => panic!("the API has no anonymous callers"),
        }
    }
}
