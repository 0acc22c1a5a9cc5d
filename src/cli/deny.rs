//! `deny add`, `rm`, `ls` and `import`.

use std::io::Write;
use std::path::Path;

use ipfs_kit_content::deny::{MAX_LIST_LEN_BYTES, Rule, parse_list};
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::limits::DENY_RULES_MAX;
use ipfs_kit_core::ops::{
    DenyAdd, DenyImport, DenyLocalLs, DenyLocalRm, DenyLs, DenyRequest, DenyRm, DenyStage,
    DenyStageRequest,
};
use serde_json::json;

use super::args::DenyCommand;
use super::error::{CliError, Done, VerbResult};
use super::local_rows;
use super::output::Column;
use super::progress::Progress;
use super::session::Session;
use super::source::Source;

static RULES: &[Column] = &[Column::text("RULE", "/rule")];
static IMPORTED: &[Column] = &[Column::text("RULES", "/rules")];

/// How an older node and an older cluster version refuse `deny.stage`.
const UNSUPPORTED: [Code; 2] = [Code::UnknownOperation, Code::Conflict];

/// Runs the command.
pub async fn run<W: Write>(session: &mut Session<W>, command: DenyCommand) -> VerbResult {
    let changed = match command {
        DenyCommand::Add { rules } => session.client.run::<DenyAdd>(&DenyRequest { rules }).await?,
        DenyCommand::Rm { rules, local: true } => {
            session.client.run::<DenyLocalRm>(&DenyRequest { rules }).await?
        }
        DenyCommand::Rm { rules, local: false } => {
            session.client.run::<DenyRm>(&DenyRequest { rules }).await?
        }
        DenyCommand::Ls => return list(session).await,
        DenyCommand::Import { file } => return import(session, &file).await,
    };
    let rows: Vec<_> = changed.rules.iter().map(|rule| json!({ "rule": rule })).collect();
    session.print_all(&rows, RULES)?;
    Ok(Done::Fully)
}

async fn list<W: Write>(session: &mut Session<W>) -> VerbResult {
    let mut rules =
        local_rows::read::<DenyLocalLs, DenyLs, _>(session, |it| (it.items, it.next)).await?;
    // The cluster's rules override local ones.
    rules.sort_by_key(|rule| (!rule.local, rule.item.order));
    local_rows::print(session, &rules, RULES, "ipfs-kit deny rm --local")
}

fn read(file: &Path) -> Result<Vec<Rule>, CliError> {
    let bytes = Source::open(file)?.read_bounded(MAX_LIST_LEN_BYTES as u64, "a denylist")?;
    let refused = |reason: &dyn std::fmt::Display| {
        CliError::new(Code::Usage, format!("{} is not a denylist: {reason}", file.display()))
            .hint("nothing was added; a denylist is UTF-8 text with one rule a line, such as /ipfs/CID or //HASH")
    };
    let text = str::from_utf8(&bytes).map_err(|_| refused(&"it is not UTF-8"))?;
    let rules = parse_list(text).map_err(|reason| refused(&reason))?;
    // A download that failed often leaves an empty file.
    if rules.is_empty() { Err(refused(&"it has no rules")) } else { Ok(rules) }
}

async fn import<W: Write>(session: &mut Session<W>, file: &Path) -> VerbResult {
    let rules = read(file)?;
    let mut progress = Progress::items(rules.len() as u64, session.verbosity());
    let imported = upload(session, &rules, &mut progress).await;
    progress.finish();
    imported?;
    session.print(&json!({ "rules": rules.len() }), IMPORTED, "/rules")?;
    Ok(Done::Fully)
}

async fn upload<W: Write>(
    session: &mut Session<W>,
    rules: &[Rule],
    progress: &mut Progress,
) -> Result<(), CliError> {
    let first = session
        .client
        .run::<DenyStage>(&DenyStageRequest { rules: Vec::new(), upload: None })
        .await;
    let mut upload = match first.map_err(CliError::from) {
        Err(error) if UNSUPPORTED.iter().any(|code| error.code() == *code) => {
            return add_each(session, rules, progress).await;
        }
        first => first?,
    };
    let mut sent = 0;
    for rules in DenyStageRequest::parts(rules.iter().map(Rule::to_string)) {
        sent += rules.len() as u64;
        upload = session
            .client
            .run::<DenyStage>(&DenyStageRequest { rules, upload: Some(upload) })
            .await?;
        progress.set(sent);
    }
    session.client.run::<DenyImport>(&upload.into()).await?;
    Ok(())
}

/// For a cluster below version 14.
async fn add_each<W: Write>(
    session: &mut Session<W>,
    rules: &[Rule],
    progress: &mut Progress,
) -> Result<(), CliError> {
    for (added, some) in (0..).step_by(DENY_RULES_MAX).zip(rules.chunks(DENY_RULES_MAX)) {
        progress.set(added);
        let request = DenyRequest { rules: some.iter().map(Rule::to_string).collect() };
        session.client.run::<DenyAdd>(&request).await.inspect_err(|_| {
            session.say(&format!(
                "the first {added} of {} rules were added; importing again is harmless",
                rules.len()
            ));
        })?;
    }
    Ok(())
}
