//! How the command line spells the operations that hints name. The CLI and the dashboard both show hints this way.

use ipfs_kit_model::ops::{Operation, RemoteReconcile};

/// The fields that are not typed as `--FIELD VALUE`: a prefix of operation names, the field, and what precedes its value.
pub const ARGUMENTS: &[(&str, &str, &str)] =
    &[("remote.", "name", ""), (RemoteReconcile::NAME, "action", "--")];

/// The command of an operation, without the name of the binary.
pub fn words(operation: &str) -> String {
    operation.replace('.', " ")
}

/// One word that follows an operation in a hint, such as `role=master`, as it is typed.
pub fn argument(operation: &str, word: &str) -> String {
    let Some((field, value)) = word.split_once('=') else { return word.to_owned() };
    match ARGUMENTS.iter().find(|it| operation.starts_with(it.0) && field == it.1) {
        Some((.., before)) => format!("{before}{value}"),
        None => format!("--{field} {value}"),
    }
}
