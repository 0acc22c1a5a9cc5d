//! Both forms of the description are equal to a file that the simulator's tests read too.

use ipfs_kit_core::member::Role;

use super::*;

const SAMPLE: &str = include_str!("../../../simulations/capacity/described.yaml");

fn worker(name: &str, zone: &str) -> DescribedMember {
    DescribedMember {
        name: name.to_owned(),
        role: Role::Worker,
        zone: zone.to_owned(),
        weight: 20,
        capacity_bytes: Some(20 << 30),
        holds: HoldChoice::Auto,
        cordoned: false,
        host: String::new(),
    }
}

fn document() -> Document {
    let cluster = ClusterDescription {
        members: vec![
            DescribedMember {
                role: Role::Master,
                capacity_bytes: None,
                holds: HoldChoice::Never,
                ..worker("null", "")
            },
            worker("007", "1e3"),
            worker("n1", "no"),
            DescribedMember { cordoned: true, host: "08".into(), ..worker("1.10", "01") },
        ],
        omitted_members: 1,
        lease_ms: 10_000,
        repair_grace_ms: 1_500,
        rebalance_bytes_s: None,
        pins: vec![
            DescribedPins { count: 7, size_bytes: 0, replicas: 1, erasure: None },
            DescribedPins { count: 300, size_bytes: 1_500_000, replicas: 2, erasure: None },
            DescribedPins {
                count: 5,
                size_bytes: 4_000_000,
                replicas: 1,
                erasure: "2+1".parse().ok(),
            },
        ],
        unsized_pins: 2,
        constrained_pins: 3,
        shards: 15,
    };
    let transfer = TransferSettings { max_bytes_s: 0, repair_max_bytes_s: 4 << 20 };
    Document::new(&cluster, 125_000_000, &transfer)
}

fn parsed(yaml: &str) -> Value {
    ipfs_kit_yaml::parse(yaml, 10, 1_000).unwrap()
}

#[test]
fn yaml_and_json_are_the_sample_that_the_simulator_reads() {
    assert_eq!(document().to_yaml(), SAMPLE);
    assert_eq!(document().to_json(), parsed(SAMPLE));
}

#[test]
fn a_cluster_without_pins_has_an_empty_list() {
    let yaml = Document { pins: Vec::new(), ..document() }.to_yaml();
    assert_eq!(parsed(&yaml)["pins"], json!([]));
}
