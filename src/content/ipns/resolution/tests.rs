//! Chains of names.

use super::*;

fn path(text: &str) -> ContentPath {
    ContentPath::parse(text.as_bytes()).unwrap()
}

#[test]
fn subpaths_accumulate_and_the_shortest_ttl_counts() {
    let ttl = Some(Duration::from_secs(5));
    let mut resolution = Resolution::new(path("/ipns/a.example/z"));
    resolution.follow(path("/ipns/b.example/y"), ttl).unwrap();
    resolution.follow(path("/ipns/c.example"), None).unwrap();
    resolution.follow(path("/ipfs/bafkqaaa/x"), Some(Duration::from_secs(9))).unwrap();
    let starts: Vec<usize> = resolution.via.iter().map(|(_, start)| *start).collect();
    assert_eq!(starts, [2, 1, 1]);
    assert_eq!((resolution.path, resolution.ttl), (path("/ipfs/bafkqaaa/x/y/z"), ttl));
}

#[test]
fn a_cycle_ends_at_the_recursion_limit() {
    let mut resolution = Resolution::new(path("/ipns/a.example"));
    for _ in 1..HOPS_MAX {
        resolution.follow(path("/ipns/a.example"), None).unwrap();
    }
    assert_eq!(resolution.follow(path("/ipns/a.example"), None), Err(TooDeep));
}

#[test]
fn the_first_valid_dnslink_counts() {
    let records = ["dnslink=/ipns/b.example", "v=spf1", "dnslink=/bad", "dnslink=/ipns/a.example"];
    assert_eq!(dnslink_of(records.map(str::to_owned).into()), Some(path("/ipns/a.example")));
}
