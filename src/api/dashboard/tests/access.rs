//! Logins, CSRF protection and scopes.

use std::sync::atomic::Ordering;

use futures_util::StreamExt;
use ipfs_kit_client::login;
use ipfs_kit_http::Purpose;

use super::{Api, NOW_MS, READER, SESSION, json_of};
use crate::routes;
use crate::sessions::{CSRF_HEADER, TOKEN_SESSIONS_MAX};

#[tokio::test]
async fn a_link_logs_in_once_and_only_in_time_and_on_its_own_node() {
    let api = Api::new();
    let code = |secret: &str, at_ms: u64| login::issue(secret.as_bytes(), at_ms).unwrap();
    let fresh = code(&api.operator, NOW_MS);
    assert!(!fresh.contains(&api.operator));
    let session = api.login(&fresh).await;
    assert_eq!(api.call("node.role", &session.headers()).await, 200);

    let before_start = code(&api.operator, NOW_MS - 1);
    for (code, why) in [
        (fresh, "already used"),
        (before_start.replace(&(NOW_MS - 1).to_string(), &NOW_MS.to_string()), "not for this node"),
        (before_start, "expired"),
        (code(&api.operator, NOW_MS + login::TTL_MS + 1), "expired"),
        (code("another node", NOW_MS), "not for this node"),
        (login::PREFIX.to_owned(), "not for this node"),
    ] {
        let response = api.try_login(&code).await;
        assert_eq!(response.status(), 401, "{why}");
        assert!(json_of(response).await["message"].as_str().unwrap().contains(why), "{why}");
    }
}

#[tokio::test]
async fn the_cookie_is_hidden_from_scripts_and_is_not_the_token() {
    let api = Api::new();
    let bearer = format!("Bearer {}", api.operator);
    for (origin, is_secure) in [("http://node:4703", false), ("https://node:4703", true)] {
        let headers = [("authorization", bearer.as_str()), ("origin", origin)];
        let response = api.send("POST /api/login", &headers).await;
        let cookie = response.headers()["set-cookie"].to_str().unwrap();
        assert!(cookie.starts_with("ipfs-kit-4703=") && !cookie.contains(&api.operator));
        assert!(cookie.contains("; HttpOnly; SameSite=Strict"));
        assert_eq!(cookie.ends_with("; Secure"), is_secure);
    }
}

#[tokio::test]
async fn every_route_needs_the_cookie_and_the_csrf_token_of_one_session() {
    let api = Api::new();
    let (own, other) = (api.login(&api.operator).await, api.login(&api.operator).await);
    let (cookie, csrf) = (("cookie", own.cookie.as_str()), (CSRF_HEADER, own.csrf.as_str()));
    let mixed = vec![cookie, (CSRF_HEADER, other.csrf.as_str())];
    for (method, path) in routes() {
        let line = format!("{method} {}", path.replace("{operation}", "pin.rm"));
        let line = line.replace(['{', '}'], "");
        for headers in [vec![], vec![cookie], vec![csrf], mixed.clone()] {
            assert_eq!(api.send(&line, &headers).await.status(), 401, "{line}");
        }
    }
    assert_eq!(api.ran(), Vec::<String>::new());
    let among_others = format!("a=b; ipfs-kit-4703=planted; {}", own.cookie);
    assert_eq!(api.call("pin.rm", &[("cookie", among_others.as_str()), csrf]).await, 200);
}

#[tokio::test]
async fn a_page_of_another_origin_is_refused_even_with_a_session() {
    let api = Api::new();
    let session = api.login(&api.operator).await;
    let bearer = format!("Bearer {}", api.operator);
    for foreign in [
        ("origin", "http://node:8080"),
        ("origin", "null"),
        ("sec-fetch-site", "same-site"),
        ("sec-fetch-site", "cross-site"),
    ] {
        let headers = [session.headers(), vec![foreign]].concat();
        assert_eq!(api.call("pin.rm", &headers).await, 403, "{foreign:?}");
        let login = [("authorization", bearer.as_str()), foreign];
        assert_eq!(api.send("POST /api/login", &login).await.status(), 403);
    }
    for method in ["GET", "OPTIONS"] {
        let response = api.send(&format!("{method} /api/call/pin.rm"), &session.headers()).await;
        assert_eq!(response.status(), 405);
        assert!(!response.headers().contains_key("access-control-allow-origin"));
    }
    assert_eq!(api.ran(), Vec::<String>::new());
}

#[tokio::test]
async fn a_session_has_the_scopes_of_its_token_and_only_the_operations_of_the_pages() {
    let api = Api::new();
    let (reader, operator) = (api.login(&READER.reveal()).await, api.login(&api.operator).await);
    for action in ["pin.add", "pin.rm", "node.drain", "node.role", "task.cancel"] {
        assert_eq!(api.call(action, &reader.headers()).await, 403, "{action}");
    }
    for other in ["api.token.create", "key.export", "cluster.config.set"] {
        assert_eq!(api.call(other, &operator.headers()).await, 404, "{other}");
    }
    assert_eq!(api.call("pin.ls", &reader.headers()).await, 200);
    assert_eq!(api.ran(), ["pin.ls"]);
}

#[tokio::test(start_paused = true)]
async fn a_session_ends_at_logout_with_its_token_and_in_time() {
    let api = Api::new();
    let reader = READER.reveal();
    let expiring = api.login(&reader).await;
    tokio::time::advance(SESSION).await;
    assert_eq!(api.call("whoami", &expiring.headers()).await, 401);

    let (left, revoked) = (api.login(&reader).await, api.login(&reader).await);
    assert_eq!(api.send("POST /api/logout", &left.headers()).await.status(), 200);
    assert_eq!(api.call("whoami", &left.headers()).await, 401);

    let live = api.send("GET /api/live", &revoked.headers()).await;
    let mut blocks = live.into_body().into_data_stream();
    assert!(blocks.next().await.unwrap().unwrap().starts_with(b"event: overview\n"));
    api.node.is_revoked.store(true, Ordering::SeqCst);
    assert!(blocks.next().await.unwrap().unwrap().starts_with(b"event: failure\n"));
    assert!(blocks.next().await.is_none());
    assert_eq!(api.call("whoami", &revoked.headers()).await, 401);

    let rotated = api.login(&api.operator).await;
    api.tokens.rotate(Purpose::Api).unwrap();
    assert_eq!(api.call("whoami", &rotated.headers()).await, 401);
}

#[tokio::test(start_paused = true)]
async fn many_logins_end_only_the_oldest_session_of_the_same_token() {
    let api = Api::new();
    let (operator, oldest) = (api.login(&api.operator).await, api.login(&READER.reveal()).await);
    tokio::time::advance(SESSION / 2).await;
    for _ in 0..TOKEN_SESSIONS_MAX {
        api.login(&READER.reveal()).await;
    }
    assert_eq!(api.call("whoami", &oldest.headers()).await, 401);
    assert_eq!(api.call("whoami", &operator.headers()).await, 200);
}
