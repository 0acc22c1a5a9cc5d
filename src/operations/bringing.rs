//! What a node had pinned for its own user before it belonged to a cluster becomes the cluster's. Until the cluster has
//! committed a pin, and its copies are made from here, its root is held as before. The same goes for what it held in
//! an earlier history of the cluster and the present one does not ask of it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use ipfs_kit_core::claim::joining;
use ipfs_kit_core::claim::{Owner, Source};
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::index::{DEPTH_KEY, is_depth};
use ipfs_kit_core::member::Liveness;
use ipfs_kit_core::ops::{
    self, CidRequest, Line, PathRequest, PinAddRequest, PinClaimsRequest, PinInfo, PinsAddRequest,
    PinsStatusRequest,
};
use ipfs_kit_core::pin::direct;
use ipfs_kit_core::remote::{marks, rows};
use ipfs_kit_core::restart::RestartPolicy;

use super::{Operations, failure};
use crate::background::optional_task;
use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::content::holdings::{Label, NEVER};
use ipfs_kit_actors::node::Cluster;
use ipfs_kit_supervision::ChildSpec;

/// Pins that are brought together.
const BROUGHT_AT_ONCE: usize = 256;
/// Until what the cluster did not take is offered again: members may come, and leaders.
const AGAIN_AFTER: Duration = Duration::from_secs(10);
/// How often to look whether roots of an earlier epoch have become own pins.
const FORMER_POLL: Duration = Duration::from_secs(1);

/// The part of a member that brings its cluster what was pinned before; it ends when that is done.
pub(super) fn bringing(operations: Arc<Operations>, cluster: Cluster) -> ChildSpec {
    let task =
        optional_task("own-pins", (operations, cluster), |(operations, cluster)| async move {
            operations.bring_own_pins(&cluster).await;
        });
    task.restart(RestartPolicy::Transient)
}

impl Operations {
    /// Done when every own pin is the cluster's. What can't be one yet is offered again and again.
    async fn bring_own_pins(&self, cluster: &Cluster) {
        let mut told = None;
        loop {
            match self.bring_once(cluster).await {
                Ok(None) if !self.parts.holdings.has_to_offer() => return,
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
    async fn bring_once(&self, cluster: &Cluster) -> Result<Option<Failure>, Failure> {
        let mut refused = self.bring_users(cluster).await.err();
        let mut after = None;
        loop {
            let own = self.own_pins_behind(after, BROUGHT_AT_ONCE).await?;
            let Some((last, _)) = own.last() else {
                let files = self.bring_files().await.err();
                return Ok(self.bring_records().await.err().or(files).or(refused));
            };
            after = Some(last.clone());
            let own: BTreeMap<Cid, Label> = own.into_iter().collect();
            // Whatever becomes of the pins, and whoever has asked for them first: the blocks stay until there are copies.
            let roots = own
                .iter()
                .map(|(cid, label)| (cid.clone(), direct::is_direct(&label.metadata)))
                .collect();
            self.keep_present(roots).await?;
            for (cid, taken) in self.offer(cluster, own).await? {
                match taken {
                    Ok(()) => self.disown(&cid).await?,
                    Err(failure) => refused = Some(failure),
                }
            }
        }
    }

    /// Gives each own pin a claim. The claims that the cluster has stay as they are.
    async fn offer(
        &self,
        cluster: &Cluster,
        own: BTreeMap<Cid, Label>,
    ) -> Result<Vec<(Cid, Result<(), Failure>)>, Failure> {
        let pins = own.keys().map(|cid| CidRequest { cid: cid.clone() }).collect();
        let known = self.ask::<ops::PinsStatus>(PinsStatusRequest { pins }).await?;
        let (Some(first), Some(last)) = (own.keys().next(), own.keys().next_back()) else {
            return Ok(Vec::new());
        };
        let expiries = self.parts.holdings.expiries(first.clone()..=last.clone()).await;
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
                    let claims = self.ask::<ops::PinClaims>(request).await;
                    let pin = self.request_of(cluster, cid.clone(), label).await;
                    match claims.map(|claims| joining::beside(pin, &claims, cluster.node)) {
                        Ok(Some(pin)) => pins.push(pin),
                        done => answers.push((cid, done.map(drop))),
                    }
                }
                Line::Failed { error } if error.code != Code::NotFound => {
                    answers.push((cid, Err(error)));
                }
                _ => pins.push(self.request_of(cluster, cid, label).await),
            }
        }
        if pins.is_empty() {
            return Ok(answers);
        }
        let cids: Vec<Cid> = pins.iter().map(|pin| pin.cid.clone()).collect();
        let added = self.ask::<ops::PinsAdd>(PinsAddRequest { pins }).await?;
        answers.extend(cids.into_iter().zip(added.items).map(|(cid, line)| match line {
            Line::Done(_) => (cid, Ok(())),
            Line::Failed { error } => (cid, Err(error)),
        }));
        Ok(answers)
    }

    pub(super) async fn request_of(
        &self,
        cluster: &Cluster,
        cid: Cid,
        mut label: Label,
    ) -> PinAddRequest {
        // Older versions stored invalid depths and took them for the default. The cluster would refuse the pin for ever.
        label.metadata.retain(|key, value| key != DEPTH_KEY || is_depth(value));
        // The remotes of a standalone node are not the cluster's.
        label.metadata.retain(|key, value| !marks::is_mark(key) || value == marks::NO_REMOTE);
        if label.source() == Source::Recovered {
            // Its owner may have declined the default remote.
            marks::toggle(&mut label.metadata, marks::NO_REMOTE, true);
        } else if !direct::is_direct(&label.metadata) {
            // By name, so that a claim without them is not taken for this one.
            cluster.view.read(|view| {
                marks::default_to(&mut label.metadata, rows::in_records(view.records()))
            });
        }
        // What is no file and no folder can be kept as well.
        let stat = self.content_stat(PathRequest { path: cid.to_string() }).await.ok();
        // A leaving member cannot be an origin. Its lease delays its removal instead.
        let stays = |node: &_| {
            cluster.view.read(|view| {
                view.members().get(node).is_none_or(|it| it.liveness != Liveness::Draining)
            })
        };
        PinAddRequest {
            source: label.source(),
            name: label.name,
            direct: direct::is_direct(&label.metadata),
            metadata: direct::marked(label.metadata, false),
            size_bytes: stat.as_ref().and_then(|info| info.size_bytes),
            kind: stat.map(|info| info.kind).unwrap_or_default(),
            origin: Some(cluster.node).filter(stays),
            ..PinAddRequest::of(cid)
        }
    }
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
