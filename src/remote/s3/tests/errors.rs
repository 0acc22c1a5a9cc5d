//! What error responses mean. Those of Garage 2.2.0 and SeaweedFS 4.18 are as these servers sent them.

use super::*;

async fn put_error(status: u16, body: String) -> RemoteError {
    Server::always(status, body).await.client().put(&pack(), Bytes::new()).await.unwrap_err()
}

#[tokio::test]
async fn errors_name_what_is_wrong() {
    use RemoteFault as Fault;
    let no_key = format!("Forbidden: No such key: {ID}");
    for (status, code, message, fault) in [
        // Garage.
        (404, "NoSuchBucket", "Bucket not found: bucket", Fault::Endpoint),
        (403, "AccessDenied", no_key.as_str(), Fault::Credentials),
        (403, "AccessDenied", "Forbidden: Invalid signature", Fault::Credentials),
        (
            403,
            "AccessDenied",
            "Forbidden: Operation is not allowed for this key.",
            Fault::Permission,
        ),
        (400, "InvalidRequest", "Bad request: Date is too old", Fault::Clock),
        // The codes of SeaweedFS, which are also AWS's.
        (403, "InvalidAccessKeyId", "", Fault::Credentials),
        (403, "SignatureDoesNotMatch", "", Fault::Credentials),
        (403, "AccessDenied", "Access Denied.", Fault::Permission),
        (403, "RequestTimeTooSkewed", "", Fault::Clock),
        // AWS.
        (301, "PermanentRedirect", "", Fault::Region),
        (400, "ExpiredToken", "", Fault::Credentials),
        (403, "InvalidObjectState", "", Fault::Refused),
        // Only a read finds damage.
        (404, "NoSuchKey", "", Fault::Endpoint),
        (416, "InvalidRange", "", Fault::Endpoint),
    ] {
        let error = put_error(status, error_body(code, message)).await;
        assert_eq!(error.fault, fault, "{error}");
        assert!(error.reason.contains(code) && !error.reason.contains(ID), "{error}");
    }
}

#[tokio::test]
async fn a_wrong_region_is_reported_with_the_right_one() {
    let message =
        "Authorization header malformed, unexpected scope: 20260101/us-east-1/s3/aws4_request";
    let body = error_body("AuthorizationHeaderMalformed", message);
    let garage = body.replace("</Error>", "<Region>garage</Region></Error>");
    let error = put_error(400, garage).await;
    assert_eq!(error.fault, RemoteFault::Region);
    assert!(error.reason.ends_with("(the bucket's region is garage)"), "{error}");

    let server =
        Server::start(|_| response(301, &[("x-amz-bucket-region", "eu-west-1")], "")).await;
    let error = server.client().get(&pack(), 0..1).await.unwrap_err();
    assert_eq!(error.fault, RemoteFault::Region);
    assert!(error.reason.contains("eu-west-1"), "{error}");
}

#[tokio::test]
async fn echoed_credentials_reach_no_error() {
    let server = Server::start(|request| {
        let header = request.headers["authorization"].to_str().unwrap();
        let body = error_body("SignatureDoesNotMatch", &format!("Got {header} for ({SECRET})"));
        response(403, &[], format!("{body}<AWSAccessKeyId>{ID}</AWSAccessKeyId>"))
    })
    .await;
    let store = open("bucket", Some(server.url.as_str()), None, &credentials()).unwrap();
    let failure = store.objects.get(&Path::from("a")).await.unwrap_err();
    let requests = server.requests();
    let header = requests[0].headers["authorization"].to_str().unwrap();
    let (_, signature) = header.rsplit_once("Signature=").unwrap();
    let printed = format!("{failure} {failure:?} {}", error(&failure));
    assert!(printed.contains("SignatureDoesNotMatch: Got"), "{printed}");
    assert!([ID, SECRET, signature].iter().all(|secret| !printed.contains(secret)), "{printed}");
}

#[tokio::test]
async fn throttling_and_server_errors_are_retried_briefly() {
    let mut statuses = [503, 429, 500, 200].into_iter();
    let server =
        Server::start(move |_| response(statuses.next().unwrap(), &[("etag", "1")], "")).await;
    server.client().put(&pack(), Bytes::from_static(b"hello")).await.unwrap();
    assert!(server.requests().iter().all(|request| request.body == "hello"));

    let server = Server::always(503, "x".repeat(100_000)).await;
    let error = server.client().get(&pack(), 0..1).await.unwrap_err();
    assert_eq!(error.fault, RemoteFault::Throttled);
    assert_eq!(error.reason, "the server returned 503 Service Unavailable");
    assert_eq!(server.requests().len(), 4);
}

#[tokio::test]
async fn an_error_in_a_successful_response_is_a_failure() {
    let server =
        Server::start(|_| response(200, &[("etag", "1")], error_body("SlowDown", ""))).await;
    let error = server.client().put(&pack(), Bytes::new()).await.unwrap_err();
    assert_eq!(error.fault, RemoteFault::Throttled);
}
