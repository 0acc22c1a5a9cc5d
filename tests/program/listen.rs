//! Where members are listened to: one address is enough, and a node that has none says so.

use super::harness::{
    Ended, Node, PATIENCE, Place, WITHOUT_IPV6, free_address, kit, may_go_without_ipv6, up_ends,
};

/// An address of a prefix for documentation: no machine has it, and a kernel without IPv6 has none at all.
const NOBODYS: &str = "[2001:db8::1]:4701";

fn finding<'a>(doctor: &'a serde_json::Value, part: &str) -> &'a serde_json::Value {
    let mut findings = doctor.as_array().unwrap().iter();
    let found = findings.find(|row| row["finding"].as_str().unwrap().contains(part));
    found.unwrap_or_else(|| panic!("{part:?} is not in {doctor}"))
}

/// A node responds before it has a leader, and doctor fails until then.
async fn passing_doctor(node: &Node) -> serde_json::Value {
    let passes = |checks: &serde_json::Value| {
        checks.as_array().unwrap().iter().all(|it| it["status"] != "fail")
    };
    node.until(&["doctor"], passes).await
}

#[tokio::test]
async fn an_address_that_does_not_come_up_is_a_warning_and_the_node_works() {
    let place = Place::new();
    let good = free_address();
    let listen = ["--listen", &format!("{good},{NOBODYS}"), "--advertise", &good];
    let master = place.node("m", &[&["--role", "master"], &listen[..]].concat()).await;
    let status = master.json(&["status"]).await;
    let warnings = status["warnings"].to_string();
    assert!(warnings.contains(NOBODYS), "{warnings}");
    let doctor = passing_doctor(&master).await;
    assert_eq!(finding(&doctor, NOBODYS)["status"], "warn", "{doctor}");
    assert!(master.log().contains("this address is not listened on"), "{}", master.log());
    // Members come in over the other one.
    let worker = place.worker("w", &master).await;
    worker.works("over the address that is left").await;
    // While it does not run, doctor looks at the ports itself.
    let folder = master.stopped().await;
    let doctor = kit(&folder, &["doctor", "--output", "json"], &[]).await;
    let doctor: serde_json::Value = serde_json::from_str(&doctor.stdout).unwrap();
    assert_eq!(finding(&doctor, NOBODYS)["status"], "warn", "{doctor}");
    assert_eq!(finding(&doctor, &good)["status"], "pass", "{doctor}");
}

#[tokio::test]
async fn no_address_at_all_ends_the_node_with_every_reason() {
    let place = Place::new();
    let folder = place.path("m");
    let listen = ["--listen", &format!("{NOBODYS},240.0.0.1:4701")];
    let init = ["--api", "127.0.0.1:0", "init", "--role", "master", "--advertise", "a.example:1"];
    let made = kit(&folder, &init, &listen).await;
    assert!(made.status.success(), "{made:?}");
    let ended = up_ends(&folder, &[]).await;
    ended.refused(1, "E_NETWORK", &[NOBODYS, "240.0.0.1:4701", "an address of this machine"]);
    assert!(!folder.join("api.addr").exists(), "nobody is led to a node that is not there");
}

/// With the addresses that a node has unless it is told otherwise.
#[tokio::test]
async fn a_machine_without_ipv6_is_served_over_ipv4() {
    if !may_go_without_ipv6().await {
        return crate::skip::report("needs a network namespace");
    }
    let place = Place::new();
    // A unix socket leads into the other network.
    let socket = format!("unix:{}", place.path("api.sock").display());
    let folder = place.path("m");
    let init = ["--api", &socket, "init", "--role", "master", "--advertise", "127.0.0.1:4701"];
    let made = kit(&folder, &init, &[]).await;
    assert!(made.status.success(), "{made:?}");
    let master = Node::up(&folder, &[WITHOUT_IPV6]).await;
    let warnings = master.json(&["status"]).await["warnings"].to_string();
    assert!(warnings.contains("[::]:4701"), "{warnings}");
    let doctor = passing_doctor(&master).await;
    assert_eq!(finding(&doctor, "[::]:4701")["status"], "warn", "{doctor}");
    master.works("over IPv4").await;
    master.stop().await;

    // Nothing but IPv6: it ends, and until then nobody who asks waits.
    let only_v6 = [WITHOUT_IPV6, ("IPFS_KIT_LISTEN", "[::]:4701")];
    let (ended, asked) = tokio::join!(up_ends(&folder, &only_v6), asked_while_it_starts(&folder));
    ended.refused(1, "E_NETWORK", &["[::]:4701", "an address of this machine"]);
    assert!(asked.stderr.contains("is starting"), "{asked:?}");
}

/// What `status` says once anybody answers.
async fn asked_while_it_starts(folder: &std::path::Path) -> Ended {
    let end = tokio::time::Instant::now() + PATIENCE;
    loop {
        let asked = kit(folder, &["status"], &[]).await;
        if !asked.stderr.contains("E_NO_NODE") {
            return asked;
        }
        assert!(tokio::time::Instant::now() < end, "nobody answers: {asked:?}");
        tokio::time::sleep(std::time::Duration::from_millis(20)).await;
    }
}
