//! `import kubo`: copies a Kubo node's pins, mutable files and keys through the API of the running node.
//!
//! A [`source::Source`] is a stopped [`repository`] or a running [`daemon`]. [`walk`] turns its DAGs into CARs, and
//! [`copier`] uploads and pins them. Every step first asks the node what it already has, so running the command again
//! resumes it. `import ipfs-cluster` copies no content, and is all in [`ipfs_cluster`].

use std::io::Write;
use std::time::Duration;

use ipfs_kit_config as config;
use ipfs_kit_core::error_code::Code;

use super::args::{Globals, ImportCommand, ImportKuboArgs};
use super::error::{CliError, VerbResult};
use super::output::Output;
use super::session::{Session, apart};
use copier::Copier;
use report::{Kind, Report};
use source::{Inventory, Source};

mod checkpoint;
mod copier;
mod daemon;
mod files;
mod identity;
mod ipfs_cluster;
mod keys;
mod leveldb;
mod pins;
mod report;
mod repository;
mod scratch;
mod settings;
mod source;
mod walk;

// Public for its fuzz target.
pub use leveldb::scan as scan_leveldb;

/// How long a call is retried, so that an election does not end a long import.
const PATIENCE: Duration = Duration::from_secs(30);

/// Runs `import …`.
pub async fn run<W: Write>(
    globals: &Globals,
    output: Output<W>,
    command: ImportCommand,
) -> VerbResult {
    let args = match command {
        ImportCommand::Kubo(args) => args,
        ImportCommand::IpfsCluster(args) => {
            let mut session = Session::open(globals, output)?;
            let client = session.client.clone().patient(PATIENCE);
            return ipfs_cluster::run(&mut session, &client, args).await;
        }
    };
    let globals = destination(globals, &args)?;
    let folder =
        config::load(&globals.sources(Vec::new())).map_err(CliError::from)?.settings.folder;
    let mut session = Session::open(&globals, output)?;
    let client = session.client.clone().patient(PATIENCE);
    let (source, inventory) = open(&args).await?;
    let Inventory { pins, files_root, keys, own_key, left_out } = inventory;
    let mut report = Report { dry_run: args.dry_run, left_out, ..Report::default() };

    let progress = session.progress("importing", None);
    let mut copier = Copier::new(client.clone(), source, progress, &folder, args.dry_run).await?;
    let mut present = pins::import(&mut copier, pins, &mut report).await?;
    if let Some(root) = files_root {
        present.push(files::import(&mut copier, root, &args.files_to, &mut report).await?);
    }
    let unpinned = copier.count_unpinned(present).await?;
    (report.blocks, report.bytes) = copier.finish();
    if unpinned > 0 {
        let reason = "no pin or file needs them; to keep one, pin it in Kubo and import again";
        report.note(Kind::UnpinnedBlocks, unpinned.to_string(), reason);
    }

    keys::import(&client, keys, &mut report).await?;
    if args.identity {
        if identity::import(&client, &folder, own_key, &mut report).await? {
            session.say(
                "The peer ID changes when the node is restarted. Do not run Kubo with it again.",
            );
        }
    } else {
        let reason = "the node keeps its own peer ID and `self` key; pass --identity to use Kubo's";
        report.note(Kind::Identity, own_key.name.peer_id(), reason);
    }
    report.print(&mut session)
}

/// Checks the arguments, and returns the flags that select the node to import into.
fn destination(globals: &Globals, args: &ImportKuboArgs) -> Result<Globals, CliError> {
    let usage = |what: &str, hint: &str| Err(CliError::new(Code::Usage, what).hint(hint));
    // The parser keeps one value, so the files could end up on another node than the one named.
    let is_api = |word: &std::ffi::OsString| {
        word.to_str().is_some_and(|word| word == "--api" || word.starts_with("--api="))
    };
    if std::env::args_os().filter(is_api).count() > 1 {
        return usage("--api is given twice", "select the node with --folder or IPFS_KIT_API");
    }
    if !args.files_to.starts_with('/') {
        return usage("--files-to is not an absolute path", "use a path such as /kubo");
    }
    let mut globals = globals.clone();
    if args.path.is_none() {
        globals.api = None;
        globals = crate::client::select_node(globals)?;
    }
    if args.identity && globals.is_remote() {
        return usage(
            "--identity writes to the node's data directory, but the node is selected by address",
            "run the command on the node's machine, with --folder",
        );
    }
    Ok(globals)
}

async fn open(args: &ImportKuboArgs) -> Result<(Box<dyn Source>, Inventory), CliError> {
    match (args.path.clone(), &args.api) {
        (Some(path), _) => {
            let (source, inventory) = apart(move || repository::open(&path)).await??;
            Ok((Box::new(source), inventory))
        }
        (None, Some(address)) => {
            let (source, inventory) = daemon::open(address, args.identity).await?;
            Ok((Box::new(source), inventory))
        }
        (None, None) => Err(CliError::new(Code::Usage, "no Kubo node is given")
            .hint("ipfs-kit import kubo ~/.ipfs, or ipfs-kit import kubo --api 127.0.0.1:5001")),
    }
}
