//! The nodes' own logs.

use ipfs_kit_simulations::trace;
use tracing_subscriber::EnvFilter;
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::time::FormatTime;

/// Prints what the nodes log, stamped with virtual time.
pub fn start(filter: Option<&String>) {
    if let Some(filter) = filter {
        let subscriber = tracing_subscriber::fmt().with_env_filter(EnvFilter::new(filter));
        subscriber.with_timer(VirtualTime).with_ansi(false).with_writer(std::io::stderr).init();
    }
}

struct VirtualTime;

impl FormatTime for VirtualTime {
    fn format_time(&self, to: &mut Writer<'_>) -> std::fmt::Result {
        let now_ms = trace::virtual_ms();
        write!(to, "{:>7}.{:03}", now_ms / 1_000, now_ms % 1_000)
    }
}
