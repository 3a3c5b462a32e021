//! Quorate's members and their clients in a simulated world, run by a schedule.

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_engine::history::History;
use quorate_engine::{Counters, Nanos, NodeId, TraceHash, trace};
#[doc(hidden)]
pub use quorate_sim_cluster::run::rewind_steered;
use quorate_sim_cluster::run::simulate;
pub use quorate_sim_cluster::run::{Failure, FailureKind, RunOptions, rewind};
pub use quorate_sim_cluster::{ClientCounts, Connection, Frame, Message};
use serde_json::Value;

use crate::schedule::Schedule;

/// The outcome of a run.
#[derive(Debug)]
pub struct Outcome {
    /// The run's failure, if it has one.
    pub failure: Option<Failure>,
    /// The hash of the run's steps. Two runs of one schedule must have the same.
    pub trace_hash: TraceHash,
    /// Steps taken.
    pub events: u64,
    /// The simulated time that the run took.
    pub lived: Nanos,
    /// Faults that took effect.
    pub counters: Counters,
    /// The marks that the run reached, and how often.
    pub marks: BTreeMap<&'static str, u64>,
    /// The outcomes of the clients' operations.
    pub operations: ClientCounts,
    /// Entries committed.
    pub commits: u64,
    /// Elections won.
    pub elections: u64,
    /// The floor that the run missed, if any: such a run has tested too little to count.
    pub empty: Option<&'static str>,
    /// The history, as the clients saw it.
    pub history: History,
    /// A line for each step, if `RunOptions::trace` is set.
    pub trace: Vec<Value>,
    /// Which of the schedule's faults took effect.
    pub took_effect: Vec<bool>,
    /// The members that refused to start from their disks at the end, and why. That is a violation
    /// unless the disks were damaged.
    pub refusals: BTreeMap<NodeId, String>,
}

/// Runs a schedule.
///
/// # Errors
/// If the schedule is invalid, for example with a fault of an unknown member or a rate above one.
pub fn run(schedule: &Arc<Schedule>, options: RunOptions) -> Result<Outcome, String> {
    let run = simulate(schedule, options)?;
    Ok(Outcome {
        failure: run.failure,
        trace: trace::to_lines(&run.trace),
        trace_hash: run.trace_hash,
        events: run.events,
        lived: run.lived,
        counters: run.counters,
        marks: run.marks,
        operations: run.operations,
        commits: run.commits,
        elections: run.elections,
        empty: run.empty,
        history: run.history,
        took_effect: run.took_effect,
        refusals: run.refusals,
    })
}
