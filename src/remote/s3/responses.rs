//! Reads S3's XML responses: what an error means, and whether a listing is complete.

use ipfs_kit_adapters::http_client::is_transient;
use ipfs_kit_client::left_out::LeftOut;
use ipfs_kit_core::remote::{RemoteError, RemoteFault};
use object_store::path::Path;
use quick_xml::escape::unescape;
use reqwest::StatusCode;

use super::keys::Keys;
use crate::http::{endpoint_error, status_error};

/// A longer word in a message may be a signature or part of a token.
const WORD_BYTES_MAX: usize = 39;
const WORDS_MAX: usize = 40;
/// The limit of a key or a continuation token in a listing. They become part of later URLs.
const ELEMENT_BYTES_MAX: usize = 8 << 10;

/// The parts of an error response that are used. Each may be empty.
pub(super) struct Rejection {
    status: StatusCode,
    code: String,
    message: String,
    /// The bucket's region, according to the server.
    region: String,
}

impl Rejection {
    pub fn new(status: StatusCode, body: &str, region_header: Option<&str>) -> Self {
        let text = |name: &str| element(body, name).unwrap_or_default();
        let region = region_header.map_or_else(|| text("Region"), str::to_owned);
        Self { status, code: text("Code"), message: text("Message"), region }
    }

    /// A 404 may also be for the bucket, or from a server of another kind.
    pub fn is_absent_object(&self) -> bool {
        self.code == "NoSuchKey"
    }

    /// The codes are those of a body that stalled or was changed on its way, of a race, and of a failure after status 200.
    pub fn is_transient(&self) -> bool {
        is_transient(self.status)
            || matches!(
                &*self.code,
                "InternalError"
                    | "SlowDown"
                    | "ServiceUnavailable"
                    | "ConditionalRequestConflict"
                    | "RequestTimeout"
                    | "IncompleteBody"
                    | "BadDigest"
                    | "XAmzContentSHA256Mismatch"
            )
    }

    /// Whether the server may not know a header. Servers have no common code for that.
    pub fn is_not_understood(&self) -> bool {
        matches!(self.status.as_u16(), 400 | 501)
            && !self.is_transient()
            && self.fault("").is_none()
    }

    /// The error of a request that was signed for `region` with `keys`. Its fault is never one of damage.
    pub fn error(&self, region: &str, keys: &Keys) -> RemoteError {
        let fault = self.fault(region);
        let texts = [&self.code, &self.message].map(|text| redacted(text, keys));
        let texts: Vec<String> = texts.into_iter().filter(|text| !text.is_empty()).collect();
        let mut detail = texts.join(": ");
        if fault == Some(RemoteFault::Region) && !self.region.is_empty() {
            let hint = format!("(the bucket's region is {})", redacted(&self.region, keys));
            detail = format!("{detail} {hint}");
        }
        let error = status_error(self.status, detail.trim_start());
        RemoteError { fault: fault.unwrap_or(error.fault), ..error }
    }

    /// The fault, unless the status alone decides it.
    fn fault(&self, region: &str) -> Option<RemoteFault> {
        let is_elsewhere = !self.region.is_empty() && self.region != region;
        let says = |words: &str| self.message.contains(words);
        Some(match self.code.as_str() {
            "PermanentRedirect"
            | "IllegalLocationConstraintException"
            | "InvalidRegion"
            | "InvalidRegionName" => RemoteFault::Region,
            "AuthorizationHeaderMalformed" if is_elsewhere => RemoteFault::Region,
            // The response to HEAD has no body.
            "" if is_elsewhere && matches!(self.status.as_u16(), 301 | 400) => RemoteFault::Region,
            "RequestTimeTooSkewed" => RemoteFault::Clock,
            "AuthorizationHeaderMalformed"
            | "InvalidAccessKeyId"
            | "SignatureDoesNotMatch"
            | "ExpiredToken"
            | "InvalidToken"
            | "TokenRefreshRequired" => RemoteFault::Credentials,
            "SlowDown" => RemoteFault::Throttled,
            "InvalidObjectState" | "QuotaExceeded" | "EntityTooLarge" => RemoteFault::Refused,
            // Garage tells these apart only by their messages.
            "InvalidRequest" if says("Date is too old") => RemoteFault::Clock,
            "AccessDenied"
                if says("No such key") || says("Invalid signature") || says("has expired") =>
            {
                RemoteFault::Credentials
            }
            "AccessDenied" if says("quota") => RemoteFault::Refused,
            _ => return None,
        })
    }
}

/// Rejects what `object_store` would take for an empty or complete listing: any other XML, or a truncated page without
/// a token. `token` is the one that was sent.
pub(super) fn check_listing(body: &str, token: Option<&str>) -> Result<(), RemoteError> {
    if !body.contains("<ListBucketResult") {
        return Err(endpoint_error("the response is not an S3 listing"));
    }
    if body.split('<').any(|element| element.len() > ELEMENT_BYTES_MAX) {
        return Err(endpoint_error("the listing has a key or token that is too long"));
    }
    let is_truncated = element(body, "IsTruncated").as_deref() == Some("true");
    match element(body, "NextContinuationToken").filter(|next| !next.is_empty()) {
        None if is_truncated => {
            Err(endpoint_error("a truncated listing has no continuation token"))
        }
        Some(next) if Some(next.as_str()) == token => {
            Err(endpoint_error("the server repeats a continuation token"))
        }
        _ => Ok(()),
    }
}

/// A listing without the entries that are not paths. `object_store` would refuse the whole page, or change their keys.
pub(super) fn without_odd_keys(listing: &str, unlisted: &mut LeftOut) -> String {
    let is_path = |key: &str| !key.starts_with('/') && Path::parse(key).is_ok();
    let objects = retain(listing, "Contents", |entry| {
        let key = untrimmed(entry, "Key").unwrap_or_default();
        let reason = match is_path(&key) {
            false => "the key has an empty component, . or .. as one, or a control character",
            true if key.ends_with('/') && element(entry, "Size").is_some_and(|it| it != "0") => {
                "a folder marker cannot have content"
            }
            true => return true,
        };
        unlisted.push(&key.escape_debug().to_string(), reason);
        false
    });
    retain(&objects, "CommonPrefixes", |entry| {
        untrimmed(entry, "Prefix").is_none_or(|it| is_path(&it))
    })
}

/// Keeps only those elements with this name whose content `is_kept`.
fn retain(xml: &str, name: &str, mut is_kept: impl FnMut(&str) -> bool) -> String {
    let (start, end) = (format!("<{name}>"), format!("</{name}>"));
    xml.split_inclusive(&end)
        .map(|piece| match piece.split_once(&start) {
            Some((before, content)) if !is_kept(content) => before,
            _ => piece,
        })
        .collect()
}

/// The text of the first element with this name, which has neither attributes nor children.
fn untrimmed(xml: &str, name: &str) -> Option<String> {
    let (_, rest) = xml.split_once(&format!("<{name}>"))?;
    let (text, _) = rest.split_once('<')?;
    // XML has no entity for NUL, but S3 writes one.
    let text = text.replace("&#x0;", "\0").replace("&#0;", "\0");
    Some(unescape(&text).map_or_else(|_| text.clone(), Into::into))
}

fn element(xml: &str, name: &str) -> Option<String> {
    Some(untrimmed(xml, name)?.trim().to_owned())
}

/// The first words of a text from the server, without credentials and signatures.
fn redacted(text: &str, keys: &Keys) -> String {
    let words = text.split_whitespace().take(WORDS_MAX).map(|word| {
        if word.len() > WORD_BYTES_MAX || keys.occur_in(word) { "[redacted]" } else { word }
    });
    words.collect::<Vec<_>>().join(" ")
}
