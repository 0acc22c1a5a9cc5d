//! `context add`, `use`, `ls` and `rm`.

use std::io::Write;

use ipfs_kit_client::Error;
use ipfs_kit_client::address::Endpoint;
use ipfs_kit_client::context::{Context, ContextError, Contexts};
use ipfs_kit_core::error_code::Code;
use serde_json::json;

use crate::args::{ContextCommand, Globals};
use crate::client::given_context;
use crate::error::{CliError, Done, Halt, VerbResult};
use crate::output::{Column, Output};
use crate::plain::say;

static CONTEXTS: &[Column] = &[
    Column::text("NAME", "/name"),
    Column::text("CURRENT", "/current"),
    Column::text("ENDPOINTS", "/endpoints"),
];

impl From<ContextError> for Halt {
    fn from(error: ContextError) -> Self {
        Error::from(error).into()
    }
}

/// Each subcommand ends by listing the contexts.
pub fn run<W: Write>(
    globals: &Globals,
    out: &mut Output<W>,
    command: ContextCommand,
) -> VerbResult {
    let contexts = Contexts::of_user()?;
    match command {
        ContextCommand::Add { name, endpoints } => {
            if !globals.yes && contexts.names()?.contains(&name) {
                let error = CliError::new(Code::Conflict, format!("the context {name} exists"));
                return Err(error.hint("pass --yes to replace it and its token").into());
            }
            contexts.put(&name, &new_context(globals, endpoints)?)?;
        }
        ContextCommand::Use { name } => contexts.select(&name)?,
        ContextCommand::Rm { name } => contexts.remove(&name)?,
        ContextCommand::Ls => {}
    }
    let (current, mut rows) = (contexts.current()?, out.rows(CONTEXTS));
    for name in contexts.names()? {
        let endpoints = contexts.get(&name)?.endpoints;
        rows.push(&json!({ "name": name, "current": current.as_ref() == Some(&name), "endpoints": endpoints }))?;
    }
    rows.finish()?;
    Ok(Done::Fully)
}

fn new_context(globals: &Globals, endpoints: Vec<Endpoint>) -> Result<Context, CliError> {
    let context = given_context(globals, endpoints)?;
    for endpoint in context.endpoints.iter().filter(|it| !it.is_tls && !it.address.leads_here()) {
        say(&format!("warning: traffic to {endpoint} is not encrypted; use an https:// URL"));
    }
    if context.endpoints.len() > 1 && !context.token.is_named() {
        say(
            "warning: a node's own token works on other nodes only with api.token_file; prefer ipfs-kit api token create",
        );
    }
    Ok(context)
}
