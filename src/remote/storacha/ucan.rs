//! Invocations in UCAN 0.9.1 as ucanto encodes it, and the agent messages that carry them.

use bytes::Bytes;
use data_encoding::BASE64URL_NOPAD;
use ipfs_kit_content::cid::{Block, Cid, Codec};
use ipfs_kit_content::ipld::Ipld;
use ipfs_kit_core::remote::RemoteError;

use super::archive;
use super::key::{Did, Key};
use super::value::{encode, list_at, map, text};

/// The ability to hand in a receipt. Every key has it for itself.
pub(super) const CONCLUDE: &str = "ucan/conclude";

const VERSION: &str = "0.9.1";
const MESSAGE: &str = "ucanto/message@7.0.0";

/// An invocation before it is signed.
pub(super) struct Invocation<'a> {
    pub(super) ability: &'a str,
    pub(super) resource: &'a str,
    pub(super) arguments: Ipld,
    pub(super) proof: Option<Cid>,
    pub(super) fact: Option<Ipld>,
    /// Unix time.
    pub(super) expires_s: u64,
    /// The service answers an invocation that it has seen before with the earlier receipt, and does not run it.
    pub(super) nonce: String,
}

/// An agent message with one invocation.
#[derive(Debug)]
pub(super) struct Request {
    /// The CID of the invocation, which its receipt names.
    pub(super) task: Cid,
    pub(super) body: Bytes,
}

fn jwt_segment(value: &Ipld) -> Result<String, RemoteError> {
    Ok(BASE64URL_NOPAD.encode(&encode(Codec::DagJson, value)?))
}

impl Invocation<'_> {
    /// `attached` are the blocks that its proof and its arguments link to.
    pub(super) fn into_request(
        self,
        issuer: &Key,
        audience: &Did,
        attached: &[Block],
    ) -> Result<Request, RemoteError> {
        let invocation = self.sign(issuer, audience)?;
        let execute = Ipld::List(vec![Ipld::Link(invocation.cid)]);
        let root = archive::block(&map([(MESSAGE, map([("execute", execute)]))]))?;
        let body = archive::write(root.cid, attached.iter().chain([&invocation, &root]));
        Ok(Request { task: invocation.cid, body })
    }

    /// A UCAN is stored as dag-cbor, but signed as a JWT, in which DIDs and proofs are text.
    fn sign(self, issuer: &Key, audience: &Did) -> Result<Block, RemoteError> {
        let capability = map([
            ("can", text(self.ability)),
            ("with", text(self.resource)),
            ("nb", self.arguments),
        ]);
        let mut common = vec![
            ("att", Ipld::List(vec![capability])),
            ("exp", Ipld::Integer(self.expires_s.into())),
            ("nnc", Ipld::String(self.nonce)),
        ];
        common.extend(self.fact.map(|fact| ("fct", Ipld::List(vec![fact]))));

        let header = map([("alg", text("EdDSA")), ("typ", text("JWT")), ("ucv", text(VERSION))]);
        let proofs = self.proof.iter().map(|cid| Ipld::String(cid.to_string())).collect();
        let payload = map(common.iter().cloned().chain([
            ("iss", text(&issuer.did.text)),
            ("aud", text(&audience.text)),
            ("prf", Ipld::List(proofs)),
        ]));
        let signed = format!("{}.{}", jwt_segment(&header)?, jwt_segment(&payload)?);

        archive::block(&map(common.into_iter().chain([
            ("iss", Ipld::Bytes(issuer.did.bytes.clone())),
            ("aud", Ipld::Bytes(audience.bytes.clone())),
            ("prf", Ipld::List(self.proof.into_iter().map(Ipld::Link).collect())),
            ("v", text(VERSION)),
            ("s", Ipld::Bytes(issuer.sign(signed.as_bytes()))),
        ])))
    }
}

/// The only capability of an invocation or a claim.
pub(super) fn capability(ucan: &Ipld) -> Option<&Ipld> {
    list_at(ucan, &["att"])?.first()
}
