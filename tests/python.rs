//! The packages for Python, as their users have them: built, installed and tried over the program of this build.

use std::io::Write;
use std::path::PathBuf;
use std::process::Command;

/// How the script says that this machine can't run it, and that `.ci/skip` allows that.
const SKIPPED: i32 = 77;

#[test]
fn the_packages_for_python_work() {
    let here = PathBuf::from(std::env::var_os("CARGO_MANIFEST_DIR").unwrap());
    let program = env!("CARGO_BIN_EXE_ipfs-kit");
    let mut script = Command::new(here.join("python/test.sh"));
    let done = script.args(["--program", program]).output().unwrap();
    let said = String::from_utf8_lossy(&[done.stdout, done.stderr].concat()).into_owned();
    for line in said.lines().filter(|line| line.starts_with("SKIPPED")) {
        // Past the test runner, which shows nothing of a test that passes.
        writeln!(std::io::stderr(), "{line}").unwrap();
    }
    assert!(matches!(done.status.code(), Some(0 | SKIPPED)), "{said}");
}
