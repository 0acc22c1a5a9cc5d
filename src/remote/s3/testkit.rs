//! The invariants of S3's options, errors and listings.

use async_trait::async_trait;
use ipfs_kit_client::left_out::LeftOut;
use object_store::ClientOptions;
use object_store::aws::AmazonS3Builder;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpRequest, HttpResponse, HttpService,
};
use object_store::list::PaginatedListStore;
use reqwest::StatusCode;
use reqwest::header::HeaderValue;

use super::environment::{Environment, settings_of};
use super::keys::Keys;
use super::options::Options;
use super::responses::{Rejection, check_listing, without_odd_keys};
use crate::{credentials, ini};

/// Reads the remote `a` and the AWS profile `a` from one text. What is accepted can be sent in headers.
pub fn options(text: &str) {
    let Ok(credentials) = credentials::parse(text, "a") else { return };
    let profile = settings_of(&ini::entries(text).expect("it was parsed before"), "a");
    // The variable takes precedence, so that no file is opened which the input names.
    let variable = &|name: &str| (name == "AWS_CA_BUNDLE").then(String::new);
    let environment = Environment { variable, profile };
    let Ok(Some(options)) = Options::find(&credentials, &environment) else { return };
    let Keys { id, secret, session_token } = options.auth.keys();
    assert_eq!(id.is_empty(), secret.is_empty());
    assert!(options.kms_key_id.is_none() || options.encryption.is_some_and(|it| it != "AES256"));
    let sent = [Some(id), session_token, options.storage_class, options.kms_key_id];
    assert!(sent.iter().flatten().all(|value| HeaderValue::from_str(value).is_ok()));
}

/// An error response never counts as damage, and its error does not repeat the secret key.
pub fn rejection(status: StatusCode, body: &str, secret: &str) {
    let rejection = Rejection::new(status, body, None);
    let error = rejection.error("us", &Keys { secret: secret.to_owned(), ..Keys::default() });
    assert!(!error.is_damage() && !error.reason.contains(secret), "{error}");
    assert!(!(rejection.is_not_understood() && rejection.is_transient()));
}

/// Gives every request this body.
#[derive(Clone, Debug)]
struct Canned(String);

#[async_trait]
impl HttpService for Canned {
    async fn call(&self, _: HttpRequest) -> Result<HttpResponse, HttpError> {
        Ok(HttpResponse::new(self.0.clone().into()))
    }
}

impl HttpConnector for Canned {
    fn connect(&self, _: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(self.clone()))
    }
}

/// The number of objects that `object_store` finds in a listing.
async fn count(body: String) -> Option<usize> {
    let builder = AmazonS3Builder::new().with_endpoint("https://s3.invalid").with_bucket_name("b");
    let builder = builder.with_access_key_id("a").with_secret_access_key("b");
    let store = builder.with_skip_signature(true).with_http_connector(Canned(body)).build();
    let page = store.expect("valid settings").list_paginated(None, Default::default()).await;
    Some(page.ok()?.result.objects.len())
}

/// No object that `object_store` can read is removed from a listing without being reported.
pub async fn listing(body: &str) {
    if check_listing(body, Some("t")).is_err() {
        return;
    }
    let mut unlisted = LeftOut::default();
    let kept = count(without_odd_keys(body, &mut unlisted)).await;
    if let (Some(kept), Some(all)) = (kept, count(body.to_owned()).await) {
        assert!(kept == all || !unlisted.is_empty(), "{kept} of {all} objects are listed");
    }
}
