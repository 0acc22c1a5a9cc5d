//! `ipfs-kit-sim`: plays seeds and says which promises they break.

use std::collections::BTreeSet;
use std::ops::Range;
use std::process::ExitCode;
use std::str::FromStr;
use std::sync::mpsc::RecvTimeoutError;

use clap::Parser;
use ipfs_kit_simulations::cluster::Sabotage;
use ipfs_kit_simulations::layout::Wishes;
use ipfs_kit_simulations::runner::{Options, Print, Report, idle_cost, play, play_twice};
use ipfs_kit_simulations::scenarios::idle::Cost;
use ipfs_kit_simulations::trace;
use tracing_subscriber::EnvFilter;
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::time::FormatTime;

/// Every so many seeds one is played twice, whatever was asked.
const TWICE_EVERY: u64 = 10;
/// How often it is looked whether a seed hangs.
const LOOK_EVERY: std::time::Duration = std::time::Duration::from_secs(5);

/// Plays whole clusters in virtual time. A seed is a complete bug report: the same seed and the same
/// options give the same events.
#[derive(Parser, Debug)]
#[command(name = "ipfs-kit-sim", version, about)]
struct Arguments {
    /// Plays one seed, twice, and compares.
    #[arg(long, conflicts_with = "seeds", required_unless_present_any = ["seeds", "members"])]
    seed: Option<u64>,
    /// Plays the seeds from A up to, not including, B.
    #[arg(long, value_name = "A..B", value_parser = range)]
    seeds: Option<Range<u64>>,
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
    /// Shows what a member costs while nothing happens, in clusters of so many members.
    #[arg(long, value_name = "N,..", value_delimiter = ',', value_parser = size)]
    #[arg(conflicts_with_all = ["seed", "seeds"])]
    members: Vec<usize>,
    /// Virtual seconds of faults and users at work.
    #[arg(long, value_name = "N", default_value_t = 90)]
    seconds: u64,
    /// Prints every event; the seed is played once.
    #[arg(long)]
    trace: bool,
    /// Prints what the nodes log, by this filter, with virtual time: debug, or ipfs_kit_actors=trace.
    #[arg(long, value_name = "FILTER", value_parser = EnvFilter::from_str)]
    log: Option<EnvFilter>,
    /// Plays every seed twice and compares; otherwise one in ten of a range.
    #[arg(long)]
    replay: bool,
    /// Seconds of processor time after which a seed counts as hanging; ten times as long if it only waits.
    #[arg(long, value_name = "N", default_value_t = 300)]
    patience: u64,
    /// Lets the masters' clocks jump in every seed: they are wrong for a while, or the masters are off for a month.
    #[arg(long)]
    clock_jumps: bool,
    /// Switches the repair paths off: the checkers must notice. Exits 0 if every seed fails.
    #[arg(long)]
    disable_repair: bool,
    /// Switches one part off: the checkers must notice. For those about roles and tasks, one seed that fails is enough.
    #[arg(long, value_enum, value_name = "PART")]
    disable: Vec<Sabotage>,
}

fn size(text: &str) -> Result<usize, String> {
    match text.parse() {
        Ok(size @ 4..=1_000) => Ok(size),
        _ => Err("expected 4 to 1000: three masters, and workers".to_owned()),
    }
}

fn range(text: &str) -> Result<Range<u64>, String> {
    let (from, to) = text.split_once("..").ok_or("expected A..B")?;
    let number = |text: &str| text.parse::<u64>().map_err(|error| format!("{text:?}: {error}"));
    let range = number(from)?..number(to)?;
    if range.is_empty() { Err("the range is empty".to_owned()) } else { Ok(range) }
}

impl Arguments {
    fn options(&self) -> Options {
        let mut sabotage: BTreeSet<Sabotage> = self.disable.iter().copied().collect();
        if self.disable_repair {
            sabotage.extend([Sabotage::Feed, Sabotage::Copies]);
        }
        let print = if self.trace { Print::Events } else { Print::Nothing };
        let Self { masters, workers, leechers, zones, .. } = *self;
        let wishes = Wishes { masters, workers, leechers, zones };
        Options {
            churn_ms: self.seconds * 1_000,
            wishes,
            sabotage,
            clock_jumps: self.clock_jumps,
            print,
        }
    }

    fn seeds(&self) -> Range<u64> {
        match (&self.seeds, self.seed) {
            (Some(range), _) => range.clone(),
            (None, Some(seed)) => seed..seed + 1,
            (None, None) => 0..0,
        }
    }

    fn plays_twice(&self, seed: u64) -> bool {
        !self.trace && (self.replay || self.seed.is_some() || seed.is_multiple_of(TWICE_EVERY))
    }
}

fn main() -> ExitCode {
    let mut arguments = Arguments::parse();
    let options = arguments.options();
    if let Some(filter) = arguments.log.take() {
        let subscriber = tracing_subscriber::fmt().with_env_filter(filter).with_timer(VirtualTime);
        subscriber.with_ansi(false).with_writer(std::io::stderr).init();
    }
    if !arguments.members.is_empty() {
        return show_costs(&arguments.members);
    }
    if let Err(reason) = options.wishes.check() {
        eprintln!("{reason}");
        return ExitCode::from(2);
    }
    println!("{} {}: {options:?}", env!("CARGO_BIN_NAME"), env!("CARGO_PKG_VERSION"));
    let (mut played, mut failed, mut diverged) = (0u64, 0u64, 0u64);
    let one_is_enough = options.sabotage.iter().any(|part| part.is_seldom_felt());
    let watchdog = Watchdog::start(arguments.patience);
    for seed in arguments.seeds() {
        watchdog.watch(seed);
        let began = RealTime::now();
        let report = if arguments.plays_twice(seed) {
            play_twice(seed, &options).unwrap_or_else(|difference| {
                let (report, divergence) = *difference;
                diverged += 1;
                println!("seed {seed} is not deterministic: {divergence}");
                report
            })
        } else {
            play(seed, &options)
        };
        println!("{report}; {:.1} s real", began.elapsed_s());
        played += 1;
        if !report.passed() {
            failed += 1;
            explain(&report, &options);
            if one_is_enough {
                break;
            }
        }
    }
    println!("{played} seeds, {failed} failed, {diverged} were not deterministic");
    let expected = match &options.sabotage {
        none if none.is_empty() => failed == 0,
        _ if one_is_enough => failed > 0,
        _ => failed == played,
    };
    if expected && diverged == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn show_costs(sizes: &[usize]) -> ExitCode {
    println!("{:>8}{:>13}{:>13}{:>13}", "members", "messages/s", "bytes/s", "connections");
    for size in sizes {
        match idle_cost(1, *size) {
            Ok(Cost { messages_s, bytes_s, connections }) => {
                println!("{size:>8}{messages_s:>13.1}{bytes_s:>13.0}{connections:>13.1}");
            }
            Err(broken) => {
                println!("{size:>8} {broken}");
                return ExitCode::FAILURE;
            }
        }
    }
    ExitCode::SUCCESS
}

/// What a failed run leaves for whoever looks into it.
fn explain(report: &Report, options: &Options) {
    for violation in &report.violations {
        println!("  {violation}");
    }
    if !options.sabotage.is_empty() {
        return;
    }
    print!("{}", report.plan);
    println!("the last events:");
    for line in report.recent.iter().rev().take(40).rev() {
        println!("{line}");
    }
    let (seed, seconds) = (report.seed, options.churn_ms / 1_000);
    println!("replay: --seed {seed} --seconds {seconds} --trace");
}

/// Ends the program when a seed takes too long: a loop that never yields stops virtual time, and nothing
/// on its thread can notice.
struct Watchdog(std::sync::mpsc::Sender<u64>);

impl Watchdog {
    fn start(patience_s: u64) -> Self {
        let (seeds, watched) = std::sync::mpsc::channel();
        let patience_s = patience_s as f64;
        let watch = move || {
            let mut current: Option<u64> = None;
            let (mut began, mut used) = (RealTime::now(), processor_s());
            loop {
                match (watched.recv_timeout(LOOK_EVERY), current) {
                    (Ok(seed), _) => {
                        (current, began, used) = (Some(seed), RealTime::now(), processor_s());
                    }
                    (Err(RecvTimeoutError::Timeout), Some(seed)) => {
                        let runs_s = processor_s() - used;
                        if runs_s < patience_s && began.elapsed_s() < 10.0 * patience_s {
                            continue;
                        }
                        println!("seed {seed} FAILED LIVE-2: no end within {runs_s:.0} s of work");
                        println!("replay: --seed {seed} --trace; the last event is where it hangs");
                        std::process::exit(1);
                    }
                    (Err(RecvTimeoutError::Timeout), None) => {}
                    (Err(RecvTimeoutError::Disconnected), _) => return,
                }
            }
        };
        #[expect(clippy::disallowed_methods, reason = "it watches the simulation from outside")]
        std::thread::spawn(watch);
        Self(seeds)
    }

    fn watch(&self, seed: u64) {
        // It lives as long as the program.
        let _ = self.0.send(seed);
    }
}

/// Seconds for which the program's first thread, which plays the seeds, has run: other programs on the machine make
/// a seed take longer, but not that.
fn processor_s() -> f64 {
    let told = std::fs::read_to_string("/proc/self/schedstat").unwrap_or_default();
    let ns = told.split(' ').next().and_then(|ns| ns.parse::<u64>().ok());
    ns.unwrap_or_default() as f64 / 1e9
}

/// Stamps log lines with the trace's clock.
struct VirtualTime;

impl FormatTime for VirtualTime {
    fn format_time(&self, to: &mut Writer<'_>) -> std::fmt::Result {
        let now_ms = trace::virtual_ms();
        write!(to, "{:>7}.{:03}", now_ms / 1_000, now_ms % 1_000)
    }
}

/// The machine's own clock: how long a person waits.
struct RealTime(std::time::Instant);

impl RealTime {
    fn now() -> Self {
        #[expect(
            clippy::disallowed_methods,
            reason = "the program's own speed, outside of any run"
        )]
        Self(std::time::Instant::now())
    }

    fn elapsed_s(&self) -> f64 {
        self.0.elapsed().as_secs_f64()
    }
}
