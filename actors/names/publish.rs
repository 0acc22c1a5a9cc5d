//! Publishing IPNS records, and the task that renews and republishes them.

use std::collections::BTreeMap;
use std::time::Duration;

use data_encoding::BASE64;
use futures_util::{StreamExt, stream};
use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::naming::keystore::{Keystore, Published, SELF};
use ipfs_kit_actors::ports::swarm::NameLookup;
use ipfs_kit_actors::service::{Runner, Service};
use ipfs_kit_content::ipns::{Name, Record};
use ipfs_kit_content::name;
use ipfs_kit_content::path::ContentPath;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::member::Role;
use ipfs_kit_core::ops::{self, Handles, NameImportRequest, NamePublishRequest, NamePublished};
use ipfs_kit_handlers::paths::{below_ipns, split_path};
use ipfs_kit_handlers::{Caller, Context, failure};

use crate::Names;
use crate::keys::{keystore, keystore_failure};
use crate::records::update_local_name;
use crate::records::visible_name;
use crate::resolve::{dht_record, split_name};
use crate::schedule::{LIFETIME_MS, LIFETIMES_MS, Schedule};

/// Kubo's default.
const TTL_MS: u64 = 300_000;

const STORE_ATTEMPTS: u32 = 4;

const REPUBLISHED_AT_ONCE: usize = 8;

/// The schedule is in wall-clock time, which may jump while the task sleeps.
const SLEEP_MS_MAX: u64 = 60_000;

/// Where a record has arrived, besides the keystore.
#[derive(Default)]
struct Distributed {
    stored: bool,
    dht_peers: Option<usize>,
    /// The steps that failed.
    warnings: Vec<String>,
}

/// A user's path as the value of a record.
fn value_of(path: &str) -> Result<Vec<u8>, Failure> {
    let (root, rest) = match below_ipns(path) {
        Some(named) => split_name(named).map(|(root, rest)| (root.to_string(), rest))?,
        None => split_path(path).map(|(cid, rest)| (format!("/ipfs/{cid}"), rest))?,
    };
    let mut value = root.into_bytes();
    for text in rest.split('/').filter(|text| !text.is_empty()) {
        let entry = name::parse(text);
        if let Some(reason) = name::impossible(&entry) {
            return Err(failure(Code::Usage, format!("{text:?} can't be in a record: {reason}"))
                .hint("publish the entry's own CID; `ls` shows it"));
        }
        value.push(b'/');
        value.extend(entry);
    }
    ContentPath::parse(&value)
        .map_err(|reason| failure(Code::Usage, format!("the path is not valid: {reason}")))?;
    Ok(value)
}

/// The lifetime and the TTL, in milliseconds.
fn durations_of(request: &NamePublishRequest) -> Result<(u64, u64), Failure> {
    let lifetime_ms = request.lifetime_ms.unwrap_or(LIFETIME_MS);
    let ttl_ms = request.ttl_ms.unwrap_or(TTL_MS.min(lifetime_ms));
    let message = if !LIFETIMES_MS.contains(&lifetime_ms) {
        "the lifetime must be from 10 seconds to 3650 days"
    } else if ttl_ms > lifetime_ms {
        "the TTL must not exceed the lifetime"
    } else {
        return Ok((lifetime_ms, ttl_ms));
    };
    Err(failure(Code::Usage, message.into())
        .hint("the defaults are a lifetime of 48h and a TTL of 5m"))
}

impl Handles<ops::NamePublish, Caller> for Names {
    async fn handle(
        &self,
        request: NamePublishRequest,
        caller: Caller,
    ) -> Result<NamePublished, Failure> {
        let value = value_of(&request.path)?;
        let (lifetime_ms, ttl_ms) = durations_of(&request)?;
        let keystore = keystore(&self.ctx)?;
        let key = keystore.key(request.key.as_deref().unwrap_or(SELF)).map_err(keystore_failure)?;
        let name = key.name();
        let (of_dht, now_ms) =
            (dht_record(&self.ctx, name, Default::default()).await, self.ctx.clock.wall_ms());
        // The DHT may have a record that can't be seen now, whose value the republisher would later put back. The time
        // is above any sequence number that was counted up.
        let is_current = of_dht.as_ref().is_ok_and(|found| !found.may_be_stale);
        let unseen = (!is_current).then_some(now_ms / 1000);
        let seen = newest_of(&self.ctx, name, of_dht).map(|record| record.sequence).max(unseen);
        let expires_ms = now_ms.saturating_add(lifetime_ms);
        let record = Record { value, sequence: 0, ttl_ms, expires_ms };
        let published = keystore.publish(key, record, lifetime_ms, seen).await;
        // The task finishes the job if this request is cancelled, or a step below fails.
        self.name_published.notify_one();
        let published = published.map_err(keystore_failure)?;
        let Distributed { stored, dht_peers, mut warnings } =
            distribute(&self.ctx, name, &published, caller).await;
        if !stored && dht_peers.is_none() && warnings.is_empty() {
            warnings.push(
                "only this node can resolve the name: it is a leecher, and ipfs.network is off"
                    .into(),
            );
        }
        let Record { value, sequence, .. } = published.record;
        Ok(NamePublished {
            name: name.to_string(),
            value: String::from_utf8_lossy(&value).into_owned(),
            sequence,
            ttl_ms,
            expires_ms,
            stored,
            dht_peers,
            warnings,
        })
    }
}

impl Service for Names {
    const NAME: &'static str = "republisher";

    async fn run(&self, runner: &Runner) {
        let own = async {
            if let Some(keystore) = &self.ctx.naming.keystore {
                republish_names(self, runner, keystore).await;
            }
        };
        futures_util::future::join(own, crate::sites::upkeep::run(self, runner)).await;
    }
}

/// The newest record in the names table and the DHT, because the key may be in use on another node too.
fn newest_of(ctx: &Context, name: Name, of_dht: Result<NameLookup, Failure>) -> Option<Record> {
    // An unreachable DHT is reported when the record is sent.
    let of_dht = of_dht.ok().and_then(|found| found.record);
    let records = of_dht.into_iter().chain(visible_name(ctx, &name.to_string()));
    records.filter_map(|encoded| Record::decode(&encoded).ok()).max_by_key(Record::rank)
}

/// Sends a record to the names table and the DHT. A failure of one does not prevent the other.
async fn distribute(
    ctx: &Context,
    name: Name,
    published: &Published,
    caller: Caller,
) -> Distributed {
    let (key, encoded) = (name.to_string(), &published.encoded);
    let mut done = Distributed::default();
    let is_leecher = ctx.standing(ctx.local_caller()).is_ok_and(|(_, role)| role == Role::Leecher);
    if visible_name(ctx, &key).as_ref() == Some(encoded) {
        done.stored = true;
    } else if is_leecher {
        if let Err(error) = update_local_name(ctx, &key, encoded).await {
            done.warnings
                .push(format!("this node still serves an earlier record: {}", error.message));
        }
    } else {
        let request = NameImportRequest { name: key, record: BASE64.encode(encoded) };
        match store_name(ctx, request, caller).await {
            Ok(()) => done.stored = true,
            Err(error) => {
                done.warnings.push(format!("the record was not stored: {}", error.message));
            }
        }
    }
    if let Some(swarm) = ctx.outside.swarm() {
        let sent = swarm.put_name(name, encoded.clone()).await;
        done.dht_peers = Some(sent.as_ref().map_or(0, |peers| *peers));
        done.warnings.extend(sent.err().map(|error| error.message));
    }
    done
}

/// Retries the compare-and-swap, which the republisher or another request may have won.
async fn store_name(
    ctx: &Context,
    request: NameImportRequest,
    caller: Caller,
) -> Result<(), Failure> {
    let mut attempts = 1;
    loop {
        match ctx.ask_for::<ops::NameImport>(request.clone(), caller).await {
            Err(error) if error.code == Code::Conflict && attempts < STORE_ATTEMPTS => {
                attempts += 1
            }
            stored => return stored.map(drop),
        }
    }
}

async fn republish_names(service: &Names, runner: &Runner, keystore: &Keystore) {
    let mut status = runner.register("republish");
    let mut schedules: BTreeMap<String, Schedule> = BTreeMap::new();
    loop {
        let now_ms = service.ctx.clock.wall_ms();
        let (mut due, mut waiting) = (Vec::new(), BTreeMap::new());
        for (label, name) in keystore.list() {
            let Some(published) = keystore.published(&name) else { continue };
            let schedule = schedules.remove(&label).filter(|it| it.is_for(&published.encoded));
            let schedule = schedule.unwrap_or_else(|| Schedule::first(&published, now_ms));
            if schedule.due_ms > now_ms {
                waiting.insert(label, schedule);
            } else {
                due.push((label, published, schedule.failures));
            }
        }
        let done: Vec<(String, Schedule)> = stream::iter(due)
            .map(|(label, last, failures)| republish(&service.ctx, keystore, label, last, failures))
            .buffer_unordered(REPUBLISHED_AT_ONCE)
            .collect()
            .await;
        schedules = waiting;
        schedules.extend(done);
        status.record(schedules.values().all(|it| it.failures == 0));
        let now_ms = service.ctx.clock.wall_ms();
        let next_ms = schedules.values().map(|it| it.due_ms.saturating_sub(now_ms)).min();
        let pause = Duration::from_millis(next_ms.unwrap_or(SLEEP_MS_MAX).min(SLEEP_MS_MAX));
        let _elapsed = tokio::time::timeout(pause, service.name_published.notified()).await;
    }
}

/// Renews a record if that is due, sends it out again, and returns when to do so next.
async fn republish(
    ctx: &Context,
    keystore: &Keystore,
    label: String,
    last: Published,
    failures: u32,
) -> (String, Schedule) {
    let (published, warnings) = match renew_and_send(ctx, keystore, &label).await {
        Ok(Some(sent)) => sent,
        Ok(None) => (last, Vec::new()),
        Err(error) => (last, vec![error.message]),
    };
    if failures == 0 && !warnings.is_empty() {
        let reason = warnings.join("; ");
        tracing::warn!(key = %label, %reason, "an IPNS name was not republished; retrying");
    }
    let failures = if warnings.is_empty() { 0 } else { failures.saturating_add(1) };
    (label, Schedule::after(&published, failures, ctx.clock.wall_ms()))
}

/// `None` if the key was removed meanwhile.
async fn renew_and_send(
    ctx: &Context,
    keystore: &Keystore,
    label: &str,
) -> Result<Option<(Published, Vec<String>)>, Failure> {
    let Ok(key) = keystore.key(label) else { return Ok(None) };
    let name = key.name();
    let seen = newest_of(ctx, name, dht_record(ctx, name, Default::default()).await);
    let renewed = keystore.renew(key, seen, ctx.clock.wall_ms()).await;
    let renewed = renewed.map_err(keystore_failure)?;
    let Some(published) = renewed.and_then(|_| keystore.published(&name)) else {
        return Ok(None);
    };
    let done = distribute(ctx, name, &published, ctx.local_caller()).await;
    Ok(Some((published, done.warnings)))
}
