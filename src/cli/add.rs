//! `add`: walks local paths, uploads them as one stream, and says what became of it.

use std::io::Write;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use ipfs_kit_client::Unsent;
use ipfs_kit_client::calls::SkippedCounts;
use ipfs_kit_client::pipe::BlockingWriter;
use ipfs_kit_client::walk::{Hidden, Preserve, Survey, Walk};
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::ops::{AddEvent, AddOptions, Added, Nothing, StoreStat};
use ipfs_kit_core::replicas::groups::SPREAD_BYTES_MIN;
use serde::Serialize;
use serde_json::{Value, json};

use super::args::{AckArg, AddArgs};
use super::error::{CliError, Done, Halt, VerbResult};
use super::ignored;
use super::output::{Column, Format, Show, text};
use super::pin::metadata_of_upload;
use super::pin::remotes::upload_note;
use super::remote::watch::Watch;
use super::session::{Session, to_value};
use super::source::Source;

static FIELDS: &[Column] = &[
    Column::text("ROOT", "/root"),
    Column::text("NAME", "/name"),
    Column::text("FILES", "/files"),
    Column::text("FOLDERS", "/directories"),
    Column::text("LINKS", "/symlinks"),
    Column::shown("SIZE", "/bytes", Show::Size),
    COPIES,
];

/// Content in parts has its code instead, as in `pin ls`.
pub(super) const COPIES: Column = Column::shown("COPIES", "/copies", Show::Custom(copies));

fn copies(row: &Value) -> String {
    text(row.get("layout").unwrap_or(&row["copies"]))
}

/// What becomes of content that is stored without a pin.
pub(super) const NOT_PINNED: &str =
    "not pinned: garbage collection removes it after storage.gc_grace unless it is in use";

/// The result of an add, for people and programs.
#[derive(Serialize)]
struct Report<'a> {
    #[serde(flatten)]
    added: &'a Added,
    name: &'a str,
    skipped: SkippedCounts,
}

/// Runs `add`.
pub async fn run<W: Write>(session: &mut Session<W>, args: AddArgs) -> VerbResult {
    if args.paths.iter().any(|path| path == Path::new("-")) {
        return standard_input(session, args).await;
    }
    let hidden = if args.hidden { Hidden::Take } else { Hidden::Skip };
    let (paths, wrap) = (args.paths.clone(), args.wrap);
    let preserve = Preserve { mode: args.preserve_mode, mtime: args.preserve_mtime };
    let (rules, rules_file) = (args.ignore.clone(), args.ignore_rules_path.clone());
    let (walk, survey) = survey(session, move || {
        let walk = if wrap { Walk::wrapped(&paths, hidden) } else { Walk::new(&paths, hidden) }?;
        Ok(ignored::leave_out(walk, &rules, rules_file.as_deref())?.preserving(preserve))
    })
    .await?;
    let mut options = options(&session.client, &args, walk.default_name()).await?;
    // Only where it matters, because earlier releases refuse this option.
    if survey.bytes > SPREAD_BYTES_MIN && !args.only_hash {
        let store = session.client.run::<StoreStat>(&Nothing {}).await;
        options.size_bytes = store
            .is_ok_and(|it| it.max_bytes.is_some_and(|max| survey.bytes > max))
            .then_some(survey.bytes);
    }
    let added = upload(session, Upload::Walk(walk, survey.bytes), &options).await?;
    finish(session, &args, &added, &options, &survey)
}

/// Adds what comes on standard input as one file.
async fn standard_input<W: Write>(session: &mut Session<W>, args: AddArgs) -> VerbResult {
    if args.paths.len() > 1 || args.wrap {
        let message = "standard input has no name, so it must be added on its own";
        return Err(CliError::new(Code::Usage, message)
            .hint(
                "pass - as the only path, without --wrap; or save the input to a file and add that",
            )
            .into());
    }
    if args.preserve_mode || args.preserve_mtime {
        let message = "standard input has no mode or modification time to preserve";
        return Err(CliError::new(Code::Usage, message)
            .hint("omit --preserve-mode and --preserve-mtime, or save the input to a file and add that")
            .into());
    }
    let options = options(&session.client, &args, String::new()).await?;
    let added = upload(session, Upload::StandardInput, &options).await?;
    finish(session, &args, &added, &options, &Survey::default())
}

/// What is added.
pub(super) enum Upload {
    /// A tree, with the bytes of its files.
    Walk(Walk, u64),
    /// The bytes of one file.
    StandardInput,
}

async fn options(
    client: &ipfs_kit_client::Client,
    args: &AddArgs,
    default_name: String,
) -> Result<AddOptions, CliError> {
    Ok(AddOptions {
        name: args.name.clone().unwrap_or(default_name),
        profile: args.profile.map(|profile| profile.as_str().to_owned()),
        chunker: args.chunker.clone(),
        preserve_mode: args.preserve_mode,
        preserve_mtime: args.preserve_mtime,
        only_hash: args.only_hash,
        replicas_min: args.replicas.map(|replicas| replicas.min),
        replicas_max: args.replicas.map(|replicas| replicas.max),
        expires_in_ms: args.expire.map(super::args::millis),
        metadata: metadata_of_upload(args.metadata.pairs())?,
        constraint: super::names::constraint(client, &args.place).await?,
        ack: args.ack.into(),
        cid_version: args.cid_version,
        pin: args.pin,
        private: args.privacy.private,
        ..AddOptions::default()
    })
}

pub(super) async fn upload<W: Write>(
    session: &mut Session<W>,
    upload: Upload,
    options: &AddOptions,
) -> Result<Added, Halt> {
    let sent_bytes = Arc::new(AtomicU64::new(0));
    let counter = Arc::clone(&sent_bytes);
    let mut on_bytes = move |bytes| counter.store(bytes, Ordering::Relaxed);
    let total_bytes = match upload {
        Upload::Walk(_, bytes) => Some(bytes),
        Upload::StandardInput => None,
    };
    let mut progress = session.progress("adding", total_bytes);
    let stream_events = session.out.format() == Format::Ndjson;
    let mut printed: Result<(), Halt> = Ok(());
    let watch = Watch::adding(&options.metadata, options.replicas_max);
    let (client, out) = (&session.client, &mut session.out);
    let on_event = |event: AddEvent| {
        watch.follow(&event);
        progress.follow_add(&event, taken_bytes(&event).max(sent_bytes.load(Ordering::Relaxed)));
        if stream_events && printed.is_ok() {
            printed = to_value(&event)
                .map_err(Halt::from)
                .and_then(|event| out.record(&event, &[]).map_err(Halt::from));
        }
    };
    let adding = async move {
        Ok::<Added, CliError>(match upload {
            Upload::Walk(walk, _) => client.add_walk(options, walk, on_bytes, on_event).await?.0,
            Upload::StandardInput => {
                let produce = move |writer: &mut BlockingWriter| {
                    let source = Source::open(Path::new("-")).map_err(Unsent::Source)?;
                    source.copy(writer, &mut on_bytes)
                };
                client.add_file(options, produce, on_event).await?.0
            }
        })
    };
    let added = watch.during(client, adding).await?;
    progress.finish();
    printed?;
    Ok(added)
}

/// What the node has of files that are handed over, of which nothing is sent.
fn taken_bytes(event: &AddEvent) -> u64 {
    match event {
        AddEvent::Progress { bytes, .. } => *bytes,
        _ => 0,
    }
}

fn finish<W: Write>(
    session: &mut Session<W>,
    args: &AddArgs,
    added: &Added,
    options: &AddOptions,
    survey: &Survey,
) -> VerbResult {
    let report = Report { added, name: &options.name, skipped: survey.into() };
    if session.out.format() == Format::Ndjson {
        let mut last = to_value(&report)?;
        last["event"] = json!("added");
        session.out.record(&last, &[])?;
    } else {
        session.print(&report, FIELDS, "/root")?;
    }
    if args.only_hash {
        session.say("only hashed: nothing was stored or pinned");
        return Ok(Done::Fully);
    }
    if args.pin == Some(false) {
        session.say(NOT_PINNED);
        return Ok(Done::Fully);
    }
    if let Some(gateway) = session.gateway().filter(|_| !added.private) {
        session.say(&format!("{gateway}/ipfs/{}", added.root));
    }
    super::pin::report_dropped(session, &added.root, &added.dropped);
    if added.claims_beside > 0 {
        session.say(&format!(
            "{} also has other claims; ipfs-kit pin status shows their owners",
            added.root
        ));
    }
    match (args.ack, added.index) {
        (_, None) => session.say("this node is standalone: it holds the only replica"),
        // The note on the remote copy says what there is to wait for.
        _ if options.replicas_max == Some(0) => {}
        (AckArg::Local, Some(_)) => session.say(&format!(
            "{} replicas so far; ipfs-kit pin status {} --wait waits for the minimum",
            added.copies, added.root
        )),
        (AckArg::Replicated, Some(_)) => {}
    }
    let note = upload_note(&added.root, &options.metadata, options.replicas_max, options.ack);
    if let Some(note) = note {
        session.say(&note);
    }
    if added.unverified == 0 {
        return Ok(Done::Fully);
    }
    session.say(&unverified(&added.root, added.unverified, added.copies));
    let is_short = added.copies.saturating_sub(added.unverified) < added.needed;
    let is_promised = matches!(args.ack, AckArg::Replicated);
    Ok(if is_short && is_promised { Done::Degraded } else { Done::Fully })
}

/// The warning for replicas whose holders gave no proof of possession.
pub(super) fn unverified(root: &Cid, count: u16, copies: u16) -> String {
    format!(
        "{count} of {copies} replicas could not be verified, so this node keeps the content for now; \
         ipfs-kit pin status {root} shows the holders"
    )
}

/// Runs file system work where it may block.
async fn off_thread<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, CliError> + Send + 'static,
) -> Result<T, CliError> {
    tokio::task::spawn_blocking(work).await.map_err(|error| {
        CliError::new(Code::Internal, "reading the files stopped unexpectedly").because(&error)
    })?
}

/// Measures a walk, and says what it skips.
pub(super) async fn survey<W: Write>(
    session: &Session<W>,
    walk: impl FnOnce() -> Result<Walk, CliError> + Send + 'static,
) -> Result<(Walk, Survey), CliError> {
    let (survey, walk) = off_thread(|| walk().and_then(|walk| Ok((walk.survey()?, walk)))).await?;
    let hidden = survey.hidden.describe("hidden");
    let special = survey.special.describe("sockets, pipes or devices");
    let ignored = survey.ignored.describe("ignored");
    for skipped in [hidden, special, ignored].into_iter().flatten() {
        session.say(&format!("skipped {skipped}"));
    }
    Ok((walk, survey))
}
