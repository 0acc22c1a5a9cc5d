//! One measured figure beside its limit and what it must reach.

use std::fmt;

/// Bytes in a megabyte.
pub const MB: f64 = 1e6;

/// What a figure must reach.
#[derive(Clone, Copy, Debug)]
pub enum Goal {
    /// This part of the limit at least.
    Ratio(f64),
    /// This part of the limit at most, where the limit is the time or memory that something else takes.
    RatioAtMost(f64),
    /// This value at least.
    AtLeast(f64),
    /// This value at most.
    AtMost(f64),
}

/// A measured figure.
#[derive(Clone, Debug)]
pub struct Figure {
    /// What was measured.
    pub name: String,
    /// The figure.
    pub value: f64,
    /// Its unit.
    pub unit: &'static str,
    /// What this machine allows, in the same unit and from the same run.
    pub limit: Option<f64>,
    /// What it must reach.
    pub goals: Vec<Goal>,
}

impl Figure {
    /// One without a limit or a goal.
    pub fn new(name: impl Into<String>, value: f64, unit: &'static str) -> Self {
        Self { name: name.into(), value, unit, limit: None, goals: Vec::new() }
    }

    pub fn limit(self, limit: impl Into<Option<f64>>) -> Self {
        Self { limit: limit.into(), ..self }
    }

    /// Adds a goal to those that it has.
    pub fn goal(mut self, goal: impl Into<Option<Goal>>) -> Self {
        self.goals.extend(goal.into());
        self
    }

    /// The figure as part of its limit.
    pub fn ratio(&self) -> Option<f64> {
        self.limit.map(|limit| self.value / limit)
    }

    /// Whether it reaches all it must.
    pub fn is_reached(&self) -> bool {
        self.goals.iter().all(|goal| match goal {
            Goal::Ratio(least) => self.ratio().is_some_and(|ratio| ratio >= *least),
            Goal::RatioAtMost(most) => self.ratio().is_some_and(|ratio| ratio <= *most),
            Goal::AtLeast(least) => self.value >= *least,
            Goal::AtMost(most) => self.value <= *most,
        })
    }

    /// One JSON object. It says which profile was measured: they differ by more than noise.
    pub fn to_json(&self, profile: &str) -> String {
        serde_json::json!({
            "name": self.name,
            "profile": profile,
            "value": rounded(self.value),
            "unit": self.unit,
            "limit": self.limit.map(rounded),
            "ratio": self.ratio().map(rounded),
            "reached": self.is_reached(),
        })
        .to_string()
    }
}

impl fmt::Display for Figure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:<24}{:>12} {:<9}", self.name, rounded(self.value), self.unit)?;
        match (self.limit, self.ratio()) {
            (Some(limit), Some(ratio)) => {
                write!(f, "limit {:>10}  ratio {:>6}", rounded(limit), rounded(ratio))?;
            }
            _ => write!(f, "{:>30}", "")?,
        }
        for goal in &self.goals {
            match goal {
                Goal::Ratio(least) => write!(f, "  ratio >= {least}")?,
                Goal::RatioAtMost(most) => write!(f, "  ratio <= {most}")?,
                Goal::AtLeast(least) => write!(f, "  >= {least}")?,
                Goal::AtMost(most) => write!(f, "  <= {most}")?,
            }
        }
        f.write_str(if self.is_reached() { "  reached" } else { "  MISSED" })
    }
}

/// The value at a percentile, by nearest rank.
pub fn nearest_rank(values: &[f64], percent: usize) -> f64 {
    let mut sorted = values.to_vec();
    sorted.sort_by(f64::total_cmp);
    let rank = (sorted.len() * percent).div_ceil(100).max(1);
    sorted[rank - 1]
}

/// Three digits that count.
fn rounded(value: f64) -> f64 {
    if value == 0.0 || !value.is_finite() {
        return value;
    }
    let digits = 2 - value.abs().log10().floor() as i32;
    let scale = 10f64.powi(digits.clamp(0, 9));
    (value * scale).round() / scale
}
