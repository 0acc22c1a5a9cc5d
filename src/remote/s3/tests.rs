//! The S3 client against servers on loopback.

use std::collections::BTreeMap;
use std::sync::Mutex;

use axum::body::Body;
use axum::extract::{Query, Request};
use axum::response::Response;
use ipfs_kit_core::remote::{RemoteKind, RemotePolicy};

use super::*;

mod encrypted;
mod errors;
mod objects;
mod options;

const ID: &str = "GK0123456789abcdef01234567";
const SECRET: &str = "hunter2";
const ROOT: &str = "a b/cold-0000000000000000/";

/// A request as the server received it.
#[derive(Clone)]
struct Received {
    method: String,
    path: String,
    query: BTreeMap<String, String>,
    headers: axum::http::HeaderMap,
    body: Bytes,
}

struct Server {
    url: String,
    received: Arc<Mutex<Vec<Received>>>,
}

impl Server {
    async fn start(respond: impl FnMut(&Received) -> Response + Send + 'static) -> Self {
        let received = Arc::new(Mutex::new(Vec::new()));
        let (log, respond) = (Arc::clone(&received), Arc::new(Mutex::new(respond)));
        let handler = move |Query(query): Query<BTreeMap<String, String>>, request: Request| async move {
            let (parts, body) = request.into_parts();
            let body = axum::body::to_bytes(body, usize::MAX).await.unwrap();
            let (method, path) = (parts.method.to_string(), parts.uri.path().to_owned());
            let request = Received { method, path, query, headers: parts.headers, body };
            log.lock().unwrap().push(request.clone());
            let mut respond = respond.lock().unwrap();
            (*respond)(&request)
        };
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let app = axum::Router::new().fallback(handler);
        tokio::spawn(async move { axum::serve(listener, app).await.unwrap() });
        Self { url, received }
    }

    /// A server with one response to every request.
    async fn always(status: u16, body: String) -> Self {
        Self::start(move |_| response(status, &[], body.clone())).await
    }

    fn client(&self) -> S3 {
        self.client_with("cold-0000000000000000", None).unwrap()
    }

    fn client_with(&self, prefix: &str, keys: Option<(Keyring, KeyId)>) -> Result<S3, RemoteError> {
        let remote = Remote {
            name: "cold".to_owned(),
            kind: RemoteKind::S3,
            url: "s3://bucket/a b".to_owned(),
            endpoint: Some(format!("{}/", self.url)),
            region: None,
            service_did: None,
            prefix: prefix.to_owned(),
            policy: RemotePolicy::of(RemoteKind::S3),
        };
        S3::new(&remote, &super::options(&credentials()).unwrap().unwrap(), keys)
    }

    fn requests(&self) -> Vec<Received> {
        self.received.lock().unwrap().clone()
    }
}

fn credentials() -> Credentials {
    Credentials::of(&[("access_key_id", ID), ("secret_access_key", SECRET)])
}

fn pack() -> RemoteObject {
    RemoteObject::named("packs/1.car".to_owned())
}

fn response(status: u16, headers: &[(&str, &str)], body: impl Into<Body>) -> Response {
    let mut builder = Response::builder().status(status);
    for (name, value) in headers {
        builder = builder.header(*name, *value);
    }
    builder.body(body.into()).unwrap()
}

fn error_body(code: &str, message: &str) -> String {
    format!("<Error><Code>{code}</Code><Message>{message}</Message></Error>")
}

fn listing(keys: &[String], next: Option<&str>) -> String {
    let mut xml = format!("<ListBucketResult><IsTruncated>{}</IsTruncated>", next.is_some());
    xml.extend(next.map(|next| format!("<NextContinuationToken>{next}</NextContinuationToken>")));
    let rest = "<Size>7</Size><LastModified>2026-01-01T00:00:00Z</LastModified>";
    xml.extend(keys.iter().map(|key| format!("<Contents><Key>{key}</Key>{rest}</Contents>")));
    xml + "</ListBucketResult>"
}

#[test]
fn a_bucket_is_in_the_path_except_on_aws() {
    let url = |bucket, endpoint| store::bucket_url(bucket, endpoint, "eu-west-1", None);
    assert_eq!(url("b", Some("http://host:9/s3/")).unwrap(), "http://host:9/s3/b");
    assert_eq!(url("b", None).unwrap(), "https://b.s3.eu-west-1.amazonaws.com");
    assert_eq!(url("b.c", None).unwrap(), "https://s3.eu-west-1.amazonaws.com/b.c");
    for endpoint in ["host", "http://", "http://u:p@host", "http://host:port", "http://a{b}"] {
        assert!(url("b", Some(endpoint)).is_err(), "{endpoint}");
    }
    assert!(url("..", None).is_err());
    assert!(store::bucket_url("b", None, "host/", None).is_err());
}
