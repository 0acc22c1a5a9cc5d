//! Runs a compiled module, and tells whose fault it is when it fails.

use std::thread;
use std::time::Duration;

use ipfs_kit_executor::{Job, Limit, check_exit_code};
use ipfs_kit_model::task::job::FailureClass::{Transient, User};
use ipfs_kit_model::task::job::{JobFailure, JobLimits};
use wasmtime::{Engine, Error, Linker, Module, Result, Store, Trap, WasmBacktrace};
use wasmtime_wasi::I32Exit;

use crate::guest::Guest;
use crate::repeatable;

pub(crate) fn run(job: &Job, module: Module) -> Result<(), JobFailure> {
    let (linker, mut store) = prepare(job, module.engine()).map_err(|error| {
        JobFailure::new(Transient, format!("can't set up the module: {error:#}; check the worker"))
    })?;
    linker
        .instantiate(&mut store, &module)
        .and_then(|instance| instance.get_typed_func::<(), ()>(&mut store, "_start"))
        .and_then(|start| start.call(&mut store, ()))
        .or_else(|error| match error.downcast_ref() {
            Some(I32Exit(code)) => check_exit_code(*code),
            None => Err(blame(&error, &job.limits)),
        })
}

fn prepare(job: &Job, engine: &Engine) -> Result<(Linker<Guest>, Store<Guest>)> {
    let mut linker = Linker::<Guest>::new(engine);
    wasmtime_wasi::p1::add_to_linker_sync(&mut linker, |guest| &mut guest.wasi)?;
    repeatable::add_to_linker(&mut linker)?;
    let mut store = Store::new(engine, Guest::new(job)?);
    store.limiter(|guest| &mut guest.bounds);
    if let Some(fuel) = job.limits.fuel {
        store.set_fuel(fuel)?;
    }
    store.set_epoch_deadline(1);
    let (engine, wall) = (engine.clone(), Duration::from_millis(job.limits.wall_ms));
    thread::Builder::new().spawn(move || interrupt_after(&engine, wall))?;
    Ok((linker, store))
}

/// The node's own deadline comes first, unless the node is paused.
#[expect(clippy::disallowed_methods, reason = "this thread does nothing else")]
fn interrupt_after(engine: &Engine, wall: Duration) {
    thread::sleep(wall);
    engine.increment_epoch();
}

fn blame(error: &Error, limits: &JobLimits) -> JobFailure {
    if let Some(failure) = error.downcast_ref::<JobFailure>() {
        return failure.clone();
    }
    let cause = error.root_cause();
    match (error.downcast_ref(), error.downcast_ref::<WasmBacktrace>()) {
        (Some(Trap::Interrupt), _) => Limit::Wall.exceeded(limits),
        (Some(Trap::OutOfFuel), _) => Limit::Fuel.exceeded(limits),
        (_, Some(backtrace)) => {
            eprintln!("{backtrace}");
            JobFailure::new(User, format!("the module crashed: {cause}; see its log"))
        }
        _ => JobFailure::new(User, format!("the module can't start: {cause}; build it for wasip1")),
    }
}
