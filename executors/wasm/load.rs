//! Compiles a job's module, or takes its compiled form from the cache.
//!
//! The cache's file is a digest followed by machine code. The digest covers the module and the code, so a file that is
//! torn, damaged or made for another module is never run.

use std::fs::{self, File};
use std::io::{Read, Write};
use std::path::Path;

use ipfs_kit_executor::{Job, Program};
use ipfs_kit_model::task::job::FailureClass::{Resource, Transient, User};
use ipfs_kit_model::task::job::{JobFailure, JobLimits};
use tempfile::NamedTempFile;
use wasmtime::{Config, Engine, Module};

const MODULE_BYTES_MAX: u64 = 64 << 20;

pub(crate) fn load(job: &Job) -> Result<Module, JobFailure> {
    let Program::Wasm { module, cache, .. } = &job.program else {
        return Err(JobFailure::new(
            Transient,
            "this executor runs only modules; check the worker",
        ));
    };
    let mut places = cache.ancestors().filter_map(|path| path.canonicalize().ok());
    if places.any(|path| path.starts_with(&job.folder)) {
        let reason = "the module could write its own cache; keep that outside the job's folder";
        return Err(JobFailure::new(Transient, reason));
    }
    let source = read(module)?;
    let engine = engine(&job.limits).map_err(|error| {
        JobFailure::new(Transient, format!("can't start the engine: {error:#}; check the worker"))
    })?;
    if let Some(module) = cached(&engine, &source, cache) {
        return Ok(module);
    }
    let module = compile(&engine, &source)?;
    if let Err(error) = store(&module, &source, cache) {
        eprintln!("can't cache the compiled module: {error:#}; it will be compiled again");
    }
    Ok(module)
}

fn read(path: &Path) -> Result<Vec<u8>, JobFailure> {
    let mut source = Vec::new();
    let read =
        File::open(path).and_then(|file| file.take(MODULE_BYTES_MAX + 1).read_to_end(&mut source));
    let (class, reason) = match read {
        Err(error) if !path.is_dir() => {
            (Transient, format!("can't read the module: {}; check the worker", error.kind()))
        }
        _ if !source.starts_with(b"\0asm") => {
            (User, "the module is not a file of webassembly; build it for wasip1".to_owned())
        }
        _ if source.len() as u64 > MODULE_BYTES_MAX => {
            (Resource, format!("the module has more than {MODULE_BYTES_MAX} bytes; strip it"))
        }
        _ => return Ok(source),
    };
    Err(JobFailure::new(class, reason))
}

fn engine(limits: &JobLimits) -> wasmtime::Result<Engine> {
    Engine::new(
        Config::new()
            .epoch_interruption(true)
            .consume_fuel(limits.fuel.is_some())
            .cranelift_nan_canonicalization(true)
            .wasm_relaxed_simd(false)
            // Without it each data segment is compiled to code, and Go makes tens of thousands of them.
            .memory_init_cow(true),
    )
}

fn compile(engine: &Engine, source: &[u8]) -> Result<Module, JobFailure> {
    // Apart from compiling, which also fails on a worker that forbids executable memory.
    Module::validate(engine, source).map_err(|error| {
        JobFailure::new(User, format!("the module is not valid: {error:#}; build it for wasip1"))
    })?;
    Module::from_binary(engine, source).map_err(|error| {
        JobFailure::new(Transient, format!("can't compile the module: {error:#}; check the worker"))
    })
}

/// Whatever is wrong with the file, compiling again mends it.
#[expect(unsafe_code, reason = "machine code can't be validated, only trusted")]
fn cached(engine: &Engine, source: &[u8], cache: &Path) -> Option<Module> {
    let file = fs::read(cache).ok()?;
    let (sum, code) = file.split_first_chunk::<{ blake3::OUT_LEN }>()?;
    if digest(source, code) != *sum {
        return None;
    }
    // SAFETY: only `store` writes this file, where no guest can reach it, and the digest shows that the code is still
    // what `Module::serialize` gave. Wasmtime itself refuses code of another version or configuration.
    unsafe { Module::deserialize(engine, code) }.ok()
}

fn store(module: &Module, source: &[u8], cache: &Path) -> wasmtime::Result<()> {
    let code = module.serialize()?;
    let folder = cache.parent().unwrap_or(cache);
    fs::create_dir_all(folder)?;
    let mut file = NamedTempFile::new_in(folder)?;
    file.write_all(digest(source, &code).as_bytes())?;
    file.write_all(&code)?;
    file.persist(cache)?;
    Ok(())
}

fn digest(source: &[u8], code: &[u8]) -> blake3::Hash {
    blake3::keyed_hash(blake3::hash(source).as_bytes(), code)
}
