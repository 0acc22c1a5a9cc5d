//! Threads for a component that serves anonymous clients, so that its load delays neither Raft nor the local API.

use tokio::runtime::{Builder, Handle, Runtime};

use super::error::EngineError;

/// A runtime with one thread per core, which can be dropped from asynchronous code.
pub(super) struct OwnRuntime {
    pub(super) handle: Handle,
    runtime: Option<Runtime>,
}

impl OwnRuntime {
    pub(super) fn start(thread_name: &'static str) -> Result<Self, EngineError> {
        let runtime = Builder::new_multi_thread().thread_name(thread_name).enable_all().build();
        let runtime = runtime.map_err(EngineError::Threads)?;
        Ok(Self { handle: runtime.handle().clone(), runtime: Some(runtime) })
    }
}

impl Drop for OwnRuntime {
    fn drop(&mut self) {
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}
