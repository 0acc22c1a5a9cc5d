//! Without a command: plays seeds of the built-in story, or measures idle clusters.

use std::ops::ControlFlow;

use ipfs_kit_core::error_code::Code;
use ipfs_kit_simulations::cluster::Sabotage;
use ipfs_kit_simulations::parallel;
use ipfs_kit_simulations::runner::{NOT_DETERMINISTIC, Options, idle_cost};
use ipfs_kit_simulations::scenarios::idle::Cost;
use ipfs_kit_simulations::spec::Scenario;
use ipfs_kit_simulations::spec::story::Story;

use super::args::{SeedsArgs, StoryArgs};
use super::files::Refusal;
use super::print::{self, say};
use super::watchdog::Watchdog;

/// Every so many seeds one is played twice, whatever was asked.
const TWICE_EVERY: u64 = 10;

pub fn story(args: &StoryArgs) -> Result<Story, Refusal> {
    let story = args.story();
    let refusal = |why: String| {
        Refusal::new(Code::Usage, why, "`ipfs-kit-sim run FILE` plays other clusters")
    };
    story.wishes.check().map_err(|error| refusal(error.to_string()))?;
    Ok(story)
}

pub fn main(args: &SeedsArgs) -> Result<bool, Refusal> {
    super::log::start(args.watch.log.as_ref());
    if !args.members.is_empty() {
        return Ok(show_costs(&args.members));
    }
    let (story, mut bugs) = (story(&args.story)?, args.common.bugs());
    if args.disable_repair {
        bugs.extend([Sabotage::Feed, Sabotage::Copies]);
    }
    say!("{} {}", env!("CARGO_BIN_NAME"), env!("CARGO_PKG_VERSION"));
    let one_is_enough = !bugs.is_empty() && bugs.iter().all(|bug| bug.is_seldom_felt());
    let jobs = if args.watch.prints() { 1 } else { args.common.jobs() };
    let watchdog = Watchdog { patience_s: args.common.patience, shows_time: !args.watch.prints() };
    let play = |seed: u64| {
        let replays = args.watch.replay || args.seed.is_some() || seed.is_multiple_of(TWICE_EVERY);
        let options = Options { prints: args.watch.trace, replays, has_timeline: false };
        watchdog.play(&Scenario { disable: bugs.clone(), ..story.draw(seed) }, seed, options)
    };
    let (mut played, mut failed, mut diverged) = (0u64, 0u64, 0u64);
    let seeds = args.seeds.clone().into_iter().flatten().chain(args.seed);
    parallel::in_order(jobs, seeds, play, |(outcome, real_s)| {
        print::summary(&outcome, real_s);
        print::findings(&outcome, false);
        (played, failed) = (played + 1, failed + u64::from(!outcome.passed));
        diverged += u64::from(outcome.violations.iter().any(|it| it.id == NOT_DETERMINISTIC));
        if !outcome.passed && bugs.is_empty() {
            let (seed, next) = (outcome.seed, outcome.seed.saturating_add(1));
            print::last_events(&outcome);
            say!(
                "with the same flags, replay it by `--seed {seed} --trace`, or shrink it by `hunt --seeds {seed}..{next}`"
            );
        }
        if one_is_enough && failed > 0 { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    });
    say!("{played} seeds, {failed} failed, {diverged} were not deterministic");
    let is_as_expected = match () {
        () if bugs.is_empty() => failed == 0,
        () if one_is_enough => failed > 0,
        () => failed == played,
    };
    Ok(is_as_expected && diverged == 0)
}

fn show_costs(sizes: &[usize]) -> bool {
    say!("{:>8}{:>13}{:>13}{:>13}", "members", "messages/s", "bytes/s", "connections");
    sizes.iter().all(|size| match idle_cost(1, *size) {
        Ok(Cost { messages_s, bytes_s, connections }) => {
            say!("{size:>8}{messages_s:>13.1}{bytes_s:>13.0}{connections:>13.1}");
            true
        }
        Err(broken) => {
            say!("{size:>8} {broken}");
            false
        }
    })
}
