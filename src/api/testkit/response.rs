//! HTTP responses parsed by hand, because HTTP clients hide trailers.

use serde_json::Value;

/// An HTTP/1.1 response.
pub struct Response {
    /// The status code.
    pub status: u16,
    /// In lower case.
    pub head: String,
    /// Without chunk framing.
    pub body: String,
    /// `None` if the response is incomplete.
    pub trailers: Option<String>,
}

impl Response {
    /// Parses everything that the server has written.
    pub fn parse(text: &str) -> Self {
        let (head, mut rest) = text.split_once("\r\n\r\n").unwrap();
        let (status, head) = (head[9..12].parse().unwrap(), head.to_ascii_lowercase());
        if !head.contains("transfer-encoding: chunked") {
            return Self { status, head, body: rest.to_owned(), trailers: Some(String::new()) };
        }
        let mut body = String::new();
        while let Some((size, after)) = rest.split_once("\r\n") {
            let size = usize::from_str_radix(size, 16).unwrap();
            if size == 0 {
                return Self { status, head, body, trailers: Some(after.trim_end().to_owned()) };
            }
            body += &after[..size];
            rest = &after[size + 2..];
        }
        Self { status, head, body, trailers: None }
    }

    /// The body as one JSON value per line.
    pub fn lines(&self) -> Vec<Value> {
        self.body.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
    }

    /// The body as one JSON value.
    pub fn json(&self) -> Value {
        serde_json::from_str(&self.body).unwrap()
    }

    /// The message of a Kubo RPC command that failed before its first output.
    pub fn error(&self) -> String {
        assert_eq!(self.status, 500, "{}", self.body);
        let error = self.lines().remove(0);
        assert_eq!(error["Type"], "error");
        error["Message"].as_str().unwrap().to_owned()
    }
}
