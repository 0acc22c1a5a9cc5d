//! An HTTP client that keeps its connection, and times the first line of a streamed response.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};

/// ipfs-cluster sends nothing until it has collected the status of all pins.
const READ_TIMEOUT: Duration = Duration::from_secs(600);
const BUFFER_BYTES: usize = 64 << 10;

pub(super) struct Client {
    input: BufReader<TcpStream>,
    address: String,
}

pub(super) struct Response {
    pub status: u16,
    pub body: Vec<u8>,
    /// Seconds from the request until a chunk completed the first line.
    pub first_line_s: Option<f64>,
    /// Seconds from the request until the last byte.
    pub total_s: f64,
}

/// What the headers or the trailers of a response say.
#[derive(Default)]
struct Fields {
    len_bytes: u64,
    is_chunked: bool,
}

impl Response {
    pub fn successful(self) -> Result<Self> {
        let status = self.status;
        ensure!(status == 200, "status {status}: {}", String::from_utf8_lossy(&self.body));
        Ok(self)
    }
}

impl Client {
    pub fn connect(address: &str) -> Result<Self> {
        let stream = TcpStream::connect(address)?;
        stream.set_nodelay(true)?;
        stream.set_read_timeout(Some(READ_TIMEOUT))?;
        let input = BufReader::with_capacity(BUFFER_BYTES, stream);
        Ok(Self { input, address: address.to_owned() })
    }

    /// Sends a request without a body. An error in the trailer of a stream is an error here.
    pub fn send(&mut self, method: &str, path: &str) -> Result<Response> {
        let host = &self.address;
        let head = format!("{method} {path} HTTP/1.1\r\nHost: {host}\r\nContent-Length: 0\r\n\r\n");
        let begun = Instant::now();
        self.input.get_mut().write_all(head.as_bytes())?;
        let line = self.line()?;
        let status: u16 = line.split(' ').nth(1).context("no status line")?.parse()?;
        let Fields { len_bytes, is_chunked } = self.fields()?;
        let (mut body, mut first_line_s) = (Vec::new(), None);
        self.append(&mut body, len_bytes)?;
        if is_chunked {
            while self.chunk(&mut body)? {
                if first_line_s.is_none() && body.contains(&b'\n') {
                    first_line_s = Some(begun.elapsed().as_secs_f64());
                }
            }
            self.fields()?;
        }
        Ok(Response { status, body, first_line_s, total_s: begun.elapsed().as_secs_f64() })
    }

    /// Reads up to an empty line.
    fn fields(&mut self) -> Result<Fields> {
        let mut fields = Fields::default();
        loop {
            let line = self.line()?.to_ascii_lowercase();
            match line.split_once(':').map(|(name, value)| (name, value.trim())) {
                Some(("content-length", value)) => fields.len_bytes = value.parse()?,
                Some(("transfer-encoding", "chunked")) => fields.is_chunked = true,
                Some(("x-stream-error", error)) => ensure!(error.is_empty(), "{line}"),
                Some(_) => {}
                None => return Ok(fields),
            }
        }
    }

    /// Appends the next chunk; `false` at the end of the body.
    fn chunk(&mut self, body: &mut Vec<u8>) -> Result<bool> {
        let len_bytes = u64::from_str_radix(&self.line()?, 16).context("no chunk size")?;
        if len_bytes > 0 {
            self.append(body, len_bytes)?;
            ensure!(self.line()?.is_empty(), "a chunk is longer than its size");
        }
        Ok(len_bytes > 0)
    }

    fn append(&mut self, body: &mut Vec<u8>, len_bytes: u64) -> Result<()> {
        let read = self.input.by_ref().take(len_bytes).read_to_end(body)?;
        ensure!(read as u64 == len_bytes, "the response is truncated");
        Ok(())
    }

    fn line(&mut self) -> Result<String> {
        let mut line = String::new();
        ensure!(self.input.read_line(&mut line)? > 0, "the server closed the connection");
        line.truncate(line.trim_end().len());
        Ok(line)
    }
}
