//! `hunt`: searches seeds for a failure, and writes it as a small scenario.

use std::ops::ControlFlow;
use std::path::{Path, PathBuf};

use ipfs_kit_core::error_code::Code;
use ipfs_kit_simulations::hunt::{Failure, Shrinker, signature};
use ipfs_kit_simulations::outcome::Outcome;
use ipfs_kit_simulations::parallel;
use ipfs_kit_simulations::runner::Options;
use ipfs_kit_simulations::spec::Scenario;
use serde::Serialize;

use super::args::HuntArgs;
use super::files::{self, Refusal};
use super::print::{self, say};
use super::watchdog::Watchdog;

/// Without a terminal, progress is shown after so many seeds.
const PROGRESS_EVERY: u64 = 10;

/// What `--json` prints.
#[derive(Serialize)]
struct Hunted {
    /// Including the one that failed.
    seeds_played: u64,
    failure: Option<Shrunk>,
}

#[derive(Serialize)]
struct Shrunk {
    /// The first seed that failed.
    seed: u64,
    file: String,
    before: Extent,
    after: Extent,
    /// Of the scenario in the file.
    outcome: Outcome,
}

#[derive(Serialize)]
struct Extent {
    faults: usize,
    actions: usize,
    users: usize,
    requests: u64,
    members: usize,
}

impl Extent {
    fn of(Failure { scenario, outcome }: &Failure) -> Self {
        Self {
            faults: scenario.faults.len(),
            actions: scenario.actions.len(),
            users: scenario.workload.len(),
            requests: outcome.statistics.requests,
            members: scenario.cluster.layout().members().len(),
        }
    }
}

impl std::fmt::Display for Extent {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { faults, actions, users, requests, members } = self;
        write!(
            f,
            "{faults} faults, {actions} actions, {users} users, {requests} requests, {members} members"
        )
    }
}

pub fn main(hunt: &HuntArgs) -> Result<bool, Refusal> {
    let (story, bugs) = (super::seeds::story(&hunt.story)?, hunt.common.bugs());
    let given = hunt.file.as_deref().map(files::scenario).transpose()?;
    match &hunt.out {
        Some(out) if out.exists() => {
            let message = format!("{} exists", out.display());
            return Err(Refusal::new(
                Code::Destination,
                message,
                "remove it, or name another with --out",
            ));
        }
        Some(out) => files::check_writable(out)?,
        None => files::check_writable(&unused_name(hunt.seeds.start))?,
    }
    let watchdog = Watchdog { patience_s: hunt.common.patience, shows_time: false };
    let play = |it: &Scenario| watchdog.play(it, it.seed.unwrap_or_default(), Options::default()).0;
    let search = |seed| {
        let mut scenario = given.clone().unwrap_or_else(|| story.draw(seed)).expand(seed);
        scenario.disable.extend(&bugs);
        Failure { outcome: play(&scenario), scenario }
    };
    let (jobs, all) = (hunt.common.jobs(), hunt.seeds.end - hunt.seeds.start);
    let mut seeds_played = 0u64;
    let found = parallel::in_order(jobs, hunt.seeds.clone(), search, |run| {
        seeds_played += 1;
        if !run.outcome.passed {
            return ControlFlow::Break(run);
        }
        let text = format!("{seeds_played} of {all} seeds passed");
        print::progress(&text);
        if seeds_played.is_multiple_of(PROGRESS_EVERY) {
            tell(&text);
        }
        ControlFlow::Continue(())
    });
    let failure = found.map(|found| shrink(hunt, jobs, &play, found)).transpose()?;
    let passed = failure.is_none();
    match failure {
        failure if hunt.json => print::json(&Hunted { seeds_played, failure }),
        None => say!("{seeds_played} seeds, none failed"),
        Some(Shrunk { seed, file, before, after, outcome }) => {
            say!(
                "seed {seed} failed after {seeds_played} seeds\nbefore: {before}\nafter:  {after}"
            );
            print::findings(&outcome, false);
            say!("reproduce it with: ipfs-kit-sim run {file} --report report.html");
        }
    }
    Ok(passed)
}

/// Progress that stays on the screen.
fn tell(text: &str) {
    print::progress("");
    eprintln!("{}", print::printable(text));
}

fn unused_name(seed: u64) -> PathBuf {
    let suffixes = std::iter::once(String::new()).chain((2..).map(|nth: u32| format!("-{nth}")));
    let mut names = suffixes.map(|suffix| PathBuf::from(format!("failure-{seed}{suffix}.yaml")));
    names.find(|name| !name.exists()).unwrap_or_default()
}

/// The file always has the smallest failure so far, so that shrinking can be interrupted.
fn shrink(
    hunt: &HuntArgs,
    jobs: usize,
    play: &(dyn Fn(&Scenario) -> Outcome + Sync),
    first: Failure,
) -> Result<Shrunk, Refusal> {
    let (seed, before) = (first.outcome.seed, Extent::of(&first));
    let out = hunt.out.clone().unwrap_or_else(|| unused_name(seed));
    save(&out, &first)?;
    let name = signature(&first.outcome).unwrap_or_default();
    tell(&format!("seed {seed} fails ({name}): {before}; shrinking it in {}", out.display()));
    let mut found = |smaller: &Failure, runs_left| match save(&out, smaller) {
        Ok(()) => tell(&format!("{}; {runs_left} runs left", Extent::of(smaller))),
        // The last attempt decides the exit status.
        Err(refusal) => tell(&refusal.to_string()),
    };
    let runs_left = hunt.shrink_runs as usize;
    let smallest = Shrinker { play, jobs, runs_left, found: &mut found }.shrink(first);
    save(&out, &smallest)?;
    let (file, after) = (out.display().to_string(), Extent::of(&smallest));
    Ok(Shrunk { seed, file, before, after, outcome: smallest.outcome })
}

fn save(path: &Path, Failure { scenario, outcome }: &Failure) -> Result<(), Refusal> {
    let description = format!("Fails with {}.", signature(outcome).unwrap_or_default());
    files::write(path, &Scenario { name: String::new(), description, ..scenario.clone() }.to_yaml())
}
