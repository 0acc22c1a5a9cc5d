//! An incremental parser of `multipart/form-data` as IPFS clients upload file trees in it, without I/O.
//!
//! Content is passed on as slices of the input. Only a part's headers, or bytes that may begin a boundary, are held back.

use bytes::{Buf, Bytes};
use ipfs_kit_content::limits::MAX_PATH_DEPTH;
use ipfs_kit_interface::Mtime;
use memchr::memmem::{self, Finder};

#[cfg(test)]
mod tests;

/// The limit of RFC 2046.
pub const BOUNDARY_BYTES_MAX: usize = 70;
/// The limit on one part's headers, and on the text before the first boundary and after the last. It fits two paths of
/// 4 KiB in which every byte is escaped.
pub const HEADERS_BYTES_MAX: usize = 32 << 10;

/// Why a body can't be parsed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum MultipartError {
    /// The `Content-Type` has no usable boundary.
    #[error("the boundary must have 1 to {BOUNDARY_BYTES_MAX} printable characters")]
    Boundary,
    /// [`HEADERS_BYTES_MAX`] is exceeded.
    #[error("headers, or text outside the parts, are longer than {HEADERS_BYTES_MAX} bytes")]
    TooLong,
    /// A boundary is followed by other text, or a header has no colon.
    #[error("a boundary line or a header is malformed")]
    Malformed,
    /// A file name has too many components.
    #[error("a path has more than {MAX_PATH_DEPTH} names below its root")]
    TooDeep,
    /// The input ended too early.
    #[error("it ends before its closing boundary")]
    Truncated,
}

/// What a part is, going by its `Content-Type`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum PartKind {
    /// Any type but the two below.
    #[default]
    File,
    /// Its entries are the parts that follow.
    Directory,
    /// The content is the link's target.
    Symlink,
}

/// What the headers of a part say.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Part {
    /// The names in its `filename`, without `.` and `..`; none for an unnamed file.
    pub path: Vec<Vec<u8>>,
    /// A file, a directory or a link.
    pub kind: PartKind,
    /// Its mode as Go's `os.FileMode`; 0 if none is given.
    pub mode: u32,
    /// Its modification time, if one is given.
    pub mtime: Option<Mtime>,
}

/// The next thing in a body.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// A part begins, and the one before it has ended.
    Part(Part),
    /// Content of the current part; never empty.
    Data(Bytes),
    /// The closing boundary. Every further call returns this too.
    End,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    Preamble,
    Headers,
    Content,
    Epilogue,
}

/// The parser of one body.
pub struct Multipart {
    /// Finds a line break followed by `--` and the boundary.
    delimiter: Finder<'static>,
    buffer: Bytes,
    state: State,
    /// Bytes discarded before the first part and after the last.
    skipped_bytes: usize,
}

impl Multipart {
    /// A parser for a body of this `Content-Type`; `None` if that is not `multipart/form-data`.
    ///
    /// # Errors
    /// The type has no valid boundary.
    pub fn new(content_type: &[u8]) -> Result<Option<Self>, MultipartError> {
        if !is_type(content_type, "multipart/form-data") {
            return Ok(None);
        }
        let boundary = parameter(content_type, "boundary").unwrap_or_default();
        let is_printable = boundary.iter().all(|byte| (b' '..=b'~').contains(byte));
        if !is_printable || !(1..=BOUNDARY_BYTES_MAX).contains(&boundary.len()) {
            return Err(MultipartError::Boundary);
        }
        let delimiter = [&b"\r\n--"[..], &boundary[..]].concat();
        Ok(Some(Self {
            delimiter: Finder::new(&delimiter).into_owned(),
            // The first boundary needs no line break before it.
            buffer: Bytes::from_static(b"\r\n"),
            state: State::Preamble,
            skipped_bytes: 0,
        }))
    }

    /// Takes the next bytes of the body.
    pub fn feed(&mut self, bytes: Bytes) {
        self.buffer = match self.buffer.is_empty() {
            true => bytes,
            false => [&self.buffer[..], &bytes[..]].concat().into(),
        };
    }

    /// The next event; `None` if it needs more input.
    ///
    /// # Errors
    /// The body is malformed or exceeds a limit. The parser must not be used again.
    pub fn next_event(&mut self) -> Result<Option<Event>, MultipartError> {
        loop {
            match self.state {
                State::Headers => return self.headers(),
                State::Epilogue => {
                    self.skip(self.buffer.len())?;
                    return Ok(Some(Event::End));
                }
                State::Preamble | State::Content => {}
            }
            let found = self.delimiter.find(&self.buffer);
            match found.unwrap_or_else(|| self.undecided_from()) {
                0 if found.is_none() => return Ok(None),
                0 => {
                    self.buffer.advance(self.delimiter.needle().len());
                    self.state = State::Headers;
                }
                len_bytes if self.state == State::Preamble => self.skip(len_bytes)?,
                len_bytes => return Ok(Some(Event::Data(self.buffer.split_to(len_bytes)))),
            }
        }
    }

    /// Where the bytes begin that the next input could complete to a delimiter.
    fn undecided_from(&self) -> usize {
        let (delimiter, len_bytes) = (self.delimiter.needle(), self.buffer.len());
        (len_bytes.saturating_sub(delimiter.len())..len_bytes)
            .find(|at| self.buffer[*at] == b'\r' && delimiter.starts_with(&self.buffer[*at..]))
            .unwrap_or(len_bytes)
    }

    fn skip(&mut self, len_bytes: usize) -> Result<(), MultipartError> {
        self.buffer.advance(len_bytes);
        self.skipped_bytes += len_bytes;
        if self.skipped_bytes > HEADERS_BYTES_MAX { Err(MultipartError::TooLong) } else { Ok(()) }
    }

    fn headers(&mut self) -> Result<Option<Event>, MultipartError> {
        if self.buffer.starts_with(b"--") {
            self.state = State::Epilogue;
            return Ok(Some(Event::End));
        }
        let window = &self.buffer[..self.buffer.len().min(HEADERS_BYTES_MAX)];
        let Some(end) = memmem::find(window, b"\r\n\r\n") else {
            let is_full = window.len() == HEADERS_BYTES_MAX;
            return if is_full { Err(MultipartError::TooLong) } else { Ok(None) };
        };
        let part = part_of(&window[..end])?;
        self.buffer.advance(end + 4);
        self.state = State::Content;
        Ok(Some(Event::Part(part)))
    }
}

/// Parses a whole body in pieces of `piece_bytes`, and returns each part with its content. For tests and fuzzing: the
/// result does not depend on the size of the pieces.
///
/// # Errors
/// The body is malformed, truncated or exceeds a limit, or the type is not `multipart/form-data`.
pub fn parse(
    content_type: &[u8],
    body: &[u8],
    piece_bytes: usize,
) -> Result<Vec<(Part, Vec<u8>)>, MultipartError> {
    let mut parser = Multipart::new(content_type)?.ok_or(MultipartError::Boundary)?;
    let mut pieces = body.chunks(piece_bytes.max(1));
    let mut parts: Vec<(Part, Vec<u8>)> = Vec::new();
    loop {
        match parser.next_event()? {
            Some(Event::Part(part)) => parts.push((part, Vec::new())),
            Some(Event::Data(data)) => {
                parts.last_mut().ok_or(MultipartError::Malformed)?.1.extend_from_slice(&data);
            }
            Some(Event::End) => return Ok(parts),
            None => {
                let piece = pieces.next().ok_or(MultipartError::Truncated)?;
                parser.feed(Bytes::copy_from_slice(piece));
            }
        }
    }
}

/// Reads the rest of a boundary line, and the headers below it.
fn part_of(head: &[u8]) -> Result<Part, MultipartError> {
    let mut lines = head.split(|byte| *byte == b'\n');
    if !lines.next().is_some_and(|rest| rest.trim_ascii().is_empty()) {
        return Err(MultipartError::Malformed);
    }
    let mut part = Part::default();
    for line in lines {
        let colon = memchr::memchr(b':', line).ok_or(MultipartError::Malformed)?;
        let (name, value) = (&line[..colon], line[colon + 1..].trim_ascii());
        if name.eq_ignore_ascii_case(b"content-disposition") {
            part.path = clean(&unescape(parameter(value, "filename").unwrap_or_default()))?;
            read_attributes(&parameter(value, "name").unwrap_or_default(), &mut part);
        } else if name.eq_ignore_ascii_case(b"content-type") {
            if is_type(value, "application/x-directory") || is_type(value, "multipart/form-data") {
                part.kind = PartKind::Directory;
            } else if is_type(value, "application/symlink") {
                part.kind = PartKind::Symlink;
            }
        }
    }
    Ok(part)
}

fn is_type(header: &[u8], media_type: &str) -> bool {
    let given = header.split(|byte| *byte == b';').next().unwrap_or_default();
    given.trim_ascii().eq_ignore_ascii_case(media_type.as_bytes())
}

/// The value of a parameter in a header such as `form-data; name="file"`.
fn parameter(header: &[u8], wanted: &str) -> Option<Vec<u8>> {
    let mut rest = header;
    loop {
        rest = &rest[memchr::memchr(b';', rest)? + 1..];
        let equals = memchr::memchr(b'=', rest)?;
        let (name, text) = (rest[..equals].trim_ascii(), rest[equals + 1..].trim_ascii_start());
        let (value, after) = match text.strip_prefix(b"\"") {
            Some(quoted) => unquote(quoted)?,
            None => {
                let end = memchr::memchr(b';', text).unwrap_or(text.len());
                (text[..end].trim_ascii().to_vec(), &text[end..])
            }
        };
        if name.eq_ignore_ascii_case(wanted.as_bytes()) {
            return Some(value);
        }
        rest = after;
    }
}

/// The text up to the closing quote, and what follows that.
fn unquote(mut text: &[u8]) -> Option<(Vec<u8>, &[u8])> {
    let mut value = Vec::new();
    loop {
        match text {
            [] => return None,
            [b'"', rest @ ..] => return Some((value, rest)),
            [b'\\', byte @ (b'"' | b'\\'), rest @ ..] | [byte, rest @ ..] => {
                value.push(*byte);
                text = rest;
            }
        }
    }
}

/// Undoes query escaping. Like Kubo, it takes a name with an invalid escape literally.
fn unescape(name: Vec<u8>) -> Vec<u8> {
    let is_escape = |at: usize| {
        name.get(at + 1..at + 3).is_some_and(|digits| digits.iter().all(u8::is_ascii_hexdigit))
    };
    if !memchr::memchr_iter(b'%', &name).all(is_escape) {
        return name;
    }
    let spaced: Vec<u8> =
        name.iter().map(|byte| if *byte == b'+' { b' ' } else { *byte }).collect();
    percent_encoding::percent_decode(&spaced).collect()
}

fn clean(path: &[u8]) -> Result<Vec<Vec<u8>>, MultipartError> {
    let mut names = Vec::new();
    for name in path.split(|byte| *byte == b'/') {
        match name {
            b"" | b"." => {}
            b".." => names.truncate(names.len().saturating_sub(1)),
            _ if names.len() > MAX_PATH_DEPTH => return Err(MultipartError::TooDeep),
            _ => names.push(name.to_vec()),
        }
    }
    Ok(names)
}

/// Clients append the mode and time to the field's name, as in `file?mode=0644&mtime=1`.
fn read_attributes(field: &[u8], part: &mut Part) {
    let Some(at) = memchr::memchr(b'?', field) else { return };
    let (mut seconds, mut nanoseconds) = (None::<i64>, None::<u32>);
    for (name, value) in url::form_urlencoded::parse(&field[at + 1..]) {
        match &*name {
            "mode" => part.mode = u32::from_str_radix(&value, 8).unwrap_or(0),
            "mtime" => seconds = value.parse().ok(),
            "mtime-nsecs" => nanoseconds = value.parse().ok(),
            _ => {}
        }
    }
    let nanoseconds = nanoseconds.filter(|count| (1..1_000_000_000).contains(count));
    part.mtime = seconds.map(|seconds| Mtime { seconds, nanoseconds });
}
