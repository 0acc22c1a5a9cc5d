//! Counts lines, words and characters of text that comes in pieces.

use serde::Serialize;

#[derive(Default, Serialize)]
pub(super) struct Counts {
    lines: u64,
    words: u64,
    characters: u64,
}

/// Text is UTF-8 without a zero byte.
#[derive(Default)]
pub(super) struct Counter {
    counts: Counts,
    previous: Option<char>,
    /// The start of a character that the next piece may complete.
    pending: Vec<u8>,
    is_binary: bool,
}

impl Counter {
    pub(super) fn update(&mut self, piece: &[u8]) {
        if self.is_binary {
            return;
        }
        self.pending.extend_from_slice(piece);
        let text = self.pending.utf8_chunks().next().map_or("", |chunk| chunk.valid());
        for character in text.chars() {
            let previous = self.previous.replace(character).unwrap_or('\n');
            self.counts.lines += u64::from(previous == '\n');
            self.counts.words += u64::from(previous.is_whitespace() && !character.is_whitespace());
            self.counts.characters += 1;
        }
        self.pending.drain(..text.len());
        self.is_binary = piece.contains(&0) || self.pending.len() >= char::MAX.len_utf8();
    }

    pub(super) fn finish(self) -> Option<Counts> {
        (!self.is_binary && self.pending.is_empty()).then_some(self.counts)
    }
}
