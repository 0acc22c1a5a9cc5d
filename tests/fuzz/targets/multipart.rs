//! The uploads of the Kubo RPC API.

use ipfs_kit_http::multipart::parse;

const TYPE: &[u8] = b"multipart/form-data; boundary=b";

pub fn body(bytes: &[u8]) {
    // The result does not depend on how the network cuts the body.
    let piece_bytes = 1 + bytes.len() / 50;
    assert_eq!(parse(TYPE, bytes, bytes.len()), parse(TYPE, bytes, piece_bytes));
    // The input as a `Content-Type`: an empty body is an error with any of them.
    assert!(parse(bytes, b"", 1).is_err());
}

pub fn body_seeds() -> Vec<Vec<u8>> {
    let body = "--b\r\nContent-Disposition: form-data; name=\"file?mode=0755&mtime=1\"; filename=\"d\"\r\n\
                Content-Type: application/x-directory\r\n\r\n\r\n\
                --b\r\nContent-Disposition: form-data; filename=\"d%2Fa\"\r\n\r\ncontent\r\n--b--\r\n";
    assert_eq!(parse(TYPE, body.as_bytes(), 1).map(|parts| parts.len()), Ok(2));
    vec![body.into(), TYPE.to_vec()]
}
