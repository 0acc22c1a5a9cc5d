//! Timeouts on a paused clock, and retries and certificates against servers on loopback.

use std::sync::Arc;

use bytes::Bytes;
use futures_util::{StreamExt, stream};
use http_body_util::BodyExt;
use ipfs_kit_actors::shared::Shared;
use reqwest::{Body, Method, Request};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpListener;
use tokio::time::{Instant, sleep};

use super::*;

async fn respond(mut stream: impl AsyncRead + AsyncWrite + Unpin, head: &str, body: &str) {
    let _ = stream.read(&mut [0; 4096]).await;
    let response = format!(
        "HTTP/1.1 {head}\r\nconnection: close\r\ncontent-length: {}\r\n\r\n{body}",
        body.len()
    );
    let _ = stream.write_all(response.as_bytes()).await;
    let _ = stream.read_to_end(&mut Vec::new()).await;
}

/// A server with one response. Returns its URL and the number of its requests.
pub(crate) async fn server(head: &'static str, body: &'static str) -> (String, Shared<usize>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (url, requests) = (format!("http://{}", listener.local_addr().unwrap()), Shared::new(0));
    let counted = requests.clone();
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            counted.write(|it| *it += 1);
            tokio::spawn(respond(stream, head, body));
        }
    });
    (url, requests)
}

#[tokio::test(start_paused = true)]
async fn an_upload_takes_as_long_as_it_makes_progress() {
    for (pieces, is_complete) in [(512, true), (500, false)] {
        let mut request = Request::new(Method::PUT, "http://127.0.0.1/".parse().unwrap());
        *request.body_mut() = Some(vec![0; 32 << 20].into());
        let link = async |mut request: Request| {
            let mut body = request.body_mut().take().unwrap();
            for _ in 0..pieces {
                body.frame().await.unwrap().unwrap();
                sleep(Duration::from_secs(10)).await;
            }
            sleep(Duration::from_secs(if is_complete { 200 } else { 300 })).await;
        };
        assert_eq!(progress::upload(request, link).await.is_ok(), is_complete);
    }
}

#[tokio::test(start_paused = true)]
async fn a_download_may_be_slow_but_neither_silent_nor_a_trickle() {
    for (bytes, seconds, is_complete) in [(8192, 4, true), (8192, 31, false), (1, 4, false)] {
        let chunks = stream::iter(0..100).then(move |_| async move {
            sleep(Duration::from_secs(seconds)).await;
            Ok::<_, std::io::Error>(Bytes::from(vec![0; bytes]))
        });
        let download = Download::new(hyper::Response::new(Body::wrap_stream(chunks)).into());
        assert_eq!(download.whole(1 << 20).await.is_ok(), is_complete, "{bytes} in {seconds} s");
    }
}

#[tokio::test]
async fn a_command_waits_as_told_and_backs_off_for_a_minute_once_its_server_has_responded() {
    let client = of_internet(false, ClientBuilder::no_proxy).unwrap();
    for (head, retries, attempts, seconds) in [
        (None, Retries::Long, 4, 0..1),
        (Some("503 X"), Retries::Brief, 4, 0..1),
        (Some("503 X"), Retries::Long, 14, 60..130),
        (Some("429 X\r\nretry-after: 250.5"), Retries::Brief, 1, 0..1),
        (Some("429 X\r\nretry-after: Fri, 01 Jan 2100 00:00:00 GMT"), Retries::Long, 14, 340..430),
    ] {
        let policy = RetryPolicy::new(retries);
        if let Some(head) = head {
            policy.send(client.get(server(head, "").await.0)).await.unwrap();
        }
        tokio::time::pause();
        let (begun, count) = (Instant::now(), Shared::new(0));
        policy.retry(async || count.write(|it| *it += 1), |()| true).await;
        assert_eq!(count.read(|it| *it), attempts, "{head:?}");
        assert!(seconds.contains(&begun.elapsed().as_secs()), "{head:?}");
        tokio::time::resume();
    }
}

#[tokio::test]
async fn a_self_signed_certificate_is_accepted_if_it_is_trusted_valid_and_for_that_name() {
    for (name, until, is_trusted, refusal) in [
        ("127.0.0.1", 2999, true, None),
        ("127.0.0.1", 2999, false, Some("UnknownIssuer")),
        ("127.0.0.1", 2001, true, Some("expired")),
        ("other.example", 2999, true, Some("not valid for")),
    ] {
        let mut params = rcgen::CertificateParams::new([name.to_owned()]).unwrap();
        params.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
        params.not_after = rcgen::date_time_ymd(until, 1, 1);
        let keys = [(); 2].map(|()| rcgen::KeyPair::generate().unwrap());
        let [own, other] =
            keys.each_ref().map(|key| params.clone().self_signed(key).unwrap().der().clone());
        let client = trusting(
            &[if is_trusted { own.clone() } else { other }],
            true,
            ClientBuilder::no_proxy,
        )
        .unwrap();
        let provider = rustls::crypto::CryptoProvider::get_default().unwrap().clone();
        let config = rustls::ServerConfig::builder_with_provider(provider);
        let config = config.with_safe_default_protocol_versions().unwrap().with_no_client_auth();
        let config = config
            .with_single_cert(vec![own], keys[0].serialize_der().try_into().unwrap())
            .unwrap();
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("https://{}", listener.local_addr().unwrap());
        tokio::spawn(async move {
            let stream = listener.accept().await.unwrap().0;
            if let Ok(stream) =
                tokio_rustls::TlsAcceptor::from(Arc::new(config)).accept(stream).await
            {
                respond(stream, "200 OK", "").await;
            }
        });
        let error = client.get(url).send().await.err().map(|it| RequestError::from(it).to_string());
        assert_eq!(error.is_some(), refusal.is_some(), "{error:?}");
        assert!(error.as_deref().unwrap_or("").contains(refusal.unwrap_or("")), "{error:?}");
    }
}
