//! Parsing YAML, and JSON as its flow form, within limits. Configuration files, task specifications and the simulator's
//! files share it, so that a mistake is reported in the same words in all of them.

use serde::Serialize;
use serde::de::DeserializeOwned;
pub use serde_saphyr::{Error, FlowMap, Spanned};

/// Parses a document that is nested at most `depth_max` levels deep and has at most `events_max` keys, values, starts
/// and ends. The caller limits the length of the text.
pub fn parse<T: DeserializeOwned>(
    text: &str,
    depth_max: usize,
    events_max: usize,
) -> Result<T, Error> {
    let budget = serde_saphyr::budget! {
        max_depth: depth_max,
        flow_nesting_limit: depth_max,
        max_events: events_max,
    };
    let options = serde_saphyr::options! {
        budget: budget,
        with_snippet: false,
        // Releases accept `retries: "2"` and tags on keys, so users' files may have them.
        coerce_quoted_scalars: true,
        reject_tagged_field_names: false,
    };
    serde_saphyr::from_str_with_options(text, options)
}

/// Writes a document.
pub fn write<T: Serialize>(value: &T) -> Result<String, serde_saphyr::SerializeError> {
    serde_saphyr::to_string(value)
}

/// A parser's error about `text`, for whoever wrote it: without the library's terms, and without the place.
pub fn message(error: &Error, text: &str) -> String {
    let key_of_line = || {
        let line =
            text.lines().nth(usize::try_from(error.location()?.line()).ok()?.checked_sub(1)?)?;
        Some(line.split_once(':')?.0.trim_start_matches([' ', '-']))
    };
    match error.without_snippet() {
        Error::DuplicateMappingKey { key: Some(key), .. } => {
            format!("the key {key} is given twice; remove one")
        }
        Error::NullIntoString { .. } => {
            format!("{} has no value; give one, or remove it", key_of_line().unwrap_or("a key"))
        }
        other => {
            let text = other.render_with_formatter(&serde_saphyr::UserMessageFormatter);
            let first = text.lines().next().unwrap_or_default();
            first.split(" at line ").next().unwrap_or(first).trim_end_matches([',', ' ']).to_owned()
        }
    }
}
