//! How many requests have ended, and how.

/// Requests that have ended.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Requests {
    /// Those that were answered with a result.
    pub succeeded: u64,
    /// Those that were answered with an error, or not at all.
    pub failed: u64,
}

impl Requests {
    pub(super) fn and_one(self, has_succeeded: bool) -> Self {
        let succeeded = self.succeeded + u64::from(has_succeeded);
        Self { succeeded, failed: self.failed + u64::from(!has_succeeded) }
    }

    /// Those that have ended since an earlier count.
    #[must_use]
    pub fn since(self, before: Self) -> Self {
        Self { succeeded: self.succeeded - before.succeeded, failed: self.failed - before.failed }
    }
}
