//! `node scale`: the steps before and after an orchestrator stops the last members of a numbered set.

use std::convert::Infallible;
use std::io::Write;
use std::time::Duration;

use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::member::{Cordon, Liveness, Role};
use ipfs_kit_core::ops::{self, NodeInfo, NodeRequest, NodeRoleRequest, Nothing};

use crate::error::{CliError, Done, VerbResult};
use crate::members::{MEMBER, MEMBERS, whom};
use crate::moves;
use crate::session::Session;

const POLL: Duration = Duration::from_millis(500);
/// The masters may be restarting too.
const RETRY_FOR: Duration = Duration::from_mins(1);

/// Runs the command.
pub async fn run<W: Write>(session: &mut Session<W>, sets: &[String], remove: bool) -> VerbResult {
    let set = |pair: &[String]| Some((pair[0].clone(), pair.get(1)?.parse::<u32>().ok()?));
    let sets: Vec<_> = sets.chunks(2).map(set).collect::<Option<_>>().ok_or_else(|| {
        CliError::new(Code::Usage, "each prefix needs a count")
            .hint("for example: ipfs-kit node scale ipfs-worker- 3")
    })?;
    session.client = session.client.clone().patient(RETRY_FOR);
    let ordinal = |it: &NodeInfo, prefix: &str| it.name.strip_prefix(prefix)?.parse().ok();
    let goes =
        |it: &NodeInfo| sets.iter().any(|(prefix, count)| ordinal(it, prefix) >= Some(*count));
    let members = session.client.run::<ops::NodeLs>(&Nothing {}).await?.items;
    let (mut surplus, staying): (Vec<_>, Vec<_>) = members.into_iter().partition(goes);
    let unmatched = sets.iter().filter(|(prefix, _)| {
        surplus.iter().chain(&staying).all(|it| ordinal(it, prefix).is_none())
    });
    let unmatched = unmatched
        .inspect(|(prefix, _)| session.say(&format!("no member is named {prefix}NUMBER")))
        .count();
    let own = session.client.run::<ops::NodeShow>(&NodeRequest { node: String::new() }).await?;
    let obstacles = [
        (unmatched == sets.len() && !remove, "no prefix matches a member"),
        (staying.iter().all(|it| it.role != Role::Master), "no master would be left"),
        (
            own.role != Role::Master && !surplus.is_empty(),
            "members are scaled down through a master",
        ),
    ];
    if let Some((_, reason)) = obstacles.into_iter().find(|it| it.0) {
        return Err(CliError::new(Code::Usage, reason)
            .hint("nothing was changed; ipfs-kit node ls shows the members")
            .into());
    }
    // Once this node is demoted, it can demote no other.
    surplus.sort_by_key(|it| it.node == own.node);
    if !surplus.is_empty() {
        let names = Vec::from_iter(surplus.iter().map(|it| it.name.as_str())).join(", ");
        let what = if remove {
            "removed once they are down"
        } else {
            "drained, and demoted if they are masters"
        };
        session.confirm(&format!("These members will be {what}: {names}."), "scale").await?;
    }
    if remove {
        for member in &surplus {
            unless_removed(retire_once_down(session, member).await)?;
        }
        for member in &surplus {
            unless_removed(until_removed(session, member).await)?;
        }
    } else {
        drain(session, &surplus).await?;
    }
    session.print_all(&surplus, &MEMBERS[..2])?;
    Ok(Done::Fully)
}

/// Runs `node retire`.
pub async fn retire<W: Write>(session: &mut Session<W>, node: String) -> VerbResult {
    let member = session.client.run::<ops::NodeRetire>(&NodeRequest { node }).await?;
    session.print(&member, MEMBER, "/node")?;
    Ok(Done::Fully)
}

fn request(member: &NodeInfo) -> NodeRequest {
    NodeRequest { node: member.peer.clone() }
}

/// Drains all at once, so that none receives the replicas of another. If the rest cannot hold them, that is undone.
async fn drain<W: Write>(session: &Session<W>, surplus: &[NodeInfo]) -> Result<(), CliError> {
    let client = &session.client;
    for member in surplus {
        unless_removed(client.run::<ops::NodeDrain>(&request(member)).await)?;
    }
    let mut unretired = Vec::from_iter(surplus);
    retire_lost(session, &mut unretired).await?;
    for member in surplus {
        if let Some(error) =
            unless_removed(until_empty(session, member, &mut unretired).await)?.flatten()
        {
            for member in surplus {
                undo_drain(session, member).await?;
            }
            for member in
                surplus.iter().filter(|it| it.role == Role::Master && !unretired.contains(it))
            {
                session.say(&format!(
                    "{0} was lost, and is now a worker; ipfs-kit node promote {0} undoes that",
                    member.name
                ));
            }
            return Err(error);
        }
    }
    for member in surplus {
        let now = unless_removed(client.run::<ops::NodeShow>(&request(member)).await)?;
        if let Some(now) = now.filter(|it| it.role == Role::Master || it.runs == Some(Role::Master))
        {
            let request =
                NodeRoleRequest { node: member.peer.clone(), role: now.role.min(Role::Worker) };
            let is_committed = now.role != Role::Master;
            unless_removed(
                moves::follow(session, &request, &[ops::RoleStep::Swap], is_committed).await,
            )?;
        }
    }
    Ok(())
}

/// Gives a member the cordon that it had before this command.
async fn undo_drain<W: Write>(session: &Session<W>, before: &NodeInfo) -> Result<(), CliError> {
    let (client, request) = (&session.client, request(before));
    let undone = match before.cordon {
        None => client.run::<ops::NodeUncordon>(&request).await,
        Some(Cordon::Closed) => client.run::<ops::NodeCordon>(&request).await,
        Some(Cordon::Drained) => {
            session.say(&format!(
                "{0} was drained already, and stays so; ipfs-kit node uncordon {0} undoes that",
                before.name
            ));
            return Ok(());
        }
    };
    unless_removed(undone).map(drop)
}

/// Until it is retired, a lost member keeps its replicas and may pause repair. Returns whether there was one.
async fn retire_lost<W: Write>(
    session: &Session<W>,
    unretired: &mut Vec<&NodeInfo>,
) -> Result<bool, CliError> {
    let members = session.client.run::<ops::NodeLs>(&Nothing {}).await?.items;
    let is_lost = |node| members.iter().any(|it| it.node == node && it.liveness == Liveness::Lost);
    let lost = Vec::from_iter(unretired.extract_if(.., |it| is_lost(it.node)));
    for member in &lost {
        unless_removed(session.client.run::<ops::NodeRetire>(&request(member)).await)?;
        session.say(&format!("{} is lost; waiting until others have its replicas", member.name));
    }
    Ok(!lost.is_empty())
}

/// Waits until others have a drained member's replicas, or returns why they cannot.
async fn until_empty<W: Write>(
    session: &Session<W>,
    member: &NodeInfo,
    unretired: &mut Vec<&NodeInfo>,
) -> Result<Option<CliError>, CliError> {
    let (client, request) = (&session.client, request(member));
    loop {
        let (moving, is_late) = moves::until_moved(session, &request, Some(RETRY_FOR)).await?;
        if !retire_lost(session, unretired).await? && !is_late {
            let now = client.run::<ops::NodeShow>(&request).await?;
            let hint = match now.away || now.liveness == Liveness::Lost {
                true => {
                    "this command's drain was cancelled; start the member again, as it may have the last replica"
                }
                false => {
                    "this command's drain was cancelled; start lost members, keep more members, or pin or publish with fewer replicas"
                }
            };
            return Ok((moving.pins > 0).then(|| moves::stuck(&now, &moving).hint(hint)));
        }
    }
}

async fn retire_once_down<W: Write>(
    session: &Session<W>,
    member: &NodeInfo,
) -> Result<NodeInfo, CliError> {
    let mut progress = session.progress("removing", None);
    progress.stage(format!("waiting for {} to stop", whom(member)));
    let mut down_for = Duration::ZERO;
    loop {
        let now = session.client.run::<ops::NodeShow>(&request(member)).await?;
        if now.away || now.liveness == Liveness::Lost {
            let retired = session.client.run::<ops::NodeRetire>(&request(member)).await;
            match retired.map_err(CliError::from) {
                // A new leader shows it as away before it is sure.
                Err(error) if error.code() == Code::Conflict && down_for < RETRY_FOR => {}
                ended => return ended,
            }
            down_for += POLL;
        } else {
            down_for = Duration::ZERO;
        }
        tokio::time::sleep(POLL).await;
    }
}

/// Ends with `E_NOT_FOUND` once a retired member is gone.
async fn until_removed<W: Write>(
    session: &Session<W>,
    member: &NodeInfo,
) -> Result<Infallible, CliError> {
    let (moving, _) = moves::until_moved(session, &request(member), None).await?;
    if moving.pins > 0 {
        return Err(moves::stuck(member, &moving).hint("keep its volume, and start it again"));
    }
    loop {
        session.client.run::<ops::NodeShow>(&request(member)).await?;
        tokio::time::sleep(POLL).await;
    }
}

/// A retired member is removed as soon as it is empty.
fn unless_removed<T>(result: Result<T, impl Into<CliError>>) -> Result<Option<T>, CliError> {
    match result.map_err(Into::into) {
        Err(error) if error.code() == Code::NotFound => Ok(None),
        result => result.map(Some),
    }
}
