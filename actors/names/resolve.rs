//! Resolving names: stored records, the DHT and DNSLink.

use std::time::Duration;

use bytes::Bytes;
use ipfs_kit_actors::api::{CallOptions, Failure};
use ipfs_kit_actors::ports::swarm::NameLookup;
use ipfs_kit_content::ipns::resolution::{Resolution, dnslink_host, dnslink_of};
use ipfs_kit_content::ipns::{Name, Record};
use ipfs_kit_content::name;
use ipfs_kit_content::path::{ContentPath, Root};
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::ops::{
    self, Handles, NameInfo, NameRequest, NameResolveRequest, NameResolved, RecordUsed,
};
use ipfs_kit_handlers::paths::below_ipns;
use ipfs_kit_handlers::{Caller, Context, failure};
use tokio::time::Instant;

use crate::Names;
use crate::records::{name_info, name_of, visible_name};

/// After this, a DHT lookup uses the best record that has arrived.
const DHT_WITHIN: Duration = Duration::from_secs(15);

const DNS_WITHIN: Duration = Duration::from_secs(15);

/// A record whose signature was checked, with its encoding.
type Signed = (Record, Bytes);

fn decoded(encoded: Bytes) -> Option<Signed> {
    Record::decode(&encoded).ok().map(|record| (record, encoded))
}

/// The newest of the records that are valid at `now_ms`.
fn newest(records: [Option<Bytes>; 3], now_ms: u64) -> Option<Signed> {
    let records = records.into_iter().flatten().filter_map(decoded);
    records.filter(|(record, _)| record.expires_ms > now_ms).max_by_key(|(record, _)| record.rank())
}

fn value_of(name: &Name, record: &Record) -> Result<ContentPath, Failure> {
    ContentPath::parse(&record.value)
        .map_err(|_| failure(Code::Content, format!("{name} points to no content path")))
}

fn ttl_of(record: &Record, now_ms: u64) -> Duration {
    Duration::from_millis(record.ttl_ms.min(record.expires_ms.saturating_sub(now_ms)))
}

/// The root of `NAME/names`, and the names.
pub(crate) fn split_name(path: &str) -> Result<(Root, &str), Failure> {
    let (text, rest) = path.split_once('/').unwrap_or((path, ""));
    let root = Root::parse("ipns", text).map_err(|_| {
        let shown: String = text.chars().take(100).collect();
        failure(Code::Usage, format!("{shown:?} is neither an IPNS name nor a domain"))
            .hint("a name is a peer ID, such as k51… or 12D3Koo…, or a domain with a DNSLink")
    })?;
    Ok((root, rest))
}

/// The best valid record in the DHT. There is none if the network is off.
pub(crate) async fn dht_record(
    ctx: &Context,
    name: Name,
    options: CallOptions,
) -> Result<NameLookup, Failure> {
    match ctx.outside.swarm().filter(|_| !options.is_offline) {
        Some(swarm) => swarm.get_name(name, options.dht_timeout.unwrap_or(DHT_WITHIN)).await,
        None => Ok(NameLookup { record: None, may_be_stale: false }),
    }
}

async fn resolve_name(
    service: &Names,
    path: &str,
    nocache: bool,
    options: CallOptions,
) -> Result<NameResolved, Failure> {
    let (root, rest) = split_name(path)?;
    let mut resolution = Resolution::new(ContentPath { root, names: Vec::new() });
    let mut first = None;
    loop {
        let (next, ttl) = match &resolution.path.root {
            Root::Cid(_) => break,
            Root::Key(name) => {
                let (record, _) = look_up_name(service, *name, nocache, options).await?;
                first.get_or_insert(RecordUsed {
                    name: name.to_string(),
                    sequence: record.sequence,
                });
                (value_of(name, &record)?, Some(ttl_of(&record, service.ctx.clock.wall_ms())))
            }
            Root::Domain(domain) => dnslink(&service.ctx, domain).await?,
        };
        resolution.follow(next, ttl).map_err(|error| {
            failure(Code::TooLarge, error.to_string()).hint("the names may form a cycle")
        })?;
        if options.resolves_one_name {
            break;
        }
    }
    let mut segments = vec![resolution.path.root.to_string()];
    segments.extend(resolution.path.names.iter().map(|it| name::text(it)));
    // The caller's names stay as they were typed, because their escapes depend on the codec.
    segments.extend((!rest.is_empty()).then(|| rest.to_owned()));
    let ttl_ms = resolution.ttl.map(|ttl| ttl.as_millis() as u64);
    Ok(NameResolved { path: segments.join("/"), ttl_ms, record: first })
}

/// The newest valid record. The DHT is asked once per TTL, unless this node publishes the name.
async fn look_up_name(
    service: &Names,
    name: Name,
    nocache: bool,
    options: CallOptions,
) -> Result<Signed, Failure> {
    if name.is_secp256k1() {
        return Err(failure(
            Code::Content,
            format!("{name} has a secp256k1 key, which is not supported"),
        )
        .hint("its owner can publish with an Ed25519, RSA or ECDSA P-256 key"));
    }
    let key = name.to_string();
    let keystore = service.ctx.naming.keystore.as_ref();
    let own = keystore.and_then(|it| it.published(&name)).map(|it| it.encoded);
    let stored = visible_name(&service.ctx, &key);
    let cached = service.name_cache.read(|cache| cache.get(&key));
    let is_fresh = cached.as_ref().is_some_and(|it| it.fresh_until > Instant::now());
    let candidates = [own.clone(), stored, cached.and_then(|it| it.record)];
    let known = newest(candidates, service.ctx.clock.wall_ms());
    if let Some(known) = &known
        && !nocache
        && (is_fresh || own.as_ref() == Some(&known.1))
    {
        return Ok(known.clone());
    }
    let found = match dht_record(&service.ctx, name, options).await {
        Ok(found) => found.record,
        Err(error) => return known.ok_or(error),
    };
    // Read again, because a concurrent lookup or import may have brought a newer record.
    let cached = service.name_cache.read(|cache| cache.get(&key)).and_then(|it| it.record);
    let (now_ms, stored) = (service.ctx.clock.wall_ms(), visible_name(&service.ctx, &key));
    let of_dht = newest([found, cached, None], now_ms).map(|(_, encoded)| encoded);
    let best = newest([own, stored, of_dht.clone()], now_ms);
    let best = best.ok_or_else(|| unresolved(&service.ctx, &key))?;
    // A search that was cut short must not keep others from finding a newer record.
    let is_short = options.is_offline || options.dht_timeout.is_some_and(|it| it < DHT_WITHIN);
    let ttl = if is_short { Duration::ZERO } else { ttl_of(&best.0, now_ms) };
    service.name_cache.write(|cache| cache.put(key, of_dht, ttl, Instant::now()));
    Ok(best)
}

fn unresolved(ctx: &Context, name: &str) -> Failure {
    let hint = match ctx.outside.swarm() {
        Some(_) => "the name was never published, or its record has expired",
        None => "to look it up in the DHT, set ipfs.network to local or public",
    };
    failure(Code::NotFound, format!("no valid IPNS record was found for {name}")).hint(hint)
}

async fn dnslink(ctx: &Context, domain: &str) -> Result<(ContentPath, Option<Duration>), Failure> {
    let naming = &ctx.naming;
    if let Some(path) = naming.dnslinks.get(domain) {
        return Ok((path.clone(), None));
    }
    let unknown = || {
        failure(Code::NotFound, format!("{domain} has no DNSLink"))
            .hint(format!("add the TXT record dnslink=/ipfs/CID to _dnslink.{domain}"))
    };
    let dns = naming.dns.as_ref().ok_or_else(unknown)?;
    let found = tokio::time::timeout(DNS_WITHIN, dns.txt(dnslink_host(domain))).await;
    let (records, ttl) = found.unwrap_or_else(|late| Err(late.to_string())).map_err(|reason| {
        let message = format!("the DNSLink of {domain} can't be looked up: {reason}");
        failure(Code::Unavailable, message).hint("check the node's name servers")
    })?;
    Ok((dnslink_of(records).ok_or_else(unknown)?, Some(ttl)))
}

impl Handles<ops::NameResolve, Caller> for Names {
    async fn handle(
        &self,
        request: NameResolveRequest,
        caller: Caller,
    ) -> Result<NameResolved, Failure> {
        resolve_name(
            self,
            below_ipns(&request.name).unwrap_or(&request.name),
            request.nocache,
            caller.options,
        )
        .await
    }
}

impl Handles<ops::NameLookup, Caller> for Names {
    async fn handle(&self, request: NameRequest, caller: Caller) -> Result<NameInfo, Failure> {
        let name = name_of(&request.name)?;
        let (_, encoded) = look_up_name(self, name, false, caller.options).await?;
        name_info(&self.ctx, &name.to_string(), &encoded)
    }
}
