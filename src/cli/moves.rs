//! `node promote`, `demote` and `drain`: what takes a while is foretold, asked about and shown step by step.

use std::collections::BTreeMap;
use std::io::Write;
use std::time::Duration;

use ipfs_kit_client::Error;
use ipfs_kit_config::quantity::display_size;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::member::{Liveness, Role};
use ipfs_kit_core::ops::{
    Masters, Moving, NodeDrain, NodeForecast, NodeInfo, NodeMoving, NodeRequest, NodeRole,
    NodeRoleRequest, NodeShow, RoleForecast, RoleStep,
};
use tokio::time::Instant;

use super::error::{CliError, Done, VerbResult};
use super::members::{MEMBER, find, whom};
use super::plain::say;
use super::progress::Verbosity;
use super::session::Session;

/// Between two looks at what is under way.
const LOOK_EVERY: Duration = Duration::from_millis(200);
/// How long a step of a promotion may take without a notice. It has no deadline, because the state may be large.
const SLOW_STEP: Duration = Duration::from_secs(10);
/// How often in a row nothing may have moved, and nothing be movable, before a drain ends unfinished: the planner may be
/// about to try another member.
const STUCK_LOOKS: u32 = 15;
const TASKS_NAMED_MAX: usize = 8;

/// Says, when a command ends before what it shows, that only the command has ended.
struct Watching {
    verbosity: Verbosity,
    goes_on: Option<String>,
}

impl Watching {
    fn done(mut self) {
        self.goes_on = None;
    }
}

impl Drop for Watching {
    fn drop(&mut self) {
        if let Some(text) = self.goes_on.take().filter(|_| self.verbosity > Verbosity::Quiet) {
            say(&text);
        }
    }
}

/// Runs `node promote` and `node demote`.
pub async fn change<W: Write>(session: &mut Session<W>, node: String, to: Role) -> VerbResult {
    let found = find(session, node).await?;
    if found.role == to || (to == Role::Worker && found.role == Role::Leecher) {
        let is = if to == Role::Master { "already a master" } else { "not a master" };
        let last = if to == Role::Master { RoleStep::Vote } else { RoleStep::Swap };
        let found = if found.role != to
            || last.is_done(&found, to)
            || (to != Role::Master && is_down(&found))
        {
            session.say(&format!("{} is {is}: nothing to do", whom(&found)));
            found
        } else {
            session.say(&format!("waiting until {} runs as a {to}", whom(&found)));
            follow(session, &NodeRoleRequest { node: found.peer, role: to }, &[last], true).await?
        };
        session.print(&found, MEMBER, "/role")?;
        return Ok(Done::Fully);
    }
    let request = NodeRoleRequest { node: found.peer.clone(), role: to };
    let forecast = session.client.run::<NodeForecast>(&request).await?;
    let what = format!("{} becomes a {to}.", whom(&found));
    session.refuse_unasked(&what)?;
    foretell(session, &forecast);
    session.confirm(&what, &found.name).await?;
    let node = found.node;
    let watching = Watching {
        verbosity: session.verbosity(),
        goes_on: Some(format!(
            "stopped watching; no change is left half done: committed steps continue and the rest is rolled \
             back; ipfs-kit node show {node} shows the progress"
        )),
    };
    let info = follow(session, &request, &forecast.steps, false).await?;
    watching.done();
    session.print(&info, MEMBER, "/role")?;
    Ok(Done::Fully)
}

fn foretell<W: Write>(session: &Session<W>, forecast: &RoleForecast) {
    let RoleForecast { node, name, to, steps, before, after, .. } = forecast;
    session.say(&format!("What will happen to {node} ({name}):"));
    for (at, step) in steps.iter().enumerate() {
        session.say(&format!("  {}. it {}", at + 1, step.words(*to)));
    }
    session.say(&format!("Now {}. Then {}.", can_lose(before), can_lose(after)));
    if after.masters.is_multiple_of(2) {
        session.say("An even number of masters tolerates no more failures than one master fewer; an odd number \
            is recommended.");
    }
}

/// `3 masters vote, and 1 may fail`.
fn can_lose(masters: &Masters) -> String {
    let Masters { masters, present, may_fail } = masters;
    let who =
        if *masters == 1 { "1 master votes".into() } else { format!("{masters} masters vote") };
    let missing = match masters - present {
        0 => String::new(),
        missing => format!(" ({missing} of them away)"),
    };
    match may_fail {
        0 => format!("{who}{missing}, and none may fail"),
        more => format!("{who}{missing}, and {more} may fail"),
    }
}

fn is_down(member: &NodeInfo) -> bool {
    member.away || member.liveness == Liveness::Lost
}

/// Has the role changed unless that `is_committed`, and names each step as it happens.
pub(super) async fn follow<W: Write>(
    session: &Session<W>,
    request: &NodeRoleRequest,
    steps: &[RoleStep],
    mut is_committed: bool,
) -> Result<NodeInfo, CliError> {
    let mut steps = steps.iter().copied().peekable();
    let asking = session.client.run::<NodeRole>(request);
    tokio::pin!(asking);

    let show = NodeRequest { node: request.node.clone() };
    let mut step_began = Some(Instant::now());
    loop {
        tokio::select! {
            biased;
            committed = &mut asking, if !is_committed => {
                committed?;
                is_committed = true;
            }
            () = tokio::time::sleep(LOOK_EVERY) => {}
        }
        let Some(info) = shown(session.client.run::<NodeShow>(&show).await)? else { continue };
        let is_done = |step: &RoleStep| step.is_done(&info, request.role);
        while let Some(step) = steps.next_if(is_done) {
            session.say(&format!("{} {}", info.name, step.words(request.role)));
            step_began = Some(Instant::now());
        }
        if is_committed && steps.peek().is_none() {
            return Ok(info);
        }
        if is_committed
            && request.role == Role::Master
            && step_began.take_if(|it| it.elapsed() >= SLOW_STEP).is_some()
        {
            session.say(&format!(
                "{0} does not vote yet; it may be receiving a large state, or its disk may be full. Its log \
                 says which, and ipfs-kit node demote {0} cancels the promotion",
                info.name
            ));
        }
        if is_committed && info.role != request.role {
            let what = format!("{} was made a {} meanwhile", info.name, info.role);
            return Err(CliError::new(Code::Conflict, what)
                .hint("run the command again if you still want the change"));
        }
        if is_committed && info.liveness == Liveness::Lost && request.role == Role::Master {
            let what = format!("{} is lost, and does not vote yet", info.name);
            return Err(CliError::new(Code::Conflict, what)
                .hint("start it to finish the promotion, or demote it"));
        }
        if is_committed && is_down(&info) && request.role != Role::Master {
            session.say(&format!(
                "{} is down; it keeps its copy of the cluster state until it returns as a {}",
                info.name, request.role
            ));
            return Ok(info);
        }
    }
}

/// An answer, or nothing while another master takes over the leadership.
fn shown<T>(answer: Result<T, Error>) -> Result<Option<T>, CliError> {
    match answer {
        Err(error) if error.is_retryable() && error.code() != Code::NoNode => Ok(None),
        answer => Ok(Some(answer?)),
    }
}

/// Runs `node drain`.
pub async fn drain<W: Write>(
    session: &mut Session<W>,
    node: String,
    deadline: Option<Duration>,
) -> VerbResult {
    let found = find(session, node).await?;
    let request = NodeRequest { node: found.peer.clone() };
    if found.role == Role::Master {
        warn_of_master(session, &found).await?;
    }
    session.client.run::<NodeDrain>(&request).await?;
    let node = found.node;
    let watching = Watching {
        verbosity: session.verbosity(),
        goes_on: Some(format!(
            "stopped watching; the drain continues: ipfs-kit node drain {node} shows its progress, ipfs-kit \
             node uncordon {node} cancels it"
        )),
    };
    let (moving, is_late) = until_moved(session, &request, deadline).await?;
    watching.done();
    if is_late {
        // It may have been lost meanwhile.
        let found = find(session, found.peer.clone()).await.unwrap_or(found);
        let what = format!("{} is not drained yet: {}", whom(&found), remaining(&moving));
        let hint = format!(
            "the drain continues; ipfs-kit node drain {node} waits again, and ipfs-kit task cancel N stops a task"
        );
        return Err(CliError::new(Code::Timeout, what).hint(hint).into());
    }
    if moving.pins > 0 {
        return Err(stuck(&found, &moving).into());
    }
    let info = find(session, found.peer).await?;
    session.print(&info, MEMBER, "/cordon")?;
    Ok(Done::Fully)
}

/// A drain leaves a master its vote; what is to be done to its machine may not.
async fn warn_of_master<W: Write>(session: &Session<W>, found: &NodeInfo) -> Result<(), CliError> {
    let request = NodeRoleRequest { node: found.peer.clone(), role: Role::Worker };
    let node = found.node;
    let then = match session.client.run::<NodeForecast>(&request).await {
        Ok(forecast) => {
            format!("{}. Without it, {}", can_lose(&forecast.before), can_lose(&forecast.after))
        }
        Err(error) if error.code() == Code::Conflict => {
            "the cluster would have no quorum while it is down".to_owned()
        }
        Err(error) => return Err(error.into()),
    };
    session.say(&format!(
        "{node} is a master and remains a voter: only its pins move. Now {then}. ipfs-kit node demote {node} \
         removes its vote"
    ));
    Ok(())
}

/// Polls until nothing is left, or nothing that could be moved. `true`: the deadline came first.
pub(super) async fn until_moved<W: Write>(
    session: &Session<W>,
    request: &NodeRequest,
    deadline: Option<Duration>,
) -> Result<(Moving, bool), CliError> {
    let (mut progress, mut last, mut stuck_looks) = (session.progress("draining", None), None, 0);
    let began = Instant::now();
    loop {
        let answer = session.client.run::<NodeMoving>(request).await;
        let is_late = deadline.is_some_and(|deadline| began.elapsed() >= deadline);
        if let Some(moving) = if is_late { Some(answer?) } else { shown(answer)? } {
            let now =
                (moving.pins, moving.stuck_count, moving.jobs.len(), moving.unassigned.clone());
            if last.as_ref() != Some(&now) {
                progress.stage(remaining(&moving));
                (last, stuck_looks) = (Some(now), 0);
            }
            stuck_looks += 1;
            let is_stuck = moving.pins == moving.stuck_count && stuck_looks > STUCK_LOOKS;
            let is_over = moving.jobs.is_empty()
                && moving.unassigned.is_none()
                && (moving.pins == 0 || is_stuck);
            if is_over || is_late {
                return Ok((moving, !is_over));
            }
        }
        tokio::time::sleep(LOOK_EVERY).await;
    }
}

/// `3 pins left, 1 MiB; 2 jobs of task 7`.
fn remaining(moving: &Moving) -> String {
    let mut by_task = BTreeMap::<_, usize>::new();
    moving.jobs.iter().for_each(|job| *by_task.entry(job.task).or_default() += 1);
    let mut text = format!("{} pins left, {}", moving.pins, display_size(moving.bytes));
    text.extend(moving.unassigned.iter().map(|reason| format!("; it {reason}")));
    for (task, count) in by_task.iter().take(TASKS_NAMED_MAX) {
        text += &format!("; {count} {} of task {task}", if *count == 1 { "job" } else { "jobs" });
    }
    if by_task.len() > TASKS_NAMED_MAX {
        text += &format!("; {} jobs in all", moving.jobs.len());
    }
    text
}

pub(super) fn stuck(found: &NodeInfo, moving: &Moving) -> CliError {
    let (node, count) = (found.node, moving.stuck_count);
    let pins = if count == 1 { "pin" } else { "pins" };
    let mut what = format!("{count} {pins} can't be moved off {}", whom(found));
    for pin in &moving.stuck {
        let name = if pin.name.is_empty() { String::new() } else { format!(" ({:?})", pin.name) };
        what.push_str(&format!("\n{}{name}: {}", pin.cid, pin.reason));
    }
    if let Some(more @ 1..) = count.checked_sub(moving.stuck.len() as u64) {
        what.push_str(&format!("\nand {more} more"));
    }
    CliError::new(Code::TooFewHolders, what).hint(format!(
        "they stay on {node}, and nothing is lost; the drain resumes automatically once the cause is gone: start \
         lost members, add a member that can hold them, or change their placement constraints; \
         ipfs-kit node uncordon {node} cancels it"
    ))
}

#[cfg(test)]
mod tests;
