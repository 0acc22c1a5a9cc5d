//! The overview through every kind of node, and `top` on a pseudo-terminal.

use std::fs::File;
use std::io::{Read, Write};
use std::os::fd::OwnedFd;
use std::time::Duration;

use rustix::fs::{Mode, OFlags};
use rustix::process::{Pid, Signal, kill_process};
use rustix::pty::{OpenptFlags, grantpt, openpt, ptsname, unlockpt};
use rustix::termios::{LocalModes, Winsize, tcgetattr, tcsetwinsize};
use serde_json::{Value, json};
use tokio::time::{sleep, timeout};

use super::harness::{Node, PATIENCE, Place, spawn_kit};

const OVERVIEW: [&str; 2] = ["call", "cluster.overview"];

/// Adds one file as the operator and two as a named user; each caller counts only the pins that it can list.
async fn callers_count_their_own_pins(place: &Place, admin: &Node, node: &Node) {
    admin.says(&["user", "add", "alice"]).await;
    let mut tokens = Vec::new();
    for (name, options) in [
        ("alice", &["--user", "alice", "--scope", "pin"][..]),
        ("reader", &["--scope", "read"][..]),
    ] {
        let secret =
            admin.says(&[&["-q", "api", "token", "create", name][..], options].concat()).await;
        let file = place.file(name, secret).display().to_string();
        node.until(&["--token-file", &file, "whoami"], |me| me["token"].is_string()).await;
        tokens.push(file);
    }
    let alice = ["--token-file", tokens[0].as_str()];
    for (name, caller) in [("a", &[][..]), ("b", &alice[..]), ("c", &alice[..])] {
        let file = place.file(name, name).display().to_string();
        node.says(&[caller, &["add", "--replicas", "1", file.as_str()][..]].concat()).await;
    }
    let all = node.until(&OVERVIEW, |it| it["pins"]["by_status"]["pinned"] == 3).await;
    assert!(all["history"][0]["pins"].is_u64(), "{all}");
    for (file, pins) in tokens.iter().zip([2, 1]) {
        let args = ["--token-file", file.as_str(), OVERVIEW[0], OVERVIEW[1]];
        let own = node.until(&args, |it| it["pins"]["by_status"]["pinned"] == pins).await;
        assert!(own["history"][0]["pins"].is_null(), "{own}");
    }
}

fn states(overview: &Value) -> Value {
    overview["members"].as_array().unwrap().iter().map(|it| it["state"].clone()).collect()
}

#[tokio::test]
async fn a_worker_shows_the_cluster_and_its_last_known_state() {
    let place = Place::new();
    let first = place.master("m1").await;
    let second = place.member("m2", &first, "master").await;
    let worker = place.worker("w", &first).await;
    for node in [&first, &second, &worker] {
        // Only the leader knows the lag and the others' space.
        let is_complete = |it: &Value| {
            it["quorum"]["voters_up"] == 2
                && it["members"][1]["raft_lag"].is_u64()
                && it["members"][2]["space"].is_object()
                && it["stale"] == false
                && it["alerts"].is_array()
        };
        node.until(&OVERVIEW, is_complete).await;
    }
    callers_count_their_own_pins(&place, &first, &worker).await;

    for (master, left) in
        [(second, json!(["up", "away", "up"])), (first, json!(["away", "away", "up"]))]
    {
        master.kill().await;
        let is_cut_off = |it: &Value| {
            it["quorum"]["has_quorum"] == false
                && states(it) == left
                && it["alerts"][0]["kind"] == "quorum-lost"
        };
        let last = worker.until(&OVERVIEW, is_cut_off).await;
        assert_eq!((&last["stale"], &last["health"]["level"]), (&json!(true), &json!("critical")));
        assert_eq!(last["pins"]["by_status"]["pinned"], 3, "{last}");
        assert!(last["age_ms"].as_u64() > Some(0) && last["transfers"].is_null(), "{last}");
    }
}

#[tokio::test]
async fn a_standalone_node_has_an_overview() {
    let place = Place::new();
    let node = place.node("solo", &[]).await;
    callers_count_their_own_pins(&place, &node, &node).await;
    let overview = node.until(&OVERVIEW, |it| it["space"]["used_bytes"].as_u64() > Some(0)).await;
    assert_eq!(
        (&overview["quorum"], &overview["members"][0]["name"]),
        (&Value::Null, &json!("solo"))
    );
}

/// A pseudo-terminal of 100 by 30: the end that a user has, which does not block, and the program's.
fn pseudo_terminal() -> (File, OwnedFd) {
    let user = openpt(OpenptFlags::RDWR | OpenptFlags::NOCTTY | OpenptFlags::CLOEXEC).unwrap();
    grantpt(&user).unwrap();
    unlockpt(&user).unwrap();
    rustix::fs::fcntl_setfl(&user, OFlags::NONBLOCK).unwrap();
    tcsetwinsize(&user, Winsize { ws_row: 30, ws_col: 100, ws_xpixel: 0, ws_ypixel: 0 }).unwrap();
    let (name, flags) =
        (ptsname(&user, Vec::new()).unwrap(), OFlags::RDWR | OFlags::NOCTTY | OFlags::CLOEXEC);
    let program = rustix::fs::open(name.as_c_str(), flags, Mode::empty()).unwrap();
    (File::from(user), program)
}

async fn wait_for(terminal: &mut File, text: &str) {
    let mut seen = Vec::new();
    let appears = async {
        while !String::from_utf8_lossy(&seen).contains(text) {
            // It fails with `WouldBlock` after appending what there is.
            let _ = terminal.read_to_end(&mut seen);
            sleep(Duration::from_millis(20)).await;
        }
    };
    let appeared = timeout(PATIENCE, appears).await;
    assert!(appeared.is_ok(), "{text:?} is not in {:?}", String::from_utf8_lossy(&seen));
}

#[tokio::test]
async fn top_needs_a_terminal_and_restores_it() {
    let place = Place::new();
    let node = place.node("solo", &[]).await;
    node.run(&["top"]).await.refused(
        2,
        "E_USAGE",
        &["needs an interactive terminal", "cluster.overview"],
    );
    for (signal, exit_code) in [(None, 0), (Some(Signal::TERM), 143)] {
        let (mut user, program) = pseudo_terminal();
        let is_raw = || !tcgetattr(&program).unwrap().local_modes.contains(LocalModes::ICANON);
        let mut top = spawn_kit(&node.folder, &["top"]);
        top.env("TERM", "xterm")
            .stdin(program.try_clone().unwrap())
            .stdout(program.try_clone().unwrap());
        let mut top = top.kill_on_drop(true).spawn().unwrap();
        wait_for(&mut user, "Overview").await;
        assert!(is_raw());
        match signal {
            None => user.write_all(b"q").unwrap(),
            Some(signal) => {
                kill_process(Pid::from_raw(top.id().unwrap() as i32).unwrap(), signal).unwrap()
            }
        }
        // Leaves the alternate screen, and shows the cursor.
        wait_for(&mut user, "\x1b[?1049l\x1b[?25h").await;
        assert_eq!(timeout(PATIENCE, top.wait()).await.unwrap().unwrap().code(), Some(exit_code));
        assert!(!is_raw());
    }
}
