//! The [drills](quorate_drill_kit) of a bare store, and the [`harness`] that its tests share with them.
//!
//! Answers, configured limits and the formats of files are exact. A bound on a cost leaves room for
//! other constants and policies, and says which waste it rules out.
//!
//! Only quorate's own tests and simulator use this crate, and its API may change with any release.
#![allow(missing_docs, reason = "the items are public only for quorate's own tests")]

mod files;
pub mod harness;
mod reads;
mod store;
mod store_memory;
mod watches;

pub use files::{COPIES, FILES};
pub use harness::{Frame, frames};
pub use reads::READS;
pub use store::STORE;
pub use store_memory::STORE_MEMORY;
pub use watches::WATCHES;
