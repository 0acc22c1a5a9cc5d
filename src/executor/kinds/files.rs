//! Inputs and output, as the built-in kinds read and write them.

use std::fmt::Display;
use std::fs::{self, File, Metadata};
use std::io::{self, BufReader, BufWriter, Write};
use std::path::{Path, PathBuf};

use ipfs_kit_model::task::job::JobFailure;

use crate::failure::{Blame, user};
use crate::job::{INPUTS, OUTPUT};
use crate::walk::Walk;

pub(super) const BUFFER_BYTES: usize = 64 << 10;

/// A file, folder or link among the inputs.
pub(super) struct Input {
    /// Relative to the inputs.
    pub(super) name: PathBuf,
    pub(super) path: PathBuf,
    pub(super) metadata: Metadata,
}

impl Input {
    pub(super) fn open(&self) -> io::Result<BufReader<File>> {
        Ok(BufReader::with_capacity(BUFFER_BYTES, File::open(&self.path)?))
    }

    /// Writes to the job's log what was left out of this input, or changed.
    pub(super) fn report(&self, what: impl Display) {
        eprintln!("{:?}: {what}", self.name);
    }
}

/// Visits files, folders and links in the order of their paths. `verb` says in a failure what was tried.
pub(super) fn each_entry(
    verb: &str,
    mut visit: impl FnMut(&Input) -> io::Result<()>,
) -> Result<(), JobFailure> {
    let mut entries = Walk::new(INPUTS.into()).skip(1).peekable();
    if entries.peek().is_none() {
        return Err(user(format!("there is nothing to {verb}; give the task an input")));
    }
    entries.try_for_each(|entry| {
        let (path, metadata) = entry.or_task("list the inputs")?;
        let input = Input { name: path.iter().skip(1).collect(), path, metadata };
        visit(&input).or_task(format_args!("{verb} {}", input.name.display()))
    })
}

pub(super) fn each_file(
    verb: &str,
    mut visit: impl FnMut(&Input) -> io::Result<()>,
) -> Result<(), JobFailure> {
    let (mut has_link, mut has_file) = (false, false);
    each_entry(verb, |input| {
        if input.metadata.is_symlink() {
            has_link = true;
            input.report("left out, because it is a symbolic link");
        }
        has_file |= input.metadata.is_file();
        if input.metadata.is_file() { visit(input) } else { Ok(()) }
    })?;
    if has_link && !has_file {
        return Err(user(format!("there are only symbolic links to {verb}; give their targets")));
    }
    Ok(())
}

/// Fails for a link that leads out of the inputs, or nowhere: without it, the result would lack data.
pub(super) fn check_links() -> Result<(), JobFailure> {
    for entry in Walk::new(INPUTS.into()) {
        let (path, metadata) = entry.or_task("list the inputs")?;
        let is_input =
            |real: PathBuf| fs::canonicalize(INPUTS).is_ok_and(|it| real.starts_with(it));
        if metadata.is_symlink() && !path.canonicalize().is_ok_and(is_input) {
            return Err(user(format!(
                "{} is a symbolic link whose target is not among the inputs; \
                 replace it with the file, or give links=skip",
                path.display()
            )));
        }
    }
    Ok(())
}

/// A new file of the output. Two inputs that lead to the same name are an error, not a lost file.
pub(super) fn create(name: &Path) -> io::Result<BufWriter<File>> {
    let path = Path::new(OUTPUT).join(name);
    if let Some(folder) = path.parent() {
        fs::create_dir_all(folder)?;
    }
    Ok(BufWriter::with_capacity(BUFFER_BYTES, File::create_new(path)?))
}

/// Writes the one file that all inputs go into.
pub(super) fn write_one(
    name: &str,
    fill: impl FnOnce(&mut BufWriter<File>) -> Result<(), JobFailure>,
) -> Result<(), JobFailure> {
    let mut output = create(Path::new(name)).or_task(format_args!("create {name}"))?;
    fill(&mut output)?;
    output.flush().or_task(format_args!("write {name}"))
}
