//! The pin options of a request, checked and translated to those of a claim.

use std::collections::{BTreeMap, BTreeSet};

use ipfs_kit_client::ipfs_cluster::{self, EVERYWHERE, NAME_BYTES_MAX, Time};
use ipfs_kit_interface::Failure;
use ipfs_kit_model::claim::Source;
use ipfs_kit_model::constraint::Constraint;
use ipfs_kit_model::id::{Cid, NodeId};
use ipfs_kit_model::member::{Liveness, Role};
use ipfs_kit_model::ops::{NodeInfo, PinAddRequest};
use ipfs_kit_model::pin::network::ORIGINS_KEY;
use ipfs_kit_model::quantity::parse_duration;

use crate::call::Call;
use crate::directory::Peers;
use crate::query::{Query, invalid, parse_cid, usage};

pub(crate) struct PinOptions {
    /// The name of the claim.
    pub(crate) name: String,
    pub(crate) is_direct: bool,
    pub(crate) replicas_min: Option<u16>,
    pub(crate) replicas_max: Option<u16>,
    /// The members in `user-allocations`, and as many others as the replication factor needs.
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
        let (mut nodes, factors) = (allocations(query, peers)?, factors(query)?);
        let (replicas_min, mut replicas_max) =
            ipfs_cluster::replicas(factors, peers.is_standalone)?;
        if factors.0.min(factors.1) == EVERYWHERE {
            // As in ipfs-cluster, naming some peers does not exclude the others.
            nodes.clear();
        } else if !nodes.is_empty() {
            let named = u16::try_from(nodes.len()).unwrap_or(u16::MAX);
            let target = replicas_max.unwrap_or(named.max(replicas_min.unwrap_or_default()));
            fill(&mut nodes, peers, usize::from(target));
            replicas_max = Some(target);
        }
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
            source: Source::IpfsCluster,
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

/// Adds members until there are `target`, because a constraint excludes all others. Those that are up come first,
/// then workers, and then those with the fewest pins.
fn fill(nodes: &mut BTreeSet<NodeId>, peers: &Peers, target: usize) {
    let mut others: Vec<&NodeInfo> = peers.members.values().collect();
    others.retain(|member| {
        let may_hold = member.role != Role::Leecher && member.cordon.is_none();
        member.liveness == Liveness::Alive && may_hold && !nodes.contains(&member.node)
    });
    others.sort_by_key(|member| (member.away, member.role != Role::Worker, member.pins));
    others.truncate(target.saturating_sub(nodes.len()));
    nodes.extend(others.iter().map(|member| member.node));
}

/// The minimum and maximum replication factor; 0 if one is not given.
fn factors(query: &Query) -> Result<(i64, i64), Failure> {
    let factor = |name: &str| query.number::<i64>(name).map(Option::unwrap_or_default);
    Ok(match query.number::<i64>("replication")? {
        Some(both) => (both, both),
        None => (factor("replication-min")?, factor("replication-max")?),
    })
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
