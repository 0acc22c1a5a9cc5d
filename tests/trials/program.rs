//! The program under trial.

use std::path::PathBuf;

use anyhow::Result;
use ipfs_kit_launcher::{self as launcher, existing};

/// Which build of the program.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Build {
    /// The one that users get.
    Plain,
    /// The same on a disk that keeps in memory what was not synced, so that a kill loses what a power cut would.
    PowerLoss,
}

impl Build {
    /// For the line that tells how a run was made.
    pub fn describe(self) -> &'static str {
        match self {
            Self::Plain => "kill -9",
            Self::PowerLoss => "kill -9 as power loss",
        }
    }
}

/// The given binary, or the build, made first if need be with the profile of this very program.
pub fn find(build: Build, given: Option<PathBuf>) -> Result<PathBuf> {
    if let Some(binary) = given {
        return Ok(existing(binary)?);
    }
    let here = std::env::current_exe()?;
    let is_release = here.parent().is_some_and(|folder| folder.ends_with("release"));
    let profile = if is_release { "release" } else { "dev" };
    let (package, name) = match build {
        Build::Plain => ("ipfs-kit", "ipfs-kit"),
        Build::PowerLoss => (env!("CARGO_PKG_NAME"), "ipfs-kit-power-loss"),
    };
    launcher::build(&["--package", package, "--bin", name, "--profile", profile])?;
    Ok(existing(here.with_file_name(name))?)
}
