//! `node join`: a node that was alone becomes a member.

use std::io::Write;
use std::time::Duration;

use ipfs_kit_config::{self as config, Loaded};
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::member::Role;
use ipfs_kit_core::ops::{NodeInfo, NodeJoin, NodeJoinRequest, NodeRequest, NodeShow};

use super::args::Globals;
use super::client;
use super::error::{CliError, Done, VerbResult};
use super::init;
use super::members::MEMBER;
use super::output::Output;
use super::session::Session;

/// Between two looks at a node that starts anew.
const LOOK_EVERY: Duration = Duration::from_millis(100);
/// How long it may take until it serves as a member. It is one by then.
const SERVES_WITHIN: Duration = Duration::from_secs(60);

/// Runs the command.
pub async fn run<W: Write>(
    globals: &Globals,
    mut output: Output<W>,
    token: &str,
    role: Option<Role>,
) -> VerbResult {
    let token = init::join_token(Some(token))?
        .ok_or_else(|| CliError::new(Code::Token, "no join token was given"))?;
    token.warn();
    let loaded = config::load(&globals.sources(Vec::new())).map_err(CliError::from)?;
    let request = NodeJoinRequest { token: token.text.clone(), role };
    let joined = match client::find(globals, &loaded) {
        Ok(client) => client.run::<NodeJoin>(&request).await.map_err(CliError::from),
        Err(error) => Err(error),
    };
    let joined = match joined {
        Err(error) if error.code().known() == Some(Code::NoNode) => {
            return at_next_start(globals, &mut output, &token.text, role);
        }
        joined => joined?,
    };
    let info =
        tokio::time::timeout(SERVES_WITHIN, serving(globals, &loaded)).await.map_err(|_| {
            CliError::new(Code::Timeout, "this node has joined but is not yet serving as a member")
                .hint("see its log for the reason, and ipfs-kit status for its state")
        })?;
    // Only now, because the node has no socket while it restarts.
    let mut session = Session::open(globals, output)?;
    session.say(&format!(
        "this node is {} of cluster {}; it keeps its content, and its pins become cluster pins",
        joined.node, joined.cluster
    ));
    session.print(&info, MEMBER, "/node")?;
    Ok(Done::Fully)
}

/// The node as its cluster sees it, once it has started anew and a leader answers.
async fn serving(globals: &Globals, loaded: &Loaded) -> NodeInfo {
    let own = NodeRequest { node: String::new() };
    loop {
        // Its address may be another one now.
        if let Ok(client) = client::find(globals, loaded)
            && let Ok(info) = client.run::<NodeShow>(&own).await
        {
            return info;
        }
        tokio::time::sleep(LOOK_EVERY).await;
    }
}

/// Writes the token down, as `init --join` does.
fn at_next_start<W: Write>(
    globals: &Globals,
    output: &mut Output<W>,
    token: &str,
    role: Option<Role>,
) -> VerbResult {
    let role = match role {
        Some(role) => role,
        None => init::check_token(token, Role::Leecher)?.role_cap,
    };
    let flags = vec![config::Flag { path: "role", name: "--role", value: role.to_string() }];
    let loaded = config::load(&globals.sources(flags)).map_err(CliError::from)?;
    let folder = loaded.settings.folder.display().to_string();
    if !loaded.settings.folder.join("version").exists() {
        return Err(CliError::new(Code::NoNode, format!("there is no node in {folder}"))
            .hint(format!("create one that joins: ipfs-kit --folder {folder} init --join -"))
            .into());
    }
    let made = init::make(&loaded, Some(token))?;
    output.prose(&format!(
        "{} is not running and will join at its next start; it keeps its content, and its pins become cluster \
         pins\n\
         next: ipfs-kit --folder {folder} up\n",
        made.settings.name
    ))?;
    Ok(Done::Fully)
}
