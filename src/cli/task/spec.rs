//! A task from a file, from the command line, or from both.

use std::fs::File;
use std::io::Read;
use std::path::Path;

use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::limits;
use ipfs_kit_core::task::spec::{Kind, Step, TaskSpec};

use crate::args::TaskRunArgs;
use crate::error::CliError;

/// Deepest nesting of a file; a task needs three levels.
const DEPTH_MAX: usize = 8;
/// Most keys, values, starts and ends of a file.
const EVENTS_MAX: usize = 1_000_000;

/// Reads a task from YAML or JSON.
pub fn parse(text: &str) -> Result<TaskSpec, ipfs_kit_yaml::Error> {
    ipfs_kit_yaml::parse(text, DEPTH_MAX, EVENTS_MAX)
}

fn read(path: &Path) -> Result<TaskSpec, CliError> {
    let failed = |code, what: &str| CliError::new(code, format!("{} {what}", path.display()));
    let file =
        File::open(path).map_err(|error| failed(Code::Path, "can't be opened").because(&error))?;
    let mut text = String::new();
    let read = file.take(limits::REQUEST_BYTES_MAX as u64 + 1).read_to_string(&mut text);
    read.map_err(|error| failed(Code::Usage, "can't be read as text").because(&error))?;
    if text.len() > limits::REQUEST_BYTES_MAX {
        return Err(failed(Code::TooLarge, "is over 1 MiB")
            .hint("list directories in `each` instead of individual files"));
    }
    parse(&text).map_err(|error| {
        let line = error.location().map(|at| format!("line {}: ", at.line())).unwrap_or_default();
        let cause = std::io::Error::other(line + &ipfs_kit_yaml::message(&error, &text));
        failed(Code::Usage, "is not a valid task specification")
            .because(&cause)
            .hint("see the schema of task.run in `ipfs-kit call --schema`")
    })
}

fn step(kind: Kind, mut words: impl Iterator<Item = String>) -> Step {
    let program = matches!(kind, Kind::Wasm | Kind::Exec).then(|| words.next()).flatten();
    Step { kind, program: program.unwrap_or_default(), args: words.collect(), args_file: None }
}

/// Replaces a value by one that was given.
fn set<T>(value: &mut T, given: Option<impl Into<T>>) {
    if let Some(given) = given {
        *value = given.into();
    }
}

/// What `task run` asks for.
pub(super) fn of(args: TaskRunArgs) -> Result<TaskSpec, CliError> {
    let mut spec = match (&args.file, args.kind) {
        (Some(path), _) => read(path)?,
        (None, Some(kind)) => TaskSpec::of(step(kind, args.args.into_iter())),
        (None, None) => return Err(CliError::new(Code::Usage, "specify a task kind, or --file")),
    };
    if let Some(text) = args.reduce {
        let mut words = text.split_whitespace().map(str::to_owned);
        let kind = words.next().unwrap_or_default().parse();
        let kind = kind.map_err(|kinds: String| {
            CliError::new(Code::Usage, "--reduce must begin with a task kind").hint(kinds)
        })?;
        spec.reduce = Some(step(kind, words));
    }
    let ms = |time: Option<_>| time.map(crate::args::millis);
    spec.inputs.extend(args.input);
    spec.each.extend(args.each);
    spec.schedule.labels.extend(args.label);
    spec.schedule.at_most_once |= args.at_most_once;
    spec.results.reuse &= !args.no_reuse;
    set(&mut spec.name, args.name);
    set(&mut spec.schedule.namespace, args.namespace);
    set(&mut spec.schedule.priority, args.priority);
    set(&mut spec.schedule.cpu_millis, args.cpus);
    set(&mut spec.schedule.gpus, args.gpus);
    set(&mut spec.schedule.retries, args.retries);
    set(&mut spec.limits.memory_bytes, args.memory);
    set(&mut spec.limits.disk_bytes, args.disk);
    set(&mut spec.limits.wall_ms, ms(args.time));
    set(&mut spec.timeouts.lease_ms, ms(args.lease));
    set(&mut spec.results.keep_ms, ms(args.keep));
    set(&mut spec.results.replicas, args.replicas);
    set(&mut spec.results.chunker, args.chunker);
    Ok(spec)
}

#[cfg(test)]
mod tests;
