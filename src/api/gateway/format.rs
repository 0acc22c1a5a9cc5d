//! The response format that a request asks for, by `?format=` or by `Accept`.

use axum::http::header::ACCEPT;

use crate::asked::Asked;
use crate::escape;
use crate::refusal::Refusal;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Format {
    Raw,
    Car,
    Tar,
    Json,
    Cbor,
    DagJson,
    DagCbor,
    IpnsRecord,
}

const FORMATS: [(Format, &str, &str); 8] = [
    (Format::Raw, "raw", "application/vnd.ipld.raw"),
    (Format::Car, "car", "application/vnd.ipld.car"),
    (Format::Tar, "tar", "application/x-tar"),
    (Format::Json, "json", "application/json"),
    (Format::Cbor, "cbor", "application/cbor"),
    (Format::DagJson, "dag-json", "application/vnd.ipld.dag-json"),
    (Format::DagCbor, "dag-cbor", "application/vnd.ipld.dag-cbor"),
    (Format::IpnsRecord, "ipns-record", "application/vnd.ipfs.ipns-record"),
];

impl Format {
    pub fn name(self) -> &'static str {
        FORMATS[self as usize].1
    }

    pub fn media_type(self) -> &'static str {
        FORMATS[self as usize].2
    }
}

/// The weight of an item of `Accept`.
fn quality(item: &str) -> f32 {
    item.split(';').find_map(|part| part.trim().strip_prefix("q=")?.parse().ok()).unwrap_or(1.0)
}

/// A format, and the parameters that `Accept` gives it.
pub struct Negotiated<'a> {
    pub format: Option<Format>,
    parameters: Vec<(&'a str, &'a str)>,
}

impl<'a> Negotiated<'a> {
    pub fn of(asked: &Asked<'a>) -> Result<Self, Refusal> {
        let by_name = FORMATS.iter().find(|(_, name, _)| asked.parameter("format") == Some(name));
        let by_name = by_name.map(|(format, ..)| *format);
        let mut items: Vec<&str> = asked.items(ACCEPT).filter(|item| quality(item) > 0.0).collect();
        items.sort_by(|first, second| quality(second).total_cmp(&quality(first)));
        for item in items {
            let mut parts = item.split(';').map(str::trim);
            let media_type = parts.next().unwrap_or_default();
            let known = FORMATS.iter().find(|(.., known)| known.eq_ignore_ascii_case(media_type));
            let is_of_ipfs = ["application/vnd.ipld", "application/vnd.ipfs"]
                .iter()
                .any(|it| item.starts_with(it));
            match known.map(|(format, ..)| *format) {
                Some(format) if by_name.is_none_or(|named| named == format) => {
                    let pairs = parts.filter_map(|part| part.split_once('='));
                    let parameters =
                        pairs.map(|(key, value)| (key, value.trim_matches('"'))).collect();
                    return Ok(Self { format: Some(format), parameters });
                }
                None if is_of_ipfs && by_name.is_none() => {
                    return Err(Refusal::bad_request(format!(
                        "the format {media_type:?} is not supported"
                    )));
                }
                _ => {}
            }
        }
        Ok(Self { format: by_name, parameters: Vec::new() })
    }

    /// A parameter of the format. The query overrides `Accept`.
    pub fn parameter<'b>(&'b self, asked: &'b Asked<'_>, key: &str) -> Option<&'b str> {
        let of_query = asked.parameter(&format!("{}-{key}", self.format?.name()));
        let accepted =
            || self.parameters.iter().find(|(given, _)| *given == key).map(|(_, value)| *value);
        of_query.filter(|value| !value.is_empty()).or_else(accepted)
    }

    /// A URL that gives the same response without `Accept`, so that caches can tell the formats apart.
    pub fn location(&self, asked: &Asked<'_>) -> Option<String> {
        let name = self.format?.name();
        if asked.parameter("format") == Some(name) {
            return None;
        }
        let mut query = asked.query.clone();
        query.insert("format".into(), vec![name.into()]);
        // In reverse, because the first of a repeated parameter counts.
        for (key, value) in self.parameters.iter().rev() {
            let key = format!("{name}-{key}");
            if asked.parameter(&key).is_none_or(str::is_empty) {
                query.insert(key, vec![(*value).into()]);
            }
        }
        Some(format!("{}?{}", escape::path(&asked.path), escape::query(&query)))
    }
}
