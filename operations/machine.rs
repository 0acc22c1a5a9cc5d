//! Warnings about protections that this node's machine lacks.

use ipfs_kit_core::machine::volatile_warning;

use super::Operations;

impl Operations {
    /// Those that matter in the node's current role.
    pub(super) fn machine_warnings(&self) -> Vec<String> {
        let role = self.role.read(|role| *role);
        let volatile = volatile_warning(role).filter(|_| self.parts.machine.is_volatile());
        volatile.into_iter().collect()
    }
}
