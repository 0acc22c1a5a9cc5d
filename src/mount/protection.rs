//! Keeps a mounted snapshot from garbage collection, for a time that is renewed while the mount runs.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::time::Duration;

use ipfs_kit_client::{Client, Error};
use ipfs_kit_model::claim::Owner;
use ipfs_kit_model::error_code::Code;
use ipfs_kit_model::id::Cid;
use ipfs_kit_model::layout::LAYOUT_KEY;
use ipfs_kit_model::ops::{
    CidRequest, Nothing, PinAdd, PinAddRequest, PinRm, PinRmRequest, PinSet, PinSetRequest,
    PinStatus, Status, StoreLease, StoreLeaseRequest, Whoami,
};
use ipfs_kit_model::pin::network::PUBLIC_KEY;
use ipfs_kit_model::remote::marks;

use crate::error::Report;
use crate::snapshot::Snapshot;

/// Outlasts a night's sleep of a laptop, and frees the content of a killed mount.
const LIFETIME_MS: u64 = 24 * 60 * 60 * 1000;
const RENEWAL_INTERVAL: Duration = Duration::from_secs(10 * 60);

/// Why nothing keeps a snapshot. A new pin would fetch all of the content, so only an existing one is claimed.
#[derive(Debug, thiserror::Error)]
pub enum Unprotected {
    #[error("{0} is not the root of a recursive pin that you can see")]
    NoPin(Cid),
    #[error("{0} is archived")]
    Archived(Cid),
    #[error("{0} is another owner's private pin")]
    OtherOwner(Cid),
    #[error(transparent)]
    Node(#[from] Error),
}

/// A claim on the root's pin, or a lease in the node's store.
pub struct Protection {
    client: Client,
    root: Cid,
    id: u64,
    is_lease: bool,
}

impl Protection {
    pub async fn take(client: &Client, snapshot: &Snapshot) -> Result<Self, Unprotected> {
        let root = &snapshot.root;
        let id = getrandom::u64().map_err(|it| Error::Defect {
            doing: "draw a number",
            source: it.to_string().into(),
        })?;
        let owner = client.run::<Whoami>(&Nothing {}).await?.owner;
        // There these callers share one claim for each CID, so another would replace the user's own.
        let is_lease =
            owner.user().is_none() && client.run::<Status>(&Nothing {}).await?.node.is_none();
        let protection = Self { client: client.clone(), root: root.clone(), id, is_lease };
        if is_lease {
            protection.lease(LIFETIME_MS).await?;
            return Ok(protection);
        }
        let request = claim_request(client, snapshot, owner).await?;
        client.run::<PinAdd>(&PinAddRequest { name: protection.name(), ..request }).await?;
        Ok(protection)
    }

    /// The name of the claim, unless it is a lease.
    pub fn claim(&self) -> Option<String> {
        (!self.is_lease).then(|| self.name())
    }

    /// Renews it for as long as the future is polled.
    pub async fn keep(&self, report: &Report) -> Infallible {
        loop {
            tokio::time::sleep(RENEWAL_INTERVAL).await;
            if let Err(error) = self.renew().await {
                report("cannot keep the mounted content from garbage collection", &error);
            }
        }
    }

    pub async fn release(self) -> Result<(), Error> {
        if self.is_lease {
            return self.lease(0).await;
        }
        let request = PinRmRequest { name: Some(self.name()), ..PinRmRequest::of(self.root) };
        match self.client.run::<PinRm>(&request).await {
            Err(error) if error.code() == Code::NotFound => Ok(()),
            result => result.map(drop),
        }
    }

    fn name(&self) -> String {
        format!("mount {:016x}", self.id)
    }

    /// A claim that somebody has removed stays removed.
    async fn renew(&self) -> Result<(), Error> {
        if self.is_lease {
            return self.lease(LIFETIME_MS).await;
        }
        let request = PinSetRequest {
            cid: self.root.clone(),
            name: Some(self.name()),
            replicas_min: None,
            replicas_max: None,
            expires_in_ms: Some(LIFETIME_MS),
            no_expire: false,
            metadata: BTreeMap::new(),
            unset: Vec::new(),
            constraint: None,
        };
        self.client.run::<PinSet>(&request).await.map(drop)
    }

    async fn lease(&self, expires_in_ms: u64) -> Result<(), Error> {
        let request = StoreLeaseRequest { cid: self.root.clone(), id: self.id, expires_in_ms };
        self.client.run::<StoreLease>(&request).await.map(drop)
    }
}

/// Repeats a claim that the root has, so that nothing is copied, uploaded, announced or published.
async fn claim_request(
    client: &Client,
    snapshot: &Snapshot,
    owner: Owner,
) -> Result<PinAddRequest, Unprotected> {
    let (root, metadata) =
        (&snapshot.root, [(marks::REMOTE_KEY, marks::NO_REMOTE), (PUBLIC_KEY, "false")]);
    let mut request = PinAddRequest {
        expires_in_ms: Some(LIFETIME_MS),
        metadata: metadata.map(|(key, value)| (key.to_owned(), value.to_owned())).into(),
        private: snapshot.files_are_private,
        ..PinAddRequest::of(root.clone())
    };
    let is_of_files = snapshot.files_are_private.is_some();
    let pin = match client.run::<PinStatus>(&CidRequest { cid: root.clone() }).await {
        Err(error) if error.code() == Code::NotFound => None,
        result => Some(result?).filter(|pin| !pin.direct),
    };
    let Some(pin) = pin else {
        // A named user does not see the pin of their namespace.
        return if is_of_files { Ok(request) } else { Err(Unprotected::NoPin(root.clone())) };
    };
    if pin.private && !is_of_files && pin.claims.iter().all(|it| it.owner != owner) {
        return Err(Unprotected::OtherOwner(pin.cid));
    }
    let claim = pin.claims.into_iter().find(|it| !it.direct && it.replicas_max > 0);
    let claim = claim.ok_or(Unprotected::Archived(pin.cid))?;
    // Otherwise it would ask for whole replicas.
    request.metadata.extend(claim.layout.map(|code| (LAYOUT_KEY.to_owned(), code.to_string())));
    Ok(PinAddRequest {
        replicas_min: Some(claim.replicas_min),
        replicas_max: Some(claim.replicas_max),
        constraint: claim.constraint,
        size_bytes: pin.size_bytes,
        kind: pin.kind,
        private: Some(pin.private),
        ..request
    })
}
