//! The world as a guest sees it.

use std::collections::BTreeMap;

use ipfs_kit_executor::{INPUTS, Job, OUTPUT, SCRATCH};
use rand::SeedableRng;
use rand::rngs::ChaCha20Rng;
use wasmtime_wasi::p1::WasiP1Ctx;
use wasmtime_wasi::{FsPerms, WasiCtx};

use crate::bounds::Bounds;
use crate::clock::Clock;

pub(crate) struct Guest {
    pub(crate) wasi: WasiP1Ctx,
    pub(crate) bounds: Bounds,
    pub(crate) clock: Clock,
    inodes: BTreeMap<u64, u64>,
}

impl Guest {
    pub(crate) fn new(job: &Job) -> wasmtime::Result<Self> {
        let clock = Clock::default();
        let wasi = WasiCtx::builder()
            // The process is the guest's alone, and the node ends it if a call stalls.
            .allow_blocking_current_thread(true)
            .arg("module")
            .args(&job.args)
            .envs(&[("HOME", "/scratch"), ("PWD", "/"), ("TMPDIR", "/scratch")])
            .inherit_stdout()
            .inherit_stderr()
            .wall_clock(clock.clone())
            .monotonic_clock(clock.clone())
            .secure_random(ChaCha20Rng::from_seed([0; 32]))
            .preopened_dir(INPUTS, "/inputs", FsPerms::ReadOnly)?
            .preopened_dir(OUTPUT, "/output", FsPerms::ReadWrite)?
            .preopened_dir(SCRATCH, "/scratch", FsPerms::ReadWrite)?
            .build_p1();
        Ok(Self { wasi, bounds: Bounds::new(job.limits), clock, inodes: BTreeMap::new() })
    }

    /// Numbers files in the order in which the guest meets them, so that it can still tell them apart.
    pub(crate) fn inode(&mut self, real: u64) -> u64 {
        let next = self.inodes.len() as u64 + 1;
        *self.inodes.entry(real).or_insert(next)
    }
}
