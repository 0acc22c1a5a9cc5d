//! The metadata index, and the cluster's state as tables. No clock, no runtime, no I/O: bytes come in and go out.
//!
//! The index is a log-structured merge tree (O'Neil et al., 1996) for each shard. A [`Shard`] is a stack of layers,
//! each sorted by root: Parquet [`Segment`]s, then the tail in memory. A layer has all records of a root or none, and
//! hides those of older layers.
//!
//! - [`describe`] finds facts in content, and `record` joins them with claims into rows.
//! - `group` holds rows, and decodes their columns when they are first needed.
//! - `filter` and [`Query`] choose among them.
//! - [`Flush`] writes and merges segments, and a [`Manifest`] names them.
//! - [`tables`] shows the rest of the state in the same way, and [`formats`] writes any of it out.

mod cell;
mod columns;
pub mod describe;
mod error;
mod filter;
mod flush;
pub mod formats;
mod group;
mod manifest;
mod query;
mod record;
mod resident;
mod scan;
mod segment;
mod shard;
pub mod tables;
mod tail;
#[cfg(test)]
mod tests;

pub use arrow_array::RecordBatch;
pub use error::Error;
pub use flush::Flush;
pub use manifest::{File, Manifest};
pub use query::Query;
pub use record::{Described, SCHEMA};
pub use resident::Resident;
pub use segment::{Segment, writer_properties};
pub use shard::Shard;
