//! The programs of this machine that jobs may run.

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use ipfs_kit_actors::ports::jobs::Program;
use ipfs_kit_core::task::job::{FailureClass, JobFailure};
use ipfs_kit_executor::{Pool, Program as Executable};

use super::gpus::Gpus;

/// Compiled modules that are kept; the oldest go first.
const MODULES_MAX: usize = 32;

pub(super) struct Programs {
    pub pool: Pool,
    pub gpus: Gpus,
    /// What the operator has allowed, by name.
    pub allowed: BTreeMap<String, PathBuf>,
    /// What those may read beside the system's folders.
    pub readable: Vec<PathBuf>,
    /// The executor of WebAssembly.
    pub wasm: Option<PathBuf>,
    /// The folder of compiled modules.
    pub modules: PathBuf,
}

impl Programs {
    /// What to run in a job's folder. What is missing here another worker may have.
    pub fn find(&self, program: Program, folder: &Path) -> Result<Executable, JobFailure> {
        let transient = |reason: String| JobFailure::new(FailureClass::Transient, reason);
        let missing = |what: &str| transient(format!("{what} is not available on this worker"));
        Ok(match program {
            Program::Analyze => Executable::Analyze,
            Program::Transform => Executable::Transform,
            Program::Exec(name) => {
                let path = self.allowed.get(&name).ok_or_else(|| missing(&name))?.clone();
                Executable::Exec { path, readable: self.readable.clone() }
            }
            Program::Wasm(cid, bytes) => {
                let executor = self.wasm.clone().ok_or_else(|| missing("wasm"))?;
                let (module, cache) =
                    (folder.join("module.wasm"), self.modules.join(cid.to_string()));
                let written = fs::write(&module, bytes).and_then(|()| self.make_room(&cache));
                written.map_err(|error| transient(format!("cannot write the module: {error}")))?;
                Executable::Wasm { executor, module, cache }
            }
        })
    }

    fn make_room(&self, cache: &Path) -> io::Result<()> {
        if cache.exists() {
            return Ok(());
        }
        fs::create_dir_all(&self.modules)?;
        let mut known = fs::read_dir(&self.modules)?.collect::<io::Result<Vec<_>>>()?;
        known.sort_by_cached_key(|file| file.metadata().and_then(|file| file.modified()).ok());
        known.iter().rev().skip(MODULES_MAX - 1).try_for_each(|old| {
            match fs::remove_file(old.path()) {
                // Another job was quicker.
                Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
                removed => removed,
            }
        })
    }
}
