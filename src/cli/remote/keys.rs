//! `remote key …`: the keys of encrypted remotes.

use std::io::Write;

use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::ops::{
    RemoteKeyLs, RemoteKeyReencrypt, RemoteKeyRequest, RemoteKeyRotate, RemoteRequest,
};
use ipfs_kit_remote::encryption::generate_key;
use serde_json::{Value, json};

use crate::args::{Globals, RemoteKeyCommand};
use crate::error::{CliError, Done, VerbResult};
use crate::output::{Column, Format, Output, Show};
use crate::plain::say;
use crate::progress::Verbosity;
use crate::session::Session;

static LIST: &[Column] = &[
    Column::text("KEY", "/id"),
    Column::shown("STATE", "/is_needed", Show::Custom(state)),
    Column::text("PACKS", "/packs"),
    Column::text("BACKUPS", "/backups"),
    Column::text("MARKERS", "/markers"),
];

static ROTATED: &[Column] = &[Column::text("NAME", "/name"), Column::text("CURRENT KEY", "/key")];

static REENCRYPTED: &[Column] =
    &[Column::text("PACKS QUEUED", "/packs"), Column::text("MARKERS REWRITTEN", "/markers")];

fn state(key: &Value) -> String {
    match (key["is_current"] == true, key["is_needed"] == true) {
        (true, _) => "current",
        (false, true) => "needed",
        (false, false) => "unused",
    }
    .to_owned()
}

/// Runs `remote key gen`, which needs no node.
pub(crate) fn generate<W: Write>(globals: &Globals, output: &mut Output<W>) -> VerbResult {
    let (key, id) = generate_key();
    match output.format() {
        Format::Table => output.line(&key)?,
        Format::Json | Format::Ndjson => output.record(&json!({"id": id, "key": key}), &[])?,
    }
    if globals.verbosity() > Verbosity::Quiet {
        say(&format!(
            "the key's ID is {id}; keep a copy of the key outside the cluster, because nothing can be restored without it"
        ));
    }
    Ok(Done::Fully)
}

/// Runs `remote key …`.
pub(super) async fn run<W: Write>(
    session: &mut Session<W>,
    command: RemoteKeyCommand,
) -> VerbResult {
    match command {
        RemoteKeyCommand::Gen => return generate(&session.globals().clone(), &mut session.out),
        RemoteKeyCommand::Ls { name } => {
            let list = session.client.run::<RemoteKeyLs>(&RemoteRequest { name }).await?;
            session.print_all(&list.items, LIST)?;
        }
        RemoteKeyCommand::Rotate { name, key } => {
            // Not by clap, whose error would repeat a key that was given in place of its ID.
            let key = key.parse().map_err(|rule: &str| CliError::new(Code::Usage, rule))?;
            let request = RemoteKeyRequest { name, key };
            let rotated = session.client.run::<RemoteKeyRotate>(&request).await?;
            session.print(&rotated, ROTATED, "/key")?;
            session.say(&format!(
                "existing objects still need their keys; ipfs-kit remote key reencrypt {} rewrites them",
                request.name
            ));
        }
        RemoteKeyCommand::Reencrypt { name } => {
            let request = RemoteRequest { name };
            let begun = session.client.run::<RemoteKeyReencrypt>(&request).await?;
            session.print(&begun, REENCRYPTED, "/packs")?;
            session.say(&format!(
                "packs are replaced in the background, and backups by newer ones; keep a key until ipfs-kit remote key \
                 ls {} shows it as unused",
                request.name
            ));
        }
    }
    Ok(Done::Fully)
}
