//! A node that stops tells those whose requests have no end of their own: they are to end now.

use std::convert::Infallible;

use axum::extract::FromRequestParts;
use axum::http::request::Parts;
use tokio_util::sync::CancellationToken;

/// Comes with each request; clones are the same one.
#[derive(Clone, Default)]
pub struct Leaving(CancellationToken);

impl Leaving {
    /// The node stops.
    pub fn begin(&self) {
        self.0.cancel();
    }

    /// Ends when the node stops.
    pub async fn begun(&self) {
        self.0.cancelled().await;
    }
}

impl<S: Sync> FromRequestParts<S> for Leaving {
    type Rejection = Infallible;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, Infallible> {
        Ok(parts.extensions.get().cloned().unwrap_or_default())
    }
}
