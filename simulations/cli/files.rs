//! The files that commands read and write, and why they can't.

use std::fs;
use std::io::Write;
use std::path::Path;

use ipfs_kit_core::error_code::Code;
use ipfs_kit_simulations::input::{self, Mistake};
use ipfs_kit_simulations::spec::{Scenario, shipped};

/// Why a command did not do its work.
#[derive(Debug, thiserror::Error)]
#[error("error: {message} [{code}]\nhint: {hint}")]
pub struct Refusal {
    code: Code,
    message: String,
    hint: String,
}

impl Refusal {
    pub fn new(code: Code, message: impl Into<String>, hint: &str) -> Self {
        Self { code, message: super::print::printable(&message.into()), hint: hint.to_owned() }
    }

    /// `schema` is the command that describes the file's format.
    pub fn of_file(path: &Path, mistake: Mistake, schema: &str) -> Self {
        let hint = match mistake.code {
            Code::Path => {
                "check the path; `ipfs-kit-sim scenarios` lists the shipped scenarios".into()
            }
            _ => format!("`ipfs-kit-sim {schema}` describes every key"),
        };
        Self::new(mistake.code, format!("{}: {mistake}", path.display()), &hint)
    }

    pub fn unknown(name: &str) -> Self {
        let message = format!("no shipped scenario is named {name}");
        Self::new(Code::NotFound, message, "`ipfs-kit-sim scenarios` lists them")
    }

    fn unwritable(path: &Path, error: &std::io::Error) -> Self {
        let message = format!("{} can't be written: {error}", path.display());
        Self::new(Code::Path, message, "name another file, or free some space")
    }
}

/// Reads the scenario in a file, or else the shipped one of that name.
pub fn scenario(path: &Path) -> Result<Scenario, Refusal> {
    let shipped = path.to_str().and_then(shipped::text).filter(|_| !path.is_file());
    let text = shipped.map_or_else(|| input::read(path), |text| Ok(text.to_owned()));
    let scenario = text.and_then(|text| Scenario::parse(&text));
    let mut scenario = scenario.map_err(|mistake| Refusal::of_file(path, mistake, "schema"))?;
    if scenario.name.is_empty() {
        scenario.name = path.file_stem().unwrap_or_default().to_string_lossy().into_owned();
    }
    Ok(scenario)
}

/// Finds out before a long run whether its result can be written, without changing a file that exists.
pub fn check_writable(path: &Path) -> Result<(), Refusal> {
    let existed = path.symlink_metadata().is_ok();
    let opened = fs::OpenOptions::new().append(true).create(true).open(path);
    let undone = opened.and_then(|_| if existed { Ok(()) } else { fs::remove_file(path) });
    undone.map_err(|error| Refusal::unwritable(path, &error))
}

/// Replaces a file in one step, so that an interruption or a full disk leaves the earlier one.
pub fn write(path: &Path, text: &str) -> Result<(), Refusal> {
    // Such as /dev/stdout, or a link, which must stay what it is.
    if path.symlink_metadata().is_ok_and(|found| !found.is_file()) {
        return fs::write(path, text).map_err(|error| Refusal::unwritable(path, &error));
    }
    let partial = path.with_added_extension(format!("{}.partial", std::process::id()));
    let written = fs::File::create(&partial).and_then(|mut file| {
        file.write_all(text.as_bytes())?;
        file.sync_all()?;
        fs::rename(&partial, path)
    });
    written.map_err(|error| {
        // It may never have been created.
        let _ = fs::remove_file(&partial);
        Refusal::unwritable(path, &error)
    })
}
