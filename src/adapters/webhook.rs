//! Webhooks over HTTP. Their URLs often contain a secret, so they are read from a file and never logged.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use ipfs_kit_actors::causes::with_causes;
use ipfs_kit_actors::ports::Webhook;
use ipfs_kit_core::alert::webhook::receiver_id;
use reqwest::header::CONTENT_TYPE;
use reqwest::{Client, Url, redirect};

use super::http_client;

const WEBHOOKS_MAX: usize = 8;
const FILE_BYTES_MAX: u64 = 64 * 1024;
/// How long one notification may take.
const WITHIN: Duration = Duration::from_secs(10);

/// Why the list of webhooks cannot be used. No message contains a URL.
#[derive(Debug, thiserror::Error)]
pub enum WebhookError {
    /// The file cannot be read.
    #[error("the file cannot be read: {0}")]
    Unreadable(io::Error),
    /// The file is beyond a limit.
    #[error("the file may have at most {WEBHOOKS_MAX} URLs and {FILE_BYTES_MAX} bytes")]
    TooLarge,
    /// The line with this number is not valid.
    #[error("line {0} is not an http or https URL")]
    NoUrl(usize),
    /// The machine has no certificates, for example.
    #[error("no HTTP client can be created: {0}")]
    Client(String),
}

struct HttpWebhook {
    id: String,
    name: String,
    url: Url,
    http: Client,
}

/// The distinct URLs of a file, each with the number of its line.
fn parse(text: &str) -> Result<Vec<(usize, Url)>, WebhookError> {
    let mut urls: Vec<(usize, Url)> = Vec::new();
    for (line, text) in (1..).zip(text.trim_start_matches('\u{feff}').lines().map(str::trim)) {
        if text.is_empty() || text.starts_with('#') {
            continue;
        }
        let url = Url::parse(text).ok().filter(|url| matches!(url.scheme(), "http" | "https"));
        let url = url.ok_or(WebhookError::NoUrl(line))?;
        if urls.iter().all(|(_, known)| *known != url) {
            urls.push((line, url));
        }
    }
    if urls.len() > WEBHOOKS_MAX { Err(WebhookError::TooLarge) } else { Ok(urls) }
}

/// The webhooks in a file, which has one URL per line; none if the path is empty.
pub fn webhooks(path: &Path) -> Result<Vec<Arc<dyn Webhook>>, WebhookError> {
    if path.as_os_str().is_empty() {
        return Ok(Vec::new());
    }
    let mut text = String::new();
    let read =
        File::open(path).and_then(|file| file.take(FILE_BYTES_MAX + 1).read_to_string(&mut text));
    if read.map_err(WebhookError::Unreadable)? as u64 > FILE_BYTES_MAX {
        return Err(WebhookError::TooLarge);
    }
    let urls = parse(&text)?;
    let needs_https = urls.iter().any(|(_, url)| url.scheme() == "https");
    // A redirect would turn the POST into a GET, which then looks like a delivery.
    let http = http_client::of_internet(needs_https, |client| {
        client.timeout(WITHIN).redirect(redirect::Policy::none())
    });
    let http = http.map_err(|error| WebhookError::Client(with_causes(&error)))?;
    let webhook = |(line, url): (usize, Url)| {
        let name = format!("line {line} of alerts.webhooks_file");
        let id = receiver_id(url.as_str());
        Arc::new(HttpWebhook { id, name, url, http: http.clone() }) as Arc<dyn Webhook>
    };
    Ok(urls.into_iter().map(webhook).collect())
}

/// Some services put the secret in the host name, which errors about certificates repeat.
fn without_host(reason: &str, url: &Url) -> String {
    url.host_str().map_or_else(|| reason.to_owned(), |host| reason.replace(host, "HOST"))
}

impl Webhook for HttpWebhook {
    fn id(&self) -> &str {
        &self.id
    }

    fn name(&self) -> &str {
        &self.name
    }

    fn post(&self, json: Bytes) -> BoxFuture<'static, Result<(), String>> {
        let request =
            self.http.post(self.url.clone()).header(CONTENT_TYPE, "application/json").body(json);
        let url = self.url.clone();
        Box::pin(async move {
            let sent = request.send().await;
            let response =
                sent.map_err(|error| without_host(&with_causes(&error.without_url()), &url))?;
            match response.status() {
                status if status.is_success() => Ok(()),
                status => Err(format!("the server returned {status}")),
            }
        })
    }
}

#[cfg(test)]
mod tests;
