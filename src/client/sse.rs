//! The event stream as server-sent events, for both ends.
//!
//! An event is an unnamed message. `gap` says that events may be missing, and `failure` ends the stream. A block with
//! only an id moves the position past events that were not selected, and keeps the connection alive.

use ipfs_kit_model::event::{Event, EventId, EventPage};
use ipfs_kit_model::proto::OperationFailure;

use crate::error::Error;
use crate::request::parse;

/// The media type of the stream.
pub const MEDIA_TYPE: &str = "text/event-stream";

/// The blocks of one page.
pub fn encode(page: &EventPage) -> serde_json::Result<String> {
    let mut blocks = Vec::new();
    if page.missed {
        blocks.push("event: gap\ndata: {}\n\n".to_owned());
    }
    for event in &page.items {
        let id = event.id.map(|id| format!("id: {id}\n")).unwrap_or_default();
        blocks.push(format!("{id}data: {}\n\n", serde_json::to_string(event)?));
    }
    blocks.push(format!("id: {}\n\n", page.next));
    Ok(blocks.concat())
}

/// The last block of a stream.
pub fn encode_failure(failure: &OperationFailure) -> serde_json::Result<String> {
    Ok(format!("event: failure\ndata: {}\n\n", serde_json::to_string(failure)?))
}

/// Reads what [`encode`] writes, line by line.
#[derive(Debug, Default)]
pub(crate) struct Decoder {
    position: EventId,
    name: Vec<u8>,
    data: Vec<u8>,
}

impl Decoder {
    /// For a stream that was asked to begin after a position.
    pub fn after(position: Option<EventId>) -> Self {
        Self { position: position.unwrap_or_default(), ..Self::default() }
    }

    /// Takes a line without its end. A block becomes a page with at most one event.
    pub fn take(&mut self, line: &[u8]) -> Result<Option<EventPage>, Error> {
        if let Some(id) = line.strip_prefix(b"id: ") {
            self.position = parse(&[&b"\""[..], id, &b"\""[..]].concat())?;
        } else if let Some(name) = line.strip_prefix(b"event: ") {
            self.name = name.to_vec();
        } else if let Some(data) = line.strip_prefix(b"data: ") {
            self.data = data.to_vec();
        }
        if !line.is_empty() {
            return Ok(None);
        }
        let (name, data) = (std::mem::take(&mut self.name), std::mem::take(&mut self.data));
        let items = match name.as_slice() {
            b"failure" => return Err(parse::<OperationFailure>(&data)?.into()),
            b"" if !data.is_empty() => vec![parse::<Event>(&data)?],
            _ => Vec::new(),
        };
        Ok(Some(EventPage { items, next: self.position, missed: name == b"gap" }))
    }
}

#[cfg(test)]
mod tests;
