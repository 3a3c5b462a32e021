//! What quorate's own tests share: the [`seed`] of random tests, and the [source files](rust_files)
//! that it comes from. Only a dev-dependency may name this crate.
#![expect(clippy::disallowed_methods, reason = "it reads the sources and the environment")]

mod seed;
mod source_files;

pub use seed::{proptest_config, seed};
pub use source_files::{repository, rust_files};
