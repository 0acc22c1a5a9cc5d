//! The responses of a delegated router.

use ipfs_kit_adapters::routing::parse_providers;

pub fn providers(bytes: &[u8]) {
    for is_ndjson in [false, true] {
        // Each record has at least a peer ID.
        assert!(parse_providers(bytes, is_ndjson).map_or(0, |all| all.len()) <= bytes.len() / 8);
    }
}

pub fn providers_seeds() -> Vec<Vec<u8>> {
    let record = serde_json::json!({
        "Schema": "peer",
        "ID": "12D3KooWD3eckifWpRn9wQpMG9R9hX3sD158z7EqHWmweQAJU5SA",
        "Addrs": ["/ip4/192.0.2.1/tcp/4001", "/dns4/provider.example/tcp/443/https"],
        "Protocols": ["transport-bitswap", "transport-ipfs-gateway-http"],
    });
    let (list, lines) =
        (serde_json::json!({ "Providers": [record] }), format!("{record}\n{record}\n"));
    assert_eq!(parse_providers(lines.as_bytes(), true).map(|all| all.len()).ok(), Some(2));
    vec![list.to_string().into(), lines.into()]
}
