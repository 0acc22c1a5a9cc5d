//! Starts the program.

use std::process::ExitCode;

use ipfs_kit_engine::real_disk;
use mimalloc::MiMalloc;

#[global_allocator]
static MEMORY: MiMalloc = MiMalloc;

fn main() -> ExitCode {
    ipfs_kit_cli::main(real_disk)
}
