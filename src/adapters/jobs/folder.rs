//! One job's folder.

use std::ffi::OsStr;
use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use futures_util::future::BoxFuture;
use ipfs_kit_actors::api::{ImportError, ImportSink, ImportSource};
use ipfs_kit_actors::ports::jobs::{
    InputFile, InputPart, JobControl, JobFolder, Launch, Ran, input_failure,
};
use ipfs_kit_actors::ports::{Executor, WorkLane, work};
use ipfs_kit_actors::shared::Shared;
use ipfs_kit_client::open_folder::OpenFolder;
use ipfs_kit_content::name;
use ipfs_kit_core::task::job::{FailureClass, JobFailure};
use ipfs_kit_executor::{INPUTS, IdleChild, Job, OUTPUT, SCRATCH, SharedInputs};

use super::output::{self, SmallOutput};
use super::programs::Programs;

pub(super) struct Folder {
    pub path: PathBuf,
    /// The child that is confined to it, between two jobs of a batch.
    pub idle: Shared<Option<IdleChild>>,
    /// The path of the only input, if it came with a launch.
    pub input: Shared<Option<Vec<Vec<u8>>>>,
    pub shared: Shared<Option<SharedInputs>>,
    pub programs: Arc<Programs>,
    pub executor: Arc<dyn Executor>,
}

impl Folder {
    fn run_child(self: Arc<Self>, launch: Launch, control: &JobControl) -> Result<Ran, JobFailure> {
        if let Some(file) = &launch.input {
            self.replace_input(file).map_err(|error| input_failure(&error))?;
        }
        let program = self.programs.find(launch.program, &self.path)?;
        let reserved = self.programs.gpus.reserve(launch.gpus)?;
        let (folder, gpus) = (self.path.clone(), reserved.access());
        let job = Job { program, args: launch.args, folder, limits: launch.limits, gpus };
        let (previous, until_ms) = (self.idle.write(Option::take), || control.until_ms());
        let (confinement, idle) =
            self.programs
                .pool
                .run_after(previous, &job, &until_ms, &mut |bytes| control.print(bytes))?;
        drop(reserved);
        // A folder that can't be read is not taken for an empty one: its import says what is wrong.
        let small = SmallOutput::read(&self.path.join(OUTPUT));
        let is_in_memory = small.is_some();
        let idle = match idle {
            Some(idle) if !is_in_memory => idle.finish_output()?,
            idle => idle,
        };
        self.idle.write(|kept| *kept = idle.filter(|_| launch.has_next));
        let output: Option<Box<dyn ImportSource>> = match small {
            Some(small) if small.is_empty() => None,
            Some(small) => Some(Box::new(small)),
            None => Some(Box::new(Output(self))),
        };
        Ok(Ran { confinement, output, is_in_memory })
    }

    /// Empties what a job writes to, if there is a child to use it. The directories stay, because its rights are tied to them.
    fn clear_outputs(&self) -> bool {
        self.idle.read(Option::is_some)
            && [OUTPUT, SCRATCH].iter().all(|name| empty(&self.path.join(name)).is_ok())
    }

    /// Removes the last job's own input, and says whether the shared ones are as they were.
    fn reset_inputs(&self) -> io::Result<bool> {
        self.shared.read(|shared| {
            let Some(shared) = shared else { return empty(&self.path.join(INPUTS)).map(|()| true) };
            let Some(own) = shared.others(&self.path)? else { return Ok(false) };
            own.iter().try_for_each(|path| try_remove(path)).map(|()| true)
        })
    }

    fn replace_input(&self, file: &InputFile) -> io::Result<()> {
        let inputs = self.path.join(INPUTS);
        // Making and removing the directories above it costs more than the file itself.
        let is_sibling = |old: &Vec<_>| old.iter().rev().skip(1).eq(file.path.iter().rev().skip(1));
        let is_clear = match self.input.write(Option::take).filter(is_sibling) {
            Some(old) => {
                self.clear_outputs()
                    && fs::remove_file(inputs.join(OsStr::from_bytes(&old.join(&b'/')))).is_ok()
            }
            None => self.recycle(),
        };
        if !is_clear {
            drop(self.idle.write(Option::take));
            remove(&self.path);
            // This fails if anything of the previous job is left, which is not this job's fault.
            fs::create_dir(&self.path).map_err(io::Error::other)?;
        }
        file.put(self)?;
        self.input.write(|input| *input = Some(file.path.clone()));
        Ok(())
    }
}

impl JobFolder for Folder {
    fn put(&self, path: &[Vec<u8>], part: InputPart) -> io::Result<()> {
        put(self.path.join(INPUTS), path, part)
    }

    fn share_inputs(&self) -> io::Result<()> {
        let shared = SharedInputs::of(&self.path)?;
        self.shared.write(|kept| *kept = Some(shared));
        Ok(())
    }

    fn recycle(&self) -> bool {
        self.input.write(Option::take);
        self.clear_outputs() && self.reset_inputs().unwrap_or(false)
    }

    fn run(
        self: Arc<Self>,
        launch: Launch,
        control: JobControl,
    ) -> BoxFuture<'static, Result<Ran, JobFailure>> {
        Box::pin(async move {
            let executor = Arc::clone(&self.executor);
            let ran =
                work(&*executor, WorkLane::Bulk, move || self.run_child(launch, &control)).await;
            ran.map_err(|dropped| JobFailure::new(FailureClass::NodeLost, dropped.to_string()))?
        })
    }
}

impl Drop for Folder {
    fn drop(&mut self) {
        let (path, idle) = (std::mem::take(&mut self.path), self.idle.write(Option::take));
        let clean_up = move || {
            drop(idle);
            remove(&path);
        };
        self.executor.run(WorkLane::Bulk, Box::new(clean_up));
    }
}

/// Keeps the folder until its output is imported.
struct Output(Arc<Folder>);

impl ImportSource for Output {
    fn drive(self: Box<Self>, sink: &mut dyn ImportSink) -> Result<(), ImportError> {
        output::import(&self.0.path.join(OUTPUT), sink)
    }
}

/// Writes below a folder in which nobody else writes. Names and links come from content, and so from anybody.
pub(super) fn put(mut at: PathBuf, path: &[Vec<u8>], part: InputPart) -> io::Result<()> {
    for name in path {
        if let Some(reason) = name::impossible(name) {
            return Err(io::Error::new(io::ErrorKind::InvalidInput, reason));
        }
        true_folder(&at)?;
        at.push(OsStr::from_bytes(name));
    }
    match part {
        InputPart::Directory => true_folder(&at),
        InputPart::Symlink(target) => symlink(OsStr::from_bytes(&target), at),
        InputPart::File(bytes) => File::create_new(at)?.write_all(&bytes),
        InputPart::More(bytes) => File::options().append(true).open(at)?.write_all(&bytes),
        InputPart::Executable => fs::set_permissions(at, fs::Permissions::from_mode(0o700)),
    }
}

/// Makes a folder unless one is there; a link to one will not do.
fn true_folder(path: &Path) -> io::Result<()> {
    if path.symlink_metadata().is_ok_and(|found| found.is_dir()) {
        Ok(())
    } else {
        fs::create_dir(path)
    }
}

fn empty(path: &Path) -> io::Result<()> {
    OpenFolder::from(File::open(path)?).clear()
}

/// Removes a directory, whatever permissions and depth a job gave it. `remove_dir_all` recurses without a limit.
fn try_remove(path: &Path) -> io::Result<()> {
    let Some((parent, name)) = path.parent().zip(path.file_name()) else { return Ok(()) };
    OpenFolder::from(File::open(parent)?).remove(name)
}

pub(super) fn remove(path: &Path) {
    if let Some(reason) =
        try_remove(path).err().filter(|error| error.kind() != io::ErrorKind::NotFound)
    {
        tracing::warn!(path = %path.display(), %reason, "cannot remove a job's files; they remain until the next start");
    }
}
