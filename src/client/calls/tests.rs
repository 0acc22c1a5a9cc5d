//! What people write by hand is understood, or refused with what is wrong.

use serde_json::json;

use super::*;

#[test]
fn options_stand_beside_what_is_added_and_slips_are_told() {
    let request = json!({"path": "photos", "replicas_min": 2, "metadata": {"k": "v"}});
    let call: AddCall = serde_json::from_value(request).unwrap();
    assert_eq!(call.path, Some("photos".into()));
    assert_eq!(call.options.replicas_min, Some(2));
    assert_eq!(call.options.metadata["k"], "v");
    let slip = serde_json::from_value::<AddCall>(json!({"path": "photos", "replica_min": 2}));
    assert!(slip.unwrap_err().to_string().contains("replica_min"));
    let bytes = serde_json::from_value::<AddCall>(json!({"bytes": "aGk="})).unwrap().bytes;
    assert_eq!(bytes, Some(Bytes(b"hi".to_vec())));
    assert!(serde_json::from_value::<AddCall>(json!({"bytes": "%"})).is_err());
    let much = "A".repeat(BASE64.encode_len(CALL_BYTES_MAX) + 4);
    let refused = serde_json::from_value::<AddCall>(json!({ "bytes": much })).unwrap_err();
    assert!(refused.to_string().contains("pass a path"));
}
