//! The machine's NVIDIA GPUs, and which of them jobs have reserved.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use ipfs_kit_actors::shared::Shared;
use ipfs_kit_core::task::job::{FailureClass, JobFailure};
use ipfs_kit_executor::GpuAccess;

/// The driver's other device files, which may appear only after the node has started.
const CONTROL_DEVICES: [&str; 4] =
    ["nvidiactl", "nvidia-uvm", "nvidia-uvm-tools", "nvidia-modeset"];

pub(super) struct Gpus {
    pub count: u32,
    devices: Vec<PathBuf>,
    /// CUDA numbers the devices that it finds from 0, whatever their files are called.
    free: Shared<BTreeSet<u32>>,
}

/// GPUs that one run has until this is dropped.
pub(super) struct Reservation<'a> {
    gpus: &'a Gpus,
    visible: Vec<u32>,
}

impl Gpus {
    /// Finds the device files in these directories.
    pub fn find(directories: &[PathBuf]) -> Self {
        let mut devices: Vec<PathBuf> = directories.iter().flat_map(|it| gpus_in(it)).collect();
        devices.sort();
        devices.dedup();
        let count = devices.len() as u32;
        devices.extend(directories.iter().flat_map(|it| CONTROL_DEVICES.map(|name| it.join(name))));
        Self { count, devices, free: Shared::new((0..count).collect()) }
    }

    /// It can fail if the leader has assigned the job by the capacity of an earlier run.
    pub fn reserve(&self, count: u32) -> Result<Reservation<'_>, JobFailure> {
        self.free.write(|free| {
            if free.len() < count as usize {
                let reason = format!("the job needs {count} GPUs, and {} are free", free.len());
                return Err(JobFailure::new(FailureClass::Transient, reason));
            }
            Ok(Reservation {
                gpus: self,
                visible: (0..count).filter_map(|_| free.pop_first()).collect(),
            })
        })
    }
}

fn gpus_in(directory: &Path) -> Vec<PathBuf> {
    let is_gpu = |entry: &fs::DirEntry| {
        let name = entry.file_name();
        let number = name.to_str().and_then(|name| name.strip_prefix("nvidia"));
        number.is_some_and(|number| number.parse::<u32>().is_ok())
    };
    let entries = fs::read_dir(directory).inspect_err(|error| {
        tracing::warn!(path = %directory.display(), %error, "cannot look for GPUs");
    });
    entries.into_iter().flatten().flatten().filter(is_gpu).map(|entry| entry.path()).collect()
}

impl Reservation<'_> {
    pub fn access(&self) -> Option<GpuAccess> {
        let access =
            || GpuAccess { visible: self.visible.clone(), devices: self.gpus.devices.clone() };
        (!self.visible.is_empty()).then(access)
    }
}

impl Drop for Reservation<'_> {
    fn drop(&mut self) {
        self.gpus.free.write(|free| free.extend(&self.visible));
    }
}
