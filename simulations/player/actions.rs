//! Carries out the operator's actions through any master, and tries again while they fail.

use std::cell::RefCell;
use std::fmt::Debug;
use std::rc::Rc;
use std::time::Duration;

use futures_util::future::try_join_all;
use ipfs_kit_actors::api;
use ipfs_kit_core::cluster::token::JoinToken;
use ipfs_kit_core::member::Role;
use ipfs_kit_core::ops::{
    ClusterConfigSet, ClusterRebalanceStart, ConfigSetRequest, LeaderTransfer,
    LeaderTransferRequest, NodeCordon, NodeDrain, NodeLeave, NodeRequest, NodeRm, NodeRole,
    NodeRoleRequest, NodeUncordon, Nothing, Operation, TokenCreate, TokenCreateRequest,
};
use ipfs_kit_core::setting::config::Key;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use super::schedule::{Due, Missed};
use crate::cluster::{Cluster, JoinSite, Part, join};
use crate::outcome::MarkKind;
use crate::scenarios::client::ask;
use crate::spec::Settings;
use crate::spec::event::{ActionKind, Event};
use crate::stage::Stage;
use crate::world::HostId;

type Shared = Rc<RefCell<Cluster>>;

/// How long an action is tried, and the pause between two attempts.
const PATIENCE: Duration = Duration::from_secs(60);
const PAUSE: Duration = Duration::from_secs(1);
/// How often a stopping node is checked.
const POLL: Duration = Duration::from_millis(100);

#[derive(Default)]
pub(super) struct Actions {
    /// Each ends with its place in the timeline, and why it failed.
    running: JoinSet<(Option<usize>, Option<Missed>)>,
    refused: Vec<Missed>,
}

impl Actions {
    pub fn begin(&mut self, stage: &mut Stage, due: Due<ActionKind>) {
        let Due { event, at_ms, hosts, text } = due;
        stage.tell(&format!("operator: {text}"));
        let mark = stage.recorder.as_mut().map(|it| it.mark(MarkKind::Action, at_ms, &text, true));
        let cluster = stage.cluster.clone();
        self.running.spawn_local(async move {
            let failure = act(&cluster, &event, &hosts).await.err();
            (mark, failure.map(|why| Missed::of(&event, Some(at_ms), &format!("failed: {why}"))))
        });
    }

    /// Notes the actions that have ended.
    pub fn collect(&mut self, stage: &mut Stage) {
        let now_ms = stage.now_ms();
        while let Some(ended) = self.running.try_join_next() {
            let (mark, missed) = ended.expect("an action does not panic");
            self.refused.extend(missed);
            if let Some((recorder, mark)) = stage.recorder.as_mut().zip(mark) {
                recorder.end_mark(mark, now_ms);
            }
        }
    }

    pub fn is_busy(&self) -> bool {
        !self.running.is_empty()
    }

    pub fn refused(&self) -> Vec<Missed> {
        self.refused.clone()
    }
}

async fn act(cluster: &Shared, event: &Event<ActionKind>, hosts: &[HostId]) -> Result<(), String> {
    match event.kind {
        ActionKind::Rebalance => {
            operate::<ClusterRebalanceStart>(cluster, Nothing {}).await.map(drop)
        }
        ActionKind::Configure => configure(cluster, &event.settings).await,
        _ => try_join_all(hosts.iter().map(|host| act_on(cluster, event, *host))).await.map(drop),
    }
}

async fn act_on(cluster: &Shared, event: &Event<ActionKind>, host: HostId) -> Result<(), String> {
    if event.kind == ActionKind::Join {
        return admit(cluster, host, event.role.unwrap_or(Role::Worker)).await;
    }
    let id = cluster.borrow().machine(host).node();
    let id =
        id.ok_or_else(|| format!("{} has not joined", cluster.borrow().world.host(host).name))?;
    let (node, request) = (id.to_string(), NodeRequest { node: id.to_string() });
    match event.kind {
        ActionKind::Restart => restart(cluster, host, event.lasts.unwrap_or_default().0).await,
        ActionKind::Promote | ActionKind::Demote => {
            let role = if event.kind == ActionKind::Promote { Role::Master } else { Role::Worker };
            operate::<NodeRole>(cluster, NodeRoleRequest { node, role }).await.map(drop)
        }
        ActionKind::Cordon => operate::<NodeCordon>(cluster, request).await.map(drop),
        ActionKind::Uncordon => operate::<NodeUncordon>(cluster, request).await.map(drop),
        ActionKind::Drain => operate::<NodeDrain>(cluster, request).await.map(drop),
        ActionKind::Leave => {
            cluster.borrow_mut().may_go(id);
            operate::<NodeLeave>(cluster, request).await.map(drop)
        }
        ActionKind::Remove => {
            cluster.borrow_mut().may_go(id);
            operate::<NodeRm>(cluster, request).await.map(drop)
        }
        ActionKind::TransferLeader => {
            let request = LeaderTransferRequest { node, term: None };
            operate::<LeaderTransfer>(cluster, request).await.map(drop)
        }
        ActionKind::Join | ActionKind::Rebalance | ActionKind::Configure => Ok(()),
    }
}

/// Changes cluster settings.
pub(super) async fn configure(cluster: &Shared, settings: &Settings) -> Result<(), String> {
    let cooldown = Key::Cooldown.info();
    if let Some(Ok(Some(ms))) = settings.get(cooldown.name).map(|it| cooldown.parse(&it.0)) {
        let least_ms = &mut cluster.borrow_mut().cooldown_min_ms;
        *least_ms = ms.min(*least_ms);
    }
    let values = settings.iter().map(|(name, value)| (name.clone(), value.0.clone())).collect();
    operate::<ClusterConfigSet>(cluster, ConfigSetRequest { values, base: None }).await.map(drop)
}

/// Asks each running master in turn until one succeeds.
async fn operate<O: Operation>(cluster: &Shared, request: O::Request) -> Result<O::Response, String>
where
    O::Request: Clone + Debug + 'static,
    O::Response: 'static,
{
    let (deadline, what) = (Instant::now() + PATIENCE, format!("{} {request:?}", O::NAME));
    let mut attempt = 0;
    loop {
        let (masters, request) = (cluster.borrow().running_masters(), request.clone());
        let run = |node: std::sync::Arc<dyn api::Node>| async move {
            api::run::<O>(&*node, request).await
        };
        let answer = match masters.get(attempt % masters.len().max(1)) {
            Some(at) => ask(cluster, *at, &what, run).await,
            None => Err("no master runs".to_owned()),
        };
        if answer.is_ok() || Instant::now() >= deadline {
            return answer;
        }
        attempt += 1;
        sleep(PAUSE).await;
    }
}

async fn admit(cluster: &Shared, host: HostId, role: Role) -> Result<(), String> {
    if cluster.borrow().machine(host).part != Part::Spare {
        return Err(format!("{} has joined before", cluster.borrow().world.host(host).name));
    }
    let token = operate::<TokenCreate>(cluster, TokenCreateRequest::of(role)).await?;
    let token = JoinToken::from_text(&token.token).map_err(|error| error.to_string())?;
    cluster.borrow_mut().machine_mut(host).role = role;
    let (site, spec) = {
        let cluster = cluster.borrow();
        (JoinSite::of(cluster.world.host(host)), cluster.spec(host))
    };
    let membership = join(&site, &spec, &token).await.map_err(|error| error.to_string())?;
    let mut cluster = cluster.borrow_mut();
    cluster.admit(host, membership);
    cluster.start(host);
    Ok(())
}

async fn restart(cluster: &Shared, host: HostId, down_ms: u64) -> Result<(), String> {
    // Otherwise it would be started again like a node that has failed.
    cluster.borrow_mut().machine_mut(host).is_wrecked = true;
    cluster.borrow().stop(host);
    let is_running = || cluster.borrow().machine(host).run().is_some();
    let deadline = Instant::now() + PATIENCE;
    while is_running() && Instant::now() < deadline {
        sleep(POLL).await;
    }
    let stopped = if is_running() { Err("it did not stop".to_owned()) } else { Ok(()) };
    sleep(Duration::from_millis(down_ms)).await;
    let mut cluster = cluster.borrow_mut();
    cluster.machine_mut(host).is_wrecked = false;
    cluster.start(host);
    stopped
}
