//! Durations and sizes as people write them (`500ms`, `10GiB`), and their serde forms.

use std::time::Duration;

use humantime::DurationError;

/// A quantity that is not one. Nothing was changed; the same text fails again.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{text:?} is not a valid {what}: {reason}")]
pub struct QuantityError {
    /// What was given.
    pub text: String,
    /// `duration`, `size` or `count`.
    pub what: &'static str,
    /// What is wrong with it.
    pub reason: &'static str,
}

impl QuantityError {
    fn new(what: &'static str, text: &str, reason: &'static str) -> Self {
        Self { text: text.chars().take(80).collect(), what, reason }
    }
}

/// Duration units in milliseconds, largest first.
const DURATION_UNITS: [(&str, u64); 5] =
    [("d", 86_400_000), ("h", 3_600_000), ("m", 60_000), ("s", 1000), ("ms", 1)];

/// The size units that are printed, largest first.
const SIZE_UNITS: [(&str, u64); 5] =
    [("TiB", 1 << 40), ("GiB", 1 << 30), ("MiB", 1 << 20), ("KiB", 1 << 10), ("B", 1)];

/// Reads `500ms`, `1.5h`, `1m30s` or `2 weeks`.
pub fn parse_duration(text: &str) -> Result<Duration, QuantityError> {
    let fail = |reason| QuantityError::new("duration", text, reason);
    // The library counts these in nanoseconds, which overflow long before 64 bits of milliseconds.
    if let Some(millis) = text.strip_suffix("ms").and_then(|it| it.trim_end().parse().ok()) {
        return Ok(Duration::from_millis(millis));
    }
    if text.split(|c: char| !c.is_alphabetic()).any(|unit| unit == "M") {
        return Err(fail("M is ambiguous; write m for minutes, or months"));
    }
    let duration =
        humantime::parse_duration(&text.to_lowercase()).map_err(|error| match error {
            DurationError::NumberOverflow => fail("it is too large or too precise"),
            DurationError::UnknownUnit { unit, .. } if !unit.is_empty() => {
                fail("the unit is ms, s, m, h, d or w")
            }
            _ => fail("write a number and a unit, such as 500ms, 10s, 1m30s, 1.5h or 30d"),
        })?;
    match u64::try_from(duration.as_millis()) {
        Ok(millis) if Duration::from_millis(millis) == duration => Ok(duration),
        Ok(_) => Err(fail("it is not a whole number of milliseconds")),
        Err(_) => Err(fail("it is too large")),
    }
}

/// Writes a duration in its largest exact unit; what [`parse_duration`] reads. Below a millisecond is
/// cut.
pub fn format_duration(duration: Duration) -> String {
    let millis = u64::try_from(duration.as_millis()).unwrap_or(u64::MAX);
    if millis == 0 {
        return "0s".to_owned();
    }
    let (unit, scale_ms) = DURATION_UNITS
        .iter()
        .find(|(_, scale_ms)| millis.is_multiple_of(*scale_ms))
        .expect("every whole number is a multiple of the last unit, 1 ms");
    format!("{}{unit}", millis / scale_ms)
}

/// Reads `10GiB`, `1.5TB`, `500G`, `500Gi`, `500 gb` or a bare number of bytes. Units without an `i` are decimal.
pub fn parse_size(text: &str) -> Result<u64, QuantityError> {
    let fail = |reason| QuantityError::new("size", text, reason);
    let is_bytes = text.trim_end_matches([' ', 'B', 'b']).ends_with(|c: char| c.is_ascii_digit());
    match parse_size::parse_size(text) {
        Ok(_) if is_bytes && text.contains('.') => {
            Err(fail("a fraction needs a unit, such as GiB"))
        }
        Ok(bytes) => Ok(bytes),
        Err(parse_size::Error::PosOverflow) => Err(fail("it is too large")),
        Err(_) => Err(fail("write a number and a unit, such as 64KiB, 500MB or 1.5TB")),
    }
}

/// Writes a size in its largest exact binary unit; what [`parse_size()`] reads.
pub fn format_size(bytes: u64) -> String {
    if bytes == 0 {
        return "0B".to_owned();
    }
    let (unit, scale) = SIZE_UNITS
        .iter()
        .find(|(_, scale)| bytes.is_multiple_of(*scale))
        .expect("every whole number is a multiple of the last unit, 1 B");
    format!("{}{unit}", bytes / scale)
}

/// Writes a size for reading, rounded to three digits: `1.43 GiB`.
pub fn display_size(bytes: u64) -> String {
    const UNITS: [&str; 7] = ["B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"];
    let exponent = bytes.checked_ilog2().map_or(0, |log| log as usize / 10);
    if exponent == 0 {
        return format!("{bytes} B");
    }
    let scaled = bytes as f64 / (1u64 << (10 * exponent)) as f64;
    let decimals = if scaled < 9.995 {
        2
    } else if scaled < 99.95 {
        1
    } else {
        0
    };
    format!("{scaled:.decimals$} {}", UNITS[exponent])
}

/// Serde form of a [`Duration`]: the text.
pub mod duration {
    use std::time::Duration;

    use serde::{Deserialize, Deserializer, Serializer};

    /// Writes the text.
    pub fn serialize<S: Serializer>(value: &Duration, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&super::format_duration(*value))
    }

    /// Reads the text.
    pub fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Duration, D::Error> {
        let text = String::deserialize(deserializer)?;
        super::parse_duration(&text).map_err(serde::de::Error::custom)
    }
}

/// Serde form of a size in bytes: the text.
pub mod size {
    use serde::{Deserialize, Deserializer, Serializer};

    /// Writes the text.
    pub fn serialize<S: Serializer>(value: &u64, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&super::format_size(*value))
    }

    /// Reads the text.
    pub fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<u64, D::Error> {
        let text = String::deserialize(deserializer)?;
        super::parse_size(&text).map_err(serde::de::Error::custom)
    }
}

/// Serde form of a count that may be left to the node: a number, or `auto`.
pub mod count_or_auto {
    use serde::{Deserialize, Deserializer, Serializer};

    /// The word for `None`.
    pub const AUTO: &str = "auto";

    /// Writes the number or `auto`.
    pub fn serialize<S: Serializer>(value: &Option<u32>, serializer: S) -> Result<S::Ok, S::Error> {
        match value {
            Some(count) => serializer.serialize_u32(*count),
            None => serializer.serialize_str(AUTO),
        }
    }

    /// Reads the number or `auto`.
    pub fn deserialize<'de, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<Option<u32>, D::Error> {
        #[derive(Deserialize)]
        #[serde(untagged)]
        enum Form {
            Count(u32),
            Word(String),
        }
        match Form::deserialize(deserializer)? {
            Form::Count(count) => Ok(Some(count)),
            Form::Word(word) if word == AUTO => Ok(None),
            Form::Word(word) => {
                Err(serde::de::Error::custom(format!("{word:?} is neither a number nor {AUTO}")))
            }
        }
    }
}

#[cfg(test)]
mod tests;
