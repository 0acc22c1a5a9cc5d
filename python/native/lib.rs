//! The client of a node, for Python: `ipfs_kit._native`.
//!
//! Requests and answers are the JSON of the operation registry; the Python side gives them their forms there. Whoever
//! waits here has let go of the interpreter.

use pyo3::prelude::*;

mod download;
mod error;
mod file;
mod node;
mod process;

/// What the package `ipfs_kit` is built on.
#[pymodule]
mod _native {
    #[pymodule_export]
    use super::download::Download;
    #[pymodule_export]
    use super::error::NodeError;
    #[pymodule_export]
    use super::file::File;
    #[pymodule_export]
    use super::node::{Hold, Node};
    use pyo3::pyfunction;

    /// The names of the registry.
    #[pyfunction]
    fn operations() -> Vec<&'static str> {
        ipfs_kit_model::ops::ALL.iter().map(|info| info.name).collect()
    }
}
