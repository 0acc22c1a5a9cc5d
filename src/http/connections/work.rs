//! The requests that are answered, and those that wait for their turn. Whoever asks whether the node lives waits for
//! nobody: a service manager would restart a node that is well.

use std::sync::Arc;

use axum::response::Response;
use ipfs_kit_interface::Failure;
use ipfs_kit_model::error_code::Code;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::Bounds;
use crate::answers::failure_response;

/// See the module.
pub(super) struct Work {
    places: Arc<Semaphore>,
    queue: Semaphore,
    places_max: usize,
}

impl Work {
    pub(super) fn new(bounds: Bounds) -> Self {
        let queue = Semaphore::new(bounds.spare / 4 * 3);
        let places_max = bounds.connections_max;
        Self { places: Arc::new(Semaphore::new(places_max)), queue, places_max }
    }

    /// Waits for its turn; none: too many do already.
    pub(super) async fn begin(&self) -> Option<OwnedSemaphorePermit> {
        if let Ok(place) = Arc::clone(&self.places).try_acquire_owned() {
            return Some(place);
        }
        let _waits = self.queue.try_acquire().ok()?;
        Arc::clone(&self.places).acquire_owned().await.ok()
    }

    pub(super) fn busy(&self) -> Response {
        let message = format!("{} requests are in progress, and more are queued", self.places_max);
        failure_response(&Failure::new(Code::Busy, message).hint("try again in a moment"))
    }
}
