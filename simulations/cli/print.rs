//! Results as text.

use std::io::{IsTerminal, Write};

use ipfs_kit_simulations::outcome::{Outcome, Statistics};
use serde::Serialize;

/// Events that are shown of a failed run.
const EVENTS_SHOWN: usize = 30;

/// As `println!`, but control characters are escaped, and a closed output ends the program without a panic.
macro_rules! say {
    ($($format:tt)*) => { $crate::cli::print::line(&$crate::cli::print::printable(&format!($($format)*))) };
}
pub(super) use say;

pub fn line(text: &str) {
    progress("");
    if let Err(error) = writeln!(std::io::stdout(), "{text}") {
        if error.kind() != std::io::ErrorKind::BrokenPipe {
            eprintln!("error: the output can't be written: {error}");
        }
        std::process::exit(2);
    }
}

/// Text from a file can't steer the terminal.
pub fn printable(text: &str) -> String {
    let is_plain = |c: char| c == '\n' || !c.is_control();
    text.chars()
        .map(|c| if is_plain(c) { c.to_string() } else { c.escape_default().collect() })
        .collect()
}

pub fn json(value: &impl Serialize) {
    line(&serde_json::to_string(value).expect("its keys are strings"));
}

/// Replaces the line of progress on a terminal.
pub fn progress(text: &str) {
    if std::io::stderr().is_terminal() {
        eprint!("\r\x1b[K{text}");
    }
}

/// One line on a run.
pub fn summary(outcome: &Outcome, real_s: f64) {
    let Statistics { members, faults, requests, failed_requests, pins, terms, .. } =
        outcome.statistics;
    say!(
        "seed {:<6} {} {} {members} members, {faults} faults, {requests} requests ({failed_requests} failed), \
         {pins} pins, {terms} terms; {} s virtual, {real_s:.1} s real",
        outcome.seed,
        if outcome.passed { "ok    " } else { "FAILED" },
        outcome.trace_hash,
        outcome.ended_ms / 1_000,
    );
}

/// The violations, and the expectations: all of them, or those that did not hold.
pub fn findings(outcome: &Outcome, shows_held: bool) {
    for violation in &outcome.violations {
        say!("  {}: {}", violation.id, violation.detail);
    }
    for it in outcome.expectations.iter().filter(|verdict| shows_held || !verdict.held) {
        let verdict = if it.held { "held  " } else { "FAILED" };
        say!("  {verdict} {}: {}, expected {} ({})", it.name, it.measured, it.expected, it.detail);
    }
}

/// What led to a violation, on the clock of `--trace`.
pub fn last_events(outcome: &Outcome) {
    let events = &outcome.last_events;
    if events.is_empty() {
        return;
    }
    let began = outcome.began_ms.map(|ms| format!("the scenario's time 0 is {}", seconds(ms)));
    say!("the last events ({}):", began.as_deref().unwrap_or("still during setup"));
    for event in &events[events.len().saturating_sub(EVENTS_SHOWN)..] {
        say!("{:>11} {}", seconds(event.at_ms), event.text);
    }
}

fn seconds(ms: u64) -> String {
    format!("{}.{:03}", ms / 1_000, ms % 1_000)
}
