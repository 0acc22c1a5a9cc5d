//! The layout of `top`. Every text from the node passes [`plain`], so that names cannot steer the terminal.

use std::time::Duration;

use ratatui::Frame;
use ratatui::layout::{Constraint, Layout, Rect};
use ratatui::style::{Color, Modifier, Style};
use ratatui::text::{Line, Span};
use ratatui::widgets::{Paragraph, Row, Sparkline, Table, TableState};
use unicode_width::UnicodeWidthStr;

use super::app::{App, Mode, TABS};
use super::listing::{Listing, Page, Tone};
use super::summary::{self, CHARTS};
use crate::output::display_millis;
use crate::plain::printable;

/// Width of the labels of fields.
const LABEL_WIDTH: usize = 11;
/// Most lines that one notice takes.
const NOTICE_LINES_MAX: usize = 3;
/// Height of the charts with their titles.
const CHART_HEIGHT: u16 = 4;
/// The charts give way if they would leave the members fewer lines than this.
const TABLE_HEIGHT_MIN: u16 = 5;
/// Spaces between two columns.
const GAP: u16 = 2;
/// Widest column; a longer text is cut off.
const COLUMN_WIDTH_MAX: usize = 200;
/// An overview that has not been refreshed for this long shows its age.
const LATE: Duration = Duration::from_secs(3);

const BOLD: Style = Style::new().add_modifier(Modifier::BOLD);
const REVERSED: Style = Style::new().add_modifier(Modifier::REVERSED);

const HELP: [(&str, &str); 10] = [
    ("1-4, Tab", "Overview, members, pins, tasks"),
    ("Up, Down", "Select a row; also k, j, Page Up, Page Down, Home and End"),
    ("Enter", "Open the selected member, pin or task"),
    ("n", "Show the next page of a long list"),
    ("/", "Filter the list; for pins, by status, CID or part of a name"),
    ("Esc", "Clear the filter, or go back"),
    ("?", "Show this help"),
    ("q, Ctrl-C", "Quit"),
    ("", ""),
    ("", "The charts cover the last hour. A * marks the leader."),
];

fn plain(text: &str) -> String {
    printable(text).into_owned()
}

fn style(tone: Tone) -> Style {
    match tone {
        Tone::Normal => Style::new(),
        Tone::Warning => Style::new().fg(Color::Yellow),
        Tone::Bad => Style::new().fg(Color::Red),
    }
}

/// Draws the whole screen. The node last answered `silence` ago.
pub(super) fn draw(frame: &mut Frame<'_>, app: &App, silence: Duration) {
    let rows = [Constraint::Length(1), Constraint::Fill(1), Constraint::Length(1)];
    let [head, mut area, foot] = Layout::vertical(rows).areas(frame.area());
    let (listing, selected) = app.listing();
    frame.render_widget(header(app, silence), head);
    frame.render_widget(footer(app, &listing), foot);
    if app.mode == Mode::Help {
        let help = HELP.iter().map(|(keys, action)| field(keys, action));
        return put(frame, &mut area, help.collect());
    }
    let error = app.error.iter().map(|error| (format!("No update: {error}"), Tone::Bad));
    let notices = error.chain(summary::notices(&app.overview));
    let width = usize::from(area.width);
    put(frame, &mut area, notices.flat_map(|(text, tone)| wrapped(&text, tone, width)).collect());
    if app.query().page == Page::Overview {
        let fields = summary::fields(&app.overview);
        put(frame, &mut area, fields.iter().map(|(label, text)| field(label, text)).collect());
        if area.height > CHART_HEIGHT + TABLE_HEIGHT_MIN {
            charts(frame, take(&mut area, CHART_HEIGHT), app);
        }
    }
    let note = listing.note.iter().flat_map(|note| wrapped(note, Tone::Warning, width));
    let fields = listing.fields.iter().map(|(label, text)| field(label, text));
    put(frame, &mut area, note.chain(fields).collect());
    if !listing.header.is_empty() {
        table(frame, area, &listing, selected);
    }
}

/// Takes lines and one empty line from the top of an area, as far as it has them.
fn take(area: &mut Rect, height: u16) -> Rect {
    let taken = Rect { height: height.min(area.height), ..*area };
    let used = height.saturating_add(1).min(area.height);
    *area = Rect { y: area.y + used, height: area.height - used, ..*area };
    taken
}

fn put(frame: &mut Frame<'_>, area: &mut Rect, lines: Vec<Line<'static>>) {
    if !lines.is_empty() {
        let height = u16::try_from(lines.len()).unwrap_or(u16::MAX);
        frame.render_widget(Paragraph::new(lines), take(area, height));
    }
}

fn field(label: &str, text: &str) -> Line<'static> {
    Line::from(vec![Span::styled(format!("{label:LABEL_WIDTH$}"), BOLD), Span::raw(plain(text))])
}

/// Breaks a text at spaces. Ratatui can do that too, but does not tell how many lines it takes.
fn wrapped(text: &str, tone: Tone, width: usize) -> Vec<Line<'static>> {
    let (text, mut lines) = (plain(text), Vec::<String>::new());
    for word in text.split(' ') {
        match lines.last_mut() {
            Some(line) if line.as_str().width() + word.width() < width => line.extend([" ", word]),
            _ => lines.push(word.to_owned()),
        }
    }
    lines.into_iter().take(NOTICE_LINES_MAX).map(|line| Line::styled(line, style(tone))).collect()
}

fn header(app: &App, silence: Duration) -> Line<'static> {
    let tab = |(at, (title, _)): (usize, (&str, Page))| {
        let style = if at == app.tab { REVERSED } else { Style::new() };
        Span::styled(format!(" {} {title} ", at + 1), style)
    };
    let mut spans: Vec<Span<'static>> = TABS.into_iter().enumerate().map(tab).collect();
    if app.overview.stale || app.error.is_some() || silence >= LATE {
        let age = display_millis(app.overview.age_ms.saturating_add(silence.as_millis() as u64));
        spans.push(Span::styled(format!(" Last known state, {age} old"), style(Tone::Bad)));
    }
    Line::from(spans)
}

fn footer(app: &App, listing: &Listing) -> Line<'static> {
    let filter = plain(&app.query().filter);
    let next = if listing.next.is_some() { "n next page  " } else { "" };
    Line::from(match app.mode {
        Mode::Help => "Press a key to go back".to_owned(),
        Mode::Filter => format!("/{filter}_  Enter keep  Esc clear"),
        Mode::Browse if filter.is_empty() => {
            format!("Enter open  / filter  {next}Esc back  ? help  q quit")
        }
        Mode::Browse => format!("/{filter}  Enter open  {next}Esc back  ? help  q quit"),
    })
}

fn charts(frame: &mut Frame<'_>, area: Rect, app: &App) {
    let areas = Layout::horizontal([Constraint::Fill(1); CHARTS.len()]).spacing(GAP).split(area);
    for (chart, area) in CHARTS.iter().zip(areas.iter()) {
        let [title, bars] =
            Layout::vertical([Constraint::Length(1), Constraint::Fill(1)]).areas(*area);
        frame.render_widget(Line::styled(chart.title(&app.overview), BOLD), title);
        let columns = chart.columns(&app.overview, bars.width);
        let sparkline = Sparkline::default().data(columns).style(Style::new().fg(Color::Cyan));
        frame.render_widget(sparkline, bars);
    }
}

/// Each column is as wide as its widest cell. While they do not fit, the widest one gives way.
fn widths(header: &[&str], rows: &[Vec<String>], available: u16) -> Vec<Constraint> {
    let widest = |(at, title): (usize, &&str)| {
        let cells = rows.iter().filter_map(|row| row.get(at)).map(|cell| cell.as_str().width());
        cells.fold(title.len(), usize::max).min(COLUMN_WIDTH_MAX)
    };
    let mut widths: Vec<usize> = header.iter().enumerate().map(widest).collect();
    let gaps = usize::from(GAP) * header.len().saturating_sub(1);
    let excess = (widths.iter().sum::<usize>() + gaps).saturating_sub(usize::from(available));
    for _ in 0..excess {
        if let Some(width) = widths.iter_mut().max() {
            *width = width.saturating_sub(1);
        }
    }
    widths.into_iter().map(|width| Constraint::Length(width as u16)).collect()
}

fn table(frame: &mut Frame<'_>, mut area: Rect, listing: &Listing, selected: usize) {
    if listing.rows.is_empty() {
        let text = match listing.next {
            Some(_) => "No match so far. Press n to search further.",
            None => "Nothing to list.",
        };
        return put(frame, &mut area, vec![Line::from(text)]);
    }
    let cells: Vec<Vec<String>> =
        listing.rows.iter().map(|row| row.cells.iter().map(|cell| plain(cell)).collect()).collect();
    let widths = widths(listing.header, &cells, area.width);
    let rows = cells.into_iter().zip(&listing.rows);
    let table = Table::new(rows.map(|(cells, row)| Row::new(cells).style(style(row.tone))), widths)
        .header(Row::new(listing.header.iter().copied()).style(BOLD))
        .column_spacing(GAP)
        .row_highlight_style(REVERSED);
    frame.render_stateful_widget(table, area, &mut TableState::new().with_selected(Some(selected)));
}
