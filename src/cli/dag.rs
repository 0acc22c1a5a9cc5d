//! `dag`: values and CARs, in and out.

use std::io::{self, IsTerminal, Write};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use ipfs_kit_client::pipe::BlockingWriter;
use ipfs_kit_client::staging::refuse_existing;
use ipfs_kit_core::claim;
use ipfs_kit_core::ops::{AddEvent, CarImported, CarOptions, CidRequest, DagStat, PutOptions};
use serde_json::json;

use super::args::{DagCommand, DagExportArgs, DagGetArgs, DagImportArgs};
use super::block;
use super::download::{self, refuse_terminal};
use super::error::{Done, Halt, VerbResult};
use super::output::{Column, Show};
use super::pin::metadata_of_upload;
use super::pin::remotes::upload_note;
use super::remote::watch::Watch;
use super::session::{Session, to_value};
use super::source::Source;

static FIGURES: &[Column] = &[
    Column::text("CID", "/cid"),
    Column::text("BLOCKS", "/blocks"),
    Column::shown("SIZE", "/size_bytes", Show::Size),
];

static ROOTS: &[Column] = &[
    Column::text("ROOT", "/cid"),
    Column::text("PINNED", "/pinned"),
    super::add::COPIES,
    Column::text("FILE", "/file"),
    Column::text("BLOCKS", "/blocks"),
    Column::text("NEW", "/stored_blocks"),
    Column::shown("SIZE", "/bytes", Show::Size),
];

/// Runs `dag …`.
pub async fn run<W: Write>(session: &mut Session<W>, command: DagCommand) -> VerbResult {
    match command {
        DagCommand::Export(args) => export(session, args).await,
        DagCommand::Import(args) => import(session, args).await,
        DagCommand::Get(args) => get(session, args).await,
        DagCommand::Put(args) => {
            let options = PutOptions {
                input_codec: Some(args.input_codec),
                codec: args.store_codec,
                hash: args.put.hash,
                pin: args.put.pin,
                lease: false,
            };
            block::put(session, &args.put.path, options).await
        }
        DagCommand::Stat { cid } => {
            let cid = super::names::root(&session.client, cid).await?;
            let figures = session.client.run::<DagStat>(&CidRequest { cid }).await?;
            session.print(&figures, FIGURES, "/size_bytes")?;
            Ok(Done::Fully)
        }
    }
}

async fn get<W: Write>(session: &mut Session<W>, args: DagGetArgs) -> VerbResult {
    let is_text = args.output_codec == "dag-json";
    if !is_text {
        refuse_terminal(&format!("ipfs-kit dag get {} > FILE", args.path))?;
    }
    let value = session.client.value(&args.path, &args.output_codec).await?;
    session.out.bytes(&value)?;
    // A file gets exactly the value, so that it can be put again; a terminal gets a line.
    if is_text && io::stdout().is_terminal() {
        session.out.bytes(b"\n")?;
    }
    session.out.flush()?;
    Ok(Done::Fully)
}

async fn export<W: Write>(session: &mut Session<W>, args: DagExportArgs) -> VerbResult {
    let cid = super::names::root(&session.client, args.cid).await?;
    let Some(dest) = args.dest else {
        refuse_terminal(&format!("ipfs-kit dag export {cid} > FILE.car"))?;
        let car = session.client.export_car(&cid).await?;
        return download::print(session, car).await;
    };
    refuse_existing(&dest)?;
    let mut car = session.client.export_car(&cid).await?;
    let bytes = download::keep(session, &mut car, &dest, format!("exporting {cid}")).await?;
    let report = json!({ "cid": cid, "file": dest.to_string_lossy(), "bytes": bytes });
    let fields = &[Column::text("FILE", "/file"), Column::shown("SIZE", "/bytes", Show::Size)];
    session.print(&report, fields, "/file")?;
    Ok(Done::Fully)
}

async fn import<W: Write>(session: &mut Session<W>, args: DagImportArgs) -> VerbResult {
    let options = CarOptions {
        pin_roots: args.pin_roots,
        name: args.name,
        replicas_min: args.replicas.map(|replicas| replicas.min),
        replicas_max: args.replicas.map(|replicas| replicas.max),
        expires_in_ms: args.expire.map(super::args::millis),
        metadata: metadata_of_upload(args.metadata.pairs())?,
        constraint: super::names::constraint(&session.client, &args.place).await?,
        ack: args.ack.into(),
        source: claim::Source::Native,
        private: args.privacy.private,
    };
    let mut done = Vec::new();
    for path in &args.paths {
        let imported = import_one(session, path, &options).await?;
        if imported.roots.is_empty() && options.pin_roots {
            session.say(&format!(
                "{} has no roots: nothing is pinned, and its blocks are kept for storage.gc_grace",
                path.display()
            ));
        }
        for root in imported.roots.iter().filter(|root| root.unverified > 0) {
            session.say(&super::add::unverified(&root.cid, root.unverified, root.copies));
        }
        for root in imported.roots.iter().filter(|root| root.pinned) {
            super::pin::report_dropped(session, &root.cid, &root.dropped);
            let note = upload_note(&root.cid, &options.metadata, options.replicas_max, options.ack);
            if let Some(note) = note {
                session.say(&note);
            }
        }
        done.push((path, imported));
    }
    let mut rows = session.out.rows(ROOTS);
    for (path, imported) in done {
        let CarImported { roots, blocks, bytes, stored_blocks } = imported;
        let shared = json!({
            "file": path.to_string_lossy(), "blocks": blocks, "bytes": bytes,
            "stored_blocks": stored_blocks,
        });
        if roots.is_empty() {
            rows.push(&shared)?;
        }
        for root in roots {
            let mut row = to_value(&root)?;
            if let (Some(row), Some(shared)) = (row.as_object_mut(), shared.as_object()) {
                row.extend(shared.clone());
            }
            rows.push(&row)?;
        }
    }
    rows.finish()?;
    Ok(Done::Fully)
}

async fn import_one<W: Write>(
    session: &mut Session<W>,
    path: &Path,
    options: &CarOptions,
) -> Result<CarImported, Halt> {
    let source = Source::open(path)?;
    let sent_bytes = Arc::new(AtomicU64::new(0));
    let counter = Arc::clone(&sent_bytes);
    let mut progress = session.progress(format!("importing {}", path.display()), source.len_bytes);
    let produce = move |writer: &mut BlockingWriter| {
        source.copy(writer, &mut |bytes| counter.store(bytes, Ordering::Relaxed))
    };
    let watch = Watch::adding(&options.metadata, options.replicas_max);
    let on_event = |event: AddEvent| {
        watch.follow(&event);
        progress.follow_add(&event, sent_bytes.load(Ordering::Relaxed));
    };
    let importing = session.client.import_car(options, produce, on_event);
    let imported = watch.during(&session.client, importing).await?;
    progress.finish();
    Ok(imported)
}
