//! Which runs leave the recovered cluster alone for all of `settle`.
//!
//! Heartbeats make settling cost as much as the rest of a run, and few bugs need it. So most runs of a
//! campaign do without. Where that could cause a false alarm, it is only a first try.
//!
//! That *abridged* attempt waits an eighth of `settle`, or not at all if the clients' answers show
//! a recovery. If it fails, the run resumes from its last checkpoint and settles fully, and that
//! verdict counts, except that a node's crash is always reported. A run that starts the cluster is
//! abridged too, rather than given a shorter plan, so that its seed alone still gives a full run.
//! The first run of a campaign always settles.

use quorate_engine::{Nanos, NoiseSeed, Stream};

use super::Cluster;
use crate::plan::{Plan, Settling};
use crate::workloads::maelstrom::Workload;

/// One in this many runs of the usual length settles, and fewer of the shorter ones. With one in
/// two, settling took over a quarter of a campaign of etcd.
const SETTLE_ONE_IN: u64 = 8;
/// The same if the file names a `settle`, and so expects something of it.
const NAMED_SETTLE_ONE_IN: u64 = 2;
/// Without a proof of recovery, checks are first tried after this part of `settle`. By default that
/// is five `time_unit`s, in which most systems elect a leader and catch up.
const SHORT_SETTLE_DIVISOR: u64 = 8;

impl Cluster {
    /// Decides about a plan that starts the cluster. It keeps its `settle`, so that its seed alone
    /// gives a whole run.
    pub(crate) fn draw_settling(&self, plan: &mut Plan) {
        // If the file names the time, no check comes early.
        plan.settling.may_be_skipped =
            self.description.settle.is_none() && !self.is_drawn_to_settle(plan);
    }

    /// Decides about the future of a fork, once that has its length.
    pub(super) fn draw_settling_of_fork(&self, future: &mut Plan) {
        self.draw_settling(future);
        if !future.needs_settled_cluster() && !self.is_drawn_to_settle(future) {
            future.settling.time = Nanos::ZERO;
            future.settling.may_be_skipped = false;
        }
    }

    fn is_drawn_to_settle(&self, plan: &Plan) -> bool {
        let length = self.description.length;
        let mut chance = Stream::new(NoiseSeed(plan.origin.seed.0), "cluster/settles", 0, 0);
        let one_in = self.description.settle.map_or(SETTLE_ONE_IN, |_| NAMED_SETTLE_ONE_IN);
        chance.between(Nanos::ZERO, length * one_in) <= plan.world.fault_time.min(length)
    }
}

impl Plan {
    /// Whether a command or a final read could fail only because the cluster has not settled.
    fn needs_settled_cluster(&self) -> bool {
        self.criteria.check.is_some() || !self.has_proof_of_recovery()
    }

    /// Whether the clients' answers at the end of the recovery show that the cluster has caught up.
    fn has_proof_of_recovery(&self) -> bool {
        let has_final_reads = self.maelstrom_workload().is_some_and(Workload::has_final_reads);
        self.clients.has_history() && !has_final_reads
    }

    /// The plan with little or no settling, if a campaign may try that first.
    pub(crate) fn with_short_settling(&self) -> Option<Plan> {
        if !self.settling.may_be_skipped || self.settling.time == Nanos::ZERO {
            return None;
        }
        let time = match self.has_proof_of_recovery() {
            false => Nanos::from_nanos(self.settling.time.as_nanos() / SHORT_SETTLE_DIVISOR),
            true => Nanos::ZERO,
        };
        let settling = Settling { time, may_be_skipped: false, ..self.settling };
        Some(Plan { settling, ..self.clone() })
    }
}
