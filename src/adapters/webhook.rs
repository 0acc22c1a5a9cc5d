//! Webhooks over HTTP. Their URLs often contain a secret, so they are read from a file and never logged.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use ipfs_kit_actors::causes::with_causes;
use ipfs_kit_actors::ports::Webhook;
use ipfs_kit_core::alert::webhook::{Notification, receiver_id};
use reqwest::{Client, Url, redirect};

use super::http_client::{self, Download, RetryPolicy};

mod format;

use format::Format;

const WEBHOOKS_MAX: usize = 8;
const FILE_BYTES_MAX: u64 = 64 * 1024;
const ERROR_BYTES_MAX: usize = 16 << 10;
const REASON_CHARS_MAX: usize = 200;
/// A longer word in a response may be an encoded secret.
const WORD_BYTES_MAX: usize = 24;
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
    /// The line with this number has something else before its URL.
    #[error("line {} names an unknown format; use one of {}", .0, Format::ALL.map(Format::name).join(", "))]
    UnknownFormat(usize),
    /// The line with this number is a list.
    #[error("line {0} has several URLs; put each on its own line")]
    SeveralUrls(usize),
    /// The machine has no certificates, for example.
    #[error("no HTTP client can be created: {0}")]
    Client(String),
}

struct HttpWebhook {
    id: String,
    name: String,
    url: Url,
    format: Format,
    http: Client,
    policy: RetryPolicy,
}

/// The distinct URLs of a file, each with the number of its line.
fn parse(text: &str) -> Result<Vec<(usize, Url, Format)>, WebhookError> {
    let mut urls: Vec<(usize, Url, Format)> = Vec::new();
    let lines = text.lines().flat_map(|line| line.split('\r'));
    for (line, text) in (1..)
        .zip(lines.map(|it| it.trim_matches(|it: char| it.is_whitespace() || it == '\u{200b}')))
    {
        if text.is_empty() || text.starts_with('#') {
            continue;
        }
        // Neither a comment nor a fragment is sent, but the space before it would be.
        let text = text
            .split_once('#')
            .map(|it| it.0)
            .filter(|it| it.ends_with([' ', '\t']))
            .unwrap_or(text);
        let named = |name: &str| {
            Format::ALL.into_iter().find(|it| name.trim().eq_ignore_ascii_case(it.name()))
        };
        let (format, text) = match text.split_once(char::is_whitespace) {
            Some((name, url)) if !name.contains('/') => {
                (Some(named(name).ok_or(WebhookError::UnknownFormat(line))?), url)
            }
            Some((url, name)) if named(name).is_some() => (named(name), url),
            _ => (None, text),
        };
        let text = text.trim();
        let text = text
            .strip_prefix(['"', '\''])
            .and_then(|it| it.strip_suffix(['"', '\'']))
            .unwrap_or(text);
        // The first server would get the second one's secret.
        if [",http://", ",https://", " http://", " https://"].iter().any(|it| text.contains(it)) {
            return Err(WebhookError::SeveralUrls(line));
        }
        let url = Url::parse(text).ok().filter(|url| matches!(url.scheme(), "http" | "https"));
        let url = url.ok_or(WebhookError::NoUrl(line))?;
        if urls.iter().all(|(_, known, _)| *known != url) {
            let format = format.unwrap_or_else(|| Format::of(&url));
            urls.push((line, url, format));
        }
    }
    if urls.len() > WEBHOOKS_MAX { Err(WebhookError::TooLarge) } else { Ok(urls) }
}

/// The webhooks in a file, which has `[FORMAT] URL` on each line; none if the path is empty.
pub fn webhooks(path: &Path) -> Result<Vec<Arc<dyn Webhook>>, WebhookError> {
    if path.as_os_str().is_empty() {
        return Ok(Vec::new());
    }
    let mut bytes = Vec::new();
    let read =
        File::open(path).and_then(|file| file.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes));
    if read.map_err(WebhookError::Unreadable)? as u64 > FILE_BYTES_MAX {
        return Err(WebhookError::TooLarge);
    }
    let not_text = || WebhookError::Unreadable(io::Error::other("it is not UTF-8 or UTF-16 text"));
    let urls = parse(&ipfs_kit_content::text::decode(bytes).ok_or_else(not_text)?)?;
    let needs_https = urls.iter().any(|(_, url, _)| url.scheme() == "https");
    // A redirect would turn the POST into a GET, which then looks like a delivery.
    let http = http_client::of_internet(needs_https, |client| {
        client.timeout(WITHIN).redirect(redirect::Policy::none())
    });
    let http = http.map_err(|error| WebhookError::Client(with_causes(&error)))?;
    let webhook = |(line, url, format): (usize, Url, Format)| {
        let name = format!("line {line} of alerts.webhooks_file ({})", format.name());
        let id = receiver_id(url.as_str());
        Arc::new(HttpWebhook {
            id,
            name,
            url,
            format,
            http: http.clone(),
            policy: RetryPolicy::default(),
        }) as Arc<dyn Webhook>
    };
    Ok(urls.into_iter().map(webhook).collect())
}

/// Some services put the secret in the host name, which errors about certificates repeat.
fn without_host(reason: &str, url: &Url) -> String {
    url.host_str().map_or_else(|| reason.to_owned(), |host| reason.replace(host, "HOST"))
}

/// The start of an error response, without the words of the URL, which servers repeat.
fn without_secrets(body: &str, url: &Url) -> String {
    let is_separator = |character: char| !character.is_alphanumeric();
    let decoded =
        |text: &str| percent_encoding::percent_decode_str(text).decode_utf8_lossy().into_owned();
    let basic = decoded(&format!("{}:{}", url.username(), url.password().unwrap_or_default()));
    let forms = format!(
        "{url} {} {}",
        decoded(url.as_str()),
        data_encoding::BASE64.encode(basic.as_bytes())
    );
    let secrets = Vec::from_iter(forms.split(is_separator).filter(|it| it.len() > 2));
    let words = body.split_inclusive(is_separator).map(|piece| {
        let word = piece.trim_end_matches(is_separator);
        let is_secret = word.len() > WORD_BYTES_MAX || secrets.iter().any(|it| word.contains(it));
        if is_secret { piece.replace(word, "*") } else { piece.to_owned() }
    });
    let text = words.collect::<String>().replace(char::is_control, " ");
    text.trim().chars().take(REASON_CHARS_MAX).collect()
}

impl Webhook for HttpWebhook {
    fn id(&self) -> &str {
        &self.id
    }

    fn name(&self) -> &str {
        &self.name
    }

    fn needs_repeats(&self) -> bool {
        self.format == Format::Alertmanager
    }

    fn post(&self, notification: &Notification) -> BoxFuture<'static, Result<(), String>> {
        let request = self.http.post(self.url.clone()).json(&self.format.body(notification));
        let (url, policy) = (self.url.clone(), self.policy.clone());
        Box::pin(async move {
            let response = policy
                .send(request)
                .await
                .map_err(|error| without_host(&error.to_string(), &url))?;
            let status = response.status();
            if status.is_success() {
                return Ok(());
            }
            let body = Download::new(response).whole(ERROR_BYTES_MAX).await.unwrap_or_default();
            let reason = without_secrets(&String::from_utf8_lossy(&body), &url);
            let separator = if reason.is_empty() { "" } else { ": " };
            Err(format!("the server returned {status}{separator}{reason}"))
        })
    }
}

#[cfg(test)]
mod tests;
