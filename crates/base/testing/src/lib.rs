//! What quorate's own tests share: the [`seed`] of random tests, the [source files](rust_files)
//! that it comes from, the [`size`] of heavy tests, what they [`need`] of the machine, the reader
//! of [`markdown`], seccomp profiles, and the check of [generated files](assert_generated).
//! Only a dev-dependency may name this crate.
#![expect(clippy::disallowed_methods, reason = "it works on the sources and the environment")]

pub mod file_schema;
mod generated_files;
pub mod markdown;
mod needs;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
pub mod seccomp;
mod seed;
mod size;
mod source_files;

pub use generated_files::assert_generated;
pub use needs::{NotRun, need, need_programs};
pub use seed::{proptest_config, seed};
pub use size::size;
pub use source_files::{repository, rust_files};
