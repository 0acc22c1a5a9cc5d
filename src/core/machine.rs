//! Protections that a node's machine may lack, and what the node does and says about it.

use crate::member::Role;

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
