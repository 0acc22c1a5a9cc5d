//! Completion scripts and manual pages, made from the same definition that parses the command line.

use std::ffi::{OsStr, OsString};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use clap::CommandFactory;
use clap_complete::Shell;
use clap_mangen::Man;
use ipfs_kit_client::open_folder::OpenFolder;
use ipfs_kit_client::staging::{CONTENT, Staging};
use ipfs_kit_core::error_code::Code;
use rustix::fs::RenameFlags;

use super::args::Cli;
use super::error::{CliError, Done, VerbResult};
use super::output::Output;

/// Runs `completions SHELL`.
pub fn completions<W: Write>(out: &mut Output<W>, shell: Shell) -> VerbResult {
    let mut script = Vec::new();
    clap_complete::generate(shell, &mut Cli::command(), "ipfs-kit", &mut script);
    out.bytes(&script)?;
    out.flush()?;
    Ok(Done::Fully)
}

/// Makes the pages of `man DIR`: one for the program and one for each command, as `ipfs-kit-pin-add.1`. All of them
/// are made before the first takes its place. Returns the first.
pub fn man(folder: &Path) -> Result<PathBuf, CliError> {
    let first = folder.join("ipfs-kit.1");
    let is_new = !folder.exists();
    let write = || {
        std::fs::create_dir_all(folder).map_err(|error| unwritable(folder, &error))?;
        let staging = Staging::folder(&first)?;
        let made = make_pages(&staging.inside()?, staging.beside());
        made.map_err(|error| unwritable(folder, &error))
    };
    write().inspect_err(|_| {
        if is_new {
            // It goes if nothing is in it.
            let _ = std::fs::remove_dir(folder);
        }
    })?;
    Ok(first)
}

fn make_pages(staged: &OpenFolder, to: &OpenFolder) -> io::Result<()> {
    let content = OsStr::new(CONTENT);
    staged.create_folder(content, 0o700)?;
    let pages = staged.folder(content)?;
    let mut program = Cli::command().disable_help_subcommand(true);
    program.build();
    let mut commands = vec![program];
    let mut names = Vec::new();
    while let Some(command) = commands.pop() {
        commands.extend(command.get_subcommands().filter(|inner| !inner.is_hide_set()).cloned());
        let page = Man::new(command);
        let name = OsString::from(page.get_filename());
        let mut text = Vec::new();
        page.render(&mut text)?;
        pages.create(&name, 0o666)?.write_all(&text)?;
        names.push(name);
    }
    // What stands there already is an older page, or a link, which is replaced and not followed.
    names.iter().try_for_each(|name| pages.rename(name, to, name, RenameFlags::empty()))
}

fn unwritable(folder: &Path, error: &io::Error) -> CliError {
    let what = format!("can't write man pages to {}", folder.display());
    CliError::new(Code::Destination, what).because(error).hint("specify a writable directory")
}
