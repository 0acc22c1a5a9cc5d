//! Reading ranges from storage nodes that answer in different ways.

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;

use super::*;

/// Reads bytes 2 to 5 from a server that gives every request this response.
async fn read(status: &str, headers: &str, body: &str) -> Result<Bytes, RemoteFault> {
    let response = format!("HTTP/1.1 {status}\r\nconnection: close\r\n{headers}\r\n{body}");
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let server = tokio::spawn(async move {
        while let Ok((mut stream, _)) = listener.accept().await {
            let mut request = Vec::new();
            while !request.ends_with(b"\r\n\r\n") {
                request.push(stream.read_u8().await.unwrap());
            }
            assert!(String::from_utf8(request).unwrap().contains("range: bytes=2-5\r\n"));
            stream.write_all(response.as_bytes()).await.unwrap();
        }
    });
    let result = Transport::new(&url).get(&url, 2..6).await;
    server.abort();
    result.map_err(|error| error.fault)
}

#[tokio::test]
async fn a_range_is_read_whether_or_not_the_node_honours_it() {
    let chunks = "1\r\n0\r\n3\r\n123\r\n4\r\n4567\r\n0\r\n\r\n";
    for (status, headers, body) in [
        ("206 Partial Content", "content-range: bytes 2-5/8\r\n", "2345"),
        ("206 Partial Content", "content-range: bytes 1-7/*\r\n", "1234567"),
        ("200 OK", "content-length: 8\r\n", "01234567"),
        ("200 OK", "transfer-encoding: chunked\r\n", chunks),
    ] {
        assert_eq!(read(status, headers, body).await, Ok(Bytes::from("2345")), "{headers}");
    }
}

#[tokio::test]
async fn only_an_absent_or_short_blob_is_damage() {
    use RemoteFault::{Corrupt, Endpoint, Missing, Throttled};
    for (status, headers, body, fault) in [
        ("404 Not Found", "", "", Missing),
        ("416 Range Not Satisfiable", "", "", Corrupt),
        ("206 Partial Content", "content-range: bytes 2-3/4\r\n", "23", Corrupt),
        ("200 OK", "content-length: 4\r\n", "0123", Corrupt),
        ("200 OK", "content-length: 8\r\n", "0123", Endpoint),
        ("200 OK", "", "0123", Endpoint),
        ("206 Partial Content", "content-range: bytes 3-6/8\r\n", "3456", Endpoint),
        ("503 Service Unavailable", "", "", Throttled),
    ] {
        assert_eq!(read(status, headers, body).await, Err(fault), "{status} {headers}");
    }
}

#[test]
fn a_service_with_tls_cannot_name_a_storage_node_without_it() {
    let (secure, plain) = (Transport::new("https://a.example"), Transport::new("http://a.example"));
    assert!(secure.check_storage_url("https://b.example/blob").is_ok());
    assert!(secure.check_storage_url("http://b.example/blob").is_err());
    assert!(plain.check_storage_url("http://b.example/blob").is_ok());
    assert!(plain.check_storage_url("file:///blob").is_err());
    let long = format!("https://b.example/{}", "a".repeat(TEXT_BYTES_MAX));
    assert!(secure.check_storage_url(&long).is_err());
}
