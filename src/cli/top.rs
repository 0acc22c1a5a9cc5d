//! `top`: the overview in a terminal, with lists of members, pins and tasks. It changes nothing.
//!
//! `app` has the state and the keys, `fetch` asks the node, `listing` and `summary` turn the answers into text, and
//! `draw` lays that out. Only `terminal` touches the real terminal.

use std::io::Write;
use std::time::Duration;

use ipfs_kit_client::Client;
use ipfs_kit_core::error_code::Code;
use tokio::time::{Instant, sleep};

use super::error::{CliError, Done, VerbResult};
use super::session::Session;
use app::{App, Outcome, Query, Update};
use terminal::Screen;

mod app;
mod draw;
mod fetch;
mod listing;
mod summary;
mod terminal;
#[cfg(test)]
mod tests;

/// Pause between two overviews.
const REFRESH: Duration = Duration::from_secs(1);
/// Pause between two refreshes of a list, which costs a master far more than an overview.
const LIST_REFRESH: Duration = Duration::from_secs(5);
/// Pause before a list is fetched for a new filter, so that typing does not send a request for each key.
const TYPING_PAUSE: Duration = Duration::from_millis(150);

/// Runs `top`.
pub async fn run<W: Write>(session: &mut Session<W>) -> VerbResult {
    terminal::check()?;
    let client = &session.client;
    // Before the screen is taken over, so that a node that is not running is an ordinary error.
    let mut app = App::new(fetch::overview(client).await?);
    let (mut screen, mut keys) = (Screen::enter()?, terminal::keys()?);
    let mut answered = Instant::now();
    let mut overview = Box::pin(next_overview(client));
    let mut list = Box::pin(next_list(client, app.query(), Duration::ZERO));
    loop {
        screen.draw(|frame| draw::draw(frame, &app, answered.elapsed()))?;
        tokio::select! {
            biased;
            key = keys.recv() => {
                let key = key.ok_or_else(|| CliError::new(Code::Io, "cannot read from the terminal"))?;
                let before = app.query();
                if key.is_some_and(|key| app.press(key) == Outcome::Quit) {
                    return Ok(Done::Fully);
                }
                if app.query() != before {
                    list = Box::pin(next_list(client, app.query(), TYPING_PAUSE));
                }
            }
            update = &mut overview => {
                if matches!(update, Update::Overview(Ok(_))) {
                    answered = Instant::now();
                }
                app.update(update);
                overview = Box::pin(next_overview(client));
            }
            update = &mut list => {
                app.update(update);
                list = Box::pin(next_list(client, app.query(), LIST_REFRESH));
            }
            // The age on the screen keeps counting while the node does not answer.
            () = sleep(REFRESH) => {}
        }
    }
}

async fn next_overview(client: &Client) -> Update {
    sleep(REFRESH).await;
    Update::Overview(fetch::overview(client).await.map(Box::new).map_err(|error| error.summary()))
}

async fn next_list(client: &Client, query: Query, pause: Duration) -> Update {
    sleep(pause).await;
    match fetch::list(client, &query).await.transpose() {
        Some(list) => Update::List(list.map(Box::new).map_err(|error| error.summary())),
        None => std::future::pending().await,
    }
}
