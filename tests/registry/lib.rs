//! Two made-up operations: a new one takes its declaration and its handler, and nothing else.

use std::sync::Arc;

use futures_util::stream::{self, BoxStream, StreamExt};
use ipfs_kit_core::member::Role;
use ipfs_kit_core::ops::{Handles, Opens, Streamed};
use ipfs_kit_core::proto::OperationFailure;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

#[cfg(test)]
mod tests;

ipfs_kit_core::operations! {
    unary {
        /// how many letters a word has
        WordMeasure = "word.measure" [Everyone, Node, Local]:
            Word => Measured, r#"{"word":"merkle"}"#;
    }
    streamed {
        /// a word's letters, one by one
        WordSpell = "word.spell" [Members, Index]: r#"{"word":"merkle"}"#;
    }
    also_streamed {
        WordMeasure;
    }
}

/// The name of the user for whom an operation runs.
pub type Caller = &'static str;

/// The marker for the types of this registry's streams.
#[derive(Clone, Copy, Debug)]
pub struct Io;

impl Streamed<Io> for WordSpell {
    type Input = Word;
    type Output = Spelling;
}

impl Streamed<Io> for WordMeasure {
    type Input = Word;
    type Output = usize;
}

/// An open `word.spell`.
pub struct Spelling {
    /// The user who opened it.
    pub caller: Caller,
    /// The word's letters, in order.
    pub letters: BoxStream<'static, char>,
}

/// What is asked.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Word {
    /// Any word.
    pub word: String,
}

/// What is answered.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct Measured {
    /// Its letters.
    pub letters: u64,
}

/// Serves them.
#[derive(Clone, Copy, Debug)]
pub struct Node {
    /// Its role.
    pub role: Role,
    /// Whether its index runs.
    pub has_index: bool,
}

impl Handles<WordMeasure, Caller> for Node {
    async fn handle(&self, Word { word }: Word, _: Caller) -> Result<Measured, OperationFailure> {
        Ok(Measured { letters: word.chars().count() as u64 })
    }
}

impl Opens<WordMeasure, Io, Caller> for Node {
    async fn open(
        self: Arc<Self>,
        Word { word }: Word,
        _: Caller,
    ) -> Result<usize, OperationFailure> {
        Ok(word.chars().count())
    }
}

impl Opens<WordSpell, Io, Caller> for Node {
    async fn open(
        self: Arc<Self>,
        Word { word }: Word,
        caller: Caller,
    ) -> Result<Spelling, OperationFailure> {
        Ok(Spelling { caller, letters: stream::iter(word.chars().collect::<Vec<_>>()).boxed() })
    }
}
