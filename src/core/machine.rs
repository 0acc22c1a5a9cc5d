//! Protections that a node's machine may lack, and what the node does and says about it.

use serde::{Deserialize, Serialize};

use crate::member::Role;
use crate::task::job::Confinement;
use crate::task::messages::{Capacity, Resources, WASM_LABEL};

#[cfg(test)]
mod tests;

/// The warning for a data directory on volatile storage; `None` for a role that stores nothing for the cluster.
#[must_use]
pub fn volatile_warning(role: Role) -> Option<String> {
    let consequence = match role {
        Role::Master => "this master's Raft log and cluster state would not survive a reboot",
        Role::Worker => {
            "this worker's replicas would not survive a reboot, and it is not eligible as a master"
        }
        Role::Leecher => return None,
    };
    Some(format!(
        "the data directory is on volatile storage (tmpfs or ramfs): {consequence}; move it to a \
         disk, or set storage.allow_volatile"
    ))
}

/// What a node does if Landlock or seccomp is unavailable: the setting `tasks.sandbox`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum SandboxPolicy {
    /// It runs jobs, and warns.
    Preferred,
    /// It refuses jobs that need a child process, and warns.
    Required,
    /// It runs jobs without a warning.
    Optional,
}

/// A node's sandbox for jobs, judged by its [`SandboxPolicy`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Sandbox {
    /// It is complete, or the operator accepts that it is not.
    Sufficient,
    /// Jobs run without the named kernel features.
    Incomplete(&'static str),
    /// Jobs are refused for lack of the named kernel features.
    Refused(&'static str),
}

impl Sandbox {
    /// Compares what the kernel offers with what the operator asks for.
    #[must_use]
    pub fn judge(policy: SandboxPolicy, available: Confinement) -> Self {
        let missing = match (available.landlock, available.seccomp) {
            (true, true) => return Self::Sufficient,
            (false, true) => "Landlock",
            (true, false) => "seccomp",
            (false, false) => "Landlock and seccomp",
        };
        match policy {
            SandboxPolicy::Preferred => Self::Incomplete(missing),
            SandboxPolicy::Required => Self::Refused(missing),
            SandboxPolicy::Optional => Self::Sufficient,
        }
    }

    /// The warning for a node that would run jobs.
    #[must_use]
    pub fn warning(self) -> Option<String> {
        match self {
            Self::Sufficient => None,
            Self::Incomplete(missing) => Some(format!(
                "jobs on this node run without {missing}, which the system does not provide; set \
                 tasks.sandbox to required to refuse them, or to optional to accept this"
            )),
            Self::Refused(missing) => Some(format!(
                "this node refuses jobs that run in a child process: tasks.sandbox is required, \
                 and the system does not provide {missing}"
            )),
        }
    }

    /// What the node advertises of its capacity. Only child processes need memory, so without any, leaders of every
    /// version assign those jobs to other workers and still assign the rest.
    #[must_use]
    pub fn offer(self, capacity: Capacity) -> Capacity {
        if !matches!(self, Self::Refused(_)) {
            return capacity;
        }
        let Capacity { resources, mut labels, .. } = capacity;
        labels.remove(WASM_LABEL);
        let resources = Resources { cpu_millis: resources.cpu_millis, ..Resources::default() };
        Capacity { resources, labels, ..Capacity::default() }
    }
}
