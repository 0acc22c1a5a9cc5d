//! Writing, reading, listing and deleting.

use super::*;

/// A bucket that holds one object, and denies the requests with one method.
pub(super) async fn bucket(denied: &'static str) -> Server {
    let mut stored: Option<(String, Bytes)> = None;
    Server::start(move |request| match request.method.as_str() {
        method if method == denied => response(403, &[], error_body("AccessDenied", "No.")),
        "PUT" => {
            let key = request.path.strip_prefix("/bucket/").unwrap().replace("%20", " ");
            stored = Some((key, request.body.clone()));
            response(200, &[("etag", "\"1\"")], "")
        }
        "DELETE" => {
            stored = None;
            response(204, &[], "")
        }
        _ if request.query.contains_key("list-type") => {
            let keys: Vec<String> = stored.iter().map(|(key, _)| key.clone()).collect();
            response(200, &[], listing(&keys, None))
        }
        _ => match &stored {
            Some((_, bytes)) => range_of(request, bytes),
            None => response(404, &[], error_body("NoSuchKey", "Key not found")),
        },
    })
    .await
}

fn range_of(request: &Received, bytes: &Bytes) -> Response {
    let range = request.headers["range"].to_str().unwrap().strip_prefix("bytes=").unwrap();
    let (first, last) = range.split_once('-').unwrap();
    let first: usize = first.parse().unwrap();
    let last = last.parse::<usize>().unwrap().min(bytes.len() - 1);
    if first > last {
        return response(416, &[], error_body("InvalidRange", "Invalid HTTP range"));
    }
    let range = format!("bytes {first}-{last}/{}", bytes.len());
    response(206, &[("content-range", range.as_str())], bytes.slice(first..=last))
}

pub(super) fn methods(server: &Server) -> Vec<String> {
    server.requests().into_iter().map(|request| request.method).collect()
}

#[tokio::test]
async fn each_operation_is_one_plain_request() {
    let server = bucket("").await;
    let (client, pack) = (server.client(), pack());
    let content: Bytes = (0..3_000_000u32).map(|at| (at % 251) as u8).collect();
    assert_eq!(client.put(&pack, content.clone()).await, Ok(None));
    assert!(client.get(&pack, 5..2_000_000).await.unwrap() == content.slice(5..2_000_000));
    client.delete(&pack).await.unwrap();
    assert_eq!(methods(&server), ["PUT", "GET", "DELETE"]);
    let requests = server.requests();
    assert_eq!(requests[0].headers["content-length"], "3000000");
    for request in requests {
        assert_eq!(request.path, "/bucket/a%20b/cold-0000000000000000/packs/1.car");
        assert_eq!(
            request.headers["x-amz-content-sha256"],
            hex::encode(ipfs_kit_content::hash::sha2_256(&request.body))
        );
        assert!(!request.headers.contains_key("transfer-encoding"));
    }
}

#[tokio::test]
async fn an_absent_or_short_object_is_damage() {
    let server = bucket("").await;
    let (client, pack) = (server.client(), pack());
    assert_eq!(client.get(&pack, 0..1).await.unwrap_err().fault, RemoteFault::Missing);
    client.put(&pack, Bytes::from_static(b"hello")).await.unwrap();
    for range in [2..6, 5..6] {
        assert_eq!(client.get(&pack, range).await.unwrap_err().fault, RemoteFault::Corrupt);
    }
}

#[tokio::test]
async fn a_faulty_server_is_not_damage() {
    for (status, range, body) in [
        (200, "", "hello".to_owned()),
        (200, "", "h".to_owned()),
        (206, "bytes 0-1/5", "he".to_owned()),
        (206, "bytes 1-2/5", "e".to_owned()),
        (206, "bytes 1-2/5", "ello".to_owned()),
        (404, "", error_body("NoSuchBucket", "Bucket not found: bucket")),
        (404, "", "<html>Not Found</html>".to_owned()),
        (307, "", String::new()),
    ] {
        let headers = [("content-range", range), ("location", "/elsewhere")];
        let server = Server::start(move |_| response(status, &headers, body.clone())).await;
        let error = server.client().get(&pack(), 1..3).await.unwrap_err();
        assert_eq!(error.fault, RemoteFault::Endpoint, "{status} {range}: {error}");
        assert_eq!(server.requests().len(), 1);
    }
}

#[tokio::test]
async fn only_an_absent_object_counts_as_deleted() {
    for (code, is_deleted) in [("NoSuchKey", true), ("NoSuchBucket", false)] {
        let server = Server::always(404, error_body(code, "")).await;
        assert_eq!(server.client().delete(&pack()).await.is_ok(), is_deleted, "{code}");
    }
}

#[tokio::test]
async fn a_listing_follows_continuation_tokens() {
    let name = |at: usize| format!("packs/{at:04}");
    let server = Server::start(move |request| {
        let keys: Vec<String> = (0..1500).map(|at| format!("{ROOT}{}", name(at))).collect();
        let first =
            match (request.query.get("continuation-token"), request.query.get("start-after")) {
                (Some(token), _) => token.parse::<usize>().unwrap(),
                (None, Some(after)) => keys.partition_point(|key| key <= after),
                (None, None) => {
                    return response(200, &[], listing(&[format!("{ROOT}packs/")], Some("0")));
                }
            };
        let end = keys.len().min(first + 300);
        let next = (end < keys.len()).then(|| end.to_string());
        response(200, &[], listing(&keys[first..end], next.as_deref()))
    })
    .await;
    let client = server.client();
    let objects = |range: Range<usize>| -> Vec<ListedObject> {
        range.map(|at| ListedObject { name: name(at), bytes: 7 }).collect()
    };
    assert_eq!(client.list("packs", "").await.unwrap(), objects(0..1000));
    assert_eq!(client.list("packs", &name(999)).await.unwrap(), objects(1000..1500));
    assert_eq!(server.requests()[0].query["prefix"], format!("{ROOT}packs/"));
}

#[tokio::test]
async fn a_faulty_listing_is_not_taken_for_a_complete_one() {
    let key = |name: &str| format!("{ROOT}packs/{name}");
    for (body, expected) in [
        ("<html><body>Welcome</body></html>".to_owned(), "not an S3 listing"),
        (listing(&[key("a")], Some("")), "no continuation token"),
        (listing(&[], Some("again")), "repeats"),
        (listing(&[], Some(&"t".repeat(70_000))), "too long"),
        (listing(&[key("b"), key("a")], None), "in order"),
        (listing(&["other".to_owned()], None), "outside the prefix"),
        (listing(&[key("a")], None).replace("</ListBucketResult>", ""), "unexpected response"),
        (" ".repeat(connector::DOCUMENT_BYTES_MAX + 1), "more than"),
    ] {
        let error = Server::always(200, body).await.client().list("packs", "").await.unwrap_err();
        assert!(error.reason.contains(expected), "{expected}: {error}");
        assert_eq!(error.fault, RemoteFault::Endpoint);
    }
}

#[tokio::test]
async fn a_check_names_the_denied_step_and_deletes_its_probe() {
    let server = bucket("").await;
    server.client().check().await.unwrap();
    assert_eq!(methods(&server), ["PUT", "GET", "GET", "GET", "DELETE"]);
    assert!(server.requests()[0].path.contains("/cold-0000000000000000/probes/"));
    for (denied, verb, last) in
        [("PUT", "write", "PUT"), ("GET", "read", "DELETE"), ("DELETE", "delete", "DELETE")]
    {
        let server = bucket(denied).await;
        let error = server.client().check().await.unwrap_err();
        assert_eq!(error.fault, RemoteFault::Permission);
        assert!(error.reason.starts_with(&format!("cannot {verb} a probe")), "{error}");
        assert_eq!(methods(&server).last().unwrap(), last);
    }
}
