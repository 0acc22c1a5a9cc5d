//! What could deadlock with a second thread fails with one.

use super::*;

#[test]
#[should_panic(expected = "u8 is locked twice")]
fn a_read_inside_a_read_of_the_same_value_is_caught() {
    let (value, other) = (Shared::new(1_u8), Shared::new(2_u16));
    other.read(|_| ());
    value.read(|_| other.read(|_| value.clone().read(|_| ())));
}
