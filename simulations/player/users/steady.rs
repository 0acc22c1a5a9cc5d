//! A user who makes one kind of request at a fixed rate, whether or not the earlier ones have been answered.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use ipfs_kit_actors::api::{self, Ack, AddOptions};
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::ops::{PinAdd, PinAddRequest, TaskRun};
use ipfs_kit_core::task::spec::TaskSpec;
use tokio::task::JoinSet;

use crate::cluster::Cluster;
use crate::content::Content;
use crate::input::units::Time;
use crate::ledger::Ledger;
use crate::player::select;
use crate::rng::Rng;
use crate::scenarios::client::{self, Added};
use crate::scenarios::files::{self, FileWriter};
use crate::scenarios::tasks::work;
use crate::spec::members::{Members, Selector};
use crate::spec::workload::{REPLICAS, SIZE, Workload, WorkloadKind};
use crate::stage::Stage;
use crate::world::HostId;

/// Each user numbers its files in a range of this size, above those of the random users.
const FILES: u64 = 1 << 20;
const RUN_TIME: Time = Time(1_000);
/// Names under which a `pins` user claims each root; more would exceed the limit of claims.
const CLAIM_NAMES: u64 = 4;

pub(super) struct Steady {
    cluster: Rc<RefCell<Cluster>>,
    ledger: Rc<RefCell<Ledger>>,
    files: FileWriter,
    workload: Workload,
    /// Its place in the workload.
    nth: u64,
    preloaded: Vec<Cid>,
    rng: RefCell<Rng>,
}

impl Steady {
    pub fn new(stage: &Stage, workload: &Workload, nth: usize, preloaded: &[Cid]) -> Self {
        let (nth, mut workload) = (nth as u64, workload.clone());
        if workload.via.is_empty() {
            workload.via = Members(vec![Selector::Masters, Selector::Workers]);
        }
        Self {
            cluster: stage.cluster.clone(),
            ledger: stage.ledger.clone(),
            files: FileWriter::new(stage, nth),
            workload,
            nth,
            preloaded: preloaded.to_vec(),
            rng: RefCell::new(Rng::new(stage.seed, &format!("user {nth}"))),
        }
    }

    /// Makes requests for so long, and waits for their answers.
    pub async fn live(self, for_ms: u64) {
        let every_ms = self.workload.every.map_or(for_ms, |every| every.0);
        let (user, mut requests) = (Rc::new(self), JoinSet::new());
        for number in 0..for_ms.div_ceil(every_ms) {
            if number > 0 {
                tokio::time::sleep(Duration::from_millis(every_ms)).await;
            }
            let user = Rc::clone(&user);
            requests.spawn_local(async move { user.request(number).await });
        }
        requests.join_all().await;
    }

    /// Adds one file before the scenario begins.
    pub async fn preload(&self, number: u64) -> Result<Cid, String> {
        self.add(self.host().ok_or("no member runs")?, number).await
    }

    fn host(&self) -> Option<HostId> {
        let cluster = self.cluster.borrow();
        let mut hosts = select::hosts(&cluster, &self.workload.via)?;
        hosts.retain(|host| cluster.machine(*host).is_running());
        self.rng.borrow_mut().pick(&hosts).copied()
    }

    /// Its outcome is counted and traced by [`client::ask`].
    async fn request(&self, number: u64) {
        let Some(at) = self.host() else { return self.cluster.borrow().count_request(false) };
        let root = self.rng.borrow_mut().pick(&self.preloaded).cloned();
        match (self.workload.kind, root) {
            (WorkloadKind::Adds, _) => drop(self.add(at, number).await),
            (WorkloadKind::Tasks, _) => self.submit(at, number).await,
            (WorkloadKind::FileWrites, _) => {
                let name = format!("{}-steady-{}-{number}", files::FILE, self.nth);
                self.files.write(at, name).await;
            }
            (WorkloadKind::Pins, Some(root)) => self.pin(at, root, number).await,
            (_, Some(root)) => drop(client::read(&self.cluster, &self.ledger, at, &root).await),
            (_, None) => self.cluster.borrow().count_request(false),
        }
    }

    fn replicas(&self) -> Option<u16> {
        Some(self.workload.replicas.unwrap_or(REPLICAS))
    }

    async fn add(&self, at: HostId, number: u64) -> Result<Cid, String> {
        let (seed, size) = (self.cluster.borrow().world.seed, self.workload.size.unwrap_or(SIZE));
        let content = Content::of_size(seed, (self.nth + 1) * FILES + number, size.0);
        let options = AddOptions {
            name: content.name(),
            replicas_min: self.replicas(),
            replicas_max: self.replicas(),
            ack: Ack::Replicated,
            ..AddOptions::default()
        };
        match client::add(&self.cluster, &self.ledger, at, content, options).await {
            Added::Acknowledged(root) => Ok(root),
            Added::Unknown(reason) => Err(reason),
        }
    }

    async fn pin(&self, at: HostId, root: Cid, number: u64) {
        let what = format!("pin {root}");
        let request = PinAddRequest {
            name: format!("pin-{}", number % CLAIM_NAMES),
            replicas_min: self.replicas(),
            replicas_max: self.replicas(),
            ..PinAddRequest::of(root)
        };
        let asked = client::ask(&self.cluster, at, &what, |node| async move {
            api::run::<PinAdd>(&*node, request).await
        });
        drop(asked.await);
    }

    async fn submit(&self, at: HostId, number: u64) {
        let name = format!("steady-{}-{number}", self.nth);
        let step = work(self.workload.run_time.unwrap_or(RUN_TIME).0, "");
        let spec = TaskSpec { name: name.clone(), ..TaskSpec::of(step) };
        let asked = client::ask(&self.cluster, at, "run a task", |node| async move {
            api::run::<TaskRun>(&*node, spec).await
        });
        if let Ok(submitted) = asked.await {
            self.ledger.borrow_mut().tasks.insert(submitted.id, (submitted.index, name));
        }
    }
}
