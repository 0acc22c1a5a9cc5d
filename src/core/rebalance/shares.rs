//! Dividing bytes by weight, within limits.

/// Bisection steps; enough to exhaust the precision of an `f64`.
const STEPS: usize = 96;

/// A zone or a member that gets a share.
#[derive(Clone, Copy, Debug)]
pub(super) struct Recipient {
    /// At least 1.
    pub(super) weight: f64,
    /// Bytes that it must hold whatever its weight.
    pub(super) min: f64,
    /// Bytes that it cannot exceed.
    pub(super) max: f64,
}

impl Recipient {
    fn share(&self, bytes_per_weight: f64) -> f64 {
        (bytes_per_weight * self.weight).max(self.min).min(self.max)
    }
}

/// Each recipient's share of `total`. What one cannot take goes to the others, in proportion to their weights.
pub(super) fn divide(total: f64, recipients: &[Recipient]) -> Vec<f64> {
    let (mut low, mut high) = (0.0, total);
    for _ in 0..STEPS {
        let middle = (low + high) / 2.0;
        let given: f64 = recipients.iter().map(|recipient| recipient.share(middle)).sum();
        if given < total {
            low = middle;
        } else {
            high = middle;
        }
    }
    recipients.iter().map(|recipient| recipient.share(high)).collect()
}
