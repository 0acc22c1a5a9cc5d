//! `top` on a terminal buffer.

use std::time::Duration;

use ipfs_kit_core::alert::{Alert, AlertKey, AlertKind};
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::ops::{Overview, PinPage, PinStatusKind};
use ipfs_kit_core::task::TaskId;
use ratatui::Terminal;
use ratatui::backend::TestBackend;
use ratatui::crossterm::event::{KeyCode, KeyEvent, KeyModifiers};
use serde_json::{Value, from_value, json};

use super::app::{App, Outcome, Update};
use super::listing::{self, Listing, Page};
use super::{draw, fetch, summary};

const CID: &str = "bafkreifzjut3te2nhyekklss27nh3k72ysco7y32koao5eei66wof36n5e";
const NOW_MS: u64 = 1_800_000_000_000;
/// Clears the screen, starts a line and reverses the text's direction.
const HOSTILE: &str = "a\u{1b}[2J\nb\u{202e}c";
const ESCAPED: &str = r"a\u{1b}[2J\nb\u{202e}c";

fn space() -> Value {
    json!({"used_bytes": 100, "free_bytes": 900, "promised_bytes": 200, "replicas_without_size": 0})
}

fn overview(worker: &str) -> Overview {
    let member = |node: u64, name: &str, role: &str, state: &str, lag: Option<u64>| {
        json!({"node": node, "name": name, "role": role, "zone": "eu", "state": state,
            "raft": if lag.is_some() { "voter" } else { "none" }, "raft_lag": lag,
            "replicas": 5, "pending": 0, "space": space()})
    };
    let point = |age_ms: u64, risk: u64| {
        json!({"at_ms": NOW_MS - age_ms, "members_up": 2, "pins": 12, "pins_at_risk": risk,
            "used_bytes": 100, "bytes_per_s": 50})
    };
    let health = json!({"level": "degraded", "remedy": "`node.ls` lists them",
        "summary": format!("2 pins are under-replicated because {worker} is away")});
    let by_status = json!({"pinned": 10, "partial": 0, "pinning": 2, "surplus": 0, "failed": 0});
    let transfers = json!({"replicas": 2, "bytes_left": 500, "repairing": 2, "repairs_queued": 0,
        "draining": 0, "bytes_per_s": 50, "replicas_per_min": 1, "time_left_ms": 10_000});
    let members =
        [member(1, "m1", "master", "up", Some(7)), member(2, worker, "worker", "away", None)];
    let history = [point(3_500_000, 9), point(30_000, 4), point(0, 2)];
    from_value(json!({
        "at_ms": NOW_MS, "stale": false, "age_ms": 0, "health": health, "members": members,
        "quorum": {"leader": 1, "term": 3, "has_quorum": true, "voters": 1, "voters_up": 1, "needed": 1},
        "pins": {"by_status": by_status, "unavailable": 0, "under_replicated": 2},
        "space": space(), "transfers": transfers, "history": history, "alerts": [],
    }))
    .unwrap()
}

fn pins(name: &str) -> PinPage {
    let replica = json!({"node": 2, "name": name, "liveness": "alive", "state": {"failed": {"reason": name}}});
    let pin = json!({"cid": CID, "name": name, "status": "failed", "replicas_min": 1, "replicas_max": 2,
        "replicas_live": 0, "kind": "file", "revision": 1, "created_ms": NOW_MS, "metadata": {},
        "replicas": [replica]});
    from_value(json!({"items": [pin], "next": CID})).unwrap()
}

/// The screen's lines, with runs of spaces reduced to one.
fn screen_of(app: &App, width: u16, height: u16, silence: Duration) -> String {
    let mut terminal = Terminal::new(TestBackend::new(width, height)).unwrap();
    terminal.draw(|frame| draw::draw(frame, app, silence)).unwrap();
    let buffer = terminal.backend().buffer();
    let line = |y: u16| {
        let text: String = (0..width).map(|x| buffer[(x, y)].symbol()).collect();
        text.split(' ').filter(|word| !word.is_empty()).collect::<Vec<_>>().join(" ")
    };
    (0..height).map(line).collect::<Vec<_>>().join("\n")
}

fn screen(app: &App) -> String {
    screen_of(app, 80, 24, Duration::ZERO)
}

#[track_caller]
fn assert_shows(screen: &str, parts: &[&str]) {
    for part in parts {
        assert!(screen.contains(part), "{part:?} is not in\n{screen}");
    }
}

/// `\n` is Enter and `\x1b` is Esc.
fn press(app: &mut App, keys: &str) {
    for key in keys.chars() {
        let code = match key {
            '\n' => KeyCode::Enter,
            '\x1b' => KeyCode::Esc,
            other => KeyCode::Char(other),
        };
        assert_eq!(app.press(KeyEvent::new(code, KeyModifiers::NONE)), Outcome::Continue);
    }
}

fn answer(app: &mut App, listing: Listing) {
    app.update(Update::List(Ok(Box::new(listing))));
}

#[test]
fn the_overview_fits_80_by_24() {
    let screen = screen(&App::new(overview("w1")));
    let parts = [
        "DEGRADED: 2 pins are under-replicated because w1 is away.",
        "Next step: ipfs-kit node ls lists them",
        "Leader n1 in term 3; 1 of 1 masters up, 1 needed",
        "Pins 12 (10 pinned, 2 pinning); 2 under-replicated",
        " promised, ",
        "Transfers 2 replicas (",
        "/s, about 10.0s left",
        "Repairs 2 active",
        "Pins at risk 2",
        "█",
        "n1 m1 master* eu up 7 5",
        "n2 w1 worker eu away - 5",
    ];
    assert_shows(&screen, &parts);
    assert!(!screen.contains("Last known"), "{screen}");
}

#[test]
fn alerts_and_rebalancing_are_shown() {
    let alert = |kind, silenced| {
        let cause = format!("cause {HOSTILE}");
        Alert {
            silenced,
            ..Alert::new(AlertKey { kind, node: None }, cause, String::new(), NOW_MS)
        }
    };
    let mut alerts = vec![alert(AlertKind::DiskFilling, true)];
    alerts.extend(std::iter::repeat_n(alert(AlertKind::ClockSkew, false), 5));
    let mut busy = Overview { alerts: Some(alerts), ..overview("w1") };
    let run = json!({"moved_replicas": 1, "moved_bytes": 100, "waiting": "repair"});
    busy.transfers.as_mut().unwrap().rebalance = Some(from_value(run).unwrap());
    let shown = screen(&App::new(busy));
    assert_eq!(shown.matches(&format!("Alert clock-skew: cause {ESCAPED}")).count(), 3, "{shown}");
    assert_shows(&shown, &["Alerts: 2 more, 1 silenced", " moved, waiting for repair", "n2 w1"]);
    assert!(!shown.contains("disk-filling"), "{shown}");
    let unknown = Overview { alerts: None, ..overview("w1") };
    assert_shows(&screen(&App::new(unknown)), &["Alerts unknown"]);
}

#[test]
fn a_chart_places_points_by_their_age() {
    let columns = summary::CHARTS[2].columns(&overview("w1"), 4);
    assert_eq!(columns, [Some(9), None, None, Some(4)]);
}

#[test]
fn a_filter_narrows_the_list_and_escape_goes_back_step_by_step() {
    let mut app = App::new(overview("quick"));
    press(&mut app, "2/qUi\n");
    assert_shows(&screen(&app), &["n2 quick", "/qUi"]);
    assert!(!screen(&app).contains("n1 m1"));
    press(&mut app, "\n");
    assert_shows(&screen(&app), &["Member n2", "State away"]);
    press(&mut app, "\x1b");
    assert_eq!((app.query().page, app.query().filter), (Page::Members, "qUi".to_owned()));
    press(&mut app, "\x1b");
    assert_shows(&screen(&app), &["n1 m1", "n2 quick"]);
    press(&mut app, "?");
    assert_shows(&screen(&app), &["Clear the filter, or go back"]);
    press(&mut app, "\x1b\x1b");
    assert_eq!(app.query().page, Page::Overview);
    assert_eq!(app.press(KeyEvent::new(KeyCode::Char('q'), KeyModifiers::NONE)), Outcome::Quit);
    press(&mut app, "/");
    assert_eq!(app.press(KeyEvent::new(KeyCode::Char('c'), KeyModifiers::CONTROL)), Outcome::Quit);
}

#[test]
fn pins_are_filtered_by_the_node_and_paged() {
    let cid: Cid = CID.parse().unwrap();
    let by_status = fetch::pin_request(None, "failed").page;
    assert_eq!((by_status.status, by_status.name), (Some(PinStatusKind::Failed), None));
    assert_eq!(fetch::pin_request(None, "photos").page.name.as_deref(), Some("photos"));
    assert_eq!(fetch::pin_request(None, CID).cid.as_ref(), Some(&cid));

    let mut app = App::new(overview("w1"));
    press(&mut app, "3/failed\n");
    answer(&mut app, listing::pins(&pins("photos")));
    assert_shows(&screen(&app), &["photos failed 0/2 - bafkrei", "n next page"]);
    press(&mut app, "n");
    assert_eq!(
        (app.query().page, app.query().filter),
        (Page::Pins(Some(cid)), "failed".to_owned())
    );
    assert_shows(&screen(&app), &["Loading..."]);
}

#[test]
fn a_task_opens_to_its_failed_items() {
    let task = json!({"id": 4, "name": "count", "kind": "noop", "namespace": "", "by": 1, "state": "failed",
        "items": 2, "running": 0, "succeeded": 1, "failed": 1, "queued_ms": NOW_MS, "revision": 9});
    let items = json!({"items": [{"item": 1, "state": "failed", "node": 2, "attempts": 3}]});
    let mut app = App::new(overview("w1"));
    press(&mut app, "4");
    answer(&mut app, listing::tasks(&from_value(json!({"items": [task.clone()]})).unwrap()));
    assert_shows(&screen(&app), &["count noop failed 1/2 0 1"]);
    press(&mut app, "\n");
    assert_eq!(app.query().page, Page::Task(TaskId(4), 0));
    answer(&mut app, listing::task(&from_value(task).unwrap(), &from_value(items).unwrap()));
    assert_shows(&screen(&app), &["1 succeeded, 0 running, 1 failed", "1 failed n2 3"]);
}

#[test]
fn hostile_names_are_shown_as_text() {
    let check = |app: &App, times: usize| {
        let screen = screen_of(app, 160, 30, Duration::ZERO);
        assert_eq!(screen.matches(ESCAPED).count(), times, "{screen}");
        assert!(!screen.contains(['\u{1b}', '\u{202e}']), "{screen:?}");
    };
    // The sentence of health has the name on every page.
    let mut app = App::new(overview(HOSTILE));
    check(&app, 2);
    press(&mut app, "3");
    answer(&mut app, listing::pins(&pins(HOSTILE)));
    check(&app, 2);
    press(&mut app, "\n");
    answer(&mut app, listing::pin(&pins(HOSTILE).items[0]));
    check(&app, 4);
    app.update(Update::Overview(Err(HOSTILE.into())));
    app.update(Update::List(Err(HOSTILE.into())));
    check(&app, 3);
}

#[test]
fn old_data_shows_its_age_and_a_failure_is_not_an_empty_list() {
    let mut app =
        App::new(Overview { stale: true, age_ms: 120_000, transfers: None, ..overview("w1") });
    assert_shows(&screen(&app), &["Last known state, 2m 0s old", "Transfers unknown"]);
    app.update(Update::Overview(Ok(Box::new(overview("w1")))));
    app.update(Update::Overview(Err("the node is not running".into())));
    let screen_later = screen_of(&app, 80, 24, Duration::from_secs(61));
    assert_shows(&screen_later, &["1m 1s old", "No update: the node is not running", "n1 m1"]);
    press(&mut app, "4");
    app.update(Update::List(Err("no quorum".into())));
    assert_shows(&screen(&app), &["Error: no quorum"]);
    assert!(!screen(&app).contains("Nothing to list"));
}

#[test]
fn the_selection_stays_visible_in_a_small_terminal() {
    let mut many = overview("last");
    let first = many.members[0].clone();
    many.members = std::iter::repeat_n(first, 50).chain(many.members.pop()).collect();
    let mut app = App::new(many);
    for (width, height) in [(1, 1), (3, 2), (10, 40), (200, 3)] {
        screen_of(&app, width, height, Duration::ZERO);
    }
    press(&mut app, &"j".repeat(60));
    assert_shows(&screen_of(&app, 80, 14, Duration::ZERO), &["n2 last"]);
}

#[test]
fn an_unavailable_pin_is_not_shown_as_pinning() {
    let mut page = pins("lost");
    (page.items[0].status, page.items[0].unavailable) = (PinStatusKind::Pinning, true);
    assert_eq!(listing::pins(&page).rows[0].cells[1], "unavailable");
}
