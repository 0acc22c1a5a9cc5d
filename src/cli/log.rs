//! The node's log: on standard error, as lines for people or as JSON objects, filtered by module.

use std::io::Write;

use ipfs_kit_config::{LogFilter, LogFormat, LogLevel, LogSettings};
use tracing_subscriber::filter::{LevelFilter, Targets};
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::util::SubscriberInitExt;
use tracing_subscriber::{Layer, Registry, fmt};

use super::plain::{LogLines, say};

/// libp2p is chatty; what an operator needs of it is told by the network's own events. `object_store` logs every
/// retry; `remote status` shows the failures that last.
const QUIET: [(&str, LogLevel); 5] = [
    ("libp2p", LogLevel::Warn),
    ("libp2p_gossipsub", LogLevel::Error),
    ("libp2p_kad", LogLevel::Error),
    ("object_store", LogLevel::Warn),
    ("yamux", LogLevel::Warn),
];

/// Sets the log of this process up, once.
pub fn init(settings: &LogSettings) {
    let lines = lines(settings.format, std::io::stderr);
    let set = tracing_subscriber::registry().with(lines.with_filter(targets(&settings.level)));
    if let Err(error) = set.try_init() {
        say(&format!("warning: cannot set up logging: {error}"));
    }
}

/// Writes each event as one line. What is foreign in it, such as an address that somebody says to have, is made
/// harmless where the line leaves, whichever field it stands in.
fn lines<W: Write + 'static>(
    format: LogFormat,
    out: impl Fn() -> W + Send + Sync + 'static,
) -> Box<dyn Layer<Registry> + Send + Sync> {
    let json = format == LogFormat::Json;
    let lines = fmt::layer().with_writer(move || LogLines { json, out: out() });
    match format {
        LogFormat::Json => lines.json().boxed(),
        LogFormat::Text => lines.with_ansi(false).with_ansi_sanitization(false).boxed(),
    }
}

/// What was set, over what is quiet by default.
fn targets(filter: &LogFilter) -> Targets {
    let quiet = QUIET.into_iter().map(|(module, level)| (module.to_owned(), level));
    let all = quiet.filter(|(_, level)| *level < filter.level).chain(filter.targets());
    let all = all.map(|(module, level)| (module, level_of(level)));
    Targets::new().with_default(level_of(filter.level)).with_targets(all)
}

fn level_of(level: LogLevel) -> LevelFilter {
    match level {
        LogLevel::Off => LevelFilter::OFF,
        LogLevel::Error => LevelFilter::ERROR,
        LogLevel::Warn => LevelFilter::WARN,
        LogLevel::Info => LevelFilter::INFO,
        LogLevel::Debug => LevelFilter::DEBUG,
        LogLevel::Trace => LevelFilter::TRACE,
    }
}

#[cfg(test)]
mod tests;
