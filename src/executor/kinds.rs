//! The built-in kinds. They work in the job's folder, stream their files, and give the same bytes on every machine.

pub(crate) mod analyze;
mod arguments;
mod concat;
mod condition;
mod files;
mod reading;
mod rows;
mod text;
pub(crate) mod transform;
