//! The lines as they travel; other programs read them too.

use serde_json::json;

use super::*;

#[test]
fn lines_of_an_upload_have_one_form() {
    let cid = "bafkreifzjut3te2nhyekklss27nh3k72ysco7y32koao5eei66wof36n5e";
    let lines = [
        json!({"event": "progress", "files": 1, "bytes": 2}),
        json!({"event": "committed", "index": 7}),
        json!({"event": "added", "root": cid, "files": 1, "directories": 0, "symlinks": 0,
               "bytes": 2, "blocks": 1, "copies": 2, "index": 7, "claims_beside": 0,
               "needed": 2, "unverified": 0}),
        json!({"event": "failed", "error": {"code": "E_FULL", "message": "m", "hint": null,
               "retryable": false}}),
    ];
    for line in lines {
        let parsed: AddLine = serde_json::from_value(line.clone()).unwrap();
        assert_eq!(
            matches!(parsed, AddLine::End(_)),
            line["event"] == "added" || line["event"] == "failed"
        );
        assert_eq!(serde_json::to_value(parsed).unwrap(), line);
    }
    assert!(serde_json::from_value::<AddLine>(json!({"event": "other"})).is_err());
}

#[test]
fn lines_of_a_listing_are_entries_or_a_failure() {
    let failed = json!({"error": {"code": "E_X", "message": "m", "hint": null, "retryable": true}});
    assert!(matches!(serde_json::from_value(failed).unwrap(), LsLine::Failed { .. }));
}

#[test]
fn a_name_stays_one_segment_of_a_url_or_is_refused() {
    let base = reqwest::Url::parse("http://h/api/").unwrap();
    for name in ["a b", "ü?#%", "../x", "%2e%2e", ".%2E", "a/b", "\\..\\x", "...", "a;b", "x\t"] {
        let url = base.join(&segment(name).unwrap()).unwrap();
        let segments: Vec<&str> = url.path_segments().unwrap().collect();
        assert_eq!(segments.len(), 2, "{name:?}: {url}");
        assert_eq!(Some(segments[1].to_owned()), segment(name), "{name:?}: {url}");
    }
    for step in ["", ".", ".."] {
        assert_eq!(segment(step), None, "{step:?}");
    }
}
