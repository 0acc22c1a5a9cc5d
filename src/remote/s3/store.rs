//! Configures `object_store` for one bucket.

use std::time::Duration;

use ipfs_kit_core::remote::{RemoteError, RemoteFault, TEXT_BYTES_MAX, is_http_url};
use object_store::aws::{AmazonS3, AmazonS3Builder};
use object_store::{BackoffConfig, RetryConfig};
use reqwest::Url;

use super::connector::Connector;
use super::keys::Keys;
use crate::http::{self, endpoint_error};

const DEFAULT_REGION: &str = "us-east-1";
/// Callers retry for longer, and report the failure meanwhile.
const RETRY: RetryConfig = RetryConfig {
    backoff: BackoffConfig {
        init_backoff: Duration::from_millis(100),
        max_backoff: Duration::from_secs(1),
        base: 2.0,
    },
    max_retries: 3,
    // A retry has the signature of the first attempt, which expires.
    retry_timeout: Duration::from_secs(120),
};

/// A store that contacts no host but the bucket's.
pub(super) fn build(
    bucket: &str,
    endpoint: Option<&str>,
    region: Option<&str>,
    keys: Keys,
) -> Result<AmazonS3, RemoteError> {
    let region = region.unwrap_or(DEFAULT_REGION);
    let url = bucket_url(bucket, endpoint, region)?;
    // With static keys, object_store does not ask an instance metadata service.
    let mut builder = AmazonS3Builder::new()
        .with_access_key_id(keys.id.clone())
        .with_secret_access_key(keys.secret.clone());
    if let Some(token) = &keys.session_token {
        builder = builder.with_token(token.clone());
    }
    builder
        .with_http_connector(Connector::new(http::client(&url)?, region, keys))
        .with_bucket_name(bucket)
        .with_region(region)
        // This only says that the URL already names the bucket.
        .with_virtual_hosted_style_request(true)
        .with_endpoint(url)
        .with_unsigned_payload(true)
        .with_disable_bulk_delete(true)
        .with_retry(RETRY)
        .build()
        .map_err(|error| endpoint_error(format!("no S3 client can be created: {error}")))
}

/// The URL of a bucket. Everything in it is checked, because object_store panics on an invalid one.
pub(super) fn bucket_url(
    bucket: &str,
    endpoint: Option<&str>,
    region: &str,
) -> Result<String, RemoteError> {
    let is_plain = |text: &str, others: &[u8]| {
        text.len() <= TEXT_BYTES_MAX
            && text.starts_with(|first: char| first.is_ascii_alphanumeric())
            && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || others.contains(&byte))
    };
    if !is_plain(bucket, b".-_") {
        return Err(endpoint_error("a bucket's name has letters, digits, '.', '-' and '_'"));
    }
    if !is_plain(region, b".-_:") {
        return Err(RemoteError::new(RemoteFault::Region, "a region has letters, digits and '-'"));
    }
    // AWS's certificates cover one label, and host names lose their case.
    let is_label = is_plain(bucket, b"-") && !bucket.contains(char::is_uppercase);
    let url = match endpoint {
        Some(endpoint) => format!("{}/{bucket}", endpoint.trim_end_matches('/')),
        None if is_label => format!("https://{bucket}.s3.{region}.amazonaws.com"),
        None => format!("https://s3.{region}.amazonaws.com/{bucket}"),
    };
    let is_allowed = endpoint.is_none_or(|it| it.len() <= TEXT_BYTES_MAX && is_http_url(it));
    if is_allowed && Url::parse(&url).is_ok() && url.parse::<hyper::Uri>().is_ok() {
        return Ok(url);
    }
    Err(endpoint_error(
        "an endpoint is a URL with https:// or http://, and no user, password or query",
    ))
}
