//! What ordinary programs need from the system, and a service manager or container may deny.

use ipfs_kit_executor::Pool;
use memmap2::MmapMut;

const NO_JIT: &str = "jobs can't make memory executable, so WebAssembly, Java and Node.js will fail; \
    under systemd, set MemoryDenyWriteExecute=no";
const NO_SHM: &str = "jobs have no /dev/shm, so Python's multiprocessing will fail; \
    allow user and mount namespaces as docs/reference/executors.md describes";

/// Jobs inherit this process's restrictions.
pub(super) fn jit_warning() -> Option<&'static str> {
    MmapMut::map_anon(1).and_then(MmapMut::make_exec).is_err().then_some(NO_JIT)
}

pub(super) fn shm_warning(pool: &Pool) -> Option<&'static str> {
    (!pool.has_private_shm().is_ok_and(|has| has)).then_some(NO_SHM)
}
