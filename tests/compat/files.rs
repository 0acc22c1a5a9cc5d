//! The generated files of the repository.

use std::path::PathBuf;

pub fn path(name: &str) -> PathBuf {
    PathBuf::from(std::env::var_os("CARGO_MANIFEST_DIR").unwrap()).join("../..").join(name)
}

/// Fails unless the file has this text; with `IPFS_KIT_UPDATE` it gets the text instead.
pub fn check(name: &str, wanted: &str) {
    if std::env::var_os("IPFS_KIT_UPDATE").is_some() {
        return std::fs::write(path(name), wanted).unwrap();
    }
    let found = std::fs::read_to_string(path(name)).unwrap();
    let differs = found.lines().zip(wanted.lines()).find(|(found, wanted)| found != wanted);
    assert!(
        found == wanted,
        "{name} is outdated; run the tests with IPFS_KIT_UPDATE=1: {differs:?}"
    );
}
