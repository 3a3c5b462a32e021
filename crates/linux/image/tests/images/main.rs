//! Finds and unpacks images that the tests write themselves. None asks a real engine.
#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    clippy::unwrap_used,
    reason = "images are real files"
)]

mod engines;
mod layers;
mod project;
mod sources;
mod users;
