//! Checks histories of the model `etcd`, whose answers carry revisions.
//!
//! Each successful write returns a revision of its own, so acknowledged writes are already in
//! order, and the header revision orders every other answer. A revision that no acknowledged write
//! made is a *gap*. Its writer must be an operation of unknown outcome, or the expiry of a lease.
//! [`pipeline`] runs these stages:
//! 1. [`prepare`] indexes the operations by key and revision, and reads leases and watches.
//! 2. [`constraints`] checks real time, locks, permissions and, after the replay, compactions.
//! 3. [`inference`] narrows down the possible writers of each gap.
//! 4. [`replay`] executes the revisions on the [`model`] store, compares every answer and watch
//!    event, and searches for the writers of the gaps.
//!
//! A stage returns a contradiction as a value, which [`report`] turns into a message.
//!
//! [`streaming`] runs the pipeline on one window of a long history at a time. [`diagnosis`] reruns
//! it to find the wrong answers, and a verdict for each guarantee.

mod constraints;
mod diagnosis;
mod inference;
mod model;
mod pipeline;
mod prepare;
mod replay;
mod report;
mod streaming;

pub(crate) use diagnosis::find_wrong_answers::blame;
pub(crate) use diagnosis::verdict_per_guarantee::judge_each;
pub(crate) use pipeline::{check, order};
pub(crate) use streaming::windows::{StreamingSummary, Windows};
