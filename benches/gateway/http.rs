//! A minimal HTTP client. It speaks HTTP/1.0, so a body is never chunked and ends with the connection.

use std::fmt;
use std::io::{self, BufRead, BufReader, Write};
use std::net::TcpStream;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};

const READ_TIMEOUT: Duration = Duration::from_secs(30);
const BUFFER_BYTES: usize = 256 << 10;

/// The target of a GET request.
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

    /// Connects and sends the request.
    pub fn request(&self) -> Result<TcpStream> {
        let mut stream = TcpStream::connect(&self.address)?;
        stream.set_read_timeout(Some(READ_TIMEOUT))?;
        let header = self.header.as_ref().map(|header| format!("{header}\r\n")).unwrap_or_default();
        let head = format!("GET {} HTTP/1.0\r\nHost: {}\r\n{header}\r\n", self.path, self.address);
        stream.write_all(head.as_bytes())?;
        Ok(stream)
    }

    /// Copies the body of a 200 response, and returns its length in bytes.
    pub fn copy_to(&self, out: &mut dyn Write) -> Result<u64> {
        let mut response = BufReader::with_capacity(BUFFER_BYTES, self.request()?);
        read_head(&mut response, "200").with_context(|| self.to_string())?;
        io::copy(&mut response, out).with_context(|| self.to_string())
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

/// Reads up to the body of a response, which must have this status.
pub fn read_head(response: &mut impl BufRead, status: &str) -> Result<()> {
    let mut line = String::new();
    response.read_line(&mut line)?;
    ensure!(line.split(' ').nth(1) == Some(status), "expected {status}, got {:?}", line.trim());
    while line != "\r\n" {
        line.clear();
        ensure!(response.read_line(&mut line)? > 0, "the response ends in its headers");
    }
    Ok(())
}
