//! `ipfs-kit-sim`: plays scenarios, searches for failures and shrinks them, and answers capacity questions.

mod cli;

use std::process::ExitCode;

/// Most of the simulator's allocations are small and short-lived.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    cli::main()
}
