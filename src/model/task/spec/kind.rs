//! The kinds of work.

use std::fmt;
use std::str::FromStr;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// What kind of work a task is. Further ones are added at the end.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema, Debug,
)]
#[serde(rename_all = "lowercase")]
pub enum Kind {
    /// Does nothing.
    Noop,
    /// Pins its inputs.
    Pin,
    /// Removes the claims on its inputs.
    Unpin,
    /// Reads every block of its inputs.
    Retrieve,
    /// Describes files.
    Analyze,
    /// Makes files from files.
    Transform,
    /// Runs a WebAssembly module.
    Wasm,
    /// Runs a program that the worker allows.
    Exec,
}

impl Kind {
    /// Every kind, with its name and what it does.
    pub const ALL: [(Self, &str, &str); 8] = [
        (Self::Noop, "noop", "do nothing; finishes when the tasks it depends on have finished"),
        (Self::Pin, "pin", "pin the inputs under the task's name, and wait for their replicas"),
        (Self::Unpin, "unpin", "remove the claims on the inputs that have the task's name"),
        (Self::Retrieve, "retrieve", "fetch and verify every block of the inputs"),
        (Self::Analyze, "analyze", "size, type, digest, rows and words of files; shape of DAGs"),
        (Self::Transform, "transform", "copy, concatenate, filter, convert, archive, compress"),
        (Self::Wasm, "wasm", "run a WebAssembly module (WASI preview 1)"),
        (Self::Exec, "exec", "run a program that a worker's operator has allowed"),
    ];

    /// Whether it runs in a child process, and not in the node.
    pub fn is_child(self) -> bool {
        matches!(self, Self::Analyze | Self::Transform | Self::Wasm | Self::Exec)
    }

    pub(super) fn needs_input(self) -> bool {
        !matches!(self, Self::Noop | Self::Wasm | Self::Exec)
    }

    /// Thousandths of a processor that are set aside for a run, unless the task says otherwise.
    pub fn cpu_millis(self) -> u32 {
        match self {
            Self::Noop => 0,
            Self::Pin | Self::Unpin | Self::Retrieve => 50,
            Self::Analyze | Self::Transform | Self::Wasm | Self::Exec => 1_000,
        }
    }

    /// The version of a deterministic kind. Masters must agree on it, so it rises only with the cluster's level.
    pub fn version(self) -> Option<u32> {
        matches!(self, Self::Analyze | Self::Transform | Self::Wasm).then_some(1)
    }
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(Self::ALL[*self as usize].1)
    }
}

impl FromStr for Kind {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let found = Self::ALL.into_iter().find(|(_, name, _)| *name == text);
        let names = Self::ALL.map(|(_, name, _)| name);
        found.map(|(kind, ..)| kind).ok_or_else(|| format!("the kinds are {}", names.join(", ")))
    }
}
