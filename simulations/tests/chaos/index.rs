//! The index is flushed and described although the leader's part of that fails, or a holder's.

use ipfs_kit_actors::api::AddOptions;
use ipfs_kit_simulations::content::Content;
use ipfs_kit_simulations::scenarios::convergence::REST_MS;
use ipfs_kit_simulations::scenarios::librarian;
use ipfs_kit_supervision::TaskInjection;

use super::*;
use crate::injection::failed;
use crate::tasks::is_shown;

pub const TRIED: &[&str] = &["flush", "describe"];

#[test]
fn every_task_of_the_index_may_fail() {
    play_scene(73, async |stage| {
        stage.cluster.borrow_mut().profile.index_flush_ms = 1_000;
        begin(stage).await?;
        let (cluster, ledger) = (stage.cluster.clone(), stage.ledger.clone());
        let (leader, _) = cluster.borrow().leader().expect("somebody leads");
        let path = ActorPath::parse("/node/role/index").expect("it is a path");
        for ((host, name), number) in [leader, WORKER].into_iter().zip(TRIED).zip(100..) {
            let tree = injection::tree(&cluster.borrow(), host).map_err(failed)?;
            tree.inject_task(&path, name, TaskInjection::Panic);
            let mut options = AddOptions::default();
            options.constraint.nodes.extend(cluster.borrow().machine(WORKER).node());
            (options.replicas_min, options.replicas_max) = (Some(1), Some(1));
            let content = Content::of(stage.seed, number);
            stage.during(client::add(&cluster, &ledger, WORKER, content, options)).await?;
            librarian::check(stage, REST_MS).await?;
            is_shown(stage, &tree, &path, name).await?;
        }
        Ok(())
    });
}
