//! The provider records in a router's response.

use ipfs_kit_content::ipns::Name;
use ipfs_kit_ipfs::PeerId;
use serde_json::Value;

/// The size of a response.
pub(super) const RESPONSE_BYTES_MAX: usize = 1 << 20;
/// Records that are taken from one response.
pub(super) const RECORDS_MAX: usize = 100;
/// Addresses that are taken from one record, and the length of each.
const ADDRS_MAX: usize = 64;
const ADDR_BYTES_MAX: usize = 512;

pub(super) const BITSWAP: &str = "transport-bitswap";
pub(super) const GATEWAY: &str = "transport-ipfs-gateway-http";

/// A peer that is said to have a block, and that may speak bitswap or HTTP.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProviderRecord {
    /// Its identity, which an HTTP provider does not prove.
    pub peer: PeerId,
    /// Multiaddrs as they were sent, not yet parsed.
    pub addrs: Vec<String>,
    /// Whether it lists the protocol of trustless gateways.
    pub is_gateway: bool,
}

/// Why a response is rejected.
#[derive(Debug, thiserror::Error)]
pub enum ResponseError {
    /// It exceeds the limit, in bytes.
    #[error("its response is larger than {0} bytes")]
    TooLarge(usize),
    /// It is not JSON.
    #[error("its response is not valid JSON")]
    Json(#[from] serde_json::Error),
    /// It is JSON of another kind.
    #[error("its response has no list of providers")]
    NoList,
}

/// Reads a JSON response, or whole lines of an NDJSON one. Records that have an unknown schema, no valid peer ID or
/// only other protocols are skipped.
///
/// # Errors
/// The response is too large or malformed.
pub fn parse_providers(body: &[u8], is_ndjson: bool) -> Result<Vec<ProviderRecord>, ResponseError> {
    if body.len() > RESPONSE_BYTES_MAX {
        return Err(ResponseError::TooLarge(RESPONSE_BYTES_MAX));
    }
    if !is_ndjson {
        return match serde_json::from_slice::<Value>(body)?.get("Providers") {
            Some(Value::Array(all)) => {
                Ok(all.iter().filter_map(record).take(RECORDS_MAX).collect())
            }
            // Go encodes an empty list this way.
            Some(Value::Null) => Ok(Vec::new()),
            _ => Err(ResponseError::NoList),
        };
    }
    let mut records = Vec::new();
    for line in body.split(|byte| *byte == b'\n').filter(|line| !line.trim_ascii().is_empty()) {
        records.extend(record(&serde_json::from_slice::<Value>(line)?));
        if records.len() == RECORDS_MAX {
            break;
        }
    }
    Ok(records)
}

fn texts(list: &Value) -> impl Iterator<Item = &str> {
    list.as_array().into_iter().flatten().filter_map(Value::as_str)
}

fn record(value: &Value) -> Option<ProviderRecord> {
    let protocols: Vec<&str> = match value["Schema"].as_str()? {
        "peer" => texts(&value["Protocols"]).collect(),
        "bitswap" => vec![BITSWAP],
        _ => return None,
    };
    let speaks = |protocol: &str| protocols.iter().any(|it| it.eq_ignore_ascii_case(protocol));
    // An empty list means that the router does not know them.
    if !(protocols.is_empty() || speaks(BITSWAP) || speaks(GATEWAY)) {
        return None;
    }
    let addrs = texts(&value["Addrs"]).filter(|addr| addr.len() <= ADDR_BYTES_MAX);
    Some(ProviderRecord {
        peer: Name::parse(value["ID"].as_str()?)?.peer_id().parse().ok()?,
        addrs: addrs.take(ADDRS_MAX).map(str::to_owned).collect(),
        is_gateway: speaks(GATEWAY),
    })
}
