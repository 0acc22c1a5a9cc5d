//! A minimal HTTP client. It sends one request on each connection.

use std::fmt;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};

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

    /// Connects and sends a GET request.
    pub fn request(&self) -> Result<TcpStream> {
        self.send("GET", &[])
    }

    fn send(&self, method: &str, body: &[u8]) -> Result<TcpStream> {
        let mut stream = TcpStream::connect(&self.address)?;
        stream.set_read_timeout(Some(READ_TIMEOUT))?;
        let header = self.header.as_ref().map(|header| format!("{header}\r\n")).unwrap_or_default();
        let length = match body.len() {
            0 => String::new(),
            len_bytes => format!("Content-Length: {len_bytes}\r\n"),
        };
        let head = format!(
            "{method} {} HTTP/1.1\r\nHost: {}\r\nConnection: close\r\n{header}{length}\r\n",
            self.path, self.address
        );
        // One write, so that the body does not wait for the acknowledgement of the head.
        stream.write_all(&[head.as_bytes(), body].concat())?;
        Ok(stream)
    }

    /// Copies the body of a 200 response, and returns its length in bytes.
    pub fn copy_to(&self, out: &mut dyn Write) -> Result<u64> {
        self.receive(BufReader::with_capacity(BUFFER_BYTES, self.request()?), out)
    }

    /// Sends a POST request, and discards the body of its 200 response.
    pub fn post(&self, body: &[u8]) -> Result<()> {
        self.receive(BufReader::new(self.send("POST", body)?), &mut io::sink())?;
        Ok(())
    }

    fn receive(&self, mut response: BufReader<TcpStream>, out: &mut dyn Write) -> Result<u64> {
        let copied = match read_head(&mut response, "200").with_context(|| self.to_string())? {
            Framing::Chunked => copy_chunks(&mut response, out),
            Framing::UntilClosed => Ok(io::copy(&mut response, out)?),
        };
        copied.with_context(|| self.to_string())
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

/// How a body ends.
pub enum Framing {
    Chunked,
    UntilClosed,
}

/// Reads up to the body of a response, which must have this status.
pub fn read_head(response: &mut impl BufRead, status: &str) -> Result<Framing> {
    let (mut line, mut framing) = (String::new(), Framing::UntilClosed);
    response.read_line(&mut line)?;
    ensure!(line.split(' ').nth(1) == Some(status), "expected {status}, got {:?}", line.trim());
    while line != "\r\n" {
        line.clear();
        ensure!(response.read_line(&mut line)? > 0, "the response ends in its headers");
        if line.trim().eq_ignore_ascii_case("transfer-encoding: chunked") {
            framing = Framing::Chunked;
        }
    }
    Ok(framing)
}

fn copy_chunks(body: &mut impl BufRead, out: &mut dyn Write) -> Result<u64> {
    let mut copied_bytes = 0;
    loop {
        let mut line = String::new();
        body.read_line(&mut line)?;
        let len_bytes = u64::from_str_radix(line.trim(), 16).context("the body broke off")?;
        if len_bytes == 0 {
            return Ok(copied_bytes);
        }
        copied_bytes += io::copy(&mut body.take(len_bytes), out)?;
        body.read_line(&mut line)?;
    }
}
