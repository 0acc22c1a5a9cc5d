//! Which origins' scripts may read an API's responses.

use axum::http::header::{
    ACCESS_CONTROL_ALLOW_HEADERS, ACCESS_CONTROL_ALLOW_METHODS, ACCESS_CONTROL_ALLOW_ORIGIN,
    ACCESS_CONTROL_EXPOSE_HEADERS, VARY,
};
use axum::http::{HeaderMap, HeaderName, HeaderValue};

/// The CORS rules of one listener.
pub struct Cors {
    origins: Vec<String>,
    granted: [(HeaderName, HeaderValue); 3],
}

impl Cors {
    /// Grants these methods, request headers and response headers to the origins; `*` means all.
    pub fn new(
        origins: &[String],
        methods: &'static str,
        request: &'static str,
        response: &'static str,
    ) -> Self {
        let granted = [
            (ACCESS_CONTROL_ALLOW_METHODS, methods),
            (ACCESS_CONTROL_ALLOW_HEADERS, request),
            (ACCESS_CONTROL_EXPOSE_HEADERS, response),
        ];
        Self {
            origins: origins
                .iter()
                .map(|origin| origin.trim_end_matches('/').to_ascii_lowercase())
                .collect(),
            granted: granted.map(|(name, value)| (name, HeaderValue::from_static(value))),
        }
    }

    /// Adds the headers for a request from `origin`.
    pub fn allow(&self, origin: Option<&HeaderValue>, headers: &mut HeaderMap) {
        let allowed = if self.origins.iter().any(|allowed| allowed == "*") {
            Some(HeaderValue::from_static("*"))
        } else {
            headers.append(VARY, HeaderValue::from_static("Origin"));
            origin.filter(|origin| self.origins.iter().any(|allowed| *origin == allowed)).cloned()
        };
        if let Some(allowed) = allowed {
            headers.insert(ACCESS_CONTROL_ALLOW_ORIGIN, allowed);
            headers.extend(self.granted.clone());
        }
    }
}
