//! The filters of `GET /pins`. Unknown parameters are refused: clients remove what a listing returns, so a misspelt
//! filter must not match everything.

use std::collections::BTreeSet;

use chrono::DateTime;
use ipfs_kit_interface::Failure;
use ipfs_kit_model::claim::{REQUEST_PREFIX, Source};
use ipfs_kit_model::id::Cid;
use ipfs_kit_model::limits::PAGE_MAX;
use ipfs_kit_model::ops::{ClaimLsRequest, PinStatusKind, TextFilter};
use url::form_urlencoded;

use crate::error::invalid;
use crate::objects::{Meta, NAME_KEY, Status, check_meta, check_name};

const QUERY_BYTES_MAX: usize = 64 << 10;
const CIDS_MAX: usize = 10;
const LIMIT: usize = 10;
const CLAIM_STATUSES: [PinStatusKind; 5] = [
    PinStatusKind::Pinned,
    PinStatusKind::Partial,
    PinStatusKind::Surplus,
    PinStatusKind::Pinning,
    PinStatusKind::Failed,
];

#[derive(Default)]
struct Filters {
    request: ClaimLsRequest,
    name: Option<String>,
    partial: bool,
    ignore_case: bool,
    statuses: Vec<Status>,
}

/// The listing that a query asks for; `None` if no claim can match.
pub(crate) fn parse(query: &str) -> Result<Option<ClaimLsRequest>, Failure> {
    if query.len() > QUERY_BYTES_MAX {
        let message = format!("the query is longer than {QUERY_BYTES_MAX} bytes");
        return Err(invalid(message, "use fewer filters"));
    }
    let (mut filters, mut seen) = (Filters::default(), BTreeSet::new());
    for (key, value) in form_urlencoded::parse(query.as_bytes()) {
        filters.set(&key, &value)?;
        // Some clients repeat the parameter of a list instead of using commas.
        if key != "cid" && key != "status" && !seen.insert(key.to_string()) {
            return Err(invalid(format!("the parameter {key} is repeated"), "give it once"));
        }
    }
    Ok(filters.into_request())
}

impl Filters {
    fn set(&mut self, key: &str, value: &str) -> Result<(), Failure> {
        let wrong = |expected: &str| {
            let message = format!("the parameter {key} has the invalid value {value:?}");
            invalid(message, format!("expected {expected}"))
        };
        let time = "an RFC 3339 time such as 2026-07-27T17:32:28.276Z, with a plus sign as %2B";
        match key {
            "cid" => {
                let expected = || wrong("1 to 10 CIDs, separated by commas");
                for text in value.split(',') {
                    self.request.cids.push(text.parse::<Cid>().map_err(|_| expected())?);
                    if self.request.cids.len() > CIDS_MAX {
                        return Err(expected());
                    }
                }
            }
            "name" => {
                check_name(value)?;
                self.name = Some(value.to_owned());
            }
            "match" => {
                (self.partial, self.ignore_case) = match value {
                    "exact" => (false, false),
                    "iexact" => (false, true),
                    "partial" => (true, false),
                    "ipartial" => (true, true),
                    _ => return Err(wrong("exact, iexact, partial or ipartial")),
                };
            }
            "status" => {
                let expected = || wrong("queued, pinning, pinned or failed, separated by commas");
                for text in value.split(',') {
                    self.statuses.push(status(text).ok_or_else(expected)?);
                }
            }
            "before" => {
                let (_, ceiling_ms) = milliseconds(value).ok_or_else(|| wrong(time))?;
                self.request.before_ms = Some(u64::try_from(ceiling_ms).unwrap_or(0));
            }
            "after" => {
                let (floor_ms, _) = milliseconds(value).ok_or_else(|| wrong(time))?;
                self.request.after_ms = u64::try_from(floor_ms).ok();
            }
            "limit" => {
                let limit = value.parse::<usize>().ok().filter(|it| (1..=PAGE_MAX).contains(it));
                self.request.limit = Some(limit.ok_or_else(|| wrong("a number from 1 to 1000"))?);
            }
            "meta" => {
                let meta = serde_json::from_str::<Meta>(value);
                self.request.metadata = meta.map_err(|_| wrong("a JSON object of strings"))?;
                check_meta(&self.request.metadata)?;
            }
            _ => return Err(unknown(key)),
        }
        Ok(())
    }

    fn into_request(self) -> Option<ClaimLsRequest> {
        let Self { mut request, name, partial, ignore_case, statuses } = self;
        let is_wanted = |status: &PinStatusKind| match statuses.as_slice() {
            // The compliance suite looks up by name, without a status, a pin of content that nobody has.
            [] => name.is_some() || Status::of(*status) == Status::Pinned,
            wanted => wanted.contains(&Status::of(*status)),
        };
        request.statuses = CLAIM_STATUSES.into_iter().filter(is_wanted).collect();
        if request.statuses.is_empty() {
            return None;
        }
        if request.statuses.len() == CLAIM_STATUSES.len() {
            // Without a filter, no status has to be computed to count the claims.
            request.statuses.clear();
        }
        request.cids.sort();
        request.cids.dedup();
        let key = Some(NAME_KEY.to_owned());
        Some(ClaimLsRequest {
            prefix: REQUEST_PREFIX.to_owned(),
            source: Some(Source::PinningService),
            name: name.map(|text| TextFilter { text, key, partial, ignore_case }),
            limit: request.limit.or(Some(LIMIT)),
            ..request
        })
    }
}

fn unknown(key: &str) -> Failure {
    let hint = "the parameters are cid, name, match, status, before, after, limit and meta";
    invalid(format!("unknown parameter {key:?}"), hint)
}

fn status(text: &str) -> Option<Status> {
    match text {
        "queued" => Some(Status::Queued),
        "pinning" => Some(Status::Pinning),
        "pinned" => Some(Status::Pinned),
        "failed" => Some(Status::Failed),
        _ => None,
    }
}

/// An RFC 3339 time in milliseconds since 1970, rounded down and up.
fn milliseconds(text: &str) -> Option<(i64, i64)> {
    let time = DateTime::parse_from_rfc3339(text).ok()?;
    let is_exact = time.timestamp_subsec_nanos().is_multiple_of(1_000_000);
    Some((time.timestamp_millis(), time.timestamp_millis() + i64::from(!is_exact)))
}
