//! `deny add`, `rm`, `ls` and `import`.

use std::io::Write;
use std::path::Path;

use ipfs_kit_content::deny::{MAX_LIST_LEN_BYTES, Rule, parse_list};
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::limits::DENY_RULES_MAX;
use ipfs_kit_core::ops::{DenyAdd, DenyLs, DenyRequest, DenyRm, KeyPageRequest};
use serde_json::json;

use super::args::DenyCommand;
use super::error::{CliError, Done, VerbResult};
use super::output::Column;
use super::progress::Progress;
use super::session::Session;
use super::source::Source;

static RULES: &[Column] = &[Column::text("RULE", "/rule")];
static IMPORTED: &[Column] = &[Column::text("RULES", "/rules")];

/// Runs the command.
pub async fn run<W: Write>(session: &mut Session<W>, command: DenyCommand) -> VerbResult {
    let changed = match command {
        DenyCommand::Add { rules } => session.client.run::<DenyAdd>(&DenyRequest { rules }).await?,
        DenyCommand::Rm { rules } => session.client.run::<DenyRm>(&DenyRequest { rules }).await?,
        DenyCommand::Ls => return list(session).await,
        DenyCommand::Import { file } => return import(session, &file).await,
    };
    let rows: Vec<_> = changed.rules.iter().map(|rule| json!({ "rule": rule })).collect();
    session.print_all(&rows, RULES)?;
    Ok(Done::Fully)
}

async fn list<W: Write>(session: &mut Session<W>) -> VerbResult {
    let (mut rules, mut next) = (Vec::new(), Some(String::new()));
    while let Some(after) = next {
        let page = session.client.run::<DenyLs>(&KeyPageRequest { after }).await?;
        rules.extend(page.items);
        next = page.next;
    }
    rules.sort_by_key(|rule| rule.order);
    session.print_all(&rules, RULES)?;
    Ok(Done::Fully)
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
    let (mut progress, mut added) = (Progress::items(rules.len() as u64, session.verbosity()), 0);
    for some in rules.chunks(DENY_RULES_MAX) {
        let request = DenyRequest { rules: some.iter().map(Rule::to_string).collect() };
        if let Err(error) = session.client.run::<DenyAdd>(&request).await {
            progress.finish();
            session.say(&format!(
                "the first {added} of {} rules were added; importing again is harmless",
                rules.len()
            ));
            return Err(error.into());
        }
        added += some.len();
        progress.set(added as u64);
    }
    progress.finish();
    session.print(&json!({ "rules": added }), IMPORTED, "/rules")?;
    Ok(Done::Fully)
}
