//! Login links of the dashboard, for both ends. A link carries a code that proves knowledge of the node's API token
//! without revealing it, so it is harmless in a browser's history once it is used or has expired.

use std::path::Path;

use crate::address::ApiAddress;
use crate::proof::Nonce;

/// Holds the dashboard's address in the data directory, while it is served.
pub const ADDRESS_FILE: &str = "dashboard.addr";
/// What every code begins with.
pub const PREFIX: &str = "ikl_";
/// How long a code is valid.
pub const TTL_MS: u64 = 5 * 60_000;

/// The dashboard's address; `None` if it is off. A node that was killed leaves its address behind.
pub fn address(folder: &Path) -> Option<ApiAddress> {
    std::fs::read_to_string(folder.join(ADDRESS_FILE)).ok()?.trim().parse().ok()
}

/// Generates a code for the node whose API token is `secret`.
pub fn issue(secret: &[u8], now_ms: u64) -> Result<String, getrandom::Error> {
    let signed = format!("{PREFIX}{now_ms}_{}", &Nonce::draw()?.to_string()[..16]);
    Ok(format!("{signed}_{}", signature(secret, &signed).to_hex()))
}

/// The link with a code. Browsers do not send a fragment, so the code reaches no access log.
pub fn link(url: &str, code: &str) -> String {
    format!("{}/#login={code}", url.trim_end_matches('/'))
}

/// When a code was issued, and a value that identifies it; `None` unless it was signed with `secret`.
pub fn verify(secret: &[u8], code: &str) -> Option<(u64, [u8; 32])> {
    let (signed, given) = code.rsplit_once('_')?;
    let expected = signature(secret, signed);
    // Hashes are compared in constant time.
    if blake3::Hash::from_hex(given).ok()? != expected {
        return None;
    }
    let (issued_ms, _) = signed.strip_prefix(PREFIX)?.split_once('_')?;
    Some((issued_ms.parse().ok()?, *expected.as_bytes()))
}

fn signature(secret: &[u8], text: &str) -> blake3::Hash {
    blake3::keyed_hash(&blake3::derive_key("ipfs-kit/dashboard-login", secret), text.as_bytes())
}
