//! `index`: searching, exporting and looking after the metadata index.

use std::io::Write;

use ipfs_kit_client::staging::refuse_existing;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::index::{SHARDS, ShardId};
use ipfs_kit_core::limits::PAGE_MAX;
use ipfs_kit_core::ops::{
    self, CidRequest, FlushRequest, IndexStats, Nothing, Operation, PublishRequest, ShardInfo,
    ShardsRequest, Table, TableFormat, TableOutput, TableQuery,
};
use serde_json::{Value, json};

use super::args::{IndexCommand, IndexExportArgs, QueryArgs};
use super::download::{self, refuse_terminal};
use super::error::{CliError, Done, VerbResult};
use super::output::{Column, Format, Show, text};
use super::plain::say;
use super::progress::Progress;
use super::session::Session;

/// What [`RECORDS`] needs.
const SHOWN: &str = "name,path,kind,size_bytes,created_at,cid";

static RECORDS: &[Column] = &[
    Column::shown("NAME", "/name", Show::Custom(name)),
    Column::text("TYPE", "/kind"),
    Column::shown("SIZE", "/size_bytes", Show::Size),
    Column::shown("ADDED", "/created_at", Show::Time),
    Column::text("CID", "/cid"),
];

static FIGURES: &[Column] = &[
    Column::text("SHARD", "/shard"),
    Column::text("RECORDS", "/records"),
    Column::text("UNDESCRIBED", "/undescribed"),
    Column::text("TAIL", "/tail"),
    Column::text("SEGMENTS", "/segments"),
    Column::shown("STORED", "/stored_bytes", Show::Size),
    Column::shown("MEMORY", "/memory_bytes", Show::Size),
    Column::text("VERSION", "/head/version"),
    Column::text("PROBLEM", "/problem"),
];

static PUBLISHED: &[Column] = &[Column::text("CID", "/cid"), Column::text("RECORDS", "/records")];

fn name(record: &Value) -> String {
    text(&record[if record["path"] == "" { "name" } else { "path" }])
}

/// Runs `index …`.
pub async fn run<W: Write>(session: &mut Session<W>, command: IndexCommand) -> VerbResult {
    let flush = |compact| move |shard| FlushRequest { shard, compact };
    let only = |shard| ShardsRequest { shard };
    let shards = match command {
        IndexCommand::Find { words, query } => return find(session, &words, query).await,
        IndexCommand::Show { cid } => return show(session, cid).await,
        IndexCommand::Export(args) => return export(session, args).await,
        IndexCommand::Stats => session.client.run::<ops::IndexStatsShow>(&Nothing {}).await?.items,
        IndexCommand::Flush { compact } => each::<ops::IndexFlush>(session, flush(compact)).await?,
        IndexCommand::Rebuild => each::<ops::IndexRebuild>(session, only).await?,
        IndexCommand::Verify => each::<ops::IndexVerify>(session, only).await?,
        IndexCommand::Publish { name, expire } => {
            // Publishing does this too, but shows no progress.
            let shards = each::<ops::IndexFlush>(session, flush(true)).await?;
            let request = PublishRequest { name, expires_in_ms: expire.map(super::args::millis) };
            let published = session.client.run::<ops::IndexPublish>(&request).await?;
            session.print(&published, PUBLISHED, "/cid")?;
            say_undescribed(session, published.undescribed);
            return Ok(verdict(session, &shards));
        }
    };
    session.print_all(&shards, FIGURES)?;
    Ok(verdict(session, &shards))
}

fn verdict(session: &Session<impl Write>, shards: &[ShardInfo]) -> Done {
    let pending: u64 = shards.iter().map(|shard| shard.head.pending).sum();
    if pending > 0 {
        session.say(&format!(
            "Roots not yet described by their holders: {pending}. The next flush retries them."
        ));
    }
    if pending > 0 || shards.iter().any(|it| it.problem.is_some()) {
        Done::Degraded
    } else {
        Done::Fully
    }
}

/// One shard after the other.
async fn each<O: Operation<Response = IndexStats>>(
    session: &Session<impl Write>,
    request: impl Fn(Option<ShardId>) -> O::Request,
) -> Result<Vec<ShardInfo>, CliError> {
    let (mut done, mut progress) =
        (Vec::new(), Progress::items(SHARDS as u64, session.verbosity()));
    for shard in ShardId::all() {
        done.extend(session.client.run::<O>(&request(Some(shard))).await?.items);
        progress.set(done.len() as u64);
    }
    Ok(done)
}

fn query_of(args: QueryArgs) -> TableQuery {
    let QueryArgs { filters, columns, sort, limit, after, local } = args;
    let filter =
        if filters.len() > 1 { format!("({})", filters.join(") and (")) } else { filters.concat() };
    let (columns, sort) = (columns.join(","), sort.unwrap_or_default());
    TableQuery { words: String::new(), filter, columns, sort, limit, after, local }
}

/// Columns by their names. They live as long as the command, like those that are written out.
fn columns<'a>(names: impl Iterator<Item = &'a String>) -> &'static [Column] {
    let column = |name: &String| {
        let pointer: &str = format!("/{}", name.trim()).leak();
        Column::shown(
            &pointer[1..],
            pointer,
            if name.ends_with("_at") { Show::Time } else { Show::Text },
        )
    };
    names.map(column).collect::<Vec<_>>().leak()
}

async fn find<W: Write>(session: &mut Session<W>, words: &[String], args: QueryArgs) -> VerbResult {
    let shown = if args.columns.is_empty() { RECORDS } else { columns(args.columns.iter()) };
    let mut left = args.limit.unwrap_or(usize::MAX);
    let mut query =
        TableQuery { words: words.join(" "), limit: Some(left.min(PAGE_MAX)), ..query_of(args) };
    if query.columns.is_empty() && session.out.format() == Format::Table {
        query.columns = SHOWN.into();
    }
    let mut page = session.client.run::<ops::IndexFind>(&query).await?;
    let (mut rows, mut undescribed) = (session.out.rows(shown), 0);
    loop {
        page.items.iter().try_for_each(|record| rows.push(record))?;
        left = left.saturating_sub(page.items.len());
        undescribed = page.undescribed.max(undescribed);
        (query.after, query.limit) = (page.next, Some(left.min(PAGE_MAX)));
        if left == 0 || query.after.is_none() {
            break;
        }
        page = session.client.run::<ops::IndexFind>(&query).await?;
    }
    rows.finish()?;
    if let Some(cursor) = query.after {
        session.say(&format!("More results: --after {cursor}"));
    }
    match query.local {
        true => session
            .say("Showing only this node's pins, without metadata extracted from their content."),
        false => say_undescribed(session, undescribed),
    }
    Ok(Done::Fully)
}

fn say_undescribed(session: &Session<impl Write>, records: u64) {
    if records > 0 {
        session.say(&format!(
            "Records still missing blocks, rows and entries: {records}. A cluster adds them at the next flush \
             after it has a replica (ipfs-kit index flush)."
        ));
    }
}

async fn show<W: Write>(session: &mut Session<W>, cid: Cid) -> VerbResult {
    let page = session.client.run::<ops::IndexShow>(&CidRequest { cid: cid.clone() }).await?;
    if session.out.format() == Format::Table {
        let fields = columns(
            page.items.first().and_then(Value::as_object).into_iter().flat_map(|it| it.keys()),
        );
        for (at, record) in page.items.iter().enumerate() {
            session.out.prose(if at == 0 { "" } else { "\n" })?;
            session.out.record(record, fields)?;
        }
    } else {
        session.print_all(&page.items, RECORDS)?;
    }
    if page.next.is_some() {
        session.say(&format!("More results: ipfs-kit index find --where 'cid == {cid}'"));
    }
    Ok(Done::Fully)
}

async fn export<W: Write>(session: &mut Session<W>, args: IndexExportArgs) -> VerbResult {
    let named = args.format.or_else(|| TableFormat::of_file(args.dest.as_ref()?));
    let output = TableOutput { format: named.unwrap_or(TableFormat::Jsonl), exact: args.exact };
    match (&args.dest, output.format) {
        (Some(dest), _) => refuse_existing(dest)?,
        (None, TableFormat::Jsonl | TableFormat::Json) => {}
        (None, TableFormat::Csv | TableFormat::Tsv) if !args.exact => {}
        (None, _) => refuse_terminal("pass -o FILE, or use a pipe")?,
    }
    if let Some(dest) = args.dest.as_ref().filter(|_| named.is_none()) {
        say(&format!(
            "warning: the extension of {} names no known format, so it gets JSON lines; --format selects another",
            dest.display()
        ));
    }
    if args.table == Table::Content && !args.query.local {
        let nothing = TableQuery { limit: Some(0), ..TableQuery::default() };
        say_undescribed(session, session.client.run::<ops::IndexFind>(&nothing).await?.undescribed);
    }
    let mut rows = session.client.table(args.table, &query_of(args.query), output).await?;
    let Some(dest) = args.dest else { return download::print(session, rows).await };
    let bytes = download::keep(session, &mut rows, &dest, "exporting".into()).await?;
    let fields = &[Column::text("FILE", "/file"), Column::shown("SIZE", "/bytes", Show::Size)];
    session.print(&json!({ "file": dest.to_string_lossy(), "bytes": bytes }), fields, "/file")?;
    Ok(Done::Fully)
}
