//! The model's codec. Its golden encodings are tested here, where all stored and sent types are known.

pub use ipfs_kit_model::codec::*;

#[cfg(test)]
mod tests;
