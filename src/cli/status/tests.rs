//! The columns of `status`.

use serde_json::json;

use super::pins;

#[test]
fn unavailable_pins_are_counted_beside_their_status() {
    let row = |count| json!({"pins": {"by_status": {"pinning": 2}, "unavailable": count}});
    assert_eq!(pins(&row(0)), "2 (2 pinning)");
    assert_eq!(pins(&row(1)), "2 (2 pinning); 1 unavailable");
}
