//! A job's inputs, and their way into its folder.

use std::io;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::{FutureExt, TryStreamExt};
use ipfs_kit_actors::api::{Attributes, ByteRange, WalkEntry, WalkKind, Walked};
use ipfs_kit_actors::ports::jobs::{InputFile, InputPart, JobFolder, input_failure};
use ipfs_kit_actors::ports::{WorkLane, work};
use ipfs_kit_actors::tasks::runner::Job;
use ipfs_kit_content::name;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::task::job::{FailureClass, JobFailure};
use ipfs_kit_core::task::messages::TaskResult;
use ipfs_kit_core::task::spec::{Input, Kind, Source};

use crate::content::walk::single_block_file;
use crate::content::{open_file, walk_tree};
use crate::jobs::{classed, job_caller, stopped};
use crate::small_files::cached_list;
use crate::{Caller, Context};

/// What an entry counts as beside its bytes, so that a DAG of empty folders has an end too.
const ENTRY_BYTES: u64 = 4096;

/// An input's path in the job's folder, and the path of its content.
pub(super) type Named = (String, String);

/// An item's own input, as its fan-out's manifest has it.
pub(crate) struct OwnInput {
    pub name: String,
    pub cid: Cid,
    /// Its root block, if that is at hand.
    pub block: Option<Bytes>,
}

pub(crate) fn users(reason: String) -> JobFailure {
    JobFailure::new(FailureClass::User, reason)
}

fn named_results(name: &str, result: &TaskResult) -> Vec<Named> {
    match result {
        TaskResult::Whole(cid) => {
            cid.iter().map(|cid| (name.to_owned(), cid.to_string())).collect()
        }
        TaskResult::Items(items) => {
            let folder = if name.is_empty() { String::new() } else { format!("{name}/") };
            items
                .iter()
                .map(|(item, cid)| (format!("{folder}{item:06}"), cid.to_string()))
                .collect()
        }
    }
}

fn path_of(name: &str) -> Result<Vec<Vec<u8>>, JobFailure> {
    let path: Vec<Vec<u8>> = name.split('/').map(name::parse).collect();
    match path.iter().find_map(|part| name::impossible(part)) {
        Some(reason) => Err(users(format!("{name} can't be an input: {reason}"))),
        None => Ok(path),
    }
}

fn take_room(room_bytes: &mut u64, bytes: u64) -> Result<(), JobFailure> {
    let left = room_bytes.checked_sub(bytes.saturating_add(ENTRY_BYTES));
    let reason = "the inputs are larger than the limit on disk space; raise it";
    *room_bytes = left.ok_or_else(|| JobFailure::new(FailureClass::Resource, reason))?;
    Ok(())
}

fn is_executable(attributes: Attributes) -> bool {
    attributes.mode.is_some_and(|mode| mode & 0o111 != 0)
}

/// A folder that is being filled.
#[derive(Clone)]
pub(crate) struct Filling<'a> {
    ctx: &'a Context,
    caller: Caller,
    pub folder: Arc<dyn JobFolder>,
    room_bytes: u64,
}

/// All inputs of a job, its own last. A task without a result may be an input only for the order of execution, so
/// it is an error only if that leaves a built-in kind with nothing to process.
pub(crate) async fn inputs(
    ctx: &Context,
    job: &Job,
    own: Option<&OwnInput>,
) -> Result<Vec<Named>, JobFailure> {
    let work = &job.work;
    let (spec, item) = (&work.spec, work.lease.item);
    let mut inputs: Vec<Input> = spec.parsed_inputs().collect();
    match &spec.fan_out {
        Some(fan_out) if item.number >= fan_out.count => {
            inputs = vec![Input { name: String::new(), source: Source::Task(item.task) }];
        }
        Some(fan_out) if own.is_none() => {
            let list =
                cached_list(ctx, &fan_out.list, job_caller(ctx, work)).await.map_err(classed)?;
            let own =
                list.get(item.number as usize).and_then(|text| Input::parse(inputs.len(), text));
            let missing =
                || users(format!("{} has no path for item {}", fan_out.list, item.number));
            inputs.push(own.ok_or_else(missing)?);
        }
        _ => {}
    }
    let (mut named, mut without_result) = (Vec::new(), Vec::new());
    for Input { name, source } in inputs {
        match source {
            Source::Content { path, .. } => named.push((name, path)),
            Source::Task(task) => {
                let found = work.results.iter().find(|(of, _)| *of == task);
                let (_, result) =
                    found.ok_or_else(|| users(format!("task {task} is not an input")))?;
                let results = named_results(&name, result);
                if results.is_empty() && task != item.task {
                    without_result.push(task);
                }
                named.extend(results);
            }
        }
    }
    named.extend(own.map(|own| (own.name.clone(), own.cid.to_string())));
    let is_program = matches!(spec.step(item.number).kind, Kind::Exec | Kind::Wasm);
    for task in without_result {
        let note = format!("the input task:{task} has no result");
        if named.is_empty() && !is_program {
            return Err(users(format!("{note}, so there is nothing to process")));
        }
        job.control.print(format!("{note}\n").as_bytes());
    }
    Ok(named)
}

/// A folder with a job's inputs in it: that of the previous job of its batch, which has the shared inputs already, or a
/// new one. A small file that is the only input may be left for the launch.
pub(crate) async fn fill_folder<'a>(
    ctx: &'a Context,
    job: &Job,
    own: Option<OwnInput>,
    previous: Option<Filling<'a>>,
) -> Result<(Filling<'a>, Option<InputFile>), JobFailure> {
    let mut shared = inputs(ctx, job, own.as_ref()).await?;
    let Some((own, (name, content))) = own.and_then(|own| Some((own, shared.pop()?))) else {
        return Ok((Filling::open(ctx, job, &shared).await?, None));
    };
    let path = path_of(&name)?;
    let small = own.block.and_then(|block| single_block_file(own.cid.to_cid(), block));
    let file = small.map(|(bytes, it)| InputFile { path, bytes, is_executable: is_executable(it) });
    if let (Some(previous), Some(file), []) = (&previous, &file, &shared[..]) {
        take_room(&mut { previous.room_bytes }, file.bytes.len() as u64)?;
        return Ok((previous.clone(), Some(file.clone())));
    }
    let folder = previous.as_ref().map(|previous| Arc::clone(&previous.folder));
    let is_reusable = on_disk(ctx, move || Ok(folder.is_some_and(|it| it.recycle()))).await?;
    let with_shared = match previous.filter(|_| is_reusable) {
        Some(previous) => previous,
        None => {
            let new = Filling::open(ctx, job, &shared).await?;
            if !shared.is_empty() {
                let folder = Arc::clone(&new.folder);
                on_disk(ctx, move || folder.share_inputs()).await?;
            }
            new
        }
    };
    let mut filling = with_shared.clone();
    match file {
        Some(file) => {
            take_room(&mut filling.room_bytes, file.bytes.len() as u64)?;
            on_disk(ctx, move || file.put(&*filling.folder)).await?;
        }
        None => filling.add(&name, &content).boxed().await?,
    }
    Ok((with_shared, None))
}

async fn on_disk<T: Send + 'static>(
    ctx: &Context,
    job: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> Result<T, JobFailure> {
    let done = work(&*ctx.executor, WorkLane::Bulk, job).await.map_err(|_| stopped())?;
    done.map_err(|error| input_failure(&error))
}

impl<'a> Filling<'a> {
    async fn open(ctx: &'a Context, job: &Job, inputs: &[Named]) -> Result<Self, JobFailure> {
        let (jobs, lease) = (Arc::clone(&ctx.jobs), job.work.lease);
        let mut filling = Self {
            ctx,
            caller: job_caller(ctx, &job.work),
            folder: on_disk(ctx, move || jobs.folder(lease)).await?,
            room_bytes: job.work.spec.limits.disk_bytes,
        };
        for (name, path) in inputs {
            filling.add(name, path).boxed().await?;
        }
        Ok(filling)
    }

    async fn add(&mut self, name: &str, content: &str) -> Result<(), JobFailure> {
        let top = path_of(name)?;
        let mut walk = walk_tree(self.ctx, content, self.caller).await.map_err(classed)?;
        while let Some(walked) = walk.try_next().await.map_err(classed)? {
            match walked {
                Walked::Entry(entry) => self.write([&top[..], &entry.path].concat(), entry).await?,
                Walked::LeftOut { reason, .. } => return Err(users(format!("{name}: {reason}"))),
            }
        }
        Ok(())
    }

    async fn write(&mut self, path: Vec<Vec<u8>>, entry: WalkEntry) -> Result<(), JobFailure> {
        let bytes = if let WalkKind::File { size_bytes, .. } = entry.kind { size_bytes } else { 0 };
        take_room(&mut self.room_bytes, bytes)?;
        let put = |part| {
            let (folder, path) = (Arc::clone(&self.folder), path.clone());
            on_disk(self.ctx, move || folder.put(&path, part))
        };
        match entry.kind {
            WalkKind::Directory => return put(InputPart::Directory).await,
            WalkKind::Symlink { target } => return put(InputPart::Symlink(target)).await,
            WalkKind::File { bytes: Some(bytes), .. } => put(InputPart::File(bytes)).await?,
            WalkKind::File { bytes: None, .. } => {
                let file =
                    open_file(self.ctx, &entry.cid.to_string(), ByteRange::default(), self.caller)
                        .await;
                let mut parts = file.map_err(classed)?.bytes;
                put(InputPart::File(Bytes::new())).await?;
                while let Some(part) = parts.try_next().await.map_err(classed)? {
                    put(InputPart::More(part)).await?;
                }
            }
        }
        if is_executable(entry.attributes) {
            put(InputPart::Executable).await?;
        }
        Ok(())
    }
}
