//! `alerts` and `events`.

use std::io::Write;
use std::pin::pin;

use futures_util::StreamExt;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::event::{Event, EventId};
use ipfs_kit_core::limits::PAGE_MAX;
use ipfs_kit_core::ops::{self, EventsFollowRequest, EventsRequest, Nothing, SilenceRequest};
use serde_json::Value;

use super::args::{AlertsCommand, EventsArgs, millis};
use super::error::{CliError, Done, Halt, VerbResult};
use super::hint::with_commands;
use super::output::{Column, Format, Show, display_time, text};
use super::plain::{printable_json, say};
use super::session::{Session, to_value};

static ACTIVE: &[Column] = &[
    Column::shown("SEVERITY", "/severity", Show::Custom(severity)),
    Column::text("ALERT", "/kind"),
    Column::shown("RAISED", "/raised_ms", Show::Time),
    Column::text("CAUSE", "/cause"),
    Column::shown("NEXT STEP", "/hint", Show::Custom(next_step)),
];

static CLEARED: &[Column] = &[
    Column::text("ID", "/id"),
    Column::text("ALERT", "/kind"),
    Column::shown("RAISED", "/raised_ms", Show::Time),
    Column::shown("CLEARED", "/cleared_ms", Show::Time),
    Column::text("CAUSE", "/cause"),
];

static SILENCES: &[Column] = &[
    Column::text("ALERT", "/kind"),
    Column::shown("NODE", "/node", Show::Custom(subject)),
    Column::shown("UNTIL", "/until_ms", Show::Time),
    Column::text("COMMENT", "/comment"),
];

static TESTS: &[Column] = &[
    Column::text("WEBHOOK", "/webhook"),
    Column::shown("RESULT", "/error", Show::Custom(delivery)),
];

static EVENTS: &[Column] = &[
    Column::shown("TIME", "/at_ms", Show::Time),
    Column::text("ID", "/id"),
    Column::text("KIND", "/kind"),
    Column::text("ACTION", "/action"),
    Column::shown("MESSAGE", "/message", Show::Custom(message)),
];

/// Events that are listed without `--follow`; more than a master keeps.
const LISTED_MAX: usize = 20 * PAGE_MAX;
const MISSED: &str = "some events after this position are no longer kept";

fn severity(alert: &Value) -> String {
    let silenced = if alert["silenced"] == true { ", silenced" } else { "" };
    format!("{}{silenced}", text(&alert["severity"]))
}

fn next_step(alert: &Value) -> String {
    with_commands(&text(&alert["hint"]))
}

fn delivery(test: &Value) -> String {
    test["error"].as_str().unwrap_or("delivered").to_owned()
}

fn subject(silence: &Value) -> String {
    silence["node"].as_u64().map_or_else(|| "all".to_owned(), |node| format!("n{node}"))
}

fn message(event: &Value) -> String {
    match event["cid"].as_str() {
        Some(cid) => format!("{cid}: {}", text(&event["message"])),
        None => text(&event["message"]),
    }
}

/// Runs `alerts`.
pub async fn run<W: Write>(session: &mut Session<W>, command: AlertsCommand) -> VerbResult {
    match command {
        AlertsCommand::Ls { silences } => {
            let list = session.client.run::<ops::AlertsLs>(&Nothing {}).await?;
            match silences {
                true => session.print_all(&list.silences, SILENCES)?,
                false => session.print_all(&list.items, ACTIVE)?,
            }
        }
        AlertsCommand::History => {
            let history = session.client.run::<ops::AlertsHistory>(&Nothing {}).await?;
            session.print_all(&history.items, CLEARED)?;
        }
        AlertsCommand::Test => {
            let tests = session.client.run::<ops::AlertsTest>(&Nothing {}).await?.items;
            session.print_all(&tests, TESTS)?;
            let failed = tests.iter().filter(|test| test.error.is_some()).count();
            if failed > 0 {
                let message =
                    format!("{failed} of {} webhooks did not accept the test", tests.len());
                let hint = "check those servers, and their lines in alerts.webhooks_file, which the node reads when it starts";
                return Err(CliError::new(Code::Unavailable, message).hint(hint).into());
            }
        }
        AlertsCommand::Silence { kind, node, period, comment } => {
            let (for_ms, comment) = (millis(period), comment.unwrap_or_default());
            let request = SilenceRequest { kind, node, for_ms, comment };
            let list = session.client.run::<ops::AlertsSilence>(&request).await?;
            session.print_all(&list.silences, SILENCES)?;
        }
    }
    Ok(Done::Fully)
}

/// Runs `events`.
pub async fn events<W: Write>(session: &mut Session<W>, args: EventsArgs) -> VerbResult {
    let (after, kinds, last) = (args.after, args.kind.join(","), usize::from(args.last));
    if args.follow {
        return follow(session, &EventsFollowRequest { after, kinds, last }).await;
    }
    let limit = Some(if after.is_some() { PAGE_MAX } else { last });
    let mut request = EventsRequest { after, kinds, limit, within_ms: 0 };
    let (mut events, mut missed) = (Vec::new(), false);
    let continues_after = loop {
        let page = session.client.run::<ops::EventsLs>(&request).await?;
        let has_more = after.is_some() && page.items.len() == PAGE_MAX;
        missed |= page.missed;
        request.after = Some(page.next);
        events.extend(page.items);
        // A cluster may produce events as fast as they are read.
        if !has_more || events.len() >= LISTED_MAX {
            break request.after.filter(|_| has_more);
        }
    };
    session.print_all(&events, EVENTS)?;
    // Also with --quiet: an incomplete list must not look complete.
    if missed {
        say(MISSED);
    }
    if let Some(position) = continues_after {
        say(&format!("there may be more events; to continue, add --after {position}"));
    }
    Ok(if missed || continues_after.is_some() { Done::Degraded } else { Done::Fully })
}

async fn follow<W: Write>(session: &mut Session<W>, request: &EventsFollowRequest) -> VerbResult {
    let mut pages = pin!(session.client.follow_events(request).await?);
    let mut position: Option<EventId> = request.after;
    while let Some(page) = pages.next().await {
        if let (Err(_), Some(position)) = (&page, position) {
            session.say(&format!("to continue, add --after {position}"));
        }
        let page = page?;
        if page.missed {
            say(MISSED);
        }
        for event in &page.items {
            print_event(session, event)?;
        }
        position = Some(page.next);
    }
    Ok(Done::Fully)
}

/// One line for each event, at once. The stream has no end, so `--output json` prints JSON lines.
fn print_event<W: Write>(session: &mut Session<W>, event: &Event) -> Result<(), Halt> {
    let value = to_value(event)?;
    if session.out.format() != Format::Table {
        return Ok(session.out.line(&printable_json(&value.to_string()))?);
    }
    let (time, id) = (display_time(event.at_ms), text(&value["id"]));
    let (kind, action) = (event.kind.name(), &event.action);
    Ok(session
        .out
        .line(&format!("{time}  {id:<12}  {kind:<7}  {action:<10}  {}", message(&value)))?)
}
