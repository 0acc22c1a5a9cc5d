//! Which lines get through.

use std::io::{self, Write};
use std::sync::{Arc, Mutex};

use ipfs_kit_config::LogFormat;
use serde_json::Value;
use tracing::Level;
use tracing_subscriber::layer::SubscriberExt;

use super::{lines, targets};

#[derive(Clone, Default)]
struct Kept(Arc<Mutex<Vec<u8>>>);

impl Write for Kept {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.lock().unwrap().write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[test]
fn what_others_say_forges_no_line_and_steers_no_terminal() {
    let addr = "host:1\n2026-01-01T00:00:00Z  INFO forged\u{1b}[2J\r\u{9b}1m\u{202e}\u{2066}\u{7f}";
    let log = |format| {
        let kept = Kept::default();
        let out = kept.clone();
        let set = tracing_subscriber::registry().with(lines(format, move || out.clone()));
        tracing::subscriber::with_default(set, || {
            tracing::warn!(%addr, reason = addr, "can't be reached: {addr}");
        });
        String::from_utf8(kept.0.lock().unwrap().clone()).unwrap()
    };
    for format in [LogFormat::Text, LogFormat::Json] {
        let text = log(format);
        let line = text.strip_suffix('\n').unwrap();
        assert!(line.chars().all(ipfs_kit_content::name::is_plain), "{line:?}");
        assert!(line.contains("forged"), "it is still told: {line}");
    }
    let event: Value = serde_json::from_str(&log(LogFormat::Json)).unwrap();
    assert_eq!(event["fields"]["addr"], addr);
}

#[test]
fn modules_have_levels_of_their_own_and_libraries_are_quiet() {
    let passes = |filter: &str, module: &str, level: Level| {
        targets(&filter.parse().unwrap()).would_enable(module, &level)
    };
    assert!(passes("info", "ipfs_kit_net::driver", Level::INFO));
    assert!(!passes("info", "ipfs_kit_net::driver", Level::DEBUG));
    assert!(passes("info,net=debug", "ipfs_kit_net::driver", Level::DEBUG));
    assert!(!passes("info,net=debug", "ipfs_kit_store::wal", Level::DEBUG));
    assert!(passes(
        "error,actors::content::transfer=trace",
        "ipfs_kit_actors::content::transfer",
        Level::TRACE
    ));
    assert!(!passes(
        "error,actors::content::transfer=trace",
        "ipfs_kit_actors::content::store",
        Level::WARN
    ));

    assert!(!passes("trace", "libp2p_swarm", Level::INFO), "even then");
    assert!(passes("trace,libp2p_swarm=debug", "libp2p_swarm", Level::DEBUG), "unless asked for");
    assert!(!passes("off", "libp2p_swarm", Level::ERROR), "off is off");
    assert!(!passes("error", "libp2p_swarm", Level::WARN));
    assert!(!passes("info", "object_store::client::retry", Level::INFO));
    assert!(passes("info,object_store=info", "object_store::client::retry", Level::INFO));
    assert!(!passes("info,raft=off", "raft", Level::ERROR));
}
