//! What a node and its clients agree on: identifiers, requests and responses, their schemas, and errors.
//!
//! [`ops`] is the registry of all that users may ask, [`error_code`] how it may fail, and [`limits`] how large it may
//! be. The other modules have the types that those name. The core re-exports each under the same path, beside its
//! decisions on that subject.

pub mod access;
pub mod accounts;
pub mod alert;
pub mod cache;
pub mod claim;
pub mod codec;
pub mod constraint;
pub mod error_code;
pub mod event;
pub mod files;
pub mod health;
pub mod hint;
pub mod id;
pub mod index;
pub mod layout;
pub mod level;
pub mod limits;
pub mod member;
pub mod metrics;
pub mod ops;
pub mod pin;
pub mod proto;
pub mod quantity;
pub mod quorum;
pub mod rebalance;
pub mod remote;
pub mod role;
pub mod setting;
pub mod table;
pub mod task;
pub mod throttle;
