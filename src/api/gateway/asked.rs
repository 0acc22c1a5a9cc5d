//! What a request says.

use std::collections::BTreeMap;

use axum::http::header::{ACCEPT, AsHeaderName};
use axum::http::request::Parts;
use percent_encoding::percent_decode_str;
use url::form_urlencoded;

use crate::escape;

/// Which origin a request came to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Site {
    /// One that all content shares.
    Path,
    /// That of one root, below a gateway's host.
    Subdomain {
        /// The gateway's host, with the request's port.
        gateway: String,
    },
    /// The shared one, below the link of a share.
    Share {
        /// The link's path, without a trailing slash.
        link: String,
    },
    /// That of a DNSLink name.
    DnsLink {
        /// The request's host, with its port.
        host: String,
    },
}

/// A request, taken apart.
pub struct Asked<'a> {
    head: &'a Parts,
    /// The path of the URL, decoded.
    pub path: Vec<u8>,
    pub query: BTreeMap<String, Vec<String>>,
    /// Set once the host is routed.
    pub site: Site,
}

pub fn parse_query(query: &str) -> BTreeMap<String, Vec<String>> {
    let mut pairs = BTreeMap::<String, Vec<String>>::new();
    for (key, value) in form_urlencoded::parse(query.as_bytes()) {
        pairs.entry(key.into()).or_default().push(value.into());
    }
    pairs
}

/// A path without empty names, `.` and `..`. A trailing slash stays.
pub fn cleaned(path: &[u8]) -> Vec<u8> {
    let mut names = Vec::new();
    for name in path.split(|byte| *byte == b'/') {
        match name {
            b"" | b"." => {}
            b".." => drop(names.pop()),
            name => names.push(name),
        }
    }
    let slash: &[u8] = if path.ends_with(b"/") && !names.is_empty() { b"/" } else { b"" };
    [b"/", &names.join(&b'/')[..], slash].concat()
}

impl<'a> Asked<'a> {
    pub fn new(head: &'a Parts) -> Self {
        let path = percent_decode_str(head.uri.path()).collect();
        Self {
            head,
            path,
            query: parse_query(head.uri.query().unwrap_or_default()),
            site: Site::Path,
        }
    }

    /// The first line of a header, if it is text.
    pub fn header(&self, name: impl AsHeaderName) -> Option<&'a str> {
        self.head.headers.get(name)?.to_str().ok()
    }

    /// The items of a header that is a list, from all of its lines.
    pub fn items<N: AsHeaderName>(&self, name: N) -> impl Iterator<Item = &'a str> + use<'a, N> {
        let lines =
            self.head.headers.get_all(name).into_iter().filter_map(|line| line.to_str().ok());
        lines.flat_map(|line| line.split(',')).map(str::trim)
    }

    pub fn parameter(&self, name: &str) -> Option<&str> {
        self.query.get(name)?.first().map(String::as_str)
    }

    pub fn wants_download(&self) -> bool {
        self.parameter("download") == Some("true")
    }

    /// The name that the client wants the response to have.
    pub fn file_name(&self) -> Option<&str> {
        self.parameter("filename").filter(|name| !name.is_empty())
    }

    pub fn accepts_html(&self) -> bool {
        self.items(ACCEPT).any(|item| item.starts_with("text/html"))
    }

    /// Another path with this request's query.
    pub fn url_of(&self, path: &[u8]) -> String {
        match self.head.uri.query() {
            Some(query) if !query.is_empty() => format!("{}?{query}", escape::path(path)),
            _ => escape::path(path),
        }
    }

    /// Where to go first if the path lacks its trailing slash, which relative links need.
    pub fn url_with_slash(&self) -> Option<String> {
        (!self.path.ends_with(b"/")).then(|| self.url_of(&[&self.path[..], b"/"].concat()))
    }
}
