//! The names of the claims that stand for Kubo's pins, whether they were made through its RPC API or imported.

use crate::limits::PIN_NAME_LEN_BYTES_MAX;

/// The claim of a pin without a name.
pub const UNNAMED: &str = "kubo";
const PREFIX: &str = "kubo:";
/// The longest name of a pin that fits into the name of its claim.
pub const NAME_BYTES_MAX: usize = PIN_NAME_LEN_BYTES_MAX - PREFIX.len();

/// The name of the claim for a pin of this name; `None` if that is too long.
pub fn claim_name(pin_name: &str) -> Option<String> {
    match pin_name.len() {
        0 => Some(UNNAMED.to_owned()),
        1..=NAME_BYTES_MAX => Some(format!("{PREFIX}{pin_name}")),
        _ => None,
    }
}

/// The pin's name in the name of a claim; `None` if the claim does not stand for a pin of Kubo's.
pub fn pin_name(claim_name: &str) -> Option<&str> {
    if claim_name == UNNAMED { Some("") } else { claim_name.strip_prefix(PREFIX) }
}
