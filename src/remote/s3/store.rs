//! Configures `object_store` for one bucket.

use std::sync::Arc;
use std::time::Duration;

use ipfs_kit_actors::shared::Shared;
use ipfs_kit_adapters::http_client::Retries;
use ipfs_kit_client::left_out::LeftOut;
use ipfs_kit_core::remote::{RemoteError, RemoteFault, TEXT_BYTES_MAX, is_http_url};
use object_store::aws::{AmazonS3, AmazonS3Builder, Checksum};
use object_store::{Attribute, Attributes, ObjectStore, RetryConfig};

use super::auth::Auth;
use super::connector::{Connector, Observed};
use super::options::Options;
use crate::http::{self, endpoint_error, is_valid_url};

const DEFAULT_REGION: &str = "us-east-1";

/// The objects of a bucket.
pub struct Store {
    /// Takes full keys. Objects are created through [`Store::write`].
    pub objects: Arc<dyn ObjectStore>,
    /// Sends no checksum header. The signature still covers the body.
    without_checksums: Arc<dyn ObjectStore>,
    refuses_checksums: Shared<bool>,
    attributes: Attributes,
    observed: Shared<Observed>,
}

impl Store {
    /// Any other store, such as one in memory.
    pub fn of(objects: Arc<dyn ObjectStore>) -> Self {
        let (attributes, observed) = Default::default();
        Self {
            without_checksums: Arc::clone(&objects),
            objects,
            refuses_checksums: Shared::default(),
            attributes,
            observed,
        }
    }

    /// Runs an upload, which gets the attributes of every new object. It runs again if the server knows no checksums.
    ///
    /// # Errors
    /// That of the upload.
    pub async fn write<T, E, F: Future<Output = Result<T, E>>>(
        &self,
        upload: impl Fn(Arc<dyn ObjectStore>, Attributes) -> F,
    ) -> Result<T, E> {
        let to = |store| upload(Arc::clone(store), self.attributes.clone());
        if self.refuses_checksums.read(|it| *it) {
            return to(&self.without_checksums).await;
        }
        let before = self.observed.read(|it| it.not_understood);
        let result = to(&self.objects).await;
        if result.is_ok() || self.observed.read(|it| it.not_understood) == before {
            return result;
        }
        let plain = to(&self.without_checksums).await;
        self.refuses_checksums.write(|it| *it |= plain.is_ok());
        plain.or(result)
    }

    /// Whether completing a multipart upload fails if its key exists, on servers that can check this.
    pub fn set_creates_only(&self, creates_only: bool) {
        self.observed.write(|it| it.creates_only = creates_only);
    }

    /// Has `report` called, at most every 10 s, with a failure that is being retried.
    pub fn on_retry(&self, report: fn(&RemoteError)) {
        self.observed.write(|it| it.on_retry = Some(report));
    }

    /// The objects that listings have omitted since the last call, because their keys are not paths.
    pub fn take_unlisted(&self) -> LeftOut {
        self.observed.write(|it| std::mem::take(&mut it.unlisted))
    }
}

/// A store that contacts no host but the bucket's and the issuer of its role, and the same as its concrete type.
pub(super) fn build(
    bucket: &str,
    endpoint: Option<&str>,
    region: Option<&str>,
    options: &Options,
    retries: Retries,
) -> Result<(Store, AmazonS3), RemoteError> {
    let failed = |error| endpoint_error(format!("no S3 client can be created: {error}"));
    let (region, ca_bundle) = (region.unwrap_or(DEFAULT_REGION), options.ca_bundle.as_deref());
    let url = bucket_url(bucket, endpoint, region, options.is_virtual_host)?;
    let client = http::client_with(url.starts_with("https:"), ca_bundle, |client| client)?;
    let connector = Connector::new(client, region, options.auth.keys(), retries);
    let observed = connector.observed.clone();
    let mut builder = AmazonS3Builder::new()
        // Without a provider, object_store would ask the instance metadata service.
        .with_credentials(options.auth.provider(region, ca_bundle)?)
        .with_skip_signature(options.auth == Auth::Anonymous)
        .with_http_connector(connector)
        .with_bucket_name(bucket)
        .with_region(region)
        // This only says that the URL already names the bucket.
        .with_virtual_hosted_style_request(true)
        .with_endpoint(url)
        .with_request_payer(options.is_requester_pays)
        .with_disable_bulk_delete(true)
        // The connector retries requests. This resumes interrupted downloads.
        .with_retry(RetryConfig {
            max_retries: 3,
            retry_timeout: Duration::MAX,
            ..RetryConfig::default()
        });
    for (key, value) in
        [("server_side_encryption", &options.encryption), ("sse_kms_key_id", &options.kms_key_id)]
    {
        if let Some(value) = value {
            builder = builder.with_config(key.parse().map_err(failed)?, value);
        }
    }
    let objects =
        builder.clone().with_checksum_algorithm(Checksum::SHA256).build().map_err(failed)?;
    let without_checksums = Arc::new(builder.build().map_err(failed)?);
    let attributes =
        options.storage_class.iter().map(|it| (Attribute::StorageClass, it.clone())).collect();
    Ok((
        Store {
            objects: Arc::new(objects.clone()),
            without_checksums,
            refuses_checksums: Shared::default(),
            attributes,
            observed,
        },
        objects,
    ))
}

/// The URL of a bucket. Everything in it is checked, because object_store panics on an invalid one.
pub(super) fn bucket_url(
    bucket: &str,
    endpoint: Option<&str>,
    region: &str,
    is_virtual_host: Option<bool>,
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
    if !endpoint.is_none_or(|it| it.len() <= TEXT_BYTES_MAX && is_http_url(it) && is_valid_url(it))
    {
        return Err(endpoint_error(
            "an endpoint is a URL with https:// or http://, and no user, password or query",
        ));
    }
    let aws = format!("https://s3.{region}.amazonaws.com");
    let base = endpoint.map_or(&*aws, |it| it.trim_end_matches('/'));
    let url = match is_virtual_host.unwrap_or(endpoint.is_none() && is_label) {
        true => base.replacen("://", &format!("://{bucket}."), 1),
        false => format!("{base}/{bucket}"),
    };
    if is_valid_url(&url) {
        Ok(url)
    } else {
        Err(endpoint_error(format!("{url} is not a valid URL")))
    }
}
