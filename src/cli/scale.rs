//! `node scale`: the steps before and after an orchestrator stops the last members of a numbered set.

use std::collections::BTreeSet;
use std::io::Write;
use std::time::Duration;

use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::member::{Liveness, Role};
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
    let list = async |session: &Session<W>| {
        let members = session.client.run::<ops::NodeLs>(&Nothing {}).await?.items.into_iter();
        let goes =
            |it: &NodeInfo| sets.iter().any(|(prefix, count)| ordinal(it, prefix) >= Some(*count));
        Ok::<(Vec<_>, Vec<_>), CliError>(members.partition(goes))
    };
    let (mut surplus, staying) = list(session).await?;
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
        let (mut progress, mut left, mut retired) =
            (session.progress("removing", None), surplus.clone(), BTreeSet::new());
        while let Some(first) = left.first() {
            progress.stage(format!("waiting for {}", whom(first)));
            for member in left.iter().filter(|it| it.away || it.liveness == Liveness::Lost) {
                if retired.insert(member.node) {
                    session.client.run::<ops::NodeRetire>(&request(member)).await?;
                }
            }
            tokio::time::sleep(POLL).await;
            left = list(session).await?.0;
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
        client.run::<ops::NodeDrain>(&request(member)).await?;
    }
    'members: for member in surplus {
        let moving = loop {
            // A lost member keeps its assignments, and `--remove` waits for its repair.
            if client.run::<ops::NodeShow>(&request(member)).await?.liveness == Liveness::Lost {
                continue 'members;
            }
            if let (moving, false) =
                moves::until_moved(session, &request(member), Some(RETRY_FOR)).await?
            {
                break moving;
            }
        };
        if moving.pins > 0 {
            for member in surplus.iter().filter(|it| it.cordon.is_none()) {
                client.run::<ops::NodeUncordon>(&request(member)).await?;
            }
            return Err(moves::stuck(member, &moving).hint(
                "the drain was cancelled; keep more members, or pin or publish with fewer replicas",
            ));
        }
    }
    for member in surplus.iter().filter(|it| it.role == Role::Master) {
        client
            .run::<ops::NodeRole>(&NodeRoleRequest {
                node: member.peer.clone(),
                role: Role::Worker,
            })
            .await?;
    }
    Ok(())
}
