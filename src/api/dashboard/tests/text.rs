//! Names stay text: in responses, in the event stream, and in the pages' script.

use futures_util::StreamExt;
use ipfs_kit_model::ops;
use serde_json::Value;

use super::{Api, HOSTILE, json_of};
use crate::OPERATIONS;
use crate::assets::{self, FILES};

#[tokio::test]
async fn hostile_text_is_never_served_as_a_page() {
    let api = Api::new();
    let session = api.login(&api.operator).await;
    for (line, media_type) in [
        ("POST /api/call/pin.ls", "application/json"),
        ("GET /api/export/csv", "application/octet-stream"),
        ("GET /%3Cscript%3E", "application/json"),
        ("GET /", "text/html; charset=utf-8"),
    ] {
        let response = api.send(line, &session.headers()).await;
        let headers = response.headers();
        assert_eq!(headers["content-type"], media_type, "{line}");
        assert_eq!(headers["x-content-type-options"], "nosniff");
        assert_eq!(headers.contains_key("content-disposition"), line.contains("export"));
        let policy = headers["content-security-policy"].to_str().unwrap();
        assert!(policy.starts_with("default-src 'none';") && !policy.contains("unsafe"));
        assert!(policy.contains("require-trusted-types-for 'script'"));
    }
}

#[tokio::test(start_paused = true)]
async fn a_hostile_name_cannot_forge_an_update_and_unchanged_events_are_sent_once() {
    let api = Api::new();
    let session = api.login(&api.operator).await;
    let live = api.send("GET /api/live", &session.headers()).await;
    let mut blocks = live.into_body().into_data_stream();
    for expected in [vec!["overview", "events"], vec!["overview"]] {
        let text = String::from_utf8(blocks.next().await.unwrap().unwrap().to_vec()).unwrap();
        let lines: Vec<&str> = text.split(['\r', '\n']).collect();
        let names: Vec<&str> = lines.iter().filter_map(|it| it.strip_prefix("event: ")).collect();
        assert_eq!(names, expected);
        let data: Value = serde_json::from_str(lines[1].strip_prefix("data: ").unwrap()).unwrap();
        assert_eq!(data["items"][0]["name"], HOSTILE);
    }
}

#[tokio::test]
async fn a_failed_upload_has_an_error_status() {
    let api = Api::new();
    let session = api.login(&api.operator).await;
    let response = api.send("PUT /api/upload?name=%3Cb%3E", &session.headers()).await;
    assert_eq!(response.status(), 507);
    assert_eq!(json_of(response).await["code"], "E_FULL");
}

#[test]
fn the_files_parse_no_text_as_markup_and_load_only_each_other() {
    let sinks = ["innerHTML", "outerHTML", "insertAdjacentHTML", "document.write", "DOMParser"];
    for (path, _, text) in FILES {
        for sink in sinks.into_iter().chain(["eval(", "new Function", "srcdoc"]) {
            assert!(!text.contains(sink), "{path} uses {sink}");
        }
        // The name of SVG's namespace is never fetched.
        assert!(!text.replace("http://www.w3.org/2000/svg", "").contains("://"), "{path}");
        for rest in text.split("from \".").skip(1) {
            let imported = rest.split('"').next().unwrap();
            assert!(assets::response(imported).is_some(), "{path} imports {imported}");
        }
    }
}

#[tokio::test]
async fn the_pages_get_the_commands_of_operations() {
    let body = Api::new().send("GET /commands.js", &[]).await.into_body();
    let bytes = axum::body::to_bytes(body, usize::MAX).await.unwrap();
    let text = String::from_utf8_lossy(&bytes);
    for part in [r#""remote.check":"remote check""#, r#"["remote.","name",""]"#] {
        assert!(text.contains(part), "{part} is not in {text}");
    }
}

#[test]
fn the_permitted_operations_exist_and_the_pages_use_each() {
    for name in OPERATIONS {
        assert!(ops::find(name).is_some(), "{name}");
        assert!(FILES.iter().any(|file| file.2.contains(&format!("\"{name}\""))), "{name}");
    }
    for (path, _, text) in FILES {
        for rest in text.split("call(\"").skip(1) {
            let name = rest.split('"').next().unwrap();
            assert!(OPERATIONS.contains(&name), "{path} calls {name}");
        }
    }
}
