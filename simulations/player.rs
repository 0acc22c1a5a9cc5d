//! Plays a scenario: sets the cluster up, runs users, faults and actions on time, and judges the result.

mod actions;
mod faults;
mod judge;
mod schedule;
mod select;
mod users;

use ipfs_kit_core::id::Cid;
use ipfs_kit_core::setting::config::Key;

use self::actions::Actions;
use self::faults::ActiveFaults;
use self::schedule::Schedule;
use self::users::Users;
use crate::checkers::at_rest;
use crate::cluster::{Cluster, Part, Profile};
use crate::input::units::Text;
use crate::outcome::{Finding, Outcome, Statistics, Verdict};
use crate::recorder::Recorder;
use crate::rng::Rng;
use crate::scenarios::{convergence, conversion, crowd, disks, jumps, story, unattended};
use crate::spec::event::{ActionKind, FaultKind};
use crate::spec::{Check, Scenario};
use crate::stage::{Broken, Stage};
use crate::trace::Trace;
use crate::world::HostId;

/// Plays an [expanded](Scenario::expand) scenario. Without `has_timeline`, only what expectations need is recorded.
pub async fn play(scenario: &Scenario, seed: u64, trace: Trace, has_timeline: bool) -> Outcome {
    let mut stage = Stage::new(build(scenario, seed, trace.clone()));
    if has_timeline || !scenario.expect.is_empty() {
        stage.recorder = Some(Recorder::default());
    }
    let mut outcome = Outcome {
        scenario: scenario.name.clone(),
        description: scenario.description.clone(),
        seed,
        ..Outcome::default()
    };
    if let Err(Broken { found }) = run(&mut stage, scenario, &mut outcome).await {
        outcome.last_events = trace.last_events();
        for violation in found {
            trace.event(format_args!("BROKEN {violation}"));
            outcome.violations.push(Finding { id: violation.id.into(), detail: violation.detail });
        }
    }
    outcome.passed = outcome.violations.is_empty() && outcome.expectations.iter().all(|it| it.held);
    (outcome.trace_hash, outcome.events) = (trace.hash(), trace.events());
    outcome.ended_ms = trace.now_ms();
    trace.stop_printing();
    count(&stage, scenario, &mut outcome.statistics);
    if let Some(recorder) = stage.recorder.take() {
        outcome.timeline = recorder.finish(&stage.cluster.borrow());
    }
    outcome
}

fn build(scenario: &Scenario, seed: u64, trace: Trace) -> Cluster {
    let (spec, layout) = (&scenario.cluster, scenario.cluster.layout());
    let machines = layout.machines();
    let named: Vec<_> = machines.iter().map(|(name, role)| (name.as_str(), *role)).collect();
    let mut profile = Profile::draw(seed, &scenario.disable);
    profile.index_flush_ms = Rng::new(seed, "flush").within(5_000..=30_000);
    profile.repair_bytes_s = spec.repair_max.unwrap_or_default().0;
    let mut cluster = Cluster::new(seed, &named, profile, trace);
    cluster.zones = layout.zones;
    if let Some(capacity) = spec.disk_capacity {
        cluster.storage_bytes_max = capacity.0;
    }
    for number in layout.members().len()..machines.len() {
        cluster.machine_mut(HostId(number)).part = Part::Spare;
    }
    cluster
}

async fn run(stage: &mut Stage, scenario: &Scenario, outcome: &mut Outcome) -> Result<(), Broken> {
    let preloaded = set_up(stage, scenario).await?;
    outcome.began_ms = Some(stage.now_ms());
    let mut player = Player::begin(stage, scenario, preloaded);
    let played = player.play(stage).await;
    outcome.statistics.faults = player.faults.injected();
    let requests = stage.cluster.borrow().requests.get().since(player.baseline.requests);
    outcome.statistics.requests = requests.succeeded + requests.failed;
    outcome.statistics.failed_requests = requests.failed;
    outcome.expectations = played?;
    if !scenario.final_checks {
        return Ok(());
    }
    stage.phase("final checks");
    player.faults.end_due(stage, u64::MAX);
    convergence::run(stage, player.users.operator()).await?;
    if scenario.checks.contains(&Check::Ttl) {
        let skips = scenario.faults.iter().filter(|fault| fault.kind == FaultKind::SkipTime);
        jumps::check(stage, skips.filter_map(|fault| fault.by).map(|by| by.0).sum()).await?;
    }
    Ok(())
}

/// Forms the cluster, and returns the preloaded roots. The built-in checks need default settings and fast links.
async fn set_up(stage: &mut Stage, scenario: &Scenario) -> Result<Vec<Cid>, Broken> {
    stage.phase("setup");
    if scenario.checks.contains(&Check::Disks) {
        let added =
            stage.cluster.borrow().world.hosts().iter().try_for_each(|host| host.disk.add_dirs());
        added.map_err(|error| Broken::new("SETUP-1", error.to_string()))?;
    }
    if scenario.checks.contains(&Check::Unattended) {
        unattended::gather(stage).await?;
    } else {
        story::gather(stage).await?;
    }
    for check in &scenario.checks {
        match check {
            Check::Demo => story::run(stage, &scenario.disable).await?,
            Check::BulkPinning => crowd::play(stage, &mut Rng::new(stage.seed, "crowd")).await?,
            Check::Disks => disks::wipe(stage).await?,
            Check::Unattended => {}
            Check::Ttl => jumps::prepare(stage).await?,
            Check::Conversion => conversion::delay_parity(stage).await?,
        }
    }
    let spec = &scenario.cluster;
    // Simulated nodes begin with a shorter grace than the product's.
    let (mut settings, grace) = (spec.settings.clone(), Key::RepairGrace.info());
    settings.entry(grace.name.into()).or_insert_with(|| Text(grace.show(grace.default)).into());
    let cluster = stage.cluster.clone();
    let configured = stage.during(actions::configure(&cluster, &settings)).await?;
    configured.map_err(|why| Broken::new("SETUP-1", format!("the settings: {why}")))?;
    let preloaded = users::preload(stage, scenario).await?;
    stage.until("rest before the scenario", convergence::REST_MS, at_rest).await?;
    let world = &mut stage.cluster.borrow_mut().world;
    if let Some(latency) = spec.link_latency {
        world.normal.delay_min_ms = latency.0 - latency.0 / 4;
        world.normal.delay_max_ms = latency.0 + latency.0 / 4;
    }
    world.normal.bandwidth_bytes_s = spec.link_bandwidth.map(|bytes| bytes.0);
    world.disk_latency_ms = spec.disk_latency.map_or(world.disk_latency_ms, |latency| latency.0);
    world.calm();
    Ok(preloaded)
}

/// The scenario's own time.
struct Player<'a> {
    scenario: &'a Scenario,
    began_ms: u64,
    baseline: judge::Baseline,
    users: Users,
    fault_schedule: Schedule<FaultKind>,
    faults: ActiveFaults,
    action_schedule: Schedule<ActionKind>,
    actions: Actions,
}

impl<'a> Player<'a> {
    fn begin(stage: &mut Stage, scenario: &'a Scenario, preloaded: Vec<Cid>) -> Self {
        let began_ms = stage.now_ms();
        stage.phase("scenario");
        if let Some(recorder) = &mut stage.recorder {
            recorder.begin_measuring(&stage.cluster.borrow());
        }
        Self {
            scenario,
            began_ms,
            baseline: judge::Baseline::of(stage),
            users: Users::new(scenario, preloaded),
            fault_schedule: Schedule::new(&scenario.faults, began_ms),
            faults: ActiveFaults::default(),
            action_schedule: Schedule::new(&scenario.actions, began_ms),
            actions: Actions::default(),
        }
    }

    /// Plays the duration, and then waits for whatever the verdicts still depend on.
    async fn play(&mut self, stage: &mut Stage) -> Result<Vec<Verdict>, Broken> {
        let end_ms = self.began_ms + self.scenario.duration.0;
        let unknown = faults::unknown_components(&stage.cluster.borrow(), &self.scenario.faults);
        loop {
            let now_ms = stage.now_ms().min(end_ms);
            self.faults.end_due(stage, now_ms);
            while let Some(due) = self.fault_schedule.next_due(stage, now_ms) {
                self.faults.begin(stage, &due);
            }
            while let Some(due) = self.action_schedule.next_due(stage, now_ms) {
                self.actions.begin(stage, due);
            }
            self.tend(stage).await;
            if now_ms == end_ms {
                break;
            }
            stage.step().await?;
        }
        stage.phase("settling");
        let expect = &self.scenario.expect;
        while self.actions.is_busy() || self.users.is_busy() || judge::is_waiting(stage, expect) {
            stage.step().await?;
            self.tend(stage).await;
        }
        let mut verdicts = judge::verdicts(stage, expect, &self.baseline);
        let missed = [unknown, self.fault_schedule.missed(), self.action_schedule.missed()];
        verdicts
            .extend(missed.concat().into_iter().chain(self.actions.refused()).map(judge::missed));
        Ok(verdicts)
    }

    async fn tend(&mut self, stage: &mut Stage) {
        self.faults.end_due(stage, stage.now_ms());
        self.actions.collect(stage);
        self.users.tend(stage, stage.now_ms() - self.began_ms).await;
    }
}

fn count(stage: &Stage, scenario: &Scenario, statistics: &mut Statistics) {
    let (cluster, ledger) = (stage.cluster.borrow(), stage.ledger.borrow());
    statistics.members = scenario.cluster.layout().members().len();
    statistics.pins = ledger.items().len();
    statistics.verified_bytes = ledger.verified_bytes;
    statistics.terms = stage.checkers().terms();
    statistics.log_index = stage.checkers().newest();
    statistics.starts = cluster.machines().iter().map(|machine| machine.runs()).sum();
    statistics.exits = cluster.ended().len();
}
