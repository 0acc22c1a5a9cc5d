//! The static files, which are part of the binary.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse, Response};
use ipfs_kit_client::commands;
use ipfs_kit_model::ops;
use serde_json::json;

const SCRIPT: &str = "text/javascript; charset=utf-8";
const STYLE: &str = "text/css; charset=utf-8";

/// The path, media type and content of each.
pub(crate) static FILES: &[(&str, &str, &str)] = &[
    ("/", "text/html; charset=utf-8", include_str!("assets/index.html")),
    ("/icon.svg", "image/svg+xml", include_str!("assets/icon.svg")),
    ("/base.css", STYLE, include_str!("assets/base.css")),
    ("/pages.css", STYLE, include_str!("assets/pages.css")),
    ("/actions.js", SCRIPT, include_str!("assets/actions.js")),
    ("/api.js", SCRIPT, include_str!("assets/api.js")),
    ("/content.js", SCRIPT, include_str!("assets/content.js")),
    ("/disks.js", SCRIPT, include_str!("assets/disks.js")),
    ("/dom.js", SCRIPT, include_str!("assets/dom.js")),
    ("/events.js", SCRIPT, include_str!("assets/events.js")),
    ("/format.js", SCRIPT, include_str!("assets/format.js")),
    ("/main.js", SCRIPT, include_str!("assets/main.js")),
    ("/members.js", SCRIPT, include_str!("assets/members.js")),
    ("/names.js", SCRIPT, include_str!("assets/names.js")),
    ("/overview.js", SCRIPT, include_str!("assets/overview.js")),
    ("/pins.js", SCRIPT, include_str!("assets/pins.js")),
    ("/remotes.js", SCRIPT, include_str!("assets/remotes.js")),
    ("/search.js", SCRIPT, include_str!("assets/search.js")),
    ("/tasks.js", SCRIPT, include_str!("assets/tasks.js")),
    ("/users.js", SCRIPT, include_str!("assets/users.js")),
    ("/widgets.js", SCRIPT, include_str!("assets/widgets.js")),
];

/// A module with the command of each operation, generated so that hints read as they do in the CLI.
static COMMANDS: LazyLock<String> = LazyLock::new(|| {
    let words: BTreeMap<_, _> =
        ops::ALL.iter().map(|it| (it.name, commands::words(it.name))).collect();
    let (words, arguments) = (json!(words), json!(commands::ARGUMENTS));
    format!("export const WORDS = {words};\nexport const ARGUMENTS = {arguments};\n")
});

/// `None` if no file has this path.
pub(crate) fn response(path: &str) -> Option<Response> {
    if path == "/commands.js" {
        return Some(([(CONTENT_TYPE, SCRIPT)], COMMANDS.as_str()).into_response());
    }
    let &(_, media_type, text) = FILES.iter().find(|file| file.0 == path)?;
    Some(([(CONTENT_TYPE, media_type)], text).into_response())
}
