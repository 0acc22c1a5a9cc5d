//! What a node had pinned for its own user before it belonged to a cluster becomes the cluster's. Until the cluster has
//! committed a pin, and its copies are made from here, its root is held as before. The same goes for what it held in
//! an earlier history of the cluster and the present one does not ask of it.

use std::collections::BTreeMap;
use std::time::Duration;

use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::content::holdings::{Label, NEVER};
use ipfs_kit_actors::node::Cluster;
use ipfs_kit_actors::service::{Runner, Service};
use ipfs_kit_core::claim::{Owner, Source, joining};
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::limits;
use ipfs_kit_core::ops::{
    self, CidRequest, Line, PinClaimsRequest, PinInfo, PinsAddRequest, PinsStatusRequest,
};
use ipfs_kit_core::pin::direct;
use ipfs_kit_core::records::{Record, TableId, Write};
use ipfs_kit_files::import::bring_files;
use ipfs_kit_handlers::deny::bring_rules;
use ipfs_kit_handlers::here::keep_present;
use ipfs_kit_handlers::own_pins::{disown, own_pins_behind};
use ipfs_kit_handlers::records::write_own_records;
use ipfs_kit_handlers::{Context, failure};
use ipfs_kit_names::follows::bring_follows;
use ipfs_kit_names::records::bring_names;

use crate::Joining;
use crate::request::request_of;
use crate::users::bring_users;

/// Pins that are brought together.
const BROUGHT_AT_ONCE: usize = 256;

/// Until what the cluster did not take is offered again: members may come, and leaders.
const AGAIN_AFTER: Duration = Duration::from_secs(10);

/// How often to look whether roots of an earlier epoch have become own pins.
const FORMER_POLL: Duration = Duration::from_secs(1);

impl Service for Joining {
    const NAME: &'static str = "own-pins";

    async fn run(&self, runner: &Runner) {
        if let Some(cluster) = &self.ctx.cluster {
            bring_own_pins(self, runner, cluster).await;
        }
    }
}

/// Done when every own pin is the cluster's. What can't be one yet is offered again and again.
async fn bring_own_pins(service: &Joining, runner: &Runner, cluster: &Cluster) {
    let (mut told, mut status) = (None, runner.register("offer"));
    loop {
        let offered = bring_once(service, cluster).await;
        status.record(matches!(offered, Ok(None)));
        match offered {
            Ok(None) if !service.ctx.holdings.has_to_offer() => return,
            Ok(None) => {
                tokio::time::sleep(FORMER_POLL).await;
                continue;
            }
            Ok(Some(refused)) | Err(refused) => {
                if told.as_ref() != Some(&refused.message) {
                    let (code, reason) = (&refused.code, &refused.message);
                    tracing::warn!(%code, %reason, "pins of before are kept here and not the cluster's yet");
                    told = Some(refused.message);
                }
            }
        }
        tokio::time::sleep(AGAIN_AFTER).await;
    }
}

/// Offers every own pin once; the last refusal, if any was refused.
async fn bring_once(service: &Joining, cluster: &Cluster) -> Result<Option<Failure>, Failure> {
    let mut refused = bring_users(&service.ctx, cluster).await.err();
    let mut after = None;
    loop {
        let own = own_pins_behind(&service.ctx, after, BROUGHT_AT_ONCE).await?;
        let Some((last, _)) = own.last() else {
            let files = bring_files(&service.files.current()).await.err();
            return Ok(bring_records(&service.ctx).await.err().or(files).or(refused));
        };
        after = Some(last.clone());
        let own: BTreeMap<Cid, Label> = own.into_iter().collect();
        // Whatever becomes of the pins, and whoever has asked for them first: the blocks stay until there are copies.
        let roots = own
            .iter()
            .map(|(cid, label)| (cid.clone(), direct::is_direct(&label.metadata)))
            .collect();
        keep_present(&service.ctx, roots).await?;
        for (cid, taken) in offer(&service.ctx, cluster, own).await? {
            match taken {
                Ok(()) => disown(&service.ctx, &cid).await?,
                Err(failure) => refused = Some(failure),
            }
        }
    }
}

/// Gives each own pin a claim. The claims that the cluster has stay as they are.
async fn offer(
    ctx: &Context,
    cluster: &Cluster,
    own: BTreeMap<Cid, Label>,
) -> Result<Vec<(Cid, Result<(), Failure>)>, Failure> {
    let pins = own.keys().map(|cid| CidRequest { cid: cid.clone() }).collect();
    let known = ctx.ask::<ops::PinsStatus>(PinsStatusRequest { pins }).await?;
    let (Some(first), Some(last)) = (own.keys().next(), own.keys().next_back()) else {
        return Ok(Vec::new());
    };
    let expiries = ctx.holdings.expiries(first.clone()..=last.clone()).await;
    let expiries = expiries.map_err(|reason| failure(Code::Busy, reason))?;
    let (mut answers, mut pins) = (Vec::new(), Vec::new());
    for ((cid, label), line) in own.into_iter().zip(known.items) {
        let until_ms = expiries.get(&cid).copied().unwrap_or(NEVER);
        match line {
            Line::Done(pin) if is_accounted_for(&pin, &label, until_ms) => {
                answers.push((cid, Ok(())))
            }
            Line::Done(_) => {
                let request = PinClaimsRequest { cid: cid.clone(), prefix: String::new() };
                let claims = ctx.ask::<ops::PinClaims>(request).await;
                let pin = request_of(ctx, cluster, cid.clone(), label).await;
                match claims.map(|claims| joining::beside(pin, &claims, cluster.node)) {
                    Ok(Some(pin)) => pins.push(pin),
                    done => answers.push((cid, done.map(drop))),
                }
            }
            Line::Failed { error } if error.code != Code::NotFound => {
                answers.push((cid, Err(error)));
            }
            _ => pins.push(request_of(ctx, cluster, cid, label).await),
        }
    }
    if pins.is_empty() {
        return Ok(answers);
    }
    let cids: Vec<Cid> = pins.iter().map(|pin| pin.cid.clone()).collect();
    let added = ctx.ask::<ops::PinsAdd>(PinsAddRequest { pins }).await?;
    answers.extend(cids.into_iter().zip(added.items).map(|(cid, line)| match line {
        Line::Done(_) => (cid, Ok(())),
        Line::Failed { error } => (cid, Err(error)),
    }));
    Ok(answers)
}

/// Whether a root that was only held for an earlier epoch is kept as long in this one. The claims of mutable files
/// and follows end with later versions, and those of a named user whenever that user wants. The packs of an archived
/// claim may have been deleted since the backup.
fn is_accounted_for(pin: &PinInfo, label: &Label, until_ms: u64) -> bool {
    let is_direct = direct::is_direct(&label.metadata);
    let mut lasting =
        pin.claims.iter().filter(|claim| !matches!(claim.owner, Owner::Files | Owner::User(_)));
    label.source() == Source::Recovered
        && lasting.any(|claim| {
            claim.replicas_max > 0
                && claim.source() != Source::Follow
                && (is_direct || !claim.direct)
                && claim.expires_ms.unwrap_or(NEVER) >= until_ms
        })
}

/// Offers the cluster what this node had as a standalone node. What it refuses stays in force here.
async fn bring_records(ctx: &Context) -> Result<(), Failure> {
    for table in [TableId::DENY, TableId::NAMES, TableId::FOLLOWS] {
        let mut own: Vec<Record> = ctx.records.read(|it| it.after(table, "").cloned().collect());
        own.sort_by_key(|record| record.revision);
        for some in own.chunks(limits::DENY_RULES_MAX) {
            match table {
                TableId::DENY => bring_rules(ctx, some).await?,
                TableId::FOLLOWS => bring_follows(ctx, some).await?,
                _ => bring_names(ctx, some).await?,
            }
            let removal = |it: &Record| Write { key: it.key.clone(), value: None, expected: None };
            write_own_records(ctx, table, some.iter().map(removal).collect()).await?;
        }
    }
    Ok(())
}
