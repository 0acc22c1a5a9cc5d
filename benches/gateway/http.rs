//! Requests that each have a connection of their own.

use std::fmt;
use std::io::{self, Write};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};

use crate::http::{Client, SMALL_BUFFER_BYTES};

const READ_TIMEOUT: Duration = Duration::from_secs(30);
const BUFFER_BYTES: usize = 256 << 10;

/// The target of a request.
#[derive(Clone)]
pub struct Url {
    /// `HOST:PORT`.
    pub address: String,
    /// With the query, if there is one.
    pub path: String,
    /// A header to send, as `Name: value`.
    pub header: Option<String>,
}

impl Url {
    pub fn new(address: &str, path: String) -> Self {
        Self { address: address.to_owned(), path, header: None }
    }

    pub fn with_header(self, header: String) -> Self {
        Self { header: Some(header), ..self }
    }

    /// Connects and sends a request.
    pub fn send(&self, method: &str, body: &[u8], buffer_bytes: usize) -> Result<Client> {
        let mut client = Client::connect(&self.address, READ_TIMEOUT, buffer_bytes)?;
        let header = self.header.as_ref().map(|header| format!("{header}\r\n")).unwrap_or_default();
        let headers = format!("Connection: close\r\n{header}");
        client.send(&format!("{method} {}", self.path), &headers, body)?;
        Ok(client)
    }

    /// Copies the body of a 200 response, and returns its length in bytes.
    pub fn copy_to(&self, out: &mut dyn Write) -> Result<u64> {
        receive(self.send("GET", &[], BUFFER_BYTES)?, out).with_context(|| self.to_string())
    }

    /// Sends a POST request, and discards the body of its 200 response.
    pub fn post(&self, body: &[u8]) -> Result<()> {
        let client = self.send("POST", body, SMALL_BUFFER_BYTES)?;
        receive(client, &mut io::sink()).map(drop).with_context(|| self.to_string())
    }

    /// Discards a body of at least `len_bytes`, and returns the rate in bytes per second.
    pub fn download(&self, len_bytes: u64) -> Result<f64> {
        let begun = Instant::now();
        let received = self.copy_to(&mut io::sink())?;
        ensure!(received >= len_bytes, "{self} sent {received} of {len_bytes} bytes");
        Ok(received as f64 / begun.elapsed().as_secs_f64())
    }
}

impl fmt::Display for Url {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "http://{}{}", self.address, self.path)
    }
}

fn receive(mut client: Client, out: &mut dyn Write) -> Result<u64> {
    if !client.head(200)?.is_chunked {
        return Ok(io::copy(&mut client.stream, out)?);
    }
    let mut copied_bytes = 0;
    while let len_bytes @ 1.. = client.copy_chunk(out)? {
        copied_bytes += len_bytes;
    }
    Ok(copied_bytes)
}
