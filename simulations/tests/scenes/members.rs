//! Members cost the same however many there are.

use ipfs_kit_simulations::runner::idle_cost;

#[test]
fn an_idle_member_of_a_large_cluster_costs_no_more_than_one_of_a_small_cluster() {
    let [small, large] = [12, 36].map(|count| idle_cost(1, count).expect("they gather"));
    assert!(large.connections <= 1.1 * small.connections, "{small:?} and {large:?}");
    assert!(large.messages_s <= 1.1 * small.messages_s, "{small:?} and {large:?}");
    assert!(large.bytes_s <= 1.1 * small.bytes_s, "{small:?} and {large:?}");
}
