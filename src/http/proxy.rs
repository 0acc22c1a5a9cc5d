//! Who sent a request and to which host, also through a reverse proxy.

use std::net::IpAddr;

use axum::http::header::HOST;
use axum::http::request::Parts;
pub use ipnet::IpNet;

/// The other end of a request's connection.
#[derive(Clone, Copy, Debug, Default)]
pub struct Remote {
    /// `None` on a unix socket.
    pub address: Option<IpAddr>,
    /// Whether the connection is encrypted.
    pub is_tls: bool,
}

/// The client of a request.
#[derive(Clone, Copy, Debug)]
pub struct Client<'a> {
    /// `None` if it is on this machine and no proxy has named it.
    pub address: Option<IpAddr>,
    /// The host that it asked for, with the port; empty if it named none.
    pub host: &'a str,
    /// Whether it uses HTTPS.
    pub is_https: bool,
}

/// Believes the `X-Forwarded-*` headers of these proxies, and of whoever may use a unix socket.
pub fn client_of<'a>(head: &'a Parts, proxies: &[IpNet]) -> Client<'a> {
    let Remote { address, is_tls } = head.extensions.get().copied().unwrap_or_default();
    let is_proxy = address.is_none_or(|address| proxies.iter().any(|it| it.contains(&address)));
    // A proxy appends to what its client sent, so only the last item is its own.
    let forwarded = |name: &str| {
        let line = head.headers.get_all(name).iter().next_back().filter(|_| is_proxy)?;
        line.to_str().ok()?.rsplit(',').next().map(str::trim)
    };
    let host = || {
        head.uri.authority().map(|it| it.as_str()).or_else(|| head.headers.get(HOST)?.to_str().ok())
    };
    Client {
        address: forwarded("x-forwarded-for")
            .and_then(|text| Some(text.parse::<IpAddr>().ok()?.to_canonical()))
            .or(address),
        host: forwarded("x-forwarded-host").or_else(host).unwrap_or_default(),
        is_https: forwarded("x-forwarded-proto").map_or(is_tls, |scheme| scheme == "https"),
    }
}

#[cfg(test)]
mod tests;
