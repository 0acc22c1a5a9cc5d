//! The real terminal: taken over while a [`Screen`] exists, and restored when it is dropped or the program panics.

use std::io::{self, IsTerminal, Stdout};
use std::mem::ManuallyDrop;
use std::sync::atomic::{AtomicBool, Ordering};

use ipfs_kit_core::error_code::Code;
use ratatui::backend::CrosstermBackend;
use ratatui::crossterm::cursor::Show;
use ratatui::crossterm::event::{self, Event, KeyEvent};
use ratatui::crossterm::execute;
use ratatui::crossterm::terminal::{
    EnterAlternateScreen, LeaveAlternateScreen, disable_raw_mode, enable_raw_mode,
};
use ratatui::{Frame, Terminal};
use tokio::sync::mpsc;

use crate::error::CliError;

/// Keys that may wait to be handled.
const KEYS_MAX: usize = 64;

/// Whether the terminal has to be restored. Doing that twice would move the cursor back over a panic's message.
static IS_TAKEN: AtomicBool = AtomicBool::new(false);

/// Fails unless input and output are a terminal that can position its cursor.
pub(super) fn check() -> Result<(), CliError> {
    let why = if !io::stdout().is_terminal() {
        "standard output is not one"
    } else if !io::stdin().is_terminal() {
        "standard input is not one"
    } else if std::env::var_os("TERM").is_some_and(|name| name == "dumb") {
        "TERM is dumb"
    } else {
        return Ok(());
    };
    Err(CliError::new(Code::Usage, format!("top needs an interactive terminal, but {why}"))
        .hint("ipfs-kit call cluster.overview prints the same data as JSON"))
}

fn failed(error: io::Error) -> CliError {
    CliError::new(Code::Io, "cannot use the terminal").because(&error)
}

fn restore() {
    if IS_TAKEN.swap(false, Ordering::SeqCst) {
        // Both fail only if the terminal is gone.
        let _ = disable_raw_mode();
        let _ = execute!(io::stdout(), LeaveAlternateScreen, Show);
    }
}

/// The alternate screen, in raw mode. Ratatui's own destructor would panic if the terminal has been closed.
pub(super) struct Screen(ManuallyDrop<Terminal<CrosstermBackend<Stdout>>>);

impl Screen {
    pub(super) fn enter() -> Result<Self, CliError> {
        let terminal = Terminal::new(CrosstermBackend::new(io::stdout())).map_err(failed)?;
        let screen = Self(ManuallyDrop::new(terminal));
        let report = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |panic| {
            restore();
            report(panic);
        }));
        enable_raw_mode().map_err(failed)?;
        IS_TAKEN.store(true, Ordering::SeqCst);
        execute!(io::stdout(), EnterAlternateScreen).map_err(failed)?;
        Ok(screen)
    }

    pub(super) fn draw(&mut self, render: impl FnOnce(&mut Frame<'_>)) -> Result<(), CliError> {
        self.0.draw(render).map(drop).map_err(failed)
    }
}

impl Drop for Screen {
    fn drop(&mut self) {
        restore();
    }
}

/// The keys that are pressed; `None` for other events, such as a new size. It closes when reading fails.
pub(super) fn keys() -> Result<mpsc::Receiver<Option<KeyEvent>>, CliError> {
    let (sender, keys) = mpsc::channel(KEYS_MAX);
    let read = move || {
        while let Ok(event) = event::read() {
            let key = if let Event::Key(key) = event { Some(key) } else { None };
            if sender.blocking_send(key).is_err() {
                return;
            }
        }
    };
    // Not on the runtime's blocking pool, which is waited for at exit.
    std::thread::Builder::new().name("keys".to_owned()).spawn(read).map_err(failed)?;
    Ok(keys)
}
