//! `task …`.

use std::io::Write;
use std::time::Duration;

use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::ops::{
    ByteRange, Explanation, Nothing, TaskCancel, TaskCheck, TaskExplain, TaskInfo, TaskItems,
    TaskItemsRequest, TaskKinds, TaskLogs, TaskLogsRequest, TaskLs, TaskLsRequest, TaskRequest,
    TaskRetry, TaskRun, TaskShow,
};
use ipfs_kit_core::task::TaskId;
use serde_json::Value;

use super::args::{TaskCommand, TaskRunArgs};
use super::error::{CliError, Done, VerbResult, ended};
use super::output::{Column, Format, Show, text};
use super::plain::printable;
use super::session::{Session, to_value};

pub mod spec;
pub mod watch;

const EXPLAIN_WITHIN: Duration = Duration::from_secs(5);

const ID: Column = Column::text("TASK", "/id");
const NAME: Column = Column::text("NAME", "/name");
const KIND: Column = Column::text("KIND", "/kind");
const STATE: Column = Column::text("STATE", "/state");
const DONE: Column = Column::shown("DONE", "/succeeded", Show::Custom(done));
const QUEUED: Column = Column::shown("QUEUED", "/queued_ms", Show::Time);
const RESULT: Column = Column::shown("RESULT", "/result", Show::Custom(result_cell));
const FAILURE: Column = Column::shown("FAILURE", "/failure", Show::Custom(failure));
const NODE: Column = Column::shown("NODE", "/node", Show::Custom(node));

static TASKS: &[Column] = &[ID, NAME, KIND, STATE, DONE, QUEUED, RESULT];
static TASK: &[Column] = &[
    ID,
    NAME,
    KIND,
    Column::text("NAMESPACE", "/namespace"),
    STATE,
    DONE,
    QUEUED,
    Column::shown("STARTED", "/started_ms", Show::Time),
    Column::shown("ENDED", "/ended_ms", Show::Time),
    Column::text("REUSED", "/reused"),
    RESULT,
    FAILURE,
];
static ITEMS: &[Column] = &[
    Column::text("ITEM", "/item"),
    Column::shown("INPUT", "/input", Show::Custom(input)),
    STATE,
    NODE,
    Column::text("ATTEMPTS", "/attempts"),
    RESULT,
    FAILURE,
];
static WORKERS: &[Column] = &[
    NODE,
    NAME,
    Column::shown("HOLDS", "/input_bytes", Show::Size),
    Column::text("OBSTACLE", "/obstacle"),
];
static KINDS: &[Column] = &[
    KIND,
    Column::shown("WORKERS", "/workers", Show::Custom(workers)),
    Column::text("PROGRAMS", "/programs"),
    Column::text("WHAT", "/summary"),
];

fn done(task: &Value) -> String {
    format!("{}/{}", task["succeeded"], task["items"])
}

fn result_cell(row: &Value) -> String {
    let note = if row["is_result_expired"] == true { " (expired)" } else { "" };
    text(&row["result"]) + note
}

fn failure(row: &Value) -> String {
    match &row["failure"] {
        Value::Null => text(&Value::Null),
        failure => format!("{} ({})", text(&failure["reason"]), text(&failure["class"])),
    }
}

fn node(row: &Value) -> String {
    row["node"].as_u64().map_or_else(|| text(&Value::Null), |node| format!("n{node}"))
}

fn input(item: &Value) -> String {
    let path = text(&item["input"]);
    path.split_once('/').map_or(&*path, |(_, below)| below).to_owned()
}

fn workers(kind: &Value) -> String {
    if kind["workers"] == 0 { "not available".to_owned() } else { text(&kind["workers"]) }
}

/// Runs `task …`.
pub async fn run<W: Write>(session: &mut Session<W>, command: TaskCommand) -> VerbResult {
    let client = &session.client;
    let task = match command {
        TaskCommand::Run(args) => return submit(session, *args).await,
        TaskCommand::Ls { state, namespace } => {
            return list(session, TaskLsRequest { state, namespace, ..Default::default() }).await;
        }
        TaskCommand::Show { id, watch: true } => return watched(session, id).await,
        TaskCommand::Items { id } => return items(session, id).await,
        TaskCommand::Result { id } => return result(session, id).await,
        TaskCommand::Logs { id, item, follow } => {
            return logs(session, TaskLogsRequest { id, item, attempt: 0, offset: 0 }, follow)
                .await;
        }
        TaskCommand::Explain { id } => {
            let explanation = client.run::<TaskExplain>(&TaskRequest { id }).await?;
            return explain(session, &explanation);
        }
        TaskCommand::Kinds => {
            let kinds = client.run::<TaskKinds>(&Nothing {}).await?;
            return session.print_all(&kinds.items, KINDS).map(|()| Done::Fully);
        }
        TaskCommand::Show { id, .. } => client.run::<TaskShow>(&TaskRequest { id }).await?,
        TaskCommand::Cancel { id } => client.run::<TaskCancel>(&TaskRequest { id }).await?,
        TaskCommand::Retry { id } => client.run::<TaskRetry>(&TaskRequest { id }).await?,
    };
    session.print(&task, TASK, "/state")?;
    Ok(Done::Fully)
}

async fn submit<W: Write>(session: &mut Session<W>, args: TaskRunArgs) -> VerbResult {
    let (is_dry, is_watched) = (args.dry_run, args.watch);
    let spec = spec::of(args)?;
    if is_dry {
        let explanation = session.client.run::<TaskCheck>(&spec).await?;
        session.say(&format!("nothing was submitted; items: {}", explanation.items));
        return explain(session, &explanation);
    }
    let submitted = session.client.run::<TaskRun>(&spec).await?;
    if submitted.skipped_symlinks > 0 {
        session.say(&format!("skipped symbolic links: {}", submitted.skipped_symlinks));
    }
    warn_without_worker(session, submitted.id).await;
    if is_watched {
        session.say(&format!(
            "task {} was submitted, and continues if you stop watching",
            submitted.id
        ));
        return watched(session, submitted.id).await;
    }
    session.print(&submitted, &[ID], "/id")?;
    Ok(Done::Fully)
}

/// The task is committed, so a failure to explain it must not fail the command.
async fn warn_without_worker<W: Write>(session: &Session<W>, id: TaskId) {
    let request = TaskRequest { id };
    let asking = tokio::time::timeout(EXPLAIN_WITHIN, session.client.run::<TaskExplain>(&request));
    let Ok(Ok(Explanation { reasons, workers, .. })) = asking.await else {
        return session.detail("it is not known whether a worker can run the task");
    };
    if reasons.iter().any(|reason| reason == Explanation::NO_WORKER) {
        let example =
            workers.iter().find_map(|it| Some(format!(" ({} {})", it.node, it.obstacle.as_ref()?)));
        session.say(&format!(
            "warning: no worker can run task {id} now{}; it stays queued, and ipfs-kit task explain {id} shows why",
            example.unwrap_or_default()
        ));
    }
}

async fn watched<W: Write>(session: &mut Session<W>, id: TaskId) -> VerbResult {
    let task = watch::to_its_end(session, id).await?;
    session.print(&task, TASK, "/result")?;
    ended(watch::failure(&task))
}

async fn result<W: Write>(session: &mut Session<W>, id: TaskId) -> VerbResult {
    let task = watch::to_its_end(session, id).await?;
    if task.is_result_expired {
        session.say("the result has expired or was unpinned; submit the task again if you need it");
    }
    match &task {
        // Scripts read the items here.
        TaskInfo { result: Some(cid), has_item_results: true, items: count, .. }
            if *count > 1 || session.out.format() == Format::Table =>
        {
            items(session, id).await?;
            session.say(&format!("the result directory is {cid}"));
        }
        TaskInfo { result: None, items: 2.., .. } => _ = items(session, id).await?,
        _ if session.out.format() != Format::Table => session.print(&task, TASK, "/result")?,
        TaskInfo { result: Some(cid), .. } => session.out.line(&cid.to_string())?,
        TaskInfo { result: None, .. } => _ = items(session, id).await?,
    }
    ended(watch::failure(&task))
}

async fn list<W: Write>(session: &mut Session<W>, mut request: TaskLsRequest) -> VerbResult {
    let mut rows = session.out.rows(TASKS);
    loop {
        let page = session.client.run::<TaskLs>(&request).await?;
        for task in &page.items {
            rows.push(&to_value(task)?)?;
        }
        request.after = page.next;
        if page.next.is_none() {
            rows.finish()?;
            return Ok(Done::Fully);
        }
    }
}

async fn items<W: Write>(session: &mut Session<W>, id: TaskId) -> VerbResult {
    let mut page = session.client.run::<TaskItems>(&TaskItemsRequest { id, from: 0 }).await?;
    let inputs = inputs(session, page.list.take()).await.unwrap_or_else(|error| {
        session.say(&format!("the inputs are not shown: {}", error.summary()));
        Value::Null
    });
    let mut rows = session.out.rows(ITEMS);
    loop {
        for item in &page.items {
            let mut row = to_value(item)?;
            row["input"] = inputs[item.item as usize].clone();
            rows.push(&row)?;
        }
        let Some(from) = page.next else { break };
        page = session.client.run::<TaskItems>(&TaskItemsRequest { id, from }).await?;
    }
    rows.finish()?;
    Ok(Done::Fully)
}

async fn inputs<W: Write>(session: &Session<W>, list: Option<Cid>) -> Result<Value, CliError> {
    let Some(list) = list else { return Ok(Value::Null) };
    let bytes = session.client.cat(&list.to_string(), ByteRange::default()).await?.whole().await?;
    serde_json::from_slice(&bytes).map_err(|error| {
        CliError::new(Code::Content, format!("{list} is not a list")).because(&error)
    })
}

async fn logs<W: Write>(
    session: &mut Session<W>,
    mut request: TaskLogsRequest,
    follow: bool,
) -> VerbResult {
    let mut part = session.client.run::<TaskLogs>(&request).await?;
    let mut was_lost = false;
    loop {
        if request.offset > 0 && part.next.is_some_and(|next| next.attempt != request.attempt) {
            session.say("another attempt has started");
        }
        if session.out.format() == Format::Table {
            // Whoever wrote the task's program does not get to steer this terminal.
            for piece in part.text.split_inclusive(['\n', '\t']) {
                let (words, end) = piece.split_at(piece.trim_end_matches(['\n', '\t']).len());
                session.out.bytes(format!("{}{end}", printable(words)).as_bytes())?;
            }
        } else {
            session.print(&part, &[], "/text")?;
        }
        session.out.flush()?;
        if let Some(reason) = part.lost.as_ref().filter(|_| !was_lost) {
            session.say(&format!("the log of this attempt is lost: {reason}"));
        }
        was_lost = part.lost.is_some();
        let Some(next) = part.next.filter(|_| follow || part.has_more) else {
            return Ok(if was_lost { Done::Degraded } else { Done::Fully });
        };
        request = next;
        part = watch::patiently::<TaskLogs>(&session.client, &request).await?;
    }
}

fn explain<W: Write>(session: &mut Session<W>, explanation: &Explanation) -> VerbResult {
    if session.out.format() != Format::Table {
        session.print(explanation, &[], "/reasons")?;
        return Ok(Done::Fully);
    }
    for reason in &explanation.reasons {
        session.out.line(reason)?;
    }
    session.out.line("")?;
    session.print_all(&explanation.workers, WORKERS)?;
    Ok(Done::Fully)
}
