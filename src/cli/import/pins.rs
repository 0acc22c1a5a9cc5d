//! Imports the pins that the node does not have yet.

use ipfs_kit_client::Client;
use ipfs_kit_core::claim::{Owner, kubo};
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::ops::{
    self, CidRequest, Line, PinInfo, PinRmRequest, PinStatusKind, PinsStatusRequest,
};

use super::copier::Copier;
use super::report::{Kind, Report};
use super::source::Pin;
use crate::error::CliError;

/// The name of the pins that protect mutable files until they are linked. Every run ends by removing them.
pub const TEMPORARY_PIN: &str = "import-kubo-temporary";
/// Pins that one request looks up; few enough that the response is never cut short.
const LOOKUP_MAX: usize = 128;

/// The node's pin of each root, in order.
pub async fn look_up(client: &Client, pins: &[Pin]) -> Result<Vec<Option<PinInfo>>, CliError> {
    let mut found = Vec::new();
    for chunk in pins.chunks(LOOKUP_MAX) {
        let pins = chunk.iter().map(|pin| CidRequest { cid: pin.cid.clone() }).collect();
        let lines = client.run::<ops::PinsStatus>(&PinsStatusRequest { pins }).await?.items;
        if lines.len() != chunk.len() {
            return Err(CliError::new(Code::Protocol, "the node did not answer for every pin"));
        }
        for line in lines {
            found.push(match line {
                Line::Done(info) => Some(info),
                Line::Failed { error } if error.code == Code::NotFound => None,
                Line::Failed { error } => return Err(ipfs_kit_client::Error::from(error).into()),
            });
        }
    }
    Ok(found)
}

/// Whether the node keeps everything that `pin` needs, with enough replicas.
pub fn covers(info: &PinInfo, pin: &Pin) -> bool {
    !matches!(info.status, PinStatusKind::Pinning | PinStatusKind::Failed)
        && info.expires_ms.is_none()
        && (pin.direct || !info.direct)
}

/// Whether the node has the pin that the import would make. Any other claim may be removed by its owner.
fn is_own(info: &PinInfo, pin: &Pin, owner: Option<Owner>) -> bool {
    let Some(owner) = owner else { return info.name == pin.name };
    // A claim beyond those shown is made again, which is harmless.
    info.claim(owner, &pin.name)
        .is_some_and(|claim| claim.expires_ms.is_none() && (pin.direct || !claim.direct))
}

fn describe(pin: &Pin) -> String {
    match kubo::pin_name(&pin.name).unwrap_or(&pin.name) {
        "" => pin.cid.to_string(),
        name => format!("{} ({name})", pin.cid),
    }
}

/// Gives a pin the name of the claim that the RPC API would have made, so that `ipfs pin rm` can remove it.
fn name_as_claim(pin: &mut Pin, report: &mut Report) {
    let kept = &pin.name[..pin.name.floor_char_boundary(kubo::NAME_BYTES_MAX)];
    if kept.len() < pin.name.len() {
        let reason = format!("its name is cut to {} bytes", kubo::NAME_BYTES_MAX);
        report.note(Kind::Pin, describe(pin), reason);
    }
    pin.name = kubo::claim_name(kept).unwrap_or_default();
}

/// Returns the pins that needed no copying.
pub async fn import(
    copier: &mut Copier,
    mut pins: Vec<Pin>,
    report: &mut Report,
) -> Result<Vec<Pin>, CliError> {
    if copier.member.is_some() {
        pins.iter_mut().for_each(|pin| name_as_claim(pin, report));
    }
    // A fixed order lets a second run reach its checkpoint first. Pins of one name share requests.
    pins.sort_by(|a, b| (a.direct, &a.name, &a.cid).cmp(&(b.direct, &b.name, &b.cid)));
    pins.dedup();
    let (mut present, mut missing) = (Vec::new(), Vec::new());
    for chunk in pins.chunks(LOOKUP_MAX) {
        for (pin, info) in chunk.iter().zip(look_up(&copier.client, chunk).await?) {
            match info.filter(|info| covers(info, pin)) {
                Some(info) if is_own(&info, pin, copier.owner) => present.push(pin.clone()),
                // A standalone node has one name for each root. The operator's is kept; an interrupted run's is not.
                Some(info) if copier.member.is_none() && info.name != TEMPORARY_PIN => {
                    if !pin.name.is_empty() {
                        let reason =
                            "the node has already pinned it, and keeps its own name for it";
                        report.note(Kind::Pin, describe(pin), reason);
                    }
                    present.push(pin.clone());
                }
                // A standalone node refuses a direct pin while it has the recursive temporary one.
                Some(_) if copier.member.is_none() && pin.direct && !copier.dry_run => {
                    let name = Some(TEMPORARY_PIN.to_owned());
                    let removal = PinRmRequest { name, ..PinRmRequest::of(pin.cid.clone()) };
                    match copier.client.run::<ops::PinRm>(&removal).await {
                        Err(error) if error.code() == Code::NotFound => {}
                        removed => drop(removed?),
                    }
                    missing.push(pin.clone());
                }
                _ => missing.push(pin.clone()),
            }
        }
    }
    report.pins.present = present.len() as u64;
    for (pin, result) in copier.copy(missing, "pins").await? {
        match result {
            Ok(()) => report.pins.imported += 1,
            Err(reason) => report.lose(Kind::Pin, describe(&pin), reason),
        }
    }
    Ok(present)
}
