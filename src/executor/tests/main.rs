//! Jobs in real children.
#![cfg(test)]

mod case;
mod confinement;
mod kinds;
mod lifetime;
mod limits;
mod repeating;
#[path = "../../../tests/harness/skip.rs"]
mod skip;
mod tables;
