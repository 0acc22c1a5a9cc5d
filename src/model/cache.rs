//! What users see of the cache.

pub mod figures;
