//! What the node of a task's user does before the leader hears of it: whatever is long becomes content.

use std::collections::BTreeSet;
use std::mem;

use bytes::Bytes;
use futures_util::future::try_join_all;
use futures_util::{TryFutureExt, TryStreamExt};
use globset::{GlobBuilder, GlobMatcher, GlobSetBuilder};
use ipfs_kit_actors::api::{AddOptions, Failure, WalkEntry, WalkKind, Walked};
use ipfs_kit_actors::ports::{WorkLane, work};
use ipfs_kit_content::cid::cid_v1_raw;
use ipfs_kit_content::{glob, name};
use ipfs_kit_core::access::Scope;
use ipfs_kit_core::claim::Source;
use ipfs_kit_core::error_code::{Code, Reason};
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::level::Feature;
use ipfs_kit_core::limits;
use ipfs_kit_core::member::Role;
use ipfs_kit_core::ops::{self, Explanation, Handles, TaskSubmitted, TasksSubmitRequest};
use ipfs_kit_core::task::shared_claim_name;
use ipfs_kit_core::task::spec::{FanOut, Input, Step, TaskSpec};

use crate::content::walk_names;
use crate::jobs::runs_in_child;
use crate::paths::{immutable_path, split_path};
use crate::private::{is_default, locate, writable, writing};
use crate::refusals::stopping;
use crate::small_files::{OneFile, store};
use crate::{Caller, Context, Privacy, failure};

/// Entries that one pattern is tried on: a small DAG can name folders without end.
const ENTRIES_MAX: u32 = 10_000_000;

/// Where the CID of a list belongs.
enum Field {
    RunArgs,
    ReduceArgs,
    List,
    Manifest,
}

/// What has to be stored for a task.
#[derive(Default)]
struct Lists {
    files: Vec<(Field, Bytes)>,
    /// Needed only if the cluster runs the task in batches.
    manifest: Option<Bytes>,
    /// Symbolic links that its patterns match.
    skipped_symlinks: u64,
    /// Whether they name private content.
    is_private: bool,
}

impl Lists {
    /// Returns a placeholder for the list's CID, which is known only once it is stored.
    fn add(&mut self, field: Field, texts: Vec<String>) -> Result<Cid, Failure> {
        self.files.push((field, encode(texts, limits::TASK_LIST_BYTES_MAX)?));
        Ok(cid_v1_raw(&[]).into())
    }
}

fn encode(texts: Vec<String>, bytes_max: usize) -> Result<Bytes, Failure> {
    let text = serde_json::Value::from(texts).to_string();
    if text.len() > bytes_max {
        Err(too_many("32 MiB of arguments or paths"))
    } else {
        Ok(text.into())
    }
}

impl Handles<ops::TaskRun, Caller> for Context {
    async fn handle(&self, mut spec: TaskSpec, caller: Caller) -> Result<TaskSubmitted, Failure> {
        let Lists { mut files, manifest, skipped_symlinks, is_private } =
            prepare(self, &mut spec, caller).await?;
        // Nothing is stored for a task that is refused.
        if !files.is_empty()
            && self.ask_for::<ops::TaskForecast>(spec.clone(), caller).await?.batched
        {
            files.extend(manifest.map(|bytes| (Field::Manifest, bytes)));
        }
        let life_ms = match self.role.read(|role| *role) {
            Role::Leecher => spec.keep_ms(0),
            Role::Master | Role::Worker => spec.results.keep_ms.max(limits::TASK_RETENTION_MS),
        };
        let replicas_max =
            spec.results.replicas.filter(|_| self.role.read(|role| *role) == Role::Leecher);
        // The token need not have the pin scope, and a leecher cannot act for its user without it.
        let may_pin = caller.principal.has(Scope::Pin) && self.level().has(Feature::Delegation);
        let owner = match caller.principal.user() {
            Some(user) if self.is_trusted(self.local_caller()) => self.caller_for(Some(user)),
            Some(_) if may_pin => caller.anew(),
            _ => self.local_caller(),
        };
        let is_private = is_private || is_default(self, caller) && writable(self, caller).is_ok();
        let owner = writing(self, owner, Some(is_private && !files.is_empty())).await?;
        let store = |(field, bytes)| {
            let options = AddOptions {
                name: shared_claim_name("list", life_ms, replicas_max),
                source: Source::Task,
                expires_in_ms: Some(life_ms),
                replicas_max,
                ..AddOptions::default()
            };
            store(self, Box::new(OneFile { name: "", bytes }), options, owner)
                .map_ok(move |cid| (field, cid))
        };
        let mut manifest = None;
        for (field, cid) in try_join_all(files.into_iter().map(store)).await? {
            match field {
                Field::RunArgs => spec.run.args_file = Some(cid),
                Field::ReduceArgs => {
                    spec.reduce = spec.reduce.map(|it| Step { args_file: Some(cid), ..it })
                }
                Field::List => spec.fan_out = spec.fan_out.map(|it| FanOut { list: cid, ..it }),
                Field::Manifest => manifest = Some(cid),
            }
        }
        let request = TasksSubmitRequest { tasks: vec![spec], manifest };
        Ok(TaskSubmitted {
            skipped_symlinks,
            ..self.ask_for::<ops::TasksSubmit>(request, caller).await?
        })
    }
}

impl Handles<ops::TaskCheck, Caller> for Context {
    async fn handle(&self, mut spec: TaskSpec, caller: Caller) -> Result<Explanation, Failure> {
        for step in spec.steps().filter(|step| runs_in_child(step) && step.args_file.is_none()) {
            self.jobs.check_args(step.kind, &step.args).map_err(|invalid| {
                failure(Code::Usage, format!("{}: {}", step.kind, invalid.reason))
                    .hint("correct the arguments; every job would fail with them")
            })?;
        }
        let symlinks = prepare(self, &mut spec, caller).await?.skipped_symlinks;
        let mut explanation = self.ask_for::<ops::TaskForecast>(spec, caller).await?;
        if symlinks > 0 {
            explanation.reasons.push(format!("symbolic links that get no item: {symlinks}"));
        }
        Ok(explanation)
    }
}

/// Takes what is long out of a task.
async fn prepare(ctx: &Context, spec: &mut TaskSpec, caller: Caller) -> Result<Lists, Failure> {
    let mut lists = Lists::default();
    for (field, step) in
        [(Field::RunArgs, Some(&mut spec.run)), (Field::ReduceArgs, spec.reduce.as_mut())]
    {
        if let Some(step) = step.filter(|step| step.has_long_args() && step.args_file.is_none()) {
            step.args_file = Some(lists.add(field, mem::take(&mut step.args))?);
        }
    }
    if spec.each.is_empty() {
        return Ok(lists);
    }
    let (mut paths, mut path_bytes, mut roots) = (Vec::new(), 0, BTreeSet::new());
    for pattern in mem::take(&mut spec.each) {
        let (root, skipped) = expand(ctx, &pattern, &mut paths, &mut path_bytes, caller).await?;
        lists.is_private |= root.is_private();
        roots.insert(root);
        lists.skipped_symlinks += skipped;
    }
    let roots = roots.into_iter().take(limits::TASK_INPUTS_MAX).collect();
    let (count, position) = (paths.len() as u32, spec.inputs.len());
    let write = move || {
        let line = |(path, cid): &(String, Cid)| {
            let name = Input::parse(position, path).map(|input| input.name);
            format!("{cid} {}", name.unwrap_or_default())
        };
        lists.manifest =
            Some(encode(paths.iter().map(line).collect(), limits::TASK_MANIFEST_BYTES_MAX)?);
        let list = lists.add(Field::List, paths.into_iter().map(|(path, _)| path).collect());
        list.map(|list| (list, lists))
    };
    let (list, lists) =
        work(&*ctx.executor, WorkLane::Bulk, write).await.map_err(|_| stopping())??;
    spec.fan_out = Some(FanOut { list, count, roots });
    Ok(lists)
}

/// Adds the paths and CIDs of the files that a pattern means, in order; returns its root and the number of symbolic
/// links that it matches.
async fn expand(
    ctx: &Context,
    pattern: &str,
    paths: &mut Vec<(String, Cid)>,
    path_bytes: &mut usize,
    caller: Caller,
) -> Result<(Cid, u64), Failure> {
    let (base, glob) = split_pattern(pattern)?;
    // Once, so that all items read the same version of a name.
    let base = immutable_path(ctx, base, ctx.local_caller()).await?;
    let base = base.as_ref();
    let (root, rest) = split_path(base)?;
    let root = locate(ctx, &root, caller).await?;
    // The names below a public root go into a public list.
    let privacy = if root.is_private() { Privacy::Any } else { Privacy::Public };
    let mut walk = walk_names(ctx, &format!("{root}/{rest}"), Caller { privacy, ..caller }).await?;
    let before = paths.len();
    let text =
        |path: &[Vec<u8>]| path.iter().map(|part| name::text(part)).collect::<Vec<_>>().join("/");
    let is_match = |below: &str| glob.as_ref().is_none_or(|glob| glob.is_match(below));
    let mut symlinks = 0;
    for seen in 0.. {
        let Some(walked) = walk.try_next().await? else { break };
        if seen == ENTRIES_MAX {
            return Err(too_many("ten million entries to choose from"));
        }
        let (below, cid) = match walked {
            Walked::Entry(WalkEntry { path, cid, kind: WalkKind::File { .. }, .. }) => {
                (text(&path), cid)
            }
            Walked::Entry(WalkEntry { path, kind: WalkKind::Symlink { .. }, .. }) => {
                symlinks += u64::from(is_match(&text(&path)));
                continue;
            }
            Walked::Entry(_) => continue,
            Walked::LeftOut { path, reason } => {
                return Err(failure(Code::Content, format!("{base}/{}: {reason}", text(&path))));
            }
        };
        if is_match(&below) {
            let path = if below.is_empty() { base.to_owned() } else { format!("{base}/{below}") };
            *path_bytes += path.len();
            paths.push((path, cid));
        }
        // Checked here, because a small DAG can name gigabytes of paths.
        if *path_bytes > limits::TASK_LIST_BYTES_MAX {
            return Err(too_many("32 MiB of paths"));
        }
        if paths.len() > limits::TASK_ITEMS_MAX as usize {
            return Err(too_many("100000 items"));
        }
    }
    if paths.len() == before {
        let links = if symlinks > 0 { "; symbolic links are not followed" } else { "" };
        let message = format!("no file matches or is below {pattern}{links}");
        return Err(failure(Code::NotFound, message)
            .reason(Reason::NoSuchPath)
            .hint("`ls` lists the entries; **/ matches any number of directories"));
    }
    paths[before..].sort_unstable_by(|(one, _), (next, _)| one.split('/').cmp(next.split('/')));
    Ok((root, symlinks))
}

/// The path before the first name with a wildcard, and what files below it have to match.
fn split_pattern(pattern: &str) -> Result<(&str, Option<GlobMatcher>), Failure> {
    let Some(at) = pattern.find(['*', '?']).and_then(|at| pattern[..at].rfind('/')) else {
        return Ok((pattern.trim_end_matches('/'), None));
    };
    let text = &pattern[at + 1..];
    glob::check(text).map_err(|error| {
        failure(Code::Usage, error.to_string()).hint("split it into several patterns")
    })?;
    let invalid = |error: globset::Error| failure(Code::Usage, error.to_string());
    let glob = GlobBuilder::new(text).literal_separator(true).build().map_err(invalid)?;
    // This returns the errors for which `compile_matcher` panics.
    GlobSetBuilder::new().add(glob.clone()).build().map_err(invalid)?;
    Ok((&pattern[..at], Some(glob.compile_matcher())))
}

fn too_many(bound: &str) -> Failure {
    failure(Code::TooLarge, format!("a task has at most {bound}"))
        .hint("split it into several tasks")
}
