//! The released interface of campaigns, on top of [today's](super::subject).
//!
//! Each type with today's traits gets the released ones, so old code can call it. Rust then forbids
//! the opposite blanket implementation. So each released function keeps its bound, wraps its
//! arguments in adapters, and calls a successor with another name.
#![expect(deprecated, reason = "this module defines them")]

mod campaigns;
mod failures;
mod for_callers;
mod for_implementors;
mod traits;

pub use campaigns::{resume, run, save_aborted, try_resume, try_run, try_search, until_failure};
pub use failures::{
    FailureReport, investigate, shrink, try_shrink, write, write_aborted, write_repro,
};
pub(super) use for_implementors::Adapter;
pub use traits::{Schedule, Subject};

/// The former name of [`BranchPoint`](super::BranchPoint).
#[deprecated(note = "use `BranchPoint`")]
pub type Moment = super::BranchPoint;
