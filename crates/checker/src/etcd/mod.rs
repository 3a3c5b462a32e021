//! The model `etcd`: a store whose revisions are its order.
//!
//! A successful write answers a revision that is its own, so that the order of acknowledged writes
//! need not be searched: they are placed by revision, and every other answer by the revision of
//! its header. Three questions remain:
//! 1. [`timeline`]: does that order agree with real time?
//! 2. [`fill`]: replayed on a small store, does every field of every answer fit? A revision that
//!    no acknowledged write owns must be the work of a write with an unknown outcome.
//!    The end of a lease is such a write, which no client asks for: [`leases`] says from when on it may
//!    have come.
//! 3. [`compaction`]: can the compactions be placed so that every refusal was due, and every answer
//!    still possible?
//!
//! A contradiction is a value ([`findings`]), of which [`explain`] makes a sentence at the end. Where the
//! history turns invalid, [`blame`](mod@blame) finds out which answers are to blame, and [`lease_end`] whether a
//! lease is.
//!
//! The same replay compares the events of watches ([`watches`]) and the holders of locks; that no two
//! clients hold a lock at once is judged by time as well ([`locks`]). [`permissions`] judges by itself what
//! each user may do, and [`sessions`] the order in which each client sees its own operations.

mod constraints;
mod diagnosis;
mod inference;
mod model;
mod pipeline;
mod prepare;
mod replay;
mod report;
mod streaming;

pub(crate) use diagnosis::blame::blame;
pub(crate) use diagnosis::per_guarantee::judge_each;
pub(crate) use pipeline::{check, order};
pub(crate) use streaming::windows::{StreamingSummary, Windows};
