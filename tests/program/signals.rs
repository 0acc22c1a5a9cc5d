//! A command that is ended by a signal leaves nothing behind and says which it was.

use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::process::Stdio;

use ipfs_kit_client::folder::SOCKET_FILE;
use ipfs_kit_client::tarball::{EntryKind, entry_header};
use rustix::process::{Pid, Signal, kill_process};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::UnixListener;
use tokio::process::Child;
use tokio::time::timeout;

use super::harness::{PATIENCE, Place, eventually, spawn_kit};

const CID: &str = "bafkreifzjut3te2nhyekklss27nh3k72ysco7y32koao5eei66wof36n5e";

/// Something that answers like a node, and stops in the middle of every download.
async fn stalling(folder: &Path) {
    std::fs::create_dir(folder).unwrap();
    let listener = UnixListener::bind(folder.join(SOCKET_FILE)).unwrap();
    tokio::spawn(async move {
        let mut open = Vec::new();
        loop {
            let (mut connection, _) = listener.accept().await.unwrap();
            let mut head = Vec::new();
            while !head.ends_with(b"\r\n\r\n") {
                head.push(connection.read_u8().await.unwrap());
            }
            let kind = EntryKind::File { size_bytes: 1 << 30 };
            let start = entry_header(&["."], &kind);
            let answer = "HTTP/1.1 200 OK\r\ncontent-length: 2000000000\r\n\r\n";
            connection.write_all(answer.as_bytes()).await.unwrap();
            connection.write_all(&start).await.unwrap();
            connection.write_all(&[7; 100_000]).await.unwrap();
            open.push(connection);
        }
    });
}

/// The signals that end a command, with its exit codes. What ignores SIGHUP, as `nohup` makes it, hands that down.
fn ending() -> Vec<(Signal, i32)> {
    let all = [(Signal::HUP, 129), (Signal::INT, 130), (Signal::TERM, 143)];
    let ignored = mask("/proc/self/status", "SigIgn:");
    all.into_iter().filter(|(signal, _)| !has(ignored, *signal)).collect()
}

/// A set of signals of a process.
fn mask(status: &str, name: &str) -> u64 {
    let text = std::fs::read_to_string(status).unwrap();
    let mask = text.lines().find_map(|line| line.strip_prefix(name)).unwrap();
    u64::from_str_radix(mask.trim(), 16).unwrap()
}

fn has(mask: u64, signal: Signal) -> bool {
    mask >> (signal.as_raw() - 1) & 1 == 1
}

fn send(child: &Child, signal: Signal) {
    kill_process(Pid::from_raw(child.id().unwrap() as i32).unwrap(), signal).unwrap();
}

fn names(folder: &Path) -> Vec<String> {
    let entries = std::fs::read_dir(folder).unwrap();
    entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect()
}

/// Waits until a command has begun to write something into a folder.
async fn begun(folder: &Path) {
    assert!(eventually(async || !names(folder).is_empty()).await, "it does not begin");
}

async fn exit_code(mut child: Child) -> Option<i32> {
    timeout(PATIENCE, child.wait()).await.expect("it ends").unwrap().code()
}

#[tokio::test]
async fn every_output_is_cleaned_up_whichever_signal_ends_the_command() {
    let place = Place::new();
    let folder = place.path("n");
    stalling(&folder).await;
    let out = place.path("out");
    std::fs::create_dir(&out).unwrap();
    let dest = out.join("dest");
    let to = dest.to_str().unwrap();
    for verb in [
        &["get", CID, "-o", to][..],
        &["get", "--archive", CID, "-o", to],
        &["dag", "export", CID, "-o", to],
    ] {
        let start =
            || spawn_kit(&folder, verb).stdin(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
        for (signal, code) in ending() {
            let child = start();
            begun(&out).await;
            send(&child, signal);
            assert_eq!(exit_code(child).await, Some(code), "{verb:?}");
            assert_eq!(names(&out), Vec::<String>::new(), "{verb:?} after {signal:?}");
        }
        // What can't clean up leaves one thing, which the next one for the same destination replaces.
        let killed = start();
        begun(&out).await;
        send(&killed, Signal::KILL);
        exit_code(killed).await;
        assert_eq!(names(&out), [".dest.ipfs-kit-partial"]);
        let left = stamp(&out);
        let again = start();
        let is_replaced = async || stamp(&out).is_some_and(|now| Some(now) != left);
        assert!(eventually(is_replaced).await, "{verb:?}: it is not replaced");
        send(&again, Signal::TERM);
        assert_eq!(exit_code(again).await, Some(143));
        assert_eq!(names(&out), Vec::<String>::new(), "{verb:?}");
    }
}

/// What tells two outputs in the making apart: the second may get the number of the first.
fn stamp(out: &Path) -> Option<(u64, i64, i64)> {
    let made = std::fs::metadata(out.join(".dest.ipfs-kit-partial")).ok()?;
    Some((made.ino(), made.ctime(), made.ctime_nsec()))
}

/// Whoever waits for input or for a reader has to hear a signal too.
#[tokio::test]
async fn commands_that_wait_for_others_end_as_well() {
    let place = Place::new();
    let node = place.node("n", &[]).await;
    let file = place.file("large", vec![1; 8 << 20]);
    let cid = node.says(&["-q", "add", file.to_str().unwrap()]).await.trim().to_owned();
    for (args, reads) in [
        (&["block", "put"][..], true),
        (&["dag", "put"], true),
        (&["dag", "import"], true),
        (&["add", "-"], true),
        (&["call", "pin.ls", "-"], true),
        (&["cat", &cid], false),
    ] {
        for (signal, code) in ending() {
            let mut command = spawn_kit(&node.folder, args);
            command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null());
            let mut child = command.spawn().unwrap();
            let (stdin, mut stdout) = (child.stdin.take(), child.stdout.take().unwrap());
            if !reads {
                // It is at work, and its pipe will be full.
                stdout.read_u8().await.unwrap();
            }
            listens(&child, signal).await;
            send(&child, signal);
            assert_eq!(exit_code(child).await, Some(code), "{args:?} after {signal:?}");
            drop(stdin);
        }
    }
}

/// Waits until a process has a handler for a signal.
async fn listens(child: &Child, signal: Signal) {
    let status = format!("/proc/{}/status", child.id().unwrap());
    assert!(eventually(async || has(mask(&status, "SigCgt:"), signal)).await, "it does not listen");
}
