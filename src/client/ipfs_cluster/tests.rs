//! Replication factors, times and names in both directions.

use super::*;

#[test]
fn replication_factors_map_to_replicas_and_back() {
    assert_eq!(replicas((0, 0), false).unwrap(), (None, None));
    assert_eq!(replicas((2, 0), false).unwrap(), (Some(2), None));
    assert_eq!(replicas((2, 3), false).unwrap(), (Some(2), Some(3)));
    assert_eq!(replicas((-1, 0), false).unwrap(), (Some(1), Some(REPLICAS_MAX)));
    assert_eq!(replicas((-1, -1), true).unwrap(), (Some(1), Some(1)));
    for wrong in [(3, 2), (-1, 2), (2, -1), (-2, -1), (1, 65), (1, 65_537)] {
        assert_eq!(replicas(wrong, false).unwrap_err().code, Code::Usage, "{wrong:?}");
    }
    assert_eq!([factors(1, REPLICAS_MAX), factors(2, 3)], [(-1, -1), (2, 3)]);
}

#[test]
fn times_keep_their_instant_and_zero_means_none() {
    assert_eq!(Time::parse("1970-01-01T01:00:01.5+01:00"), Some(Time(Some(1500))));
    assert_eq!(Time::parse(NO_TIME), Some(Time(None)));
    assert_eq!(Time::parse("1969-01-01T00:00:00Z"), Some(Time(Some(0))));
    assert_eq!(Time::parse("tomorrow"), None);
    let written = serde_json::json!([Time(None), Time(Some(1000)), Time(Some(u64::MAX))]);
    let expected = [NO_TIME, "1970-01-01T00:00:01Z", "9999-12-31T23:59:59Z"];
    assert_eq!(written, serde_json::json!(expected));
}

#[test]
fn a_name_survives_as_a_claim() {
    for name in ["", "ipfs-cluster", "a:b", "n".repeat(NAME_BYTES_MAX).as_str()] {
        assert_eq!(pin_name(&claim_name(name).unwrap()), Some(name));
    }
    assert_eq!(claim_name(&"n".repeat(NAME_BYTES_MAX + 1)), None);
    assert_eq!(pin_name("ipfs-clusters"), None);
}

#[test]
fn the_name_and_metadata_come_from_the_same_claim() {
    let cid = "QmUNLLsPACCz1vLxQVkXqqLX5R1X345qqfHbsf67hvA3Nn";
    let own = |id: u64, name: &str| {
        let claim = serde_json::json!({
            "id": id, "owner": "cluster", "name": name, "replicas_min": 1, "replicas_max": 1, "copies": 1,
            "status": "pinned", "constraint": {}, "created_ms": 1,
        });
        let own = serde_json::json!({ "cid": cid, "claim": claim, "metadata": { "of": name }, "holders": [] });
        serde_json::from_value::<OwnClaim>(own).unwrap()
    };
    let pin =
        serde_json::json!({ "cid": cid, "replication_factor_min": 1, "replication_factor_max": 1 });
    let mut pin: Pin = serde_json::from_value(pin).unwrap();
    pin.take_labels(vec![
        own(1, "ipfs-cluster:old"),
        own(2, "ipfs-cluster:site"),
        own(3, "backup"),
    ]);
    assert_eq!(pin.name, "site");
    assert_eq!(pin.metadata.unwrap()["of"], "ipfs-cluster:site");
}
