//! Values of the configuration as people write them, and their bounds.

use std::time::Duration;

use crate::layout::Code;
use crate::quantity::{format_duration, format_size, parse_duration, parse_size};

pub(super) const SECOND_MS: u64 = 1_000;
pub(super) const HOUR_MS: u64 = 3_600 * SECOND_MS;
pub(super) const DAY_MS: u64 = 24 * HOUR_MS;
pub(super) const MIB: u64 = 1 << 20;

/// What a value looks like. Durations are in milliseconds, sizes in bytes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Form {
    /// A whole number.
    Count {
        /// Smallest.
        min: u64,
        /// Largest.
        max: u64,
    },
    /// An odd number.
    Odd {
        /// Largest.
        max: u64,
    },
    /// A duration.
    Duration {
        /// Shortest.
        min_ms: u64,
        /// Longest.
        max_ms: u64,
    },
    /// A size.
    Size,
    /// `true` or `false`, stored as 1 or 0.
    Switch,
    /// An erasure code, stored as [`Code::to_number`].
    Code,
}

impl Form {
    pub(super) fn parse(self, text: &str) -> Result<u64, String> {
        match self {
            Self::Count { .. } | Self::Odd { .. } => {
                text.parse().map_err(|_| format!("{text:?} is not a whole number"))
            }
            Self::Duration { .. } => {
                let duration = parse_duration(text).map_err(|error| error.to_string())?;
                Ok(u64::try_from(duration.as_millis()).unwrap_or(u64::MAX))
            }
            Self::Size => parse_size(text).map_err(|error| error.to_string()),
            Self::Code => text.parse().map(Code::to_number).map_err(|error| error.to_string()),
            Self::Switch => match text {
                "true" => Ok(1),
                "false" => Ok(0),
                _ => Err(format!("{text:?} is neither true nor false")),
            },
        }
    }

    pub(super) fn show(self, value: u64) -> String {
        match self {
            Self::Count { .. } | Self::Odd { .. } => value.to_string(),
            Self::Duration { .. } => format_duration(Duration::from_millis(value)),
            Self::Size => format_size(value),
            Self::Switch => (value == 1).to_string(),
            Self::Code => Code::from_number(value).unwrap_or(Code::NONE).to_string(),
        }
    }

    pub(super) fn allows(self, value: u64) -> bool {
        match self {
            Self::Count { min, max } | Self::Duration { min_ms: min, max_ms: max } => {
                (min..=max).contains(&value)
            }
            Self::Odd { max } => value % 2 == 1 && value <= max,
            Self::Size => true,
            Self::Switch => value <= 1,
            Self::Code => Code::from_number(value).is_some(),
        }
    }

    /// What [`Form::allows`], in words.
    pub(super) fn rule(self) -> String {
        match self {
            Self::Count { min, max } => format!("a number from {min} to {max}"),
            Self::Odd { max } => format!("an odd number up to {max}"),
            Self::Duration { min_ms, max_ms } => {
                let shown = |ms| format_duration(Duration::from_millis(ms));
                format!("a duration from {} to {}", shown(min_ms), shown(max_ms))
            }
            Self::Size => "a size such as 10GiB".to_owned(),
            Self::Switch => "true or false".to_owned(),
            Self::Code => "an erasure code such as 4+2".to_owned(),
        }
    }
}
