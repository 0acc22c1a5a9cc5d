//! Limits on responses, and what errors reveal.

use axum::body::Body;
use axum::response::Redirect;
use axum::routing::get;
use futures_util::stream;
use tokio::net::TcpListener;

use super::*;

async fn serve(app: axum::Router) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    tokio::spawn(async move { axum::serve(listener, app).await.unwrap() });
    url
}

#[tokio::test]
async fn bodies_are_limited_and_redirects_are_not_followed() {
    let endless = || stream::repeat_with(|| Ok::<_, std::io::Error>(vec![0u8; 1024]));
    let app = axum::Router::new()
        .route("/five", get(|| async { "hello" }))
        .route("/endless", get(move || async move { Body::from_stream(endless()) }))
        .route("/moved", get(|| async { Redirect::temporary("/five") }));
    let url = serve(app).await;
    let client = client(&url).unwrap();
    let fetch = |path: &str| client.get(format!("{url}{path}")).send();
    assert_eq!(read_body(fetch("/five").await.unwrap(), 5).await.unwrap(), "hello");
    for (path, bytes_max) in [("/five", 4), ("/endless", 100_000)] {
        let error = read_body(fetch(path).await.unwrap(), bytes_max).await.unwrap_err();
        assert_eq!(error.reason, format!("the response has more than {bytes_max} bytes"));
    }
    assert_eq!(fetch("/moved").await.unwrap().status(), StatusCode::TEMPORARY_REDIRECT);
}

#[tokio::test]
async fn a_transport_error_names_only_the_origin() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    tokio::spawn(async move { while listener.accept().await.is_ok() {} });
    let sent = client(&url).unwrap().get(format!("{url}/hunter2?hunter2")).send().await;
    let error = transport_error(sent.unwrap_err());
    assert_eq!(error.fault, RemoteFault::Endpoint);
    assert!(error.reason.starts_with(&url) && !error.reason.contains("hunter2"), "{error}");
}
