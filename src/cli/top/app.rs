//! What `top` shows, and how keys change that.

use ipfs_kit_core::ops::Overview;
use ratatui::crossterm::event::{KeyCode, KeyEvent, KeyModifiers};

use super::listing::{self, Listing, Page};

/// Rows that Page Up and Page Down move by.
const JUMP_ROWS: usize = 10;
/// Most characters in a filter.
const FILTER_CHARS_MAX: usize = 128;
/// Most pages that Esc can go back through.
const DEPTH_MAX: usize = 64;

/// The pages that have a number key, with their titles.
pub(super) const TABS: [(&str, Page); 4] = [
    ("Overview", Page::Overview),
    ("Members", Page::Members),
    ("Pins", Page::Pins(None)),
    ("Tasks", Page::Tasks(None)),
];

/// A page with its filter.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Query {
    pub page: Page,
    pub filter: String,
}

/// An answer of the node, or why there is none.
pub(super) enum Update {
    Overview(Result<Box<Overview>, String>),
    List(Result<Box<Listing>, String>),
}

/// What keys go to.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Mode {
    Browse,
    Filter,
    Help,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Outcome {
    Continue,
    Quit,
}

pub(super) struct App {
    pub overview: Overview,
    /// Why the last request for an overview failed.
    pub error: Option<String>,
    pub mode: Mode,
    /// The position in [`TABS`].
    pub tab: usize,
    query: Query,
    selected: usize,
    /// The pages that led to this one, each with its selected row.
    parents: Vec<(Query, usize)>,
    /// The answer to `query`, for pages that are not made from the overview; `None` until it arrives.
    list: Option<Result<Box<Listing>, String>>,
}

impl App {
    pub(super) fn new(overview: Overview) -> Self {
        Self {
            overview,
            error: None,
            mode: Mode::Browse,
            tab: 0,
            query: Query { page: Page::Overview, filter: String::new() },
            selected: 0,
            parents: Vec::new(),
            list: None,
        }
    }

    pub(super) fn query(&self) -> Query {
        self.query.clone()
    }

    pub(super) fn update(&mut self, update: Update) {
        match update {
            Update::Overview(Ok(overview)) => (self.overview, self.error) = (*overview, None),
            Update::Overview(Err(error)) => self.error = Some(error),
            Update::List(list) => self.list = Some(list),
        }
    }

    /// The current page, filtered, and its selected row.
    pub(super) fn listing(&self) -> (Listing, usize) {
        let mut listing = match (&self.query.page, &self.list) {
            (Page::Overview | Page::Members, _) => listing::members(&self.overview),
            (Page::Member(node), _) => listing::member(&self.overview, *node),
            (_, Some(Ok(list))) => (**list).clone(),
            (_, Some(Err(error))) => Listing::note(format!("Error: {error}")),
            (_, None) => Listing::note("Loading...".into()),
        };
        listing.filter(&self.query.filter);
        let selected = self.selected.min(listing.rows.len().saturating_sub(1));
        (listing, selected)
    }

    pub(super) fn press(&mut self, key: KeyEvent) -> Outcome {
        if key.modifiers.contains(KeyModifiers::CONTROL) {
            // Raw mode sends no SIGINT.
            return if key.code == KeyCode::Char('c') { Outcome::Quit } else { Outcome::Continue };
        }
        let before = self.query();
        match (self.mode, key.code) {
            (Mode::Filter, code) => self.edit_filter(code),
            (_, KeyCode::Char('q')) => return Outcome::Quit,
            (Mode::Help, _) => self.mode = Mode::Browse,
            (Mode::Browse, code) => self.browse(code),
        }
        if self.query != before {
            self.list = None;
        }
        Outcome::Continue
    }

    fn edit_filter(&mut self, code: KeyCode) {
        let filter = &mut self.query.filter;
        match code {
            KeyCode::Char(typed) if filter.chars().count() < FILTER_CHARS_MAX => filter.push(typed),
            KeyCode::Backspace => {
                filter.pop();
            }
            KeyCode::Esc => {
                filter.clear();
                self.mode = Mode::Browse;
            }
            KeyCode::Enter => self.mode = Mode::Browse,
            _ => return,
        }
        self.selected = 0;
    }

    fn browse(&mut self, code: KeyCode) {
        let (listing, selected) = self.listing();
        match code {
            KeyCode::Char('?') => self.mode = Mode::Help,
            KeyCode::Char('/') => {
                // A search starts at the beginning of the list.
                if let Page::Pins(after) = &mut self.query.page {
                    *after = None;
                }
                self.mode = Mode::Filter;
            }
            KeyCode::Char(digit @ '1'..='4') => self.show_tab(digit as usize - '1' as usize),
            KeyCode::Tab => self.show_tab(self.tab + 1),
            KeyCode::BackTab => self.show_tab(self.tab + TABS.len() - 1),
            KeyCode::Down | KeyCode::Char('j') => self.selected = selected + 1,
            KeyCode::Up | KeyCode::Char('k') => self.selected = selected.saturating_sub(1),
            KeyCode::PageDown => self.selected = selected + JUMP_ROWS,
            KeyCode::PageUp => self.selected = selected.saturating_sub(JUMP_ROWS),
            KeyCode::Home => self.selected = 0,
            KeyCode::End => self.selected = listing.rows.len(),
            KeyCode::Enter => {
                let target = listing.rows.get(selected).and_then(|row| row.target.clone());
                self.open(target, String::new());
            }
            KeyCode::Char('n') => self.open(listing.next, self.query.filter.clone()),
            KeyCode::Esc => self.back(),
            _ => {}
        }
    }

    fn show_tab(&mut self, tab: usize) {
        self.tab = tab % TABS.len();
        let (_, page) = TABS[self.tab].clone();
        (self.query, self.selected) = (Query { page, filter: String::new() }, 0);
        self.parents.clear();
    }

    fn open(&mut self, page: Option<Page>, filter: String) {
        let Some(page) = page else { return };
        if self.parents.len() == DEPTH_MAX {
            self.parents.remove(0);
        }
        let parent = std::mem::replace(&mut self.query, Query { page, filter });
        self.parents.push((parent, std::mem::take(&mut self.selected)));
    }

    /// Clears a filter that was typed on this page, or else returns to the page before.
    fn back(&mut self) {
        let is_inherited =
            self.parents.last().is_some_and(|(it, _)| it.filter == self.query.filter);
        if !self.query.filter.is_empty() && !is_inherited {
            self.query.filter.clear();
        } else if let Some(parent) = self.parents.pop() {
            (self.query, self.selected) = parent;
        } else {
            self.show_tab(0);
        }
    }
}
