//! Runs one WebAssembly job (WASI preview 1) as a child of a node; see `docs/reference/executors.md`.

mod bounds;
mod clock;
mod guest;
mod load;
mod repeatable;
mod run;

fn main() -> std::process::ExitCode {
    ipfs_kit_executor::serve_engine(load::load, run::run)
}
