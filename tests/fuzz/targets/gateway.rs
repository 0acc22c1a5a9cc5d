//! Whole requests to the gateway's handler, without a socket.
//!
//! An input has five parts: the head of a request, the site's `_redirects`, the TXT records of every domain in `.test`,
//! and a file's name and content. In the request and the records, `$` stands for the site's CID.

use std::future::ready;
use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::http::{Request, Response, Version};
use futures_util::TryStreamExt;
use ipfs_kit_api_gateway::Options;
use ipfs_kit_content::car::CarReader;
use ipfs_kit_http::limits::{Limiter, Limits};
use ipfs_kit_http::{Handler, ListenerMeter};
use ipfs_kit_interface::Reach;

use crate::gateway_node::Site;

const SEPARATOR: u8 = 0xfe;

fn parse(head: &str) -> Option<Request<()>> {
    let mut lines = head.lines();
    let mut words = lines.next()?.split(' ');
    let request = Request::builder().method(words.next()?).uri(words.next()?);
    let request = request.version(words.next().map_or(Version::HTTP_11, |_| Version::HTTP_10));
    let headers = lines.filter_map(|line| line.split_once(':'));
    headers.fold(request, |it, (name, value)| it.header(name, value.trim())).body(()).ok()
}

fn handler(site: &Site, records: String) -> Handler {
    let timeout = Duration::from_secs(60);
    let options = Options {
        domains: vec!["localhost".to_owned()],
        dnslinks: [].into(),
        dns: Some(Arc::new(move |host| {
            let records = records.lines().filter(|_| host.contains(".test")).map(str::to_owned);
            Box::pin(ready(Ok((records.collect(), timeout))))
        })),
        reach: Reach::Anywhere,
        routing: true,
        timeout,
        origins: vec!["https://a.test".to_owned()],
        proxies: Vec::new(),
    };
    let limiter = Limiter::new(Limits::concurrent(4), ListenerMeter::new("gateway"));
    ipfs_kit_api_gateway::handler(Arc::new(site.clone()), options, limiter).expect("a reader")
}

/// Empty if it is absent.
fn header<'a>(response: &'a Response<Vec<u8>>, name: &str) -> &'a str {
    response.headers().get(name).map_or("", |it| str::from_utf8(it.as_bytes()).expect("UTF-8"))
}

/// Sends a request, and checks what holds for every response. `None` if the body is aborted.
async fn send(handler: &Handler, request: Request<()>) -> Option<Response<Vec<u8>>> {
    let (head, body) = handler(request.map(|()| Body::empty())).await.into_parts();
    let body = body.into_data_stream().map_ok(Vec::from).try_concat().await.ok()?;
    let response = Response::from_parts(head, body);
    let (header, body) = (|name| header(&response, name), response.body());
    assert!(["", &body.len().to_string()].contains(&header("content-length")));
    match response.status().as_u16() {
        304 => assert!(body.is_empty()),
        300..400 => assert_ne!(header("location"), ""),
        // Otherwise it is axum's response to a header that was not escaped.
        500.. => assert_eq!(header("x-content-type-options"), "nosniff"),
        200 if !header("content-security-policy").is_empty() => {
            assert!(!String::from_utf8_lossy(body).contains("<x"), "a page has unescaped text");
        }
        200 if header("content-type").contains("car; version=1") => {
            let mut car = CarReader::open(&body[..]).expect("a valid CAR header");
            while car.next_block().expect("a block that matches its CID").is_some() {}
        }
        _ => {}
    }
    Some(response)
}

/// Compares a response with those to related requests.
async fn compare(handler: &Handler, mut request: Request<()>, response: &Response<Vec<u8>>) {
    let (etag, location) = (header(response, "etag"), header(response, "content-location"));
    if let Some(range) = header(response, "content-range").strip_prefix("bytes ") {
        let numbers: Vec<usize> = range.split(['-', '/']).flat_map(str::parse).collect();
        request.headers_mut().remove("range");
        if let Some(whole) = send(handler, request.clone()).await.filter(|it| it.status() == 200) {
            assert_eq!(whole.body().len(), numbers[2]);
            assert_eq!(&whole.body()[numbers[0]..=numbers[1]], response.body());
        }
    }
    // Content-Location names the same response without Accept.
    if !location.is_empty() && request.uri().authority().is_none() {
        *request.uri_mut() = location.parse().expect("Content-Location is a URL");
        request.headers_mut().remove("accept");
    }
    request.headers_mut().insert("if-none-match", response.headers()["etag"].clone());
    let again = send(handler, request).await.expect("a complete response");
    assert_eq!((again.status().as_u16(), header(&again, "etag")), (304, etag), "{location}");
}

pub fn request(bytes: &[u8]) {
    let mut parts = bytes.split(|byte| *byte == SEPARATOR);
    let [head, redirects, records, name, content] = [(); 5].map(|()| parts.next().unwrap_or(b""));
    let site = Site::new(redirects, &String::from_utf8_lossy(name), content);
    let text = |part| String::from_utf8_lossy(part).replace('$', &site.root.to_string());
    let Some(request) = parse(&text(head)) else { return };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build();
    runtime.expect("a runtime").block_on(async {
        let handler = handler(&site, text(records));
        let Some(response) = send(&handler, request.clone()).await else { return };
        let (etag, location) = (header(&response, "etag"), header(&response, "location"));
        if let [b'/', b'/' | b'\\', ..] = location.as_bytes() {
            let rules = String::from_utf8_lossy(redirects);
            let is_intended = rules.split_whitespace().any(|it| it.starts_with(&location[..2]));
            assert!(is_intended, "the redirect to {location} leaves the origin");
        }
        if response.status() == 200 && etag == format!("\"{}\"", site.file) {
            assert_eq!(response.body(), content);
        }
        if response.status().is_success() && !etag.is_empty() {
            compare(&handler, request, &response).await;
        }
    });
}

pub fn request_seeds() -> Vec<Vec<u8>> {
    let date = "Sun, 09 Sep 2001 01:46:40 GMT";
    let key = "k51qzi5uqu5dlvj2baxnqndepeb86cbk3ng7n3i46uzyxzyqj2xjonzllnv0v8";
    let requests = [
        "/ipfs/$/file?filename=a.txt&download=true\nrange:bytes=1-4\norigin:https://a.test",
        "/ipfs/$/file\nrange:bytes=0-1,-2,9-\nif-match:*\nif-none-match:W/\"a\"",
        &format!("/ipfs/$/file\nrange:bytes=2-\nif-range:{date}\nif-unmodified-since:{date}"),
        &format!("/ipfs/$/file\nif-modified-since:{date}\ncache-control:only-if-cached"),
        "/ipfs/$/file?format=car&dag-scope=entity&entity-bytes=1:-2&car-order=dfs",
        "/ipfs/$/dir?car-dups=n\naccept:a/b;q=0.5,application/vnd.ipld.car;version=1;dups=y",
        "/ipfs/$/dir?format=tar HTTP/1.0",
        "/ipfs/$/denied?format=raw",
        "/ipfs/$/json/\naccept:text/html",
        "/ipfs/ipfs/$/./app?go-get=1\nservice-worker:script",
        "/ipfs/?uri=ipfs://$/a%20b?c",
        "/ipns/a-b.test/app\nx-forwarded-host:localhost:80\nx-forwarded-proto:https",
        "/dir/\nhost:$.ipfs.localhost\nx-forwarded-for:192.0.2.1",
        "/old/a/b?c=d\nhost:a--b-test.ipns.localhost",
        "/spa\nhost:a.test",
        "http://a.test/absent",
        &format!("/ipns/{key}/app/"),
        &format!("/ipns/{key}?format=ipns-record"),
        &format!("/routing/v1/ipns/{key}\naccept:*/*"),
        &format!("/routing/v1/peers/{key}?filter-protocols=unknown\naccept:application/x-ndjson"),
        "/routing/v1/providers/$?filter-addrs=tcp,!udp,unknown",
    ];
    let redirects = "/old/:a/* /:a/:splat?e=f#g 302\n/spa /file 200\n/* /file 404";
    let seed = |request: &str, content: &str| {
        let parts = [&format!("GET {request}"), redirects, "dnslink=/ipfs/$", "<x>", content];
        parts.map(str::as_bytes).join(&SEPARATOR)
    };
    let sniffed = ["<!DOCTYPE html>", "<?xml?><svg>", "GIF89a"].map(|it| seed("/ipfs/$/file", it));
    requests.iter().map(|it| seed(it, r#"{"a":["<x>"]}"#)).chain(sniffed).collect()
}
