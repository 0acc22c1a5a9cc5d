//! The requests that are answered, and those that wait for their turn. Whoever asks whether the node lives waits for
//! nobody: a service manager would restart a node that is well.

use axum::response::Response;
use ipfs_kit_interface::Failure;
use ipfs_kit_model::error_code::Code;
use tokio::sync::Semaphore;

use super::Bounds;
use crate::answers::failure_response;
use crate::slots::{Bearer, Slot, Slots};

/// See the module.
pub(super) struct Work {
    places: Slots,
    queue: Semaphore,
    places_max: usize,
}

impl Work {
    pub(super) fn new(bounds: Bounds) -> Self {
        let queue = Semaphore::new(bounds.spare / 4 * 3);
        let places_max = bounds.connections_max;
        Self { places: Slots::new(places_max), queue, places_max }
    }

    /// Waits for its turn; none: too many do already.
    pub(super) async fn begin(&self, bearer: Option<Bearer>) -> Option<Slot> {
        if let Some(place) = self.places.try_take(bearer) {
            return Some(place);
        }
        let _waits = self.queue.try_acquire().ok()?;
        self.places.take(bearer).await
    }

    pub(super) fn busy(&self) -> Response {
        let message = format!(
            "{} requests are in progress, or half as many of this token, and more are queued",
            self.places_max
        );
        failure_response(&Failure::new(Code::Busy, message).hint("try again in a moment"))
    }
}
