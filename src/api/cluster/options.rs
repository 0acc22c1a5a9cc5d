//! The pin options of a request, checked and translated to those of a claim.

use std::collections::{BTreeMap, BTreeSet};

use ipfs_kit_actors::api::Failure;
use ipfs_kit_client::ipfs_cluster::{self, EVERYWHERE, NAME_BYTES_MAX, Time};
use ipfs_kit_core::constraint::Constraint;
use ipfs_kit_core::id::{Cid, NodeId};
use ipfs_kit_core::ops::PinAddRequest;
use ipfs_kit_core::pin::network::ORIGINS_KEY;
use ipfs_kit_core::quantity::parse_duration;

use crate::call::Call;
use crate::directory::Peers;
use crate::query::{Query, invalid, parse_cid, usage};

pub(crate) struct PinOptions {
    /// The name of the claim.
    pub(crate) name: String,
    pub(crate) is_direct: bool,
    pub(crate) replicas_min: Option<u16>,
    pub(crate) replicas_max: Option<u16>,
    /// The members in `user-allocations`.
    pub(crate) constraint: Constraint,
    /// The value of `expire-at`, which `expires_in_ms` repeats for operations that take only a TTL.
    expires_ms: Option<u64>,
    pub(crate) expires_in_ms: Option<u64>,
    /// With the origins.
    pub(crate) metadata: BTreeMap<String, String>,
    /// The pin whose options to take.
    pub(crate) update: Option<Cid>,
}

impl PinOptions {
    pub(crate) async fn of(call: &Call) -> Result<Self, Failure> {
        let peers = match call.query.text("user-allocations") {
            // One of them may have joined a moment ago.
            Some(_) => call.directory.read().await?,
            None => call.directory.peers(&[]).await?,
        };
        Self::parse(&call.query, &peers, call.now_ms())
    }

    fn parse(query: &Query, peers: &Peers, now_ms: u64) -> Result<Self, Failure> {
        let name = query.text("name").unwrap_or_default();
        let name = ipfs_cluster::claim_name(name).ok_or_else(|| {
            usage(format!("the name has {} bytes, and the limit is {NAME_BYTES_MAX}", name.len()))
        })?;
        let is_direct = match query.text("mode") {
            None | Some("recursive") => false,
            Some("direct") => true,
            Some(other) => return Err(invalid("mode", other, "recursive or direct")),
        };
        // It has no effect without sharding, and the Go client always sends it.
        query.number::<u64>("shard-size")?;
        let nodes = allocations(query, peers)?;
        let (replicas_min, replicas_max) = replicas(query, peers, nodes.len())?;
        let (expires_ms, expires_in_ms) = expiry(query, now_ms)?;
        let (mut metadata, origins) = (query.metadata(), query.list("origins"));
        if !origins.is_empty() {
            metadata.insert(ORIGINS_KEY.to_owned(), origins.join(" "));
        }
        Ok(Self {
            name,
            is_direct,
            replicas_min,
            replicas_max,
            constraint: Constraint { nodes, ..Constraint::default() },
            expires_ms,
            expires_in_ms,
            metadata,
            update: query.text("pin-update").map(parse_cid).transpose()?,
        })
    }

    /// Refuses the options that an update takes from the earlier pin.
    pub(crate) fn check_for_update(&self) -> Result<(), Failure> {
        let given = [
            ("mode", self.is_direct),
            ("user-allocations", !self.constraint.is_anywhere()),
            ("replication", self.replicas_min.or(self.replicas_max).is_some()),
            ("metadata or origins", !self.metadata.is_empty()),
        ];
        match given.into_iter().find(|(_, is_given)| *is_given) {
            Some((name, _)) => Err(usage(format!("pin-update cannot be combined with {name}"))
                .hint("only the name and the expiry can differ from the earlier pin's")),
            None => Ok(()),
        }
    }

    pub(crate) fn into_request(self, cid: Cid) -> PinAddRequest {
        PinAddRequest {
            name: self.name,
            replicas_min: self.replicas_min,
            replicas_max: self.replicas_max,
            expires_in_ms: self.expires_in_ms.filter(|_| self.expires_ms.is_none()),
            expires_ms: self.expires_ms,
            metadata: self.metadata,
            constraint: self.constraint,
            direct: self.is_direct,
            ..PinAddRequest::of(cid)
        }
    }
}

fn allocations(query: &Query, peers: &Peers) -> Result<BTreeSet<NodeId>, Failure> {
    let mut nodes = BTreeSet::new();
    for peer in query.list("user-allocations") {
        match peers.members.values().find(|member| member.peer == peer) {
            Some(member) => {
                nodes.insert(member.node);
            }
            None if peers.is_standalone && peer == peers.own.peer => {}
            None => {
                return Err(invalid("user-allocations", peer, "peer IDs that GET /peers lists"));
            }
        }
    }
    Ok(nodes)
}

/// `named` counts the members in `user-allocations`, which are the only ones to get a replica.
fn replicas(
    query: &Query,
    peers: &Peers,
    named: usize,
) -> Result<(Option<u16>, Option<u16>), Failure> {
    let factor = |name: &str| query.number::<i64>(name).map(Option::unwrap_or_default);
    let factors = match query.number::<i64>("replication")? {
        Some(both) => (both, both),
        None => (factor("replication-min")?, factor("replication-max")?),
    };
    let (min, max) = ipfs_cluster::replicas(factors, peers.is_standalone)?;
    if named == 0 {
        return Ok((min, max));
    }
    let named = u16::try_from(named).unwrap_or(u16::MAX);
    let wanted = factors.0.max(factors.1);
    if wanted > i64::from(named) {
        return Err(usage(format!(
            "user-allocations names {named} peers, but the replication factor is {wanted}"
        ))
        .hint("replicas are placed only on the named peers; name more, or lower the factor"));
    }
    let max = max.filter(|_| factors.0.min(factors.1) != EVERYWHERE);
    Ok((min, max.or(Some(named))))
}

/// The expiry as a time, if it is given as one, and as a TTL.
fn expiry(query: &Query, now_ms: u64) -> Result<(Option<u64>, Option<u64>), Failure> {
    if let Some(text) = query.text("expire-at") {
        let wrong = || invalid("expire-at", text, "a future time in RFC 3339 format");
        let Time(end_ms) = Time::parse(text).ok_or_else(wrong)?;
        return match end_ms {
            None => Ok((None, None)),
            Some(end_ms) if end_ms > now_ms => Ok((Some(end_ms), Some(end_ms - now_ms))),
            Some(_) => Err(wrong()),
        };
    }
    let Some(text) = query.text("expire-in") else { return Ok((None, None)) };
    let ttl_ms = parse_duration(text).ok().and_then(|ttl| u64::try_from(ttl.as_millis()).ok());
    match ttl_ms {
        Some(1000..) => Ok((None, ttl_ms)),
        _ => Err(invalid("expire-in", text, "a duration of at least 1s, such as 1h30m")),
    }
}
