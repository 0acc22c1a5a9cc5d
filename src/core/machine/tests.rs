//! Who is warned of what.

use super::*;

#[test]
fn a_volatile_data_directory_is_a_warning_for_masters_and_workers() {
    assert!(volatile_warning(Role::Master).unwrap().contains("Raft log"));
    assert!(volatile_warning(Role::Worker).unwrap().contains("replicas"));
    assert_eq!(volatile_warning(Role::Leecher), None);
}
