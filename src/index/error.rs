//! What can go wrong.

/// Why there is no answer. Nothing was changed, and the same input fails again.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The query is wrong.
    #[error("{reason}")]
    Query {
        /// How.
        reason: String,
    },
    /// What is stored is not what it should be; rebuilding repairs that.
    #[error("the index is corrupt: {reason}")]
    Damaged {
        /// How.
        reason: String,
    },
    /// A segment can't be read or written.
    #[error("a parquet file can't be read or written")]
    Parquet(#[from] parquet::errors::ParquetError),
    /// Columns can't be put together, read or written.
    #[error("rows can't be read or written")]
    Arrow(#[from] arrow_schema::ArrowError),
}

pub(crate) fn wrong(reason: impl Into<String>) -> Error {
    Error::Query { reason: reason.into() }
}

pub(crate) fn damaged(reason: impl ToString) -> Error {
    Error::Damaged { reason: reason.to_string() }
}
