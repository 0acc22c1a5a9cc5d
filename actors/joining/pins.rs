//! What a node had pinned for its own user before it belonged to a cluster becomes the cluster's. Until the cluster has
//! committed a pin, and its copies are made from here, its root is held as before. The same goes for what it held in
//! an earlier history of the cluster and the present one does not ask of it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::content::holdings::{Label, LayoutMark, NEVER};
use ipfs_kit_actors::node::Cluster;
use ipfs_kit_actors::node::local_state::{has_to_offer, retire};
use ipfs_kit_actors::ports::{WorkLane, work};
use ipfs_kit_actors::service::{Runner, Service, backoff};
use ipfs_kit_core::claim::{Claim, Owner, Source, joining};
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::{Cid, NodeId};
use ipfs_kit_core::layout::LAYOUT_KEY;
use ipfs_kit_core::level::Feature;
use ipfs_kit_core::member::Member;
use ipfs_kit_core::ops::{self, CidRequest, Line, PinClaimsRequest, PinInfo, PinsStatusRequest};
use ipfs_kit_core::pin::direct;
use ipfs_kit_core::private;
use ipfs_kit_core::records::{TableId, Write};
use ipfs_kit_files::import::bring_files;
use ipfs_kit_handlers::here::keep_present;
use ipfs_kit_handlers::joining::{former_accounts, former_rows, remove_former_rows};
use ipfs_kit_handlers::offers::offer_once;
use ipfs_kit_handlers::records::write_records;
use ipfs_kit_handlers::waiting::check_level;
use ipfs_kit_handlers::{Caller, Context, failure};
use ipfs_kit_names::follows::bring_follows;
use ipfs_kit_names::records::bring_names;
use tokio::time::Instant;

use crate::Joining;
use crate::claims::add_pins;
use crate::former::{
    MOVED_AT_ONCE, claims_after, cluster_time_ms, expire, label_of, offer_key, release,
};
use crate::parts::FormerParts;
use crate::request::{caller_of, recovered_user, request_of};
use crate::rules::Rules;
use crate::users::bring_users;

/// Until what the cluster did not take is offered again: members may come, and leaders.
const AGAIN_AFTER: Duration = Duration::from_secs(10);
const AGAIN_MAX: Duration = Duration::from_mins(5);

/// How often to look whether roots of an earlier epoch have become own pins.
const FORMER_POLL: Duration = Duration::from_secs(1);

impl Service for Joining {
    const NAME: &'static str = "own-pins";

    async fn run(&self, runner: &Runner) {
        bring_own_pins(self, runner, &self.ctx.cluster).await;
    }
}

/// Done when every own pin is the cluster's. What can't be one yet is offered again and again.
async fn bring_own_pins(service: &Joining, runner: &Runner, cluster: &Cluster) {
    let (mut told, mut status, mut rules) =
        (Vec::new(), runner.register("offer"), Rules::default());
    let mut parts = FormerParts::new();
    let (position, mut refusals) = (|| cluster.view.read(|it| (it.index(), it.hash())), 0);
    loop {
        let ((index, hash), begun) = (position(), Instant::now());
        let refused = bring_once(service, cluster, &mut rules, &mut parts)
            .await
            .unwrap_or_else(|it| vec![it]);
        status.record(refused.is_empty());
        if refused.is_empty() {
            let ctx = &service.ctx;
            if !ctx.holdings.has_to_offer() && ctx.former_state(has_to_offer) != Some(true) {
                return retire_former_state(ctx).await;
            }
            tokio::time::sleep(FORMER_POLL.max(begun.elapsed()).min(AGAIN_AFTER)).await;
            continue;
        }
        for Failure { code, message: reason, .. } in
            refused.iter().filter(|it| !told.contains(&it.message))
        {
            tracing::warn!(%code, %reason, "the cluster has not taken over all that this node had before");
        }
        told = refused.into_iter().map(|it| it.message).collect();
        let since = Instant::now();
        tokio::time::sleep(AGAIN_AFTER).await;
        // Even a refused offer costs a log entry, so back off until the cluster's state changes.
        refusals = if position().0 > index && position().1 == hash { refusals + 1 } else { 0 };
        while position().1 == hash && since.elapsed() < backoff(refusals, AGAIN_AFTER, AGAIN_MAX) {
            tokio::time::sleep(AGAIN_AFTER).await;
        }
    }
}

/// After a failure, the next start tries again.
async fn retire_former_state(ctx: &Context) {
    if ctx.former.is_none() {
        return;
    }
    let disk = Arc::clone(&ctx.disk);
    if let Ok(Err(reason)) = work(&*ctx.executor, WorkLane::Files, move || retire(&*disk)).await {
        tracing::warn!(%reason, "the next start still needs state/");
    }
}

/// Offers everything once, and returns one refusal for each kind of item.
async fn bring_once(
    service: &Joining,
    cluster: &Cluster,
    rules: &mut Rules,
    parts: &mut FormerParts,
) -> Result<Vec<Failure>, Failure> {
    let (ctx, mut after) = (&*service.ctx, None);
    let _handover = ctx.handover_lock.lock().await;
    let defaults = offer_defaults(ctx).await.err();
    let (users, mut refused) = (bring_users(ctx, cluster).await.err(), None);
    loop {
        let mut own = ctx
            .holdings
            .own(after, String::new(), MOVED_AT_ONCE)
            .await
            .map_err(|reason| failure(Code::Busy, reason))?;
        let Some((last, _)) = own.last() else { break };
        after = Some(last.clone());
        refused = parts.offer(ctx, &mut own).await.err().or(refused);
        let mut by_user = BTreeMap::<_, BTreeMap<_, _>>::new();
        for (cid, label) in own {
            by_user.entry(recovered_user(ctx, &cid, &label)?).or_default().insert(cid, label);
        }
        let mut answers = Vec::new();
        for (user, own) in by_user {
            answers.extend(offer(ctx, cluster, own, &BTreeMap::new(), caller_of(ctx, user)).await?);
        }
        for (cid, taken) in answers {
            match taken {
                Ok(()) => ctx
                    .holdings
                    .disown(&cid)
                    .await
                    .map_err(|reason| failure(Code::Store, reason))?,
                Err(failure) => refused = Some(failure),
            }
        }
    }
    let claims = bring_claims(ctx, cluster).await.err();
    let files = bring_files(&service.files.current()).await.err();
    if former_rows(ctx, TableId::FILES).is_empty() {
        release(ctx, claims_after(ctx, None, |owner| owner == Owner::Files)).await?;
    }
    let (rules, names) = (rules.offer(ctx).await.err(), offer_names(ctx).await.err());
    let follows = offer_follows(ctx).await.err();
    Ok([defaults, users, refused, claims, files, rules, names, follows]
        .into_iter()
        .flatten()
        .collect())
}

/// Offers one claim on each root. Those of users who are gone become the cluster's too.
async fn bring_claims(ctx: &Context, cluster: &Cluster) -> Result<(), Failure> {
    expire(ctx).await?;
    let waiting: BTreeSet<Owner> = former_accounts(ctx, |own| own.users())
        .iter()
        .map(|it| Owner::User(it.id))
        .chain([Owner::Files])
        .collect();
    let (mut after, mut result) = (None, Ok(()));
    loop {
        let mut claims = BTreeMap::from_iter(claims_after(ctx, after.as_ref(), |owner| {
            !waiting.contains(&owner)
        }));
        let Some(last) = claims.keys().next_back() else { return result };
        after = Some(last.clone());
        let (own, mut taken) = (
            claims.iter().map(|(root, claim)| (root.clone(), label_of(ctx, claim).0)).collect(),
            Vec::new(),
        );
        for (root, answer) in offer(ctx, cluster, own, &claims, ctx.local_caller()).await? {
            taken.extend(claims.remove_entry(&root).filter(|_| answer.is_ok()));
            result = result.and(answer);
        }
        release(ctx, taken).await?;
    }
}

/// A pin with a successful result may be removed here: a lease keeps its blocks until there are replicas.
async fn offer(
    ctx: &Context,
    cluster: &Cluster,
    own: BTreeMap<Cid, Label>,
    former: &BTreeMap<Cid, Claim>,
    caller: Caller,
) -> Result<Vec<(Cid, Result<(), Failure>)>, Failure> {
    let direct = own.iter().filter(|(_, label)| direct::is_direct(&label.metadata));
    let direct: BTreeSet<Cid> = direct.map(|(cid, _)| cid.clone()).collect();
    let answers = claim_each(ctx, cluster, own, former, caller).await?;
    // Refused pins keep their blocks themselves. A lease for each attempt would fill the table.
    let taken = answers.iter().filter(|(_, answer)| answer.is_ok());
    keep_present(ctx, taken.map(|(cid, _)| (cid.clone(), direct.contains(cid))).collect()).await?;
    Ok(answers)
}

/// Gives each own pin a claim. The claims that the cluster has stay as they are.
async fn claim_each(
    ctx: &Context,
    cluster: &Cluster,
    own: BTreeMap<Cid, Label>,
    former: &BTreeMap<Cid, Claim>,
    caller: Caller,
) -> Result<Vec<(Cid, Result<(), Failure>)>, Failure> {
    let pins = own.keys().map(|cid| CidRequest { cid: cid.clone() }).collect();
    let known = ctx.ask::<ops::PinsStatus>(PinsStatusRequest { pins }).await?;
    let (Some(first), Some(last)) = (own.keys().next(), own.keys().next_back()) else {
        return Ok(Vec::new());
    };
    let expiries = ctx.holdings.expiries(first.clone()..=last.clone()).await;
    let expiries = expiries.map_err(|reason| failure(Code::Busy, reason))?;
    let has_ttl = former.values().any(|claim| claim.expires_ms.is_some());
    let since_ms = if has_ttl { cluster_time_ms(ctx).await? } else { 0 };
    // After that, so that the claim of an earlier attempt never seems to end too soon.
    let ttl_ms = |root: &Cid| former.get(root).and_then(|claim| label_of(ctx, claim).1);
    let own =
        Vec::from_iter(own.into_iter().map(|(root, label)| (root.clone(), (label, ttl_ms(&root)))));
    let member = cluster.view.read(|view| view.members().get(&cluster.node).cloned());
    let (mut answers, mut pins) = (Vec::new(), Vec::new());
    for ((cid, label), line) in own.into_iter().zip(known.items) {
        let until_ms = expiries.get(&cid).copied().map_or(NEVER, LayoutMark::expiry_in);
        match line {
            Line::Done(pin) if is_accounted_for(&pin, &label.0, until_ms, member.as_ref()) => {
                answers.push((cid, Ok(())))
            }
            Line::Done(known) => {
                let request = PinClaimsRequest { cid: cid.clone(), prefix: String::new() };
                let claims = ctx.ask_for::<ops::PinClaims>(request, caller).await;
                let mut pin = request_of(ctx, cluster, cid.clone(), label).await;
                // The mark of a split root is lost while its replica is damaged or being released.
                let code = known.claims.iter().find_map(|it| it.layout);
                if let Some(code) = code.filter(|_| pin.direct && pin.source == Source::Recovered) {
                    pin.direct = false;
                    pin.metadata.insert(LAYOUT_KEY.to_owned(), code.to_string());
                }
                match claims.map(|claims| joining::beside(pin, since_ms, &claims, cluster.node)) {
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
    let key = |root: &Cid| former.get(root).map(|claim| offer_key(root, claim));
    let pins = pins.into_iter().map(|pin| (key(&pin.cid), pin)).collect();
    let results = add_pins(ctx, pins, caller).await?;
    answers.extend(cids.into_iter().zip(results));
    Ok(answers)
}

/// Whether a root that was only held for an earlier epoch is kept as long in this one. The claims of mutable files
/// and follows end with later versions, and those of a named user whenever that user wants. The packs of an archived
/// claim, and the parts of a layout, may have been deleted since the backup. A constraint that excludes `holder` may allow no
/// member that is left.
fn is_accounted_for(pin: &PinInfo, label: &Label, until_ms: u64, holder: Option<&Member>) -> bool {
    let is_direct = direct::is_direct(&label.metadata);
    let mut lasting =
        pin.claims.iter().filter(|claim| !matches!(claim.owner, Owner::Files | Owner::User(_)));
    label.source() == Source::Recovered
        && lasting.any(|claim| {
            claim.replicas_max > 0
                && (claim.copies > 0 || holder.is_some_and(|it| claim.constraint.admits(it)))
                && !matches!(claim.source(), Source::Follow | Source::Site)
                && (is_direct || !claim.direct && claim.layout.is_none())
                && claim.expires_ms.unwrap_or(NEVER) >= until_ms
        })
}

/// Offers the names that this node had as a standalone node. What the cluster refuses stays in force here.
async fn offer_names(ctx: &Context) -> Result<(), Failure> {
    for some in former_rows(ctx, TableId::NAMES).chunks(MOVED_AT_ONCE) {
        bring_names(ctx, some).await?;
        remove_former_rows(ctx, some).await?;
    }
    Ok(())
}

async fn offer_follows(ctx: &Context) -> Result<(), Failure> {
    let follows = former_rows(ctx, TableId::FOLLOWS);
    bring_follows(ctx, &follows).await?;
    remove_former_rows(ctx, &follows).await
}

/// A cluster inherits the defaults for new content from the node that has created it. Shares end.
async fn offer_defaults(ctx: &Context) -> Result<(), Failure> {
    let mut rows = former_rows(ctx, TableId::PRIVATE);
    rows.retain(|row| row.key.starts_with(private::DEFAULT));
    for row in &rows {
        if ctx.cluster.node != NodeId::FIRST {
            tracing::warn!(
                row.key,
                "the cluster's defaults for private content replace this node's"
            );
            continue;
        }
        check_level(ctx, Feature::Private, "private content").await?;
        let writes =
            vec![Write { key: row.key.clone(), value: Some(row.value.clone()), expected: None }];
        let send = |caller| write_records(ctx, TableId::PRIVATE, writes, caller);
        offer_once(ctx, &format!("private/{}", row.key), send).await?;
    }
    remove_former_rows(ctx, &rows).await
}
