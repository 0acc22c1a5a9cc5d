//! Which origins' scripts may read an API's responses.

use std::sync::Arc;

use axum::Router;
use axum::extract::Request;
use axum::http::header::{
    ACCESS_CONTROL_ALLOW_HEADERS, ACCESS_CONTROL_ALLOW_METHODS, ACCESS_CONTROL_ALLOW_ORIGIN,
    ACCESS_CONTROL_EXPOSE_HEADERS, ACCESS_CONTROL_REQUEST_METHOD, ORIGIN, VARY,
};
use axum::http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode};
use axum::middleware::{Next, from_fn};
use axum::response::IntoResponse;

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

    /// Applies the rules to all routes. A preflight request is answered here, because it has no credentials.
    pub fn around(self, router: Router) -> Router {
        let cors = Arc::new(self);
        router.layer(from_fn(move |request: Request, next: Next| {
            let cors = Arc::clone(&cors);
            async move {
                let origin = request.headers().get(ORIGIN).cloned();
                let is_preflight = request.method() == Method::OPTIONS
                    && request.headers().contains_key(ACCESS_CONTROL_REQUEST_METHOD);
                let mut response = match is_preflight {
                    true => StatusCode::NO_CONTENT.into_response(),
                    false => next.run(request).await,
                };
                cors.allow(origin.as_ref(), response.headers_mut());
                response
            }
        }))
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
