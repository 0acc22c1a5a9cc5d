//! Starts and stops the users of a scenario's workload.

mod steady;

use futures_util::FutureExt;
use futures_util::future::{LocalBoxFuture, join_all};
use ipfs_kit_core::id::Cid;
use tokio::task::JoinHandle;

use self::steady::Steady;
use crate::scenarios::client::Client;
use crate::scenarios::files::FileWriter;
use crate::scenarios::librarian::Librarian;
use crate::scenarios::operator::{self, AtWork};
use crate::scenarios::rebalancing::Balancer;
use crate::scenarios::registers::{RegisterUser, Target};
use crate::scenarios::remotes::RemoteUser;
use crate::scenarios::tasks::TaskUser;
use crate::spec::Scenario;
use crate::spec::workload::{STREAMS, Workload, WorkloadKind};
use crate::stage::{Broken, Stage};

/// The first tree of the random users; the ones before are those of the built-in checks.
const FIRST_TREE: u64 = 100;
/// Files that are preloaded at once.
const PRELOADS_AT_ONCE: usize = 16;

enum State {
    Waiting,
    /// Is aborted at its end.
    Random(JoinHandle<()>),
    /// Ends by itself, when its last request has been answered.
    Steady(JoinHandle<()>),
    Ended,
}

struct User {
    workload: Workload,
    /// Its time, from the beginning of the scenario.
    window: (u64, u64),
    state: State,
}

pub(super) struct Users {
    users: Vec<User>,
    preloaded: Vec<Cid>,
    operator: Option<AtWork>,
}

/// Adds the files of all `preload` entries.
pub(super) async fn preload(stage: &mut Stage, scenario: &Scenario) -> Result<Vec<Cid>, Broken> {
    let mut roots = Vec::new();
    let entries = scenario.workload.iter().enumerate();
    for (nth, workload) in entries.filter(|(_, it)| it.kind == WorkloadKind::Preload) {
        let user = Steady::new(stage, workload, nth, &[]);
        let numbers: Vec<u64> = (0..workload.requests(*scenario.duration)).collect();
        for some in numbers.chunks(PRELOADS_AT_ONCE) {
            for added in stage.during(join_all(some.iter().map(|it| user.preload(*it)))).await? {
                roots.push(added.map_err(|why| Broken::new("SETUP-2", format!("preload: {why}")))?);
            }
        }
    }
    Ok(roots)
}

impl Users {
    pub fn new(scenario: &Scenario, preloaded: Vec<Cid>) -> Self {
        let users = scenario.workload.iter().map(|workload| User {
            workload: workload.value.clone(),
            window: workload.window(*scenario.duration),
            state: State::Waiting,
        });
        Self { users: users.collect(), preloaded, operator: None }
    }

    /// Starts and stops those whose time it is.
    pub async fn tend(&mut self, stage: &Stage, passed_ms: u64) {
        for nth in 0..self.users.len() {
            let User { workload, window: (from_ms, until_ms), state } = &self.users[nth];
            let is_over = passed_ms >= *until_ms;
            if let Some(operator) = &self.operator
                && workload.kind == WorkloadKind::RandomOperator
                && is_over
            {
                operator.stop();
            }
            match state {
                State::Waiting if passed_ms >= *from_ms => {
                    self.users[nth].state = self.start(stage, nth)
                }
                State::Random(task) if is_over => {
                    task.abort();
                    self.users[nth].end().await;
                }
                State::Random(task) | State::Steady(task) if task.is_finished() => {
                    self.users[nth].end().await;
                }
                _ => {}
            }
        }
    }

    fn start(&mut self, stage: &Stage, nth: usize) -> State {
        let User { workload, window, .. } = &self.users[nth];
        let stream = u64::from(workload.stream.unwrap_or_default());
        let shared = |target| RegisterUser::new(stage, target, stream).live().boxed_local();
        let life: LocalBoxFuture<'static, ()> = match workload.kind {
            WorkloadKind::Preload => return State::Ended,
            WorkloadKind::RandomOperator => {
                self.operator = Some(operator::begin(stage));
                return State::Ended;
            }
            WorkloadKind::Adds
            | WorkloadKind::Pins
            | WorkloadKind::Reads
            | WorkloadKind::Tasks
            | WorkloadKind::FileWrites => {
                let user = Steady::new(stage, workload, nth, &self.preloaded);
                return State::Steady(tokio::task::spawn_local(user.live(window.1 - window.0)));
            }
            WorkloadKind::RandomPins => {
                Client::new(stage, stream, STREAMS.into(), FIRST_TREE).live().boxed_local()
            }
            WorkloadKind::RandomTasks => TaskUser::new(stage).live().boxed_local(),
            WorkloadKind::RandomIndex => Librarian::new(stage).live().boxed_local(),
            WorkloadKind::RandomFiles => FileWriter::new(stage, stream).live().boxed_local(),
            WorkloadKind::SharedPins => shared(Target::Pins),
            WorkloadKind::SharedFiles => shared(Target::Files),
            WorkloadKind::RandomRebalancing => Balancer::new(stage).live().boxed_local(),
            WorkloadKind::RandomRemote => RemoteUser::new(stage).live().boxed_local(),
        };
        State::Random(tokio::task::spawn_local(life))
    }

    /// Whether a user still waits for answers.
    pub fn is_busy(&self) -> bool {
        self.users.iter().any(|user| !matches!(user.state, State::Ended))
    }

    /// The random operator, who may be in the middle of something that needs the faults to end.
    pub fn operator(&mut self) -> Option<AtWork> {
        self.operator.take()
    }
}

impl User {
    async fn end(&mut self) {
        if let State::Random(task) | State::Steady(task) =
            std::mem::replace(&mut self.state, State::Ended)
            && let Err(error) = task.await
            && error.is_panic()
        {
            // The simulator's own fault, which must not go unnoticed.
            std::panic::resume_unwind(error.into_panic());
        }
    }
}
