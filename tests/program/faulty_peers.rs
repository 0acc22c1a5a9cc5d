//! IPFS peers that send wrong blocks, never answer or flood wants stall no transfer and cause no Raft election.

use std::time::Duration;

use ipfs_kit_content::cid::Cid;
use ipfs_kit_launcher::member_options;
use tokio::time::{sleep, timeout};

use self::mock::{Fault, Mock};
use super::harness::{Node, PATIENCE, Place, free_address, ipfs_address, voters};

mod mock;

/// The honest peer connects late, and a fetch must not give up before that on a busy machine.
const SETTINGS: [(&str, &str); 3] = [
    ("IPFS_KIT_IPFS_NETWORK", "local"),
    ("IPFS_KIT_IPFS_LISTEN", "/ip4/127.0.0.1/tcp/0"),
    ("IPFS_KIT_IPFS_TIMEOUT", "50s"),
];
const MASTERS: [&str; 3] = ["m1", "m2", "m3"];
/// The flood runs until so many wants were dropped: at least 4 seconds, which outlasts an election timeout.
const FLOOD_DROPPED_WANTS: u64 = 25_000;
const POLL_INTERVAL: Duration = Duration::from_millis(200);

async fn cluster(place: &Place) -> Vec<Node> {
    let mut masters: Vec<Node> = Vec::new();
    for name in MASTERS {
        let join = match masters.first() {
            Some(first) => Some(first.token(&["--role", "master"]).await),
            None => None,
        };
        let address = free_address();
        let init = member_options("master", &address, join.as_deref());
        masters.push(place.node_with(name, &init, &SETTINGS).await);
    }
    masters[0].until(&["node", "ls"], |list| voters(list) == 3).await;
    masters
}

async fn counter(node: &Node, name: &str) -> u64 {
    node.json(&["bitswap", "stat"]).await[name].as_u64().unwrap()
}

/// Polls less often than [`Node::until`], because these waits take seconds and each poll starts a process.
async fn wait_for(what: &str, condition: impl AsyncFn() -> bool) {
    let waiting = async {
        while !condition().await {
            sleep(POLL_INTERVAL).await;
        }
    };
    timeout(PATIENCE, waiting).await.unwrap_or_else(|_| panic!("timed out waiting for {what}"));
}

/// Waits until a master has expelled its wrong sender and timed out on its silent peer. Any of them may fetch a pin.
async fn faults_are_noticed(masters: &[Node], wrong: &[Mock]) {
    wait_for("a disconnect", async || wrong.iter().any(|mock| !mock.is_connected())).await;
    let at = wrong.iter().position(|mock| !mock.is_connected()).unwrap();
    let (master, id) = (&masters[at], wrong[at].id.to_string());
    let names_it = |line: &str| line.contains("disconnecting an IPFS peer") && line.contains(&id);
    wait_for("the log to name the sender", async || master.log().lines().any(names_it)).await;
    assert!(counter(master, "wrong_blocks").await > 0);
    assert!(!master.says(&["swarm", "peers"]).await.contains(&id));
    wait_for("a timeout", async || counter(master, "timeouts").await > 0).await;
}

#[tokio::test]
async fn faulty_peers_stall_no_transfer_and_cause_no_election() {
    let place = Place::new();
    let (masters, source, reader) = tokio::join!(
        cluster(&place),
        place.node_with("source", &[], &SETTINGS),
        place.node_with("reader", &[], &SETTINGS)
    );
    let content: String = (0..400_000).map(|number| format!("{number:07}\n")).collect();
    let cid = source.says(&["-q", "add", place.file("f", &content).to_str().unwrap()]).await;
    let cid = cid.trim();
    let block = place.file("block", "x".repeat(50_000));
    let block = masters[0].says(&["-q", "add", "--replicas", "3", block.to_str().unwrap()]).await;
    let block: Cid = block.trim().parse().unwrap();
    let before = masters[0].json(&["cluster", "leader", "show"]).await;
    assert!(before["term"].is_u64(), "{before}");
    let leader = &masters[MASTERS.iter().position(|name| before["name"] == *name).unwrap()];

    let flood = Mock::connect(&ipfs_address(leader).await, Fault::Flood(block)).await;
    let (mut wrong, mut silent) = (Vec::new(), Vec::new());
    for master in &masters {
        let address = ipfs_address(master).await;
        wrong.push(Mock::connect(&address, Fault::WrongBlocks).await);
        silent.push(Mock::connect(&address, Fault::Silent).await);
    }
    wait_for("a full queue", async || counter(leader, "dropped_wants").await > 0).await;
    wait_for("a block for the flood", async || counter(leader, "blocks_sent").await > 0).await;

    // The source connects only after the faulty peers were asked, or it could deliver everything first.
    let connect_source = async {
        faults_are_noticed(&masters, &wrong).await;
        let address = ipfs_address(&source).await;
        for master in &masters {
            master.says(&["swarm", "connect", &address]).await;
        }
    };
    let pin = ["pin", "add", "--replicas", "3", "--wait", cid];
    tokio::join!(leader.says(&pin), connect_source);

    // The reader knows only the leader, which serves nothing but its own replica.
    reader.says(&["swarm", "connect", &ipfs_address(leader).await]).await;
    assert!(reader.says(&["cat", cid]).await == content);
    let dropped = counter(leader, "dropped_wants").await.max(FLOOD_DROPPED_WANTS);
    wait_for("more of the flood", async || counter(leader, "dropped_wants").await > dropped).await;
    assert!(flood.is_connected() && silent.iter().all(Mock::is_connected));
    for master in &masters {
        let after = master.json(&["cluster", "leader", "show"]).await;
        assert_eq!((&after["name"], &after["term"]), (&before["name"], &before["term"]));
    }
}
