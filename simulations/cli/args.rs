//! The commands and their flags.

use std::collections::BTreeSet;
use std::num::NonZeroU8;
use std::ops::Range;
use std::path::PathBuf;

use clap::{Args, Parser, Subcommand};
use ipfs_kit_simulations::cluster::Sabotage;
use ipfs_kit_simulations::input::units::Time;
use ipfs_kit_simulations::layout::Wishes;
use ipfs_kit_simulations::spec::story::Story;
use tracing_subscriber::EnvFilter;

/// Simulates whole clusters in virtual time, with the product's own code. The same scenario and seed always give the
/// same events.
///
/// Without a command, it plays the built-in story: random faults and users of all kinds, drawn by the seed.
/// The exit status is 0 if everything held, 1 if something did not, and 2 if the arguments or a file can't be used.
#[derive(Parser, Debug)]
#[command(name = "ipfs-kit-sim", version, arg_required_else_help = true)]
#[command(args_conflicts_with_subcommands = true, subcommand_negates_reqs = true)]
pub struct Arguments {
    #[command(subcommand)]
    pub command: Option<Command>,
    #[command(flatten)]
    pub seeds: SeedsArgs,
}

#[derive(Subcommand, Debug)]
pub enum Command {
    /// Plays a scenario, and says whether its expectations held.
    Run(RunArgs),
    /// Searches seeds for a failure, shrinks it, and writes a scenario that reproduces it.
    Hunt(HuntArgs),
    /// Answers capacity questions for a described cluster; `ipfs-kit cluster describe` writes such a file.
    Plan {
        /// The description, in YAML or JSON.
        file: PathBuf,
        /// Prints the answers as JSON.
        #[arg(long)]
        json: bool,
    },
    /// Lists the shipped scenarios, or prints one to start from.
    Scenarios {
        /// The scenario to print.
        name: Option<String>,
    },
    /// Prints the JSON schema of scenario files.
    Schema {
        /// Prints that of the files that `plan` reads.
        #[arg(long)]
        plan: bool,
    },
}

#[derive(Args, Debug)]
pub struct RunArgs {
    /// A scenario file, or the name of a shipped scenario.
    pub file: PathBuf,
    /// The seed; by default the file's, or 1.
    #[arg(long, value_name = "N", conflicts_with = "seeds")]
    pub seed: Option<u64>,
    /// Plays N seeds from 0, or those from A up to, not including, B.
    #[arg(long, value_name = "N|A..B", value_parser = range)]
    pub seeds: Option<Range<u64>>,
    /// Prints the results as JSON, one line for each seed.
    #[arg(long)]
    pub json: bool,
    /// Writes a self-contained HTML page of the run: of the first seed that fails, or else of the first.
    #[arg(long, value_name = "FILE")]
    pub report: Option<PathBuf>,
    #[command(flatten)]
    pub watch: WatchArgs,
    #[command(flatten)]
    pub common: CommonArgs,
}

#[derive(Args, Debug)]
pub struct HuntArgs {
    /// A scenario file, or the name of a shipped scenario; by default the built-in story.
    #[arg(conflicts_with = "StoryArgs")]
    pub file: Option<PathBuf>,
    /// Searches N seeds from 0, or those from A up to, not including, B.
    #[arg(long, value_name = "N|A..B", value_parser = range, default_value = "100")]
    pub seeds: Range<u64>,
    /// Where the shrunk scenario is written; by default failure-SEED.yaml. It must not exist.
    #[arg(long, value_name = "FILE")]
    pub out: Option<PathBuf>,
    /// Most runs that are spent on shrinking.
    #[arg(long, value_name = "N", default_value_t = 300)]
    pub shrink_runs: u32,
    /// Prints the result as JSON.
    #[arg(long)]
    pub json: bool,
    #[command(flatten)]
    pub common: CommonArgs,
    #[command(flatten)]
    pub story: StoryArgs,
}

#[derive(Args, Debug)]
pub struct SeedsArgs {
    /// Plays one seed, twice, and compares.
    #[arg(long, conflicts_with = "seeds", required_unless_present_any = ["seeds", "members"])]
    pub seed: Option<u64>,
    /// Plays the seeds from A up to, not including, B; one in ten is played twice.
    #[arg(long, value_name = "A..B", value_parser = range)]
    pub seeds: Option<Range<u64>>,
    /// Shows what a member costs while nothing happens, in clusters of so many members.
    #[arg(long, value_name = "N,..", value_delimiter = ',', value_parser = size)]
    #[arg(conflicts_with_all = ["seed", "seeds"])]
    pub members: Vec<usize>,
    /// Switches the repair paths off: the checks must notice. Exits 0 if every seed fails.
    #[arg(long)]
    pub disable_repair: bool,
    #[command(flatten)]
    pub watch: WatchArgs,
    #[command(flatten)]
    pub common: CommonArgs,
    #[command(flatten)]
    pub story: StoryArgs,
}

#[derive(Args, Debug)]
pub struct WatchArgs {
    /// Prints every event on standard error; each seed is played once.
    #[arg(long)]
    pub trace: bool,
    /// Prints what the nodes log, by this filter, with virtual time: debug, or ipfs_kit_actors=trace.
    #[arg(long, value_name = "FILTER", value_parser = filter)]
    pub log: Option<String>,
    /// Plays every seed twice, and compares the events.
    #[arg(long)]
    pub replay: bool,
}

#[derive(Args, Debug)]
pub struct CommonArgs {
    /// Plants a bug by switching a part of the product off. Without a command, exits 0 if the checks notice.
    #[arg(long, value_enum, value_name = "PART")]
    pub disable: Vec<Sabotage>,
    /// Seeds that are played at once. Default: one for each core.
    #[arg(long, short, value_name = "N")]
    pub jobs: Option<NonZeroU8>,
    /// Seconds of CPU time in which virtual time must advance; ten times as long if the run only waits.
    #[arg(long, value_name = "N", default_value_t = 300)]
    pub patience: u64,
}

#[derive(Args, Debug)]
#[command(next_help_heading = "The built-in story")]
pub struct StoryArgs {
    /// Masters at the beginning; drawn by the seed like the others that are not given.
    #[arg(long, value_name = "N")]
    masters: Option<usize>,
    /// Workers at the beginning.
    #[arg(long, value_name = "N")]
    workers: Option<usize>,
    /// Leechers at the beginning.
    #[arg(long, value_name = "N")]
    leechers: Option<usize>,
    /// Zones that the machines are in.
    #[arg(long, value_name = "N")]
    zones: Option<usize>,
    /// Virtual seconds of faults and users at work.
    #[arg(long, value_name = "N", default_value_t = 90)]
    seconds: u32,
    /// Lets the masters' clocks jump in every seed: they are wrong for a while, or the masters are off for a month.
    #[arg(long)]
    clock_jumps: bool,
}

impl StoryArgs {
    pub fn story(&self) -> Story {
        let Self { masters, workers, leechers, zones, seconds, clock_jumps } = *self;
        let wishes = Wishes { masters, workers, leechers, zones };
        Story { duration: Time((u64::from(seconds) * 1_000).max(1)), wishes, clock_jumps }
    }
}

impl CommonArgs {
    pub fn bugs(&self) -> BTreeSet<Sabotage> {
        self.disable.iter().copied().collect()
    }

    pub fn jobs(&self) -> usize {
        let cores = || std::thread::available_parallelism().map_or(1, Into::into);
        self.jobs.map_or_else(cores, |jobs| jobs.get().into())
    }
}

impl WatchArgs {
    /// Whether runs print as they go, so that only one can be played at a time.
    pub fn prints(&self) -> bool {
        self.trace || self.log.is_some()
    }
}

fn filter(text: &str) -> Result<String, String> {
    EnvFilter::try_new(text).map(|_| text.to_owned()).map_err(|error| error.to_string())
}

fn size(text: &str) -> Result<usize, String> {
    match text.parse() {
        Ok(size @ 4..=1_000) => Ok(size),
        _ => Err("expected 4 to 1000: three masters, and workers".to_owned()),
    }
}

fn range(text: &str) -> Result<Range<u64>, String> {
    let (from, to) = text.split_once("..").unwrap_or(("0", text));
    let number = |text: &str| text.parse::<u64>().map_err(|error| format!("{text:?}: {error}"));
    let range = number(from)?..number(to)?;
    if range.is_empty() { Err("the range is empty".to_owned()) } else { Ok(range) }
}
