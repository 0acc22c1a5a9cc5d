//! What is checked before a command runs, and how failures are reported.

use std::time::Duration;

use ipfs_kit_api_testkit::{Item, cid};

use super::Api;
use crate::formats;

#[tokio::test]
async fn a_web_page_cannot_call_it() {
    let api = Api::start().await;
    for (headers, status) in [
        ("", 200),
        ("User-Agent: curl/8\r\n", 200),
        ("User-Agent: Mozilla/5.0\r\n", 403),
        ("User-Agent: Mozilla/5.0 Electron/30\r\n", 200),
        ("Origin: http://localhost:5001\r\nUser-Agent: Mozilla/5.0\r\n", 200),
        ("Origin: http://localhost:8080\r\n", 403),
        ("Origin: null\r\n", 403),
        ("Origin: https://app.example\r\n", 200),
        ("Referer: https://app.example/page?q\r\n", 200),
        ("Referer: https://app.example.org/\r\n", 403),
        ("Origin: https://app.example\r\nReferer: https://other.example/\r\n", 403),
    ] {
        assert_eq!(api.send("POST", "version", headers, "").await.status, status, "{headers}");
    }
    let refused = api.send("POST", "version", "Origin: null\r\n", "").await;
    assert!(refused.body.contains("kubo.origins"), "{}", refused.body);
    let get = api.send("GET", "version", "", "").await;
    assert!(get.status == 405 && get.head.contains("allow: options, post"), "{}", get.head);
    let granted = "access-control-allow-origin";
    assert!(
        api.send("OPTIONS", "add", "Origin: https://app.example\r\n", "")
            .await
            .head
            .contains(granted)
    );
    assert!(
        !api.send("OPTIONS", "add", "Origin: https://other.example\r\n", "")
            .await
            .head
            .contains(granted)
    );
}

#[tokio::test]
async fn any_other_address_than_loopback_needs_the_token() {
    let api = Api::start_as("0.0.0.0:5001").await;
    let right = format!("Authorization: {}\r\n", api.authorization);
    for (headers, status) in
        [("", 403), ("Authorization: Bearer wrong\r\n", 403), (right.as_str(), 200)]
    {
        assert_eq!(api.send("POST", "version", headers, "").await.status, status);
    }
}

#[tokio::test]
async fn requests_that_do_not_fit_the_table_are_refused_by_name() {
    let api = Api::start().await;
    for (command, status, text) in [
        ("nonsense", 404, "404 page not found"),
        ("version/nonsense", 404, "404 page not found"),
        ("p2p/ls", 500, "does not support p2p/ls"),
        ("cat", 400, "argument \"ipfs-path\" is required"),
        ("add", 400, "file argument 'path' is required"),
        ("block/stat?arg=a&arg=b", 400, "expected 1 argument(s), got 2"),
        ("version?speed=1&speed=2", 200, "Version"),
        ("add?nocopy", 400, "the option \"nocopy\" of add with any value but false"),
        ("stats/bw?t=x", 400, "the option \"t\" of stats/bw"),
        ("files/read?length=1&n=1", 400, "argument \"path\" is required"),
        ("version?enc=xml", 400, "the option \"enc\""),
        ("ping?arg=a&offline=true", 400, "the option \"offline\" of ping"),
        ("version?offline=true", 200, "Version"),
        ("cat?arg=a&o=x", 400, "could not convert value \"x\" to type \"int\""),
        ("cat?arg=a&o=1&offset=2", 400, "only a single value"),
        ("cat?arg=a", 500, "path does not have enough components"),
        ("cat?arg=a&offset=-1", 500, "cannot specify negative offset"),
        ("version?timeout=soon", 500, "invalid duration"),
    ] {
        let response = api.post(command).await;
        assert!(
            response.status == status && response.body.contains(text),
            "{command}: {}",
            response.body
        );
    }
    assert!(api.node.calls.lock().unwrap().is_empty());
}

#[tokio::test]
async fn arguments_come_from_the_query_the_path_and_standard_input() {
    let api = Api::start().await;
    let (a, b) = (cid("a"), cid("b"));
    for (cid, content) in [(&a, "first "), (&b, "second")] {
        api.node.put(&format!("/ipfs/{cid}"), Item::File(content.into()));
    }
    assert_eq!(api.post(&format!("cat/{a}?arg=/ipfs/{b}")).await.body, "first second");
    let input = format!("{a}\n{b}\n");
    let range = api.upload("cat?o=3&length=6", &[("stdin", "octet-stream", input.as_str())]).await;
    assert_eq!(range.body, "st sec");
    assert!(
        range.head.contains("x-content-length: 6") && range.head.contains("x-stream-output: 1")
    );
    assert_eq!(range.trailers.unwrap(), "");
}

#[tokio::test]
async fn a_stream_fails_with_a_status_before_its_first_byte_and_with_a_trailer_after_it() {
    let api = Api::start().await;
    let path = format!("/ipfs/{}", cid("a"));
    api.node.put(&path, Item::File(vec![b'x'; 5000]));
    *api.node.cat_fails_after.lock().unwrap() = Some(0);
    assert!(api.post(&format!("cat?arg={path}")).await.error().contains("E_NOT_FOUND"));

    *api.node.cat_fails_after.lock().unwrap() = Some(2500);
    for client in
        ["User-Agent: go-ipfs-cmds/http", "User-Agent: Go-http-client/1.1", "TE: trailers"]
    {
        let cut = api.send("POST", &format!("cat?arg={path}"), &format!("{client}\r\n"), "").await;
        assert_eq!((cut.status, cut.body.len()), (200, 2500));
        assert!(cut.head.contains("trailer: x-stream-error"), "{}", cut.head);
        assert!(cut.trailers.unwrap().starts_with("x-stream-error: a test says"));
    }
    // Other clients ignore trailers.
    let cut = api.post(&format!("cat?arg={path}")).await;
    assert_eq!((cut.body.len(), cut.trailers), (2500, None));
}

#[test]
fn values_are_read_and_written_as_in_go() {
    assert_eq!(
        ["10", "0644", "0x1f", "-3", "0"].map(formats::integer),
        [10, 0o644, 31, -3, 0].map(Some)
    );
    assert_eq!(formats::duration("1.5h2m0s").unwrap(), Duration::from_secs(5520));
    for invalid in ["", "5", "-1s", "1d", "s", "9999999999h"] {
        assert!(formats::duration(invalid).is_err(), "{invalid}");
    }
    assert_eq!(formats::time(Some(86_400), None), "1970-01-02T00:00:00Z");
    assert_eq!(formats::time(Some(i64::MAX), None), "0001-01-01T00:00:00Z");
    let mode = formats::go_mode(Some(0o4755), ipfs_kit_model::pin::ContentKind::Directory);
    assert_eq!((mode, formats::unix_mode(mode)), (0x8080_01ed, 0o4755));
}
