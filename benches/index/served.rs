//! The index of a running master with a million pins, as a client sees it.

use anyhow::{Result, ensure};
use ipfs_kit_client::Client;
use ipfs_kit_core::ops::{CidRequest, IndexFind, IndexShow, TableQuery};
use ipfs_kit_launcher::resident_bytes;

use super::{RECORDS, ROUNDS, figure, median_s, seconds};
use crate::Scale;
use crate::commit::{Cluster, UNBOUNDED, patient};
use crate::figure::{Figure, Goal};
use crate::load::Ask;
use crate::program::{Program, leader_and_other};

/// See the module.
pub fn served(program: &Program, scale: &Scale) -> Result<Vec<Figure>> {
    let (place, count) = (tempfile::tempdir()?, scale.of(RECORDS));
    let program = patient(program).with("IPFS_KIT_INDEX_FLUSH", "0s");
    let cluster = Cluster::start(&program, place.path())?;
    cluster.load(Ask::Add, 1, count, UNBOUNDED)?;
    let leader = &cluster.nodes[leader_and_other(&cluster.nodes)?.0];
    let before = resident_bytes(leader.pid())? as f64;
    let flush_s = seconds(|| leader.run(&["index", "flush"]).map(drop))?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let (client, mut found) = (Client::of_folder(&leader.folder)?, Vec::new());
    let page_s = median_s(|round| {
        let filter = format!("name ends-with {:02}", round % 100);
        let query = TableQuery { filter, limit: Some(100), ..TableQuery::default() };
        let page = runtime.block_on(client.run::<IndexFind>(&query))?;
        ensure!(page.items.len() == 100, "{query:?} finds other records");
        found.push(serde_json::from_value(
            page.items[(round * 100 / ROUNDS) as usize]["cid"].clone(),
        )?);
        Ok(())
    })?;
    let show_s = median_s(|_| {
        Ok(runtime
            .block_on(client.run::<IndexShow>(&CidRequest { cid: found.remove(0) }))
            .map(drop)?)
    })?;
    let added = (resident_bytes(leader.pid())? as f64 - before) / count as f64;
    let export = ["index", "export", "--format", "arrow"];
    let export_s = seconds(|| leader.run_unheard(&export))?;
    Ok(vec![
        figure("served_flush", count as f64 / flush_s, "/s", None, None),
        figure("served_page_p50", page_s * 1e3, "ms", None, Some(Goal::AtMost(10.0))),
        figure("served_show_p50", show_s * 1e3, "ms", None, None),
        figure("served_export", count as f64 / export_s, "/s", None, None),
        figure("served_memory", added, "B/record", None, None),
    ])
}
