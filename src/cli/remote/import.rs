//! `remote import`: adds the objects below a prefix as a directory, and pins it.
//!
//! [`listing`] turns the keys into a tree, whose files are downloaded in chunks. [`staging`] stores the chunks on the
//! node under temporary pins, which are all the state that resuming needs. The tree is then read from those pins and
//! uploaded as an ordinary add, so it gets the root CID and the guarantees of `add --hidden`.

use std::io::Write;
use std::time::Duration;

use futures_util::{StreamExt, stream};
use ipfs_kit_client::Client;
use ipfs_kit_core::ops::{Ack, AddEvent, AddOptions, Added};
use serde_json::json;

use super::bucket::{Bucket, Location, with_left_out};
use super::watch::Watch;
use crate::add::unverified;
use crate::args::{RemoteImportArgs, millis};
use crate::error::{CliError, Done, VerbResult};
use crate::output::{Column, Show};
use crate::pin::metadata_of_upload;
use crate::pin::remotes::upload_note;
use crate::session::{Session, to_value};
use listing::Listing;
use staging::Staging;

mod archive;
mod listing;
mod staging;

/// How long a call is retried, so that an election does not end a long import.
const PATIENCE: Duration = Duration::from_secs(30);
/// Chunks that are read from the node at once.
const READS_MAX: usize = 8;

static FIELDS: &[Column] = &[
    Column::text("ROOT", "/root"),
    Column::text("NAME", "/name"),
    Column::text("FILES", "/files"),
    Column::text("FOLDERS", "/directories"),
    Column::shown("SIZE", "/bytes", Show::Size),
    Column::shown("DOWNLOADED", "/downloaded_bytes", Show::Size),
    Column::text("COPIES", "/copies"),
];

/// Runs `remote import`.
pub async fn run<W: Write>(session: &mut Session<W>, args: RemoteImportArgs) -> VerbResult {
    let location = Location::parse(&args.url)?;
    let bucket = Bucket::open(session.settings(), location, &args.bucket)?;
    let client = session.client.clone().patient(PATIENCE);
    let mut options = options(&client, &args, &bucket.location).await?;
    let mut staging = Staging::load(client.clone(), &bucket.location, &mut options).await?;

    let progress = session.progress(format!("listing {}", args.url), None);
    let mut listing = Listing::read(&bucket).await?;
    progress.finish();
    let name = staging.name();
    session.say(&format!("until the import is complete, downloads are kept in pins named {name}"));

    let mut progress = session.progress("downloading", Some(listing.bytes()));
    let downloaded_bytes = staging.download(&bucket, &listing, &mut progress).await?;
    progress.finish();
    listing.remove_unreadable(&bucket).await?;

    let mut progress = session.progress("adding", Some(listing.bytes()));
    let watch = Watch::adding(&options.metadata, options.replicas_max);
    let mut added_bytes = 0;
    let on_event = |event: AddEvent| {
        if let AddEvent::Progress { bytes, .. } = event {
            added_bytes = bytes;
        }
        watch.follow(&event);
        progress.follow_add(&event, added_bytes);
    };
    let parts = stream::iter(archive::parts(&listing)).map(|part| staging.read(part));
    let adding = archive::add(&client, &options, parts.buffered(READS_MAX), on_event);
    let added = watch.during(&client, adding).await?;
    progress.finish();
    let removed = staging.remove().await;

    let mut report = to_value(&added)?;
    report["name"] = json!(options.name);
    report["downloaded_bytes"] = json!(downloaded_bytes);
    report["left_out"] = json!(listing.left_out.lines());
    session.print(&report, FIELDS, "/root")?;
    let done = replication(session, &added, &options);
    removed?;
    with_left_out(done, &listing.left_out, "imported")
}

async fn options(
    client: &Client,
    args: &RemoteImportArgs,
    location: &Location,
) -> Result<AddOptions, CliError> {
    let default_name = location.path.filename().unwrap_or(&location.bucket);
    Ok(AddOptions {
        private: args.privacy.private,
        name: args.name.clone().unwrap_or_else(|| default_name.to_owned()),
        profile: args.profile.map(|profile| profile.as_str().to_owned()),
        replicas_min: args.replicas.map(|replicas| replicas.min),
        replicas_max: args.replicas.map(|replicas| replicas.max),
        expires_in_ms: args.expire.map(millis),
        metadata: metadata_of_upload(args.metadata.pairs())?,
        constraint: crate::names::constraint(client, &args.place).await?,
        ack: args.ack.into(),
        ..AddOptions::default()
    })
}

/// Reports on remote copies and unverified replicas as `add` does.
fn replication<W: Write>(session: &Session<W>, added: &Added, options: &AddOptions) -> Done {
    let ack = options.ack;
    if let Some(note) = upload_note(&added.root, &options.metadata, options.replicas_max, ack) {
        session.say(&note);
    }
    if added.unverified == 0 {
        return Done::Fully;
    }
    session.say(&unverified(&added.root, added.unverified, added.copies));
    let is_short = added.copies.saturating_sub(added.unverified) < added.needed;
    if is_short && ack == Ack::Replicated { Done::Degraded } else { Done::Fully }
}
