//! Addresses as people write them: `host:port`, and where an API is reached.

use std::fmt;
use std::net::{IpAddr, Ipv6Addr};
use std::path::PathBuf;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

/// Longest DNS name (RFC 1035, without the trailing dot).
const DNS_NAME_LEN_BYTES_MAX: usize = 253;
/// Longest label of a DNS name.
const DNS_LABEL_LEN_BYTES_MAX: usize = 63;
/// Longest path of a unix socket on the systems that we run on (`sun_path` with its final zero).
const SOCKET_PATH_LEN_BYTES_MAX: usize = 103;

/// An address that is not one. Nothing was changed; the same text fails again.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{text:?} is not a valid address: {reason}")]
pub struct AddressError {
    /// What was given.
    pub text: String,
    /// What is wrong with it.
    pub reason: &'static str,
}

impl AddressError {
    /// With as much of the text as helps.
    pub fn new(text: &str, reason: &'static str) -> Self {
        Self { text: text.chars().take(80).collect(), reason }
    }
}

/// Who is meant: an IP address or a DNS name.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Host {
    /// IPv4 or IPv6.
    Ip(IpAddr),
    /// A DNS name, resolved when it is used.
    Dns(String),
}

/// `host:port`, with the host an IPv4 address, an IPv6 address in brackets, or a DNS name.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct HostPort {
    /// Who.
    pub host: Host,
    /// The TCP port; 0 lets the kernel choose when listening.
    pub port: u16,
}

impl HostPort {
    /// Whether it stands for every address of the machine (`0.0.0.0`, `[::]`): good to listen on,
    /// useless to tell others.
    pub fn is_wildcard(&self) -> bool {
        matches!(self.host, Host::Ip(ip) if ip.is_unspecified())
    }

    /// Whether it can only be reached from this machine, judged without asking DNS.
    pub fn is_loopback(&self) -> bool {
        match &self.host {
            Host::Ip(ip) => ip.is_loopback(),
            Host::Dns(name) => name == "localhost" || name.ends_with(".localhost"),
        }
    }
}

impl fmt::Display for HostPort {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.host {
            Host::Ip(IpAddr::V6(ip)) => write!(f, "[{ip}]:{}", self.port),
            Host::Ip(IpAddr::V4(ip)) => write!(f, "{ip}:{}", self.port),
            Host::Dns(name) => write!(f, "{name}:{}", self.port),
        }
    }
}

impl FromStr for HostPort {
    type Err = AddressError;

    fn from_str(text: &str) -> Result<Self, AddressError> {
        let fail = |reason| AddressError::new(text, reason);
        if text.contains("://") {
            return Err(fail("it is a URL; write host:port"));
        }
        let (host, port) = match text.strip_prefix('[') {
            Some(rest) => {
                let (ip, tail) =
                    rest.split_once(']').ok_or_else(|| fail("the bracket is not closed"))?;
                let ip: Ipv6Addr =
                    ip.parse().map_err(|_| fail("brackets must contain an IPv6 address"))?;
                let port = tail
                    .strip_prefix(':')
                    .ok_or_else(|| fail("a port is missing; write [address]:port"))?;
                (Host::Ip(ip.into()), port)
            }
            None => {
                let (host, port) = text
                    .rsplit_once(':')
                    .ok_or_else(|| fail("a port is missing; write host:port"))?;
                if host.contains(':') {
                    return Err(fail("an IPv6 address goes in brackets; write [address]:port"));
                }
                (parse_host(host).map_err(fail)?, port)
            }
        };
        if !port.bytes().all(|byte| byte.is_ascii_digit()) {
            return Err(fail("the port is not a number"));
        }
        let port = port.parse().map_err(|_| fail("the port is not between 0 and 65535"))?;
        Ok(Self { host, port })
    }
}

fn parse_host(text: &str) -> Result<Host, &'static str> {
    if let Ok(ip) = text.parse::<IpAddr>() {
        return Ok(Host::Ip(ip));
    }
    let name = text.strip_suffix('.').unwrap_or(text);
    if name.is_empty() {
        return Err("the host is missing; write host:port");
    }
    if name.len() > DNS_NAME_LEN_BYTES_MAX {
        return Err("a DNS name has at most 253 characters");
    }
    let label_ok = |label: &str| {
        (1..=DNS_LABEL_LEN_BYTES_MAX).contains(&label.len())
            && !label.starts_with('-')
            && !label.ends_with('-')
            && label.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'-' || b == b'_')
    };
    if !name.split('.').all(label_ok) {
        return Err("the host is neither an IP address nor a DNS name");
    }
    // A last label of digits alone is a mistyped IPv4 address, never a name (RFC 1123, 2.1).
    if name.rsplit('.').next().is_some_and(|last| last.bytes().all(|b| b.is_ascii_digit())) {
        return Err("the host looks like an IPv4 address but is not a valid one");
    }
    Ok(Host::Dns(name.to_ascii_lowercase()))
}

/// Where the local API is reached: TCP, or a unix socket written `unix:PATH`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub enum ApiAddress {
    /// A TCP address.
    Tcp(HostPort),
    /// A unix socket.
    Unix(PathBuf),
}

impl ApiAddress {
    /// Whether whoever connects there stays on this machine, judged without asking DNS.
    pub fn leads_here(&self) -> bool {
        match self {
            // To connect to "every address" is to connect to the own machine.
            Self::Tcp(address) => address.is_loopback() || address.is_wildcard(),
            Self::Unix(_) => true,
        }
    }
}

impl ApiAddress {
    /// The URL of a listener at this address, for a client on the same machine.
    pub fn url(&self, is_tls: bool) -> String {
        let scheme = if is_tls { "https" } else { "http" };
        match self {
            Self::Tcp(address) if address.is_wildcard() => {
                format!("{scheme}://127.0.0.1:{}", address.port)
            }
            Self::Tcp(address) => format!("{scheme}://{address}"),
            Self::Unix(_) => self.to_string(),
        }
    }
}

impl fmt::Display for ApiAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Tcp(address) => fmt::Display::fmt(address, f),
            Self::Unix(path) => write!(f, "unix:{}", path.display()),
        }
    }
}

impl FromStr for ApiAddress {
    type Err = AddressError;

    fn from_str(text: &str) -> Result<Self, AddressError> {
        let Some(path) = text.strip_prefix("unix:") else {
            return text.parse().map(Self::Tcp);
        };
        if path.is_empty() || path.contains('\0') {
            return Err(AddressError::new(text, "a path is missing; write unix:PATH"));
        }
        if path.contains(char::REPLACEMENT_CHARACTER) {
            return Err(AddressError::new(text, "the path is not valid UTF-8"));
        }
        if path.len() > SOCKET_PATH_LEN_BYTES_MAX {
            return Err(AddressError::new(text, "a socket path is limited to 103 bytes"));
        }
        Ok(Self::Unix(path.into()))
    }
}

/// Where a client reaches an API: an [`ApiAddress`], or an `http` or `https` URL without a path.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Endpoint {
    pub address: ApiAddress,
    pub is_tls: bool,
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", if self.is_tls { "https://" } else { "" }, self.address)
    }
}

impl FromStr for Endpoint {
    type Err = AddressError;

    fn from_str(text: &str) -> Result<Self, AddressError> {
        let (is_tls, port, rest) = match text.split_once("://") {
            Some(("https", rest)) => (true, 443, rest.trim_end_matches('/')),
            Some(("http", rest)) => (false, 80, rest.trim_end_matches('/')),
            Some(("unix", _)) | None => return Ok(Self { address: text.parse()?, is_tls: false }),
            Some(_) => {
                return Err(AddressError::new(text, "a URL begins with https:// or http://"));
            }
        };
        if rest.contains(['/', '@', '?', '#']) {
            let shown = rest.rsplit('@').next().unwrap_or(rest);
            return Err(AddressError::new(shown, "the URL may have only a host and a port"));
        }
        let has_port = rest.contains(':') && !rest.ends_with(']');
        let address = if has_port { rest.parse() } else { format!("{rest}:{port}").parse() }?;
        Ok(Self { address: ApiAddress::Tcp(address), is_tls })
    }
}

/// Lets serde read and write an address as its text.
macro_rules! address_as_text {
    ($type:ty) => {
        impl TryFrom<String> for $type {
            type Error = AddressError;

            fn try_from(text: String) -> Result<Self, AddressError> {
                text.parse()
            }
        }

        impl From<$type> for String {
            fn from(address: $type) -> Self {
                address.to_string()
            }
        }
    };
}

address_as_text!(HostPort);
address_as_text!(ApiAddress);
address_as_text!(Endpoint);

#[cfg(test)]
mod tests;
