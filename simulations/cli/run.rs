//! `run`: plays a scenario with one seed or several.

use std::ops::ControlFlow;

use ipfs_kit_core::error_code::Code;
use ipfs_kit_simulations::outcome::Outcome;
use ipfs_kit_simulations::runner::Options;
use ipfs_kit_simulations::{parallel, report};

use super::args::RunArgs;
use super::files::{self, Refusal};
use super::print::{self, say};
use super::watchdog::Watchdog;

pub fn main(run: &RunArgs) -> Result<bool, Refusal> {
    let mut scenario = files::scenario(&run.file)?;
    scenario.disable.extend(run.common.bugs());
    if let Some(report) = &run.report {
        if report
            .canonicalize()
            .is_ok_and(|it| run.file.canonicalize().is_ok_and(|file| file == it))
        {
            let message = "the report would replace the scenario";
            return Err(Refusal::new(Code::Usage, message, "name another file, such as out.html"));
        }
        files::check_writable(report)?;
    }
    super::log::start(run.watch.log.as_ref());
    let only = run.seed.or(scenario.seed).unwrap_or(1);
    let seeds = run.seeds.clone().map_or(only..=only, |seeds| seeds.start..=seeds.end - 1);
    let is_single = seeds.start() == seeds.end();
    let jobs = if run.watch.prints() { 1 } else { run.common.jobs() };
    let watchdog = Watchdog { patience_s: run.common.patience, shows_time: !run.watch.prints() };
    let has_timeline = run.report.is_some();
    let options = Options { prints: run.watch.trace, replays: run.watch.replay, has_timeline };
    let (mut played, mut failed, mut reported) = (0u64, 0u64, None::<Outcome>);
    let play = |seed| watchdog.play(&scenario, seed, options);
    parallel::in_order(jobs, seeds, play, |(outcome, real_s)| -> ControlFlow<()> {
        if run.json {
            print::json(&outcome);
        } else {
            print::summary(&outcome, real_s);
            print::findings(&outcome, is_single);
            if failed == 0 {
                print::last_events(&outcome);
            }
        }
        (played, failed) = (played + 1, failed + u64::from(!outcome.passed));
        if reported.as_ref().is_none_or(|first| first.passed && !outcome.passed) {
            reported = Some(outcome);
        }
        ControlFlow::Continue(())
    });
    if !run.json && !is_single {
        say!("{}: {played} seeds, {failed} failed", scenario.name);
    }
    if let Some((path, outcome)) = run.report.as_ref().zip(reported) {
        files::write(path, &report::html(&outcome, &scenario.to_yaml()))?;
        if !run.json {
            say!("the report of seed {} is in {}", outcome.seed, path.display());
        }
    }
    Ok(failed == 0)
}
