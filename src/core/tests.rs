//! Tests of the model's types that need members or a cluster state.

mod constraint;
mod metrics;
mod ops;
mod pin_network;
