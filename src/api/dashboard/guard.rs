//! What keeps other sites and hostile text out: the headers of every response, and the origin of requests.

use axum::http::{HeaderMap, HeaderValue};
use ipfs_kit_interface::Failure;
use ipfs_kit_model::error_code::Code;

/// Trusted types without a policy make the browser refuse every assignment of a string as markup or code.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; \
    connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; \
    require-trusted-types-for 'script'; trusted-types 'none'";

const HEADERS: [(&str, &str); 6] = [
    ("content-security-policy", POLICY),
    ("x-content-type-options", "nosniff"),
    ("referrer-policy", "same-origin"),
    ("cross-origin-opener-policy", "same-origin"),
    ("cross-origin-resource-policy", "same-origin"),
    ("cache-control", "no-store"),
];

/// Adds the headers that every response has.
pub(crate) fn protect(headers: &mut HeaderMap) {
    for (name, value) in HEADERS {
        headers.insert(name, HeaderValue::from_static(value));
    }
}

/// Refuses a request from a page of another origin, such as the gateway on another port of the same host.
pub(crate) fn check_origin(headers: &HeaderMap) -> Result<(), Failure> {
    let text = |name: &str| headers.get(name).map(|value| value.to_str().unwrap_or_default());
    // Browsers send the first header only over HTTPS and to loopback. It is right behind any proxy.
    let is_own = match (text("sec-fetch-site"), text("origin")) {
        (Some(site), _) => site == "same-origin",
        (None, Some(origin)) => {
            origin.split_once("://").is_some_and(|(_, host)| Some(host) == text("host"))
        }
        (None, None) => true,
    };
    if is_own {
        return Ok(());
    }
    Err(Failure::new(
        Code::NotPermitted,
        "the request does not come from the dashboard's own pages",
    )
    .hint("a reverse proxy must pass the Host header on unchanged"))
}
