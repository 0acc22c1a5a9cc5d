//! Modules, good and bad, run as a node runs them.
#![cfg(test)]

use std::fs::{self, File};
use std::os::unix::fs::{MetadataExt, symlink};
use std::path::PathBuf;

use ipfs_kit_executor::{Job, Pool, Program};
use ipfs_kit_model::task::job::FailureClass::{self, Resource, Transient, User};
use ipfs_kit_model::task::job::{JobFailure, JobLimits};
use tempfile::TempDir;

/// The exit of a module whose call was not permitted.
const REFUSED: &str = "code 63";

struct Case {
    node: TempDir,
    cache: &'static str,
    limits: JobLimits,
}

fn module(body: &str) -> Vec<u8> {
    let prelude = include_str!("prelude.wat");
    wat::parse_str(format!(r#"(module {prelude} (func (export "_start") (local i32) {body}))"#))
        .unwrap()
}

impl Case {
    fn new(body: &str) -> Self {
        let limits = JobLimits { wall_ms: 60_000, ..JobLimits::default() };
        let case = Self { node: tempfile::tempdir().unwrap(), cache: "cache", limits };
        fs::create_dir_all(case.path("job/inputs")).unwrap();
        case.file("module", module(body))
    }

    fn path(&self, name: &str) -> PathBuf {
        self.node.path().join(name)
    }

    fn file(self, name: &str, content: impl AsRef<[u8]>) -> Self {
        fs::write(self.path(name), content).unwrap();
        self
    }

    fn limit(mut self, change: impl FnOnce(&mut JobLimits)) -> Self {
        change(&mut self.limits);
        self
    }

    /// Returns the log.
    fn run(&self) -> Result<Vec<u8>, JobFailure> {
        let program = Program::Wasm {
            executor: env!("CARGO_BIN_EXE_ipfs-kit-wasm").into(),
            module: self.path("module"),
            cache: self.path(self.cache),
        };
        let job = Job {
            program,
            gpus: None,
            args: vec!["map".into()],
            folder: self.path("job"),
            limits: self.limits,
        };
        let mut log = Vec::new();
        Pool::new(PathBuf::new(), Vec::new(), 0)
            .run(&job, &|| false, &mut |piece| log.extend(piece))?;
        Ok(log)
    }

    #[track_caller]
    fn fails(&self, class: FailureClass, words: &str) {
        let failure = self.run().unwrap_err();
        assert!(failure.class == class && failure.reason.contains(words), "{failure}");
    }
}

#[test]
fn a_guest_has_its_folders_arguments_and_log() {
    let body = "(call $write (call $create_a (i32.const 4)) (call $read_a))
        (drop (call $create_a (i32.const 5)))
        (call $write (i32.const 2) (i32.const 5))
        (call $must (call $args (i32.const 512) (i32.const 1024)))
        (call $write (i32.const 1) (i32.const 10))
        (call $exit (i32.const 0))";
    let case = Case::new(body).file("job/inputs/a", "data ");
    assert_eq!(case.run().unwrap(), b"data module\0map");
    assert_eq!(fs::read(case.path("job/output/a")).unwrap(), b"data ");
    assert!(case.path("job/scratch/a").exists());
}

#[test]
fn a_guest_reaches_nothing_else() {
    Case::new("(drop (call $create_a (i32.const 3)))").fails(User, REFUSED);
    Case::new("(drop (call $open (i32.const 4) (i32.const 17) (i32.const 11) (i32.const 1)))")
        .fails(User, REFUSED);
    let case = Case::new("(drop (call $read_a))");
    symlink("../../cache", case.path("job/inputs/a")).unwrap();
    case.fails(User, REFUSED);
    Case { cache: "job/scratch/cache", ..Case::new("") }.fails(Transient, "its own cache");
}

#[test]
fn the_way_a_guest_ends_gives_the_class() {
    Case::new("(call $exit (i32.const 3))").fails(User, "code 3");
    Case::new("(call $exit (i32.const 75))").fails(Transient, "requested a retry");
    Case::new("unreachable").fails(User, "unreachable");
    Case::new("(drop (call $fstat (i32.const 3) (i32.const -8)))").fails(User, "crashed");
}

#[test]
fn a_corrupt_module_is_the_users_fault() {
    let text = |text| wat::parse_str(text).unwrap();
    for (bytes, reason) in [
        (b"\x7fELF".to_vec(), "not a file of webassembly"),
        (module("")[..200].to_vec(), "not valid"),
        (text("(module)"), "_start"),
        (text(r#"(module (import "env" "f" (func)))"#), "env::f"),
        (text(r#"(module (func (export "_start") call 0))"#), "stack"),
    ] {
        Case::new("").file("module", bytes).fails(User, reason);
    }
}

#[test]
fn a_huge_module_is_refused() {
    let case = Case::new("");
    File::options().write(true).open(case.path("module")).unwrap().set_len(65 << 20).unwrap();
    case.fails(Resource, "strip it");
}

#[test]
fn an_endless_loop_ends_by_the_clock_or_by_fuel() {
    let endless = || Case::new("(loop (br 0))");
    endless().limit(|limits| limits.wall_ms = 1000).fails(Resource, "wall_ms");
    endless().limit(|limits| limits.fuel = Some(1_000_000)).fails(Resource, "fuel");
}

#[test]
fn a_stalled_host_call_ends_by_the_clock() {
    let case = Case::new("(call $sleep (i64.const 100_000_000_000))");
    case.limit(|limits| limits.wall_ms = 1000).fails(Resource, "wall_ms");
}

#[test]
fn a_memory_bomb_is_ended() {
    for bomb in ["memory.grow (i32.const 2000)", "table.grow (ref.null func) (i32.const 9000000)"] {
        let case = Case::new(&format!("(drop ({bomb}))"));
        case.limit(|limits| limits.memory_bytes = 64 << 20).fails(Resource, "memory_bytes");
    }
}

#[test]
fn floods_of_disk_and_log_are_ended() {
    let flood = |fd: &str| {
        let flood = "(loop (call $write (local.get 0) (i32.const 100)) (br 0))";
        Case::new(&format!("(local.set 0 ({fd})) {flood}"))
            .limit(|limits| (limits.disk_bytes, limits.log_bytes) = (1000, 1000))
    };
    flood("call $create_a (i32.const 4)").fails(Resource, "disk_bytes");
    flood("i32.const 1").limit(|limits| limits.wall_ms = 1000).fails(Resource, "wall_ms");
}

#[test]
fn time_randomness_and_nan_are_the_same_everywhere() {
    let body = "(call $must (call $time (i32.const 0) (i64.const 0) (i32.const 1024)))
        (call $sleep (i64.const 50_000))
        (call $must (call $time (i32.const 1) (i64.const 0) (i32.const 1032)))
        (f64.store (i32.const 1040) (f64.div (f64.load (i32.const 512)) (f64.const 0)))
        (call $must (call $random (i32.const 1048) (i32.const 8)))
        (call $write (i32.const 1) (i32.const 32))";
    let log = Case::new(body).run().unwrap();
    assert_eq!(log[..24], [1000, 52_000, 0x7ff8 << 48].map(u64::to_le_bytes).concat());
    assert_eq!(log, Case::new(body).run().unwrap());
}

#[test]
fn folders_are_sorted_and_files_tell_nothing_of_the_worker() {
    let body = "(call $must (call $fstat (i32.const 3) (i32.const 1024)))
        (call $must (call $stat (i32.const 3) (i32.const 0) (i32.const 16) (i32.const 1) (i32.const 1088)))
        (call $must (call $list (i32.const 3) (i32.const 1152) (i32.const 110) (i64.const 3) (i32.const 8)))
        (call $write (i32.const 1) (i32.add (i32.const 128) (i32.load (i32.const 8))))";
    let cases = ["dbfaec", "caefbd"].map(|names| {
        names
            .chars()
            .fold(Case::new(body), |case, name| case.file(&format!("job/inputs/{name}"), ""))
    });
    let log = cases[0].run().unwrap();
    assert_eq!(log, cases[1].run().unwrap());
    let names: Vec<u8> = log[128..].as_chunks::<25>().0.iter().map(|entry| entry[24]).collect();
    assert_eq!((&names[..], log.len()), (&b"bcde"[..], 238));
}

#[test]
fn the_cache_is_used_only_when_it_fits() {
    let first = Case::new("");
    first.run().unwrap();
    let compiled = fs::read(first.path("cache")).unwrap();
    let is_used = |case: Case, content: &[u8]| {
        let case = case.file("cache", content);
        let before = File::open(case.path("cache")).unwrap();
        assert_eq!(case.run().unwrap(), b"");
        before.metadata().unwrap().ino() == case.path("cache").metadata().unwrap().ino()
    };
    let mut damaged = compiled.clone();
    damaged[compiled.len() / 2] ^= 1;
    assert!(is_used(Case::new(""), &compiled));
    assert!(!is_used(Case::new(""), &damaged));
    assert!(!is_used(Case::new("nop"), &compiled));
    assert!(!is_used(Case::new("").limit(|limits| limits.fuel = Some(1_000_000)), &compiled));
}

#[test]
fn a_module_may_have_as_many_data_segments_as_go_makes() {
    let data: String = (0..50_000).map(|at| format!(r#"(data (i32.const {at}) "x")"#)).collect();
    let text = format!(r#"(module (memory 1) {data} (func (export "_start")))"#);
    let case = Case::new("").file("module", wat::parse_str(text).unwrap());
    case.limit(|limits| limits.memory_bytes = 64 << 20).run().unwrap();
}
