//! Which web pages may call an API that trusts callers on loopback. Without this check, any page could control a node on
//! its visitor's machine.

use axum::http::header::{ORIGIN, REFERER, USER_AGENT};
use axum::http::{HeaderMap, HeaderName};
use ipfs_kit_client::address::ApiAddress;

/// The allowed origins of one listener.
pub struct Origins(Vec<String>);

impl Origins {
    /// The configured origins, where `*` means all, and the listener's own.
    pub fn new(address: &ApiAddress, configured: &[String]) -> Self {
        let mut origins: Vec<String> =
            configured.iter().map(|it| it.trim_end_matches('/').to_ascii_lowercase()).collect();
        if let ApiAddress::Tcp(address) = address {
            for host in ["127.0.0.1", "[::1]", "localhost"] {
                let own = |scheme: &str| format!("{scheme}://{host}:{}", address.port);
                origins.extend([own("http"), own("https")]);
            }
        }
        Self(origins)
    }

    /// For the listener's CORS headers.
    pub fn all(&self) -> &[String] {
        &self.0
    }

    /// Whether a request comes from an allowed page, or from no browser.
    pub fn admits(&self, headers: &HeaderMap) -> bool {
        let text = |name: HeaderName| {
            let value = headers.get(name).filter(|value| !value.is_empty());
            value.map(|value| String::from_utf8_lossy(value.as_bytes()).into_owned())
        };
        let (origin, referer) = (text(ORIGIN), text(REFERER));
        if origin.is_none() && referer.is_none() {
            // A browser that hides where a request comes from. Electron applications are local programs.
            let agent = text(USER_AGENT).unwrap_or_default();
            return !agent.starts_with("Mozilla") || agent.contains("Electron");
        }
        origin.is_none_or(|origin| self.allows(&origin))
            && referer.is_none_or(|referer| self.allows(origin_of(&referer)))
    }

    fn allows(&self, origin: &str) -> bool {
        self.0.iter().any(|allowed| allowed == "*" || allowed == origin)
    }
}

/// A URL's scheme and authority.
fn origin_of(url: &str) -> &str {
    let start = url.find("://").map_or(0, |at| at + 3);
    url[start..].find(['/', '?', '#']).map_or(url, |end| &url[..start + end])
}
