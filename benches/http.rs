//! A minimal HTTP/1.1 client, so that the benchmarks measure the server and not a client library.

use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};

/// For short responses, where allocating a larger buffer would cost more than it saves.
pub const SMALL_BUFFER_BYTES: usize = 8 << 10;

/// One connection.
pub struct Client {
    pub stream: BufReader<TcpStream>,
    address: String,
}

pub struct Response {
    pub status: u16,
    pub body: Vec<u8>,
    /// Seconds from the request until a chunk completed the first line.
    pub first_line_s: Option<f64>,
    /// Seconds from the request until the last byte.
    pub total_s: f64,
}

/// What the headers or the trailers of a response say.
#[derive(Default)]
pub struct Fields {
    len_bytes: u64,
    pub is_chunked: bool,
}

impl Response {
    pub fn successful(self) -> Result<Self> {
        let status = self.status;
        ensure!(status == 200, "status {status}: {}", String::from_utf8_lossy(&self.body));
        Ok(self)
    }
}

impl Client {
    /// `timeout` applies to each read.
    pub fn connect(address: &str, timeout: Duration, buffer_bytes: usize) -> Result<Self> {
        let stream = TcpStream::connect(address)?;
        stream.set_nodelay(true)?;
        stream.set_read_timeout(Some(timeout))?;
        let stream = BufReader::with_capacity(buffer_bytes, stream);
        Ok(Self { stream, address: address.to_owned() })
    }

    /// Sends a request. `target` is its method and path, and each of its `headers` ends with CRLF.
    pub fn send(&mut self, target: &str, headers: &str, body: &[u8]) -> Result<()> {
        let length = match body.len() {
            0 => String::new(),
            len_bytes => format!("Content-Length: {len_bytes}\r\n"),
        };
        let head = format!("{target} HTTP/1.1\r\nHost: {}\r\n{headers}{length}\r\n", self.address);
        // One write, so that the body does not wait for the acknowledgement of the head.
        Ok(self.stream.get_mut().write_all(&[head.as_bytes(), body].concat())?)
    }

    /// Sends a request and reads its whole response. An error in the trailer of a stream is an error here.
    pub fn call(&mut self, target: &str, headers: &str, body: &[u8]) -> Result<Response> {
        let begun = Instant::now();
        self.send(target, headers, body)?;
        let status = self.status()?;
        let Fields { len_bytes, is_chunked } = self.fields()?;
        let (mut body, mut first_line_s) = (Vec::new(), None);
        self.copy(&mut body, len_bytes)?;
        if is_chunked {
            while self.copy_chunk(&mut body)? > 0 {
                if first_line_s.is_none() && body.contains(&b'\n') {
                    first_line_s = Some(begun.elapsed().as_secs_f64());
                }
            }
            self.fields()?;
        }
        Ok(Response { status, body, first_line_s, total_s: begun.elapsed().as_secs_f64() })
    }

    /// Reads up to the body of a response, which must have this status.
    pub fn head(&mut self, expected: u16) -> Result<Fields> {
        let status = self.status()?;
        ensure!(status == expected, "expected status {expected}, got {status}");
        self.fields()
    }

    fn status(&mut self) -> Result<u16> {
        Ok(self.line()?.split(' ').nth(1).context("no status line")?.parse()?)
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

    /// Copies the next chunk and returns its length in bytes, which is 0 at the end of the body.
    pub fn copy_chunk(&mut self, out: &mut dyn Write) -> Result<u64> {
        let len_bytes = u64::from_str_radix(&self.line()?, 16).context("no chunk size")?;
        if len_bytes > 0 {
            self.copy(out, len_bytes)?;
            ensure!(self.line()?.is_empty(), "a chunk is longer than its size");
        }
        Ok(len_bytes)
    }

    fn copy(&mut self, out: &mut dyn Write, mut left_bytes: u64) -> Result<()> {
        while left_bytes > 0 {
            let buffered = self.stream.fill_buf()?;
            let len = buffered.len().min(left_bytes as usize);
            ensure!(len > 0, "the response is truncated");
            out.write_all(&buffered[..len])?;
            self.stream.consume(len);
            left_bytes -= len as u64;
        }
        Ok(())
    }

    fn line(&mut self) -> Result<String> {
        let mut line = String::new();
        ensure!(self.stream.read_line(&mut line)? > 0, "the server closed the connection");
        line.truncate(line.trim_end().len());
        Ok(line)
    }
}
