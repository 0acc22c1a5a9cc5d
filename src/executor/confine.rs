//! What a child gives up for good, for itself and for all that it starts.

pub(crate) mod calls;
pub(crate) mod files;
pub(crate) mod kernel_settings;
pub(crate) mod resources;
pub(crate) mod shm;
