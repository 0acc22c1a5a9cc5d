//! Merges Kubo's mutable files into those of the node. Nothing on the node is replaced.
//!
//! The content is uploaded under a temporary pin, which protects it until it is linked. Kubo allows entries whose
//! blocks it never fetched, so an incomplete directory is imported entry by entry.

use futures_util::{StreamExt, stream};
use ipfs_kit_client::Client;
use ipfs_kit_content::cid::Codec;
use ipfs_kit_content::dag_pb;
use ipfs_kit_content::unixfs::{Data, DataType};
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::ops::{
    self, FileStat, FilesCpRequest, FilesPathRequest, PinInfo, PinLsRequest, PinRmRequest,
};
use ipfs_kit_core::pin::ContentKind;

use super::copier::{CONCURRENCY, Copier};
use super::pins::{TEMPORARY_PIN, covers, look_up};
use super::report::{Kind, Report, refusal};
use super::source::{Attempt, Pin};
use super::walk::Walker;
use crate::error::CliError;

/// Most entries and shards of one directory.
const ENTRIES_MAX: usize = 4_000_000;
const CONFLICT: &str =
    "the node has other content at this path; pass --files-to to use another directory";

/// Content of Kubo's, with its path on the node.
#[derive(Clone)]
struct Entry {
    path: String,
    cid: Cid,
}

/// The raw names and the CIDs in a directory; `None` if the content is no directory.
type Listing = Option<Vec<(Vec<u8>, Cid)>>;

fn temporary(cid: &Cid) -> Pin {
    Pin { cid: cid.clone(), name: TEMPORARY_PIN.to_owned(), direct: false }
}

/// Lists a directory from its own blocks only, so that missing children do not matter.
fn list(walker: &mut Walker, directory: &Cid) -> Attempt<Listing> {
    let (mut entries, mut shards, mut links) = (Vec::new(), vec![directory.to_cid()], 0);
    if Codec::of(&shards[0]) != Some(Codec::DagPb) {
        return Ok(Ok(None));
    }
    while let Some(cid) = shards.pop() {
        let block = match walker.block(&cid)? {
            Ok(block) => block,
            Err(reason) => return Ok(Err(format!("block {cid}: {reason}"))),
        };
        let Ok(node) = dag_pb::decode(&block) else { return Ok(Ok(None)) };
        let Ok(data) = Data::decode(node.data.unwrap_or_default()) else { return Ok(Ok(None)) };
        // In a shard, each name starts with its slot in hexadecimal. A link to a further shard has only that.
        let prefix_len = match data.data_type {
            DataType::Directory => 0,
            DataType::HamtShard => {
                format!("{:X}", data.fanout.unwrap_or(0).saturating_sub(1)).len()
            }
            _ => return Ok(Ok(None)),
        };
        links += node.links.len();
        if links > ENTRIES_MAX {
            return Ok(Err(format!("the directory has more than {ENTRIES_MAX} entries")));
        }
        for link in &node.links {
            match link.name.unwrap_or_default().get(prefix_len..).unwrap_or_default() {
                [] if prefix_len > 0 => shards.push(link.cid),
                name => entries.push((name.to_vec(), Cid::from(link.cid))),
            }
        }
    }
    Ok(Ok(Some(entries)))
}

/// The entries of a directory. If there are none to be had, the loss is reported: with `otherwise` as the reason if
/// the content is no directory.
async fn children(
    copier: &Copier,
    parent: &Entry,
    otherwise: &str,
    report: &mut Report,
) -> Result<Vec<Entry>, CliError> {
    let cid = parent.cid.clone();
    let listing = copier.with_walker(move |walker| list(walker, &cid)).await??;
    let listed = match listing.and_then(|listed| listed.ok_or_else(|| otherwise.to_owned())) {
        Ok(listed) => listed,
        Err(reason) => {
            report.lose(Kind::File, parent.path.as_str(), reason);
            return Ok(Vec::new());
        }
    };
    let mut entries = Vec::new();
    for (name, cid) in listed {
        let path =
            format!("{}/{}", parent.path.trim_end_matches('/'), String::from_utf8_lossy(&name));
        match str::from_utf8(&name) {
            Ok(name) if !name.contains('/') && !matches!(name, "" | "." | "..") => {
                entries.push(Entry { path, cid });
            }
            _ => report.lose(
                Kind::File,
                path,
                format!("its name can't be in a path; its CID is {cid}"),
            ),
        }
    }
    Ok(entries)
}

async fn stat(client: &Client, path: &str) -> Result<Option<FileStat>, CliError> {
    match client.run::<ops::FilesStat>(&FilesPathRequest { path: path.to_owned() }).await {
        Err(error) if error.code() == Code::NotFound => Ok(None),
        found => Ok(Some(found?)),
    }
}

/// The highest entries at or below `root` that the node does not have.
async fn missing(
    copier: &Copier,
    root: Entry,
    report: &mut Report,
) -> Result<Vec<Entry>, CliError> {
    let (mut missing, mut level, client) = (Vec::new(), vec![root], &copier.client);
    while !level.is_empty() {
        let lookups = std::mem::take(&mut level).into_iter().map(|entry| async move {
            let found = stat(client, &entry.path).await;
            (entry, found)
        });
        let results: Vec<_> = stream::iter(lookups).buffered(CONCURRENCY).collect().await;
        for (entry, found) in results {
            match refusal(found)? {
                Ok(None) => missing.push(entry),
                Ok(Some(found)) if found.cid == entry.cid => report.files.present += 1,
                Ok(Some(found)) if found.kind == ContentKind::Directory => {
                    level.extend(children(copier, &entry, CONFLICT, report).await?);
                }
                Ok(Some(_)) => report.lose(Kind::File, entry.path, CONFLICT),
                Err(error) => report.lose(Kind::File, entry.path, error.summary()),
            }
        }
    }
    Ok(missing)
}

/// Makes sure that the node has a whole DAG and keeps it.
async fn hold(copier: &mut Copier, cid: &Cid) -> Attempt<()> {
    let pin = temporary(cid);
    let found = look_up(&copier.client, std::slice::from_ref(&pin)).await?.pop().flatten();
    match found {
        Some(info) if covers(&info, &pin) => return Ok(Ok(())),
        // The temporary pin would replace this one, and then be removed.
        Some(info) if copier.member.is_none() && info.name != TEMPORARY_PIN => {
            return Ok(Err("the node has a direct or unfinished pin of it".to_owned()));
        }
        _ => {}
    }
    let outcome = copier.copy(vec![pin], "mutable files").await?.pop();
    Ok(outcome.map_or_else(|| Err("it was not copied".to_owned()), |(_, result)| result))
}

async fn link(copier: &Copier, entries: Vec<Entry>, report: &mut Report) -> Result<(), CliError> {
    if copier.dry_run {
        report.files.imported += entries.len() as u64;
        return Ok(());
    }
    let requests = entries.into_iter().map(|entry| async move {
        let request = FilesCpRequest {
            from: format!("/ipfs/{}", entry.cid),
            to: entry.path,
            parents: true,
            ..FilesCpRequest::default()
        };
        let result = copier.client.run::<ops::FilesCp>(&request).await;
        (request.to, result.map_err(CliError::from))
    });
    let mut results = stream::iter(requests).buffer_unordered(CONCURRENCY);
    while let Some((path, result)) = results.next().await {
        match refusal(result)? {
            Ok(_) => report.files.imported += 1,
            Err(error) => report.lose(Kind::File, path, error.summary()),
        }
    }
    Ok(())
}

/// The listing also has names that only contain the temporary one, and a node without claims unpins whatever the name.
fn may_be_temporary(pin: &PinInfo) -> bool {
    if pin.claims.is_empty() {
        return pin.name == TEMPORARY_PIN;
    }
    pin.claim_count > pin.claims.len() as u64
        || pin.claims.iter().any(|claim| claim.name == TEMPORARY_PIN)
}

/// Removes the temporary pins, including those of an interrupted run.
async fn release(client: &Client) -> Result<(), CliError> {
    let name = Some(TEMPORARY_PIN.to_owned());
    let mut request = PinLsRequest { name: name.clone(), ..PinLsRequest::default() };
    loop {
        let page = client.run::<ops::PinLs>(&request).await?;
        for pin in page.items.into_iter().filter(may_be_temporary) {
            let removal = PinRmRequest { name: name.clone(), ..PinRmRequest::of(pin.cid) };
            match client.run::<ops::PinRm>(&removal).await {
                // It belongs to another owner's import, or only has a similar name.
                Err(error)
                    if matches!(
                        error.code().known(),
                        Some(Code::NotFound | Code::NotPermitted)
                    ) => {}
                removed => drop(removed?),
            }
        }
        request.after = page.next;
        if request.after.is_none() {
            return Ok(());
        }
    }
}

/// Imports the directory `root` at `destination`. Returns a pin that stands for all of Kubo's files.
pub async fn import(
    copier: &mut Copier,
    root: Cid,
    destination: &str,
    report: &mut Report,
) -> Result<Pin, CliError> {
    let path = format!("/{}", destination.trim_matches('/'));
    let mut waiting = missing(copier, Entry { path, cid: root.clone() }, report).await?;
    if !waiting.is_empty() && hold(copier, &root).await?.is_ok() {
        link(copier, std::mem::take(&mut waiting), report).await?;
    }
    while let Some(entry) = waiting.pop() {
        match hold(copier, &entry.cid).await? {
            Ok(()) => link(copier, vec![entry], report).await?,
            Err(reason) => {
                let (before, path) = (report.left_out.len(), entry.path.clone());
                let below = children(copier, &entry, &reason, report).await?;
                if below.is_empty() && report.left_out.len() == before {
                    report.lose(Kind::File, path, reason);
                }
                waiting.extend(below);
            }
        }
    }
    if !copier.dry_run {
        release(&copier.client).await?;
    }
    Ok(temporary(&root))
}
