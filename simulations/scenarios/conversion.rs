//! A pin is converted to an erasure code while its parity cannot reach its holder. Random faults rarely do that.

use ipfs_kit_content::cid::{Block, Cid as ParsedCid};
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::layout::is_split;
use ipfs_kit_parts::Part;

use super::convergence::REST_MS;
use super::jumps::on_leader;
use super::{client, story};
use crate::checkers::at_rest;
use crate::cluster::Cluster;
use crate::content::Content;
use crate::stage::{Broken, Stage};
use crate::world::net::{Conditions, GossipSwitch};

/// No user draws content with this number.
const CONTENT: u64 = 910_000;
const CODE: &str = "2+1";
/// One for each shard.
pub const ZONES_MIN: usize = 3;
/// Long enough for everything else that a conversion does.
const DELAY_MS: u64 = 10_000;

/// The cluster must be at rest. The checkers judge when the replicas are released.
pub async fn delay_parity(stage: &mut Stage) -> Result<(), Broken> {
    let (cluster, reader) = (stage.cluster.clone(), stage.cluster.borrow().reader());
    let (leader, _) =
        stage.until("a leader", REST_MS, |it| it.leader().ok_or("nobody leads".into())).await?;
    let root =
        story::add_content(stage, leader, Content::of_crumbs(stage.seed, CONTENT, 8)).await?;
    stage.until("rest before the conversion", REST_MS, at_rest).await?;
    // The holder's request then takes longer than a step.
    let slow = Conditions { delay_min_ms: 100, delay_max_ms: 100, ..Conditions::healthy() };
    cluster.borrow().world.net.set_conditions(slow);
    let converted = stage.during(client::convert(&cluster, leader, &root, Some(CODE), 0)).await?;
    converted.map_err(|why| Broken::new("SETUP-1", format!("the conversion: {why}")))?;
    let parity = stage.until("a block of parity", REST_MS, |it| parity_of(it, &root)).await?;
    stage.tell(&format!("requests for the parity {parity} are lost"));
    let digest = parity.hash().digest().to_vec();
    let net = cluster.borrow().world.net.clone();
    net.lose_requests(move |request| request.windows(digest.len()).any(|it| it == digest));
    net.set_conditions(Conditions::healthy());
    // Otherwise the holder would correct a wrong report at once, and so hide it.
    net.set_gossip(GossipSwitch::Off);
    stage.pass(DELAY_MS).await?;
    net.set_gossip(GossipSwitch::On);
    net.lose_requests(|_| false);
    let is_converted = |cluster: &Cluster| {
        let split = on_leader(cluster, |state| {
            state.pins().get(&root).filter(|it| is_split(&it.read().spec.metadata)).map(drop)
        })?;
        split.ok_or("it has whole replicas")?;
        at_rest(cluster)
    };
    stage.until("rest after the conversion", REST_MS, is_converted).await?;
    client::read_back(stage, reader, &root).await
}

fn parity_of(cluster: &Cluster, root: &Cid) -> Result<ParsedCid, String> {
    let list = on_leader(cluster, |state| {
        let mut groups = state.layouts().of(root).flat_map(|(_, it)| it.groups.iter());
        groups.find(|it| it.len() > 1)?.last().map(Cid::to_cid)
    })?;
    let cid = list.ok_or("no group is placed")?;
    let data = cluster.running().iter().find_map(|(_, node)| node.blocks().get(cid).ok()?);
    let part = Part::read(&Block { cid, data: data.ok_or("nobody has its list")? });
    let part = part.map_err(|error| error.to_string())?;
    part.entries().first().map(|it| it.cid).ok_or_else(|| "its list is empty".into())
}
