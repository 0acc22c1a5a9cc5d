//! `dashboard`: a link that logs a browser in to the node's dashboard.

use std::io::Write;
use std::path::Path;

use ipfs_kit_actors::ports::Clock;
use ipfs_kit_adapters::clock::SystemClock;
use ipfs_kit_client::folder::{ApiToken, TOKEN_FILE};
use ipfs_kit_client::login;
use ipfs_kit_config::ApiAddress;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::ops::{Nothing, Whoami};
use serde_json::json;

use super::args::DashboardArgs;
use super::error::{CliError, Done, VerbResult};
use super::output::Column;
use super::session::Session;

static LINK: &[Column] = &[Column::text("URL", "/url")];

/// Runs the command.
pub async fn run<W: Write>(session: &mut Session<W>, args: DashboardArgs) -> VerbResult {
    // A link is of no use unless the node runs, and a killed node leaves its address behind.
    let caller = session.client.run::<Whoami>(&Nothing {}).await?;
    let url = match args.url {
        Some(url) => url,
        None => own_url(session)?,
    };
    if caller.token.is_some() {
        // A link would log in as the operator.
        session.print(&json!({ "url": url }), LINK, "/url")?;
        session.say("A named token cannot sign a link. Open this address and enter the token.");
        return Ok(Done::Fully);
    }
    let own = session.settings().folder.join(TOKEN_FILE);
    let globals = session.globals();
    let link = match (&globals.api, &globals.context) {
        (None, Some(name)) => sign(&url, &crate::client::saved_context(globals, name)?.token)?,
        _ => link(&url, globals.token_file.as_deref().unwrap_or(&own))?,
    };
    session.print(&json!({ "url": link }), LINK, "/url")?;
    session.say("The link works once, within 5 minutes, and logs in with every scope.");
    Ok(Done::Fully)
}

fn own_url<W: Write>(session: &Session<W>) -> Result<String, CliError> {
    let unknown = |why: &str| {
        CliError::new(Code::Usage, format!("the dashboard's URL is unknown, because {why}"))
            .hint("pass the URL at which your browser reaches it with --url")
    };
    if session.globals().is_remote() {
        return Err(unknown("the node is given by its API address"));
    }
    let settings = session.settings();
    match login::address(&settings.folder) {
        Some(ApiAddress::Unix(_)) => Err(unknown("it listens on a unix socket")),
        Some(address) => {
            Ok(address.url(!settings.dashboard.tls_certificate.as_os_str().is_empty()))
        }
        None => Err(CliError::new(Code::NotRunning, "this node does not serve the dashboard")
            .hint("set dashboard.listen to an address such as 127.0.0.1:4703, and restart it")),
    }
}

/// A login link for the dashboard at `url`, signed with the API token in a file.
pub fn link(url: &str, token_file: &Path) -> Result<String, CliError> {
    let token = ApiToken::read(token_file).map_err(|error| {
        CliError::new(Code::Unauthorised, "cannot sign a login link")
            .because(&error)
            .hint("run this as the node's user, or open the dashboard and enter a named token")
    })?;
    sign(url, &token)
}

fn sign(url: &str, token: &ApiToken) -> Result<String, CliError> {
    let code = login::issue(token.secret(), SystemClock.wall_ms()).map_err(|error| {
        CliError::new(Code::Internal, format!("cannot generate a login link: {error}"))
    })?;
    Ok(login::link(url, &code))
}
