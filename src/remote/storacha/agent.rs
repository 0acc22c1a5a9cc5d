//! Signs invocations with our key and delegation.

use std::slice;
use std::time::{SystemTime, UNIX_EPOCH};

use ipfs_kit_content::cid::Block;
use ipfs_kit_content::ipld::Ipld;
use ipfs_kit_core::remote::{RemoteError, RemoteFault};

use super::delegation::{Ability, Delegation};
use super::key::{Did, Key};
use super::ucan::{CONCLUDE, Invocation, Request};
use super::value::map;

/// How long an invocation is valid. It covers retries, and a clock that is behind the service's.
const LIFETIME_S: u64 = 900;

/// Our identity at one service.
pub(super) struct Agent {
    key: Key,
    delegation: Delegation,
    service: Did,
}

#[expect(clippy::disallowed_methods, reason = "the service checks expiry against real time")]
fn now_s() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_secs())
}

pub(super) fn random() -> Result<[u8; 16], RemoteError> {
    let mut bytes = [0; 16];
    getrandom::fill(&mut bytes).map_err(|error| {
        RemoteError::new(RemoteFault::Refused, format!("no random bytes are available: {error}"))
    })?;
    Ok(bytes)
}

impl Agent {
    pub(super) fn new(
        key: Key,
        delegation: Delegation,
        service_did: &str,
    ) -> Result<Self, RemoteError> {
        let service = Did::parse(service_did).ok_or_else(|| {
            RemoteError::new(RemoteFault::Endpoint, "the DID of the service is not valid")
        })?;
        Ok(Self { key, delegation, service })
    }

    /// Checks that the delegation gives our key every ability that we use.
    pub(super) fn check(&self) -> Result<(), RemoteError> {
        self.delegation.check(&self.key.did, &Ability::ALL, now_s())
    }

    /// An invocation on the space.
    pub(super) fn invoke(&self, ability: Ability, arguments: Ipld) -> Result<Request, RemoteError> {
        self.delegation.check(&self.key.did, &[ability], now_s())?;
        let invocation = Invocation {
            ability: ability.name(),
            resource: &self.delegation.space,
            arguments,
            proof: Some(self.delegation.cid),
            fact: None,
            expires_s: now_s() + LIFETIME_S,
            nonce: hex::encode(random()?),
        };
        invocation.into_request(&self.key, &self.service, &self.delegation.blocks)
    }

    /// An invocation that hands in a receipt.
    pub(super) fn conclude(&self, receipt: &Block) -> Result<Request, RemoteError> {
        let invocation = Invocation {
            ability: CONCLUDE,
            resource: &self.key.did.text,
            arguments: map([("receipt", Ipld::Link(receipt.cid))]),
            proof: None,
            // The fact lists the attached blocks by position.
            fact: Some(map([("0", Ipld::Link(receipt.cid))])),
            expires_s: now_s() + LIFETIME_S,
            nonce: hex::encode(random()?),
        };
        invocation.into_request(&self.key, &self.service, slice::from_ref(receipt))
    }
}
