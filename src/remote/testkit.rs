//! The decoders over input in memory, for fuzzing. Each function panics if an invariant fails, and sends no request.

use std::sync::OnceLock;

use reqwest::{StatusCode, Url};

pub use crate::encryption::testkit as encryption;
use crate::ini::{Entry, entries};
use crate::pinning::objects::PinResults;
use crate::pinning::service::{Service, check_id};
pub use crate::s3::testkit as s3;
pub use crate::storacha::testkit as storacha;

/// Entries do not depend on the style of line ends, and a value is read back unchanged from quotes.
pub fn ini(text: &str) {
    let fields = |text: &str| {
        let owned = |it: &Entry<'_>| format!("{:?}", (it.section, it.parent, it.key, it.value));
        entries(text).ok().map(|all| Vec::from_iter(all.iter().map(owned)))
    };
    assert_eq!(fields(text), fields(&text.replace('\n', "\r")));
    for entry in entries(text).iter().flatten().filter(|it| !it.value.contains('"')) {
        let quoted = format!("[a]\nkey = \"{}\" # comment", entry.value);
        assert_eq!(entries(&quoted).map(|again| again[0].value), Ok(entry.value));
    }
}

/// An accepted request ID names one segment below `/pins`, and no error has the token. All calls must pass the same token.
pub async fn pinning(status: StatusCode, body: &[u8], token: &str) {
    const URL: &str = "http://service.invalid/pins";
    static SERVICE: OnceLock<Service> = OnceLock::new();
    let service = SERVICE.get_or_init(|| Service::new(URL, token).expect("a valid token"));
    let response = hyper::Response::builder().status(status).body(body.to_vec());
    let page = match service.parse::<PinResults>(response.expect("a valid head").into()).await {
        Ok(page) => page,
        Err(error) => return assert!(!error.reason.contains(token), "{error}"),
    };
    assert!(status.is_success());
    for request in page.results.iter().flatten().filter(|it| check_id(&it.requestid).is_ok()) {
        let mut url = Url::parse(URL).expect("a valid URL");
        url.path_segments_mut().expect("an HTTP URL").push(&request.requestid);
        let segment = url.path().strip_prefix("/pins/");
        assert!(segment.is_some_and(|it| !it.is_empty() && !it.contains('/')), "{url}");
    }
}
