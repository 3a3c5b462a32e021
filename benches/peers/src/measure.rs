//! Measures the throughput, allocations and messages of one system under one workload.

use cpu_time::ProcessTime;
use serde::Serialize;

use crate::allocations;
use crate::workload::{Group, Mode, Payloads, StateMachine, round};

/// A group is recreated after this many entries, so that a long measurement fits in memory.
const MAX_ENTRIES: u64 = 1 << 18;

/// Entries over which allocations, messages and memory are counted.
const COUNTED_ENTRIES: usize = 100_000;

/// The deterministic costs of one entry.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub(crate) struct EntryCosts {
    /// Calls of the allocator.
    pub(crate) allocations: f64,
    /// Bytes requested in those calls.
    pub(crate) allocated_bytes: f64,
    /// Messages between members.
    pub(crate) messages: f64,
    /// Bytes that a member holds, besides the payload.
    pub(crate) memory_bytes: f64,
    /// The part of `memory_bytes` that is in the Raft core, not in the driver's log.
    pub(crate) core_bytes: f64,
}

/// One system under one workload.
pub(crate) trait Benchmark {
    /// Runs one repetition, and returns entries per second of CPU time.
    fn repetition(&mut self) -> f64;

    /// Counts allocations, messages and memory per entry in a separate, untimed run.
    fn entry_costs(&self) -> EntryCosts;
}

/// The [`Benchmark`] of a Raft [`Group`].
pub(crate) struct GroupBenchmark<G> {
    mode: Mode,
    size: usize,
    group: G,
    payloads: Payloads,
}

impl<G: Group> GroupBenchmark<G> {
    /// `size` is the payload size in bytes.
    pub(crate) fn new(mode: Mode, size: usize) -> GroupBenchmark<G> {
        GroupBenchmark { mode, size, group: G::elect(), payloads: Payloads::new(size) }
    }

    /// Asserts that all three members have applied the proposed entries in order.
    fn verify(&self) {
        let applied = self.group.applied();
        let expected = StateMachine::expected(self.size, applied[0].entries);
        assert_eq!(applied, [expected; 3], "the applied entries differ from the proposed ones");
    }
}

impl<G: Group> Benchmark for GroupBenchmark<G> {
    fn repetition(&mut self) -> f64 {
        if self.group.applied()[0].entries >= MAX_ENTRIES {
            self.verify();
            *self = GroupBenchmark::new(self.mode, self.size);
        }
        let rounds = self.mode.rounds();
        let start = ProcessTime::now();
        for _ in 0..rounds {
            round(&mut self.group, &mut self.payloads, self.mode);
        }
        let elapsed = start.elapsed();
        (rounds * self.mode.entries()) as f64 / elapsed.as_secs_f64()
    }

    fn entry_costs(&self) -> EntryCosts {
        let mut benchmark = GroupBenchmark::<G>::new(self.mode, self.size);
        // The warm-up grows queues and buffers, so that their growth is not counted.
        for _ in 0..self.mode.rounds() / 16 {
            round(&mut benchmark.group, &mut benchmark.payloads, self.mode);
        }
        let sent = benchmark.group.messages();
        let rounds = COUNTED_ENTRIES / self.mode.entries();
        let stats = allocations::count(|| {
            for _ in 0..rounds {
                round(&mut benchmark.group, &mut benchmark.payloads, self.mode);
            }
        });
        let sent = benchmark.group.messages() - sent;
        benchmark.verify();
        let all_entries = benchmark.group.applied()[0].entries as f64;
        let logs = -allocations::count(|| benchmark.group.drop_logs()).live;
        let entries = (rounds * self.mode.entries()) as f64;
        let memory = stats.live as f64 / entries / 3.0;
        EntryCosts {
            allocations: stats.allocations as f64 / entries,
            allocated_bytes: stats.bytes as f64 / entries,
            messages: sent as f64 / entries,
            memory_bytes: memory,
            core_bytes: (memory - logs as f64 / all_entries / 3.0).max(0.0),
        }
    }
}

/// The quartiles of a set of measurements.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub(crate) struct Quartiles {
    pub(crate) lower_quartile: f64,
    pub(crate) median: f64,
    pub(crate) upper_quartile: f64,
}

impl Quartiles {
    /// # Panics
    /// If there is no measurement.
    pub(crate) fn of(measurements: impl Iterator<Item = f64>) -> Quartiles {
        let mut sorted: Vec<f64> = measurements.collect();
        assert!(!sorted.is_empty(), "quartiles need at least one measurement");
        sorted.sort_unstable_by(f64::total_cmp);
        let at = |quarters: usize| {
            // A quartile is interpolated between the two nearest samples.
            let position = (sorted.len() - 1) * quarters;
            let (below, rest) = (position / 4, (position % 4) as f64 / 4.0);
            let above = (below + 1).min(sorted.len() - 1);
            sorted[below] + (sorted[above] - sorted[below]) * rest
        };
        Quartiles { lower_quartile: at(1), median: at(2), upper_quartile: at(3) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::quorate::Quorate;
    use crate::raft_rs::{LeanStorage, Memory, RaftRs};

    #[test]
    fn quartiles_are_interpolated() {
        let quartiles = Quartiles::of([5.0, 1.0, 4.0, 2.0, 3.0].into_iter());
        let expected = Quartiles { lower_quartile: 2.0, median: 3.0, upper_quartile: 4.0 };
        assert_eq!(quartiles, expected);
        let quartiles = Quartiles::of([2.0, 1.0].into_iter());
        let expected = Quartiles { lower_quartile: 1.25, median: 1.5, upper_quartile: 1.75 };
        assert_eq!(quartiles, expected);
    }

    /// Proposes enough entries in each mode to cross the log's segment boundaries.
    fn assert_proposals_are_applied<G: Group>() {
        for mode in Mode::ALL {
            let mut benchmark = GroupBenchmark::<G>::new(mode, 16);
            while benchmark.group.applied()[0].entries < 2500 {
                round(&mut benchmark.group, &mut benchmark.payloads, mode);
            }
            benchmark.verify();
            assert!(benchmark.group.messages() > 0);
        }
    }

    #[test]
    fn all_members_of_each_system_apply_the_proposals() {
        assert_proposals_are_applied::<Quorate>();
        assert_proposals_are_applied::<RaftRs<LeanStorage>>();
        assert_proposals_are_applied::<RaftRs<Memory>>();
    }
}
