//! Published vectors, determinism, refusals and shapes of imports.

mod attributes;
mod chunkers;
mod overrides;
mod support;
mod tree;
mod vectors;

pub(crate) use support::{Keystream, MemoryStore};
