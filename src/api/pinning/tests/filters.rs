//! How the query of a listing becomes a request of `claim.ls`.

use ipfs_kit_model::claim::Source;
use ipfs_kit_model::ops::ClaimLsRequest;
use ipfs_kit_model::ops::PinStatusKind::{Failed, Partial, Pinned, Pinning, Surplus};
use serde_json::json;

use super::node::START_MS;
use super::{A, Api, B};
use crate::objects::NAME_KEY;
use crate::query::parse;

fn request(query: &str) -> ClaimLsRequest {
    parse(query).unwrap().unwrap()
}

#[test]
fn the_default_is_ten_pinned_requests() {
    let expected = ClaimLsRequest {
        source: Some(Source::PinningService),
        prefix: "pinning:".to_owned(),
        statuses: vec![Pinned, Partial, Surplus],
        limit: Some(10),
        ..ClaimLsRequest::default()
    };
    assert_eq!(request(""), expected);
    assert_eq!(request(&format!("cid={A}")).statuses, expected.statuses);
    assert_eq!(request("limit=1000").limit, Some(1000));
}

#[test]
fn a_name_is_looked_up_in_every_status_unless_one_is_given() {
    assert!(request("name=a").statuses.is_empty());
    assert_eq!(request("name=a&status=failed").statuses, [Failed]);
    let strategies = [
        ("", false, false),
        ("&match=exact", false, false),
        ("&match=iexact", false, true),
        ("&match=partial", true, false),
        ("&match=ipartial", true, true),
    ];
    for (strategy, partial, ignore_case) in strategies {
        let name = request(&format!("name=a%2Bb+%C3%A4{strategy}")).name.unwrap();
        assert_eq!((name.text.as_str(), name.key.as_deref()), ("a+b ä", Some(NAME_KEY)));
        assert_eq!((name.partial, name.ignore_case), (partial, ignore_case));
    }
}

#[test]
fn lists_are_separated_by_commas_or_repeated() {
    assert_eq!(request("status=pinning%2Cfailed").statuses, [Pinning, Failed]);
    assert_eq!(request("status=failed&status=queued,pinning").statuses, [Pinning, Failed]);
    assert!(request("status=queued,pinning,pinned,failed").statuses.is_empty());
    assert_eq!(request(&format!("cid={A},{B}&cid={A}")).cids.len(), 2);
    assert_eq!(json!(request("meta=%7B%22a%22%3A%22b%22%7D").metadata), json!({ "a": "b" }));
}

#[test]
fn times_are_strict_at_any_precision() {
    let times = [
        ("2026-01-01T00:00:00Z", 0, 0),
        ("2026-01-01T02:00:00.005%2B02:00", 5, 5),
        ("2026-01-01T00:00:00.005000001Z", 6, 5),
    ];
    for (time, before_ms, after_ms) in times {
        let request = request(&format!("before={time}&after={time}"));
        assert_eq!(request.before_ms, Some(START_MS + before_ms), "{time}");
        assert_eq!(request.after_ms, Some(START_MS + after_ms), "{time}");
    }
    let early = request("before=0001-01-01T00:00:00Z&after=0001-01-01T00:00:00Z");
    assert_eq!((early.before_ms, early.after_ms), (Some(0), None));
}

#[tokio::test]
async fn a_filter_that_cannot_be_applied_never_matches_everything() {
    let api = Api::new();
    api.add(A).await;
    let (cids, name) = (format!("cid={}", [A; 11].join(",")), format!("name={}", "n".repeat(256)));
    let queries = [
        "nmae=a",
        "name=a&name=b",
        "cid=",
        "cid=x",
        "status=",
        "status=done",
        "match=regex",
        "limit=0",
        "limit=1001",
        "before=yesterday",
        "after=2026-01-01",
        "meta=a",
        "meta=%7B%22a%22%3A1%7D",
        "meta=%7B%22ipfs-kit.name%22%3A%22a%22%7D",
        cids.as_str(),
        name.as_str(),
    ];
    for query in queries {
        assert_eq!(api.get(&format!("/pins?{query}")).await.failure(), (400, "E_USAGE"), "{query}");
    }
    assert_eq!(api.get("/pins?status=queued").await.json, json!({ "count": 0, "results": [] }));
    assert!(api.node.state().listed.is_empty());
}
