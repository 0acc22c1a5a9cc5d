//! Fetching, serving, announcing and scrubbing blocks.

pub mod bitswap;
pub mod fetch;
pub mod gc_pace;
pub mod providing;
pub mod scrub;
pub mod shares;
pub mod silence;
pub mod window;
