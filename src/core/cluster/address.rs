//! The one form in which members say where they are reached.

use std::net::{Ipv4Addr, Ipv6Addr};

use crate::limits;

#[cfg(test)]
mod tests;

/// The longest DNS name (RFC 1035, without the root dot).
const DNS_NAME_LEN_BYTES_MAX: usize = 253;
/// Its longest part.
const DNS_LABEL_LEN_BYTES_MAX: usize = 63;

/// Whether a text is `10.0.0.1:4701`, `[fd00::1]:4701` or `m1.example:4701`: what the network can dial, and nothing
/// else that somebody might make it dial.
#[must_use]
pub fn is_address(text: &str) -> bool {
    if text.len() > limits::ADDR_LEN_BYTES_MAX {
        return false;
    }
    let Some((host, port)) = text.rsplit_once(':') else { return false };
    let is_port = port.bytes().all(|byte| byte.is_ascii_digit()) && port.parse::<u16>().is_ok();
    let is_host = match host.strip_prefix('[') {
        Some(rest) => rest.strip_suffix(']').is_some_and(|ip| ip.parse::<Ipv6Addr>().is_ok()),
        None => host.parse::<Ipv4Addr>().is_ok() || is_dns_name(host),
    };
    is_port && is_host
}

/// A last part of digits alone is a mistyped IPv4 address, never a name (RFC 1123, 2.1).
fn is_dns_name(name: &str) -> bool {
    let name = name.strip_suffix('.').unwrap_or(name);
    let is_label = |label: &str| {
        (1..=DNS_LABEL_LEN_BYTES_MAX).contains(&label.len())
            && !label.starts_with('-')
            && !label.ends_with('-')
            && label.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'-' || b == b'_')
    };
    let last = name.rsplit('.').next().unwrap_or_default();
    name.len() <= DNS_NAME_LEN_BYTES_MAX
        && name.split('.').all(is_label)
        && !last.bytes().all(|byte| byte.is_ascii_digit())
}
