//! Reports skipped tests to `.ci/skip`. Crates include this file with `#[path]`.

use std::panic::Location;
use std::path::PathBuf;
use std::process::Command;

/// Reports that the caller leaves out a test, or a part of one.
///
/// With `CI=true`, it panics unless `.ci/skips` declares the reason.
#[track_caller]
pub fn report(reason: &str) {
    // Read at run time, because clones may share their build products.
    let package = PathBuf::from(std::env::var_os("CARGO_MANIFEST_DIR").expect("Cargo sets it"));
    let script = package.ancestors().map(|it| it.join(".ci/skip")).find(|it| it.exists());
    let mut command = Command::new(script.expect("the workspace has .ci/skip"));
    let status = command.arg(Location::caller().to_string()).arg(reason).status();
    assert!(status.expect(".ci/skip starts").success(), "undeclared skip: {reason}");
}
