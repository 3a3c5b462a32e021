//! The results of the Raft benchmark, as a table or as JSON.

use std::fmt;

use serde::Serialize;

use crate::measure::{EntryCosts, Quartiles};
use crate::workload::Mode;

pub(crate) const RATIO_LEGEND: &str =
    "A time ratio is quorate's CPU time divided by the peer's, so lower is better.";

/// The systems under comparison.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, clap::ValueEnum)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum System {
    /// quorate's Raft core.
    Quorate,
    /// raft-rs with a lean log of our own behind its storage trait.
    RaftRsLean,
    /// raft-rs with its own in-memory storage.
    RaftRsMemory,
}

impl System {
    pub(crate) const ALL: [System; 3] = [System::Quorate, System::RaftRsLean, System::RaftRsMemory];

    fn name(self) -> &'static str {
        match self {
            System::Quorate => "quorate",
            System::RaftRsLean => "raft-rs, lean log",
            System::RaftRsMemory => "raft-rs, MemStorage",
        }
    }
}

/// The results of one system under one workload.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct Row {
    pub(crate) system: System,
    pub(crate) mode: Mode,
    pub(crate) payload_bytes: usize,
    /// Timed repetitions.
    pub(crate) repetitions: usize,
    pub(crate) entries_per_cpu_second: Quartiles,
    pub(crate) per_entry: EntryCosts,
}

/// quorate's time per entry divided by that of raft-rs's fastest configuration.
#[derive(Clone, Debug, Serialize)]
struct Comparison {
    mode: Mode,
    payload_bytes: usize,
    time_ratio: f64,
}

/// The results of all workloads.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct Report {
    rows: Vec<Row>,
    comparisons: Vec<Comparison>,
}

impl Report {
    pub(crate) fn new(rows: Vec<Row>) -> Report {
        let ours = rows.iter().filter(|row| row.system == System::Quorate);
        let comparisons = ours.filter_map(|row| compare_with_best_peer(row, &rows)).collect();
        Report { rows, comparisons }
    }
}

/// The fastest raft-rs row with one of these modes and this payload size.
fn best_peer<'a>(rows: &'a [Row], modes: &[Mode], payload_bytes: usize) -> Option<&'a Row> {
    let speed = |row: &Row| row.entries_per_cpu_second.median;
    rows.iter()
        .filter(|row| row.system != System::Quorate && row.payload_bytes == payload_bytes)
        .filter(|row| modes.contains(&row.mode))
        .max_by(|a, b| speed(a).total_cmp(&speed(b)))
}

/// Time per entry is the inverse of throughput, so the peer's throughput is the numerator.
fn time_ratio(ours: &Row, peer: &Row) -> f64 {
    peer.entries_per_cpu_second.median / ours.entries_per_cpu_second.median
}

fn compare_with_best_peer(ours: &Row, rows: &[Row]) -> Option<Comparison> {
    let Row { mode, payload_bytes, .. } = *ours;
    let peer_modes: &[Mode] = match mode {
        Mode::Lockstep => &[Mode::Lockstep],
        // For fairness, raft-rs may propose the 64 entries in whichever mode is faster.
        Mode::Batch => &[Mode::Separate, Mode::Batch],
        Mode::Separate => return None,
    };
    let peer = best_peer(rows, peer_modes, payload_bytes)?;
    Some(Comparison { mode, payload_bytes, time_ratio: time_ratio(ours, peer) })
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut workload = None;
        for row in &self.rows {
            if workload.replace((row.mode, row.payload_bytes))
                != Some((row.mode, row.payload_bytes))
            {
                heading(f, row)?;
            }
            self.fmt_row(f, row)?;
        }
        if !self.comparisons.is_empty() {
            writeln!(f, "Time ratio to raft-rs's fastest configuration:")?;
        }
        for Comparison { mode, payload_bytes, time_ratio } in &self.comparisons {
            let workload = format!("batch {}, {payload_bytes} B", mode.entries());
            writeln!(f, "  {workload:<20} {time_ratio:>8.2} ×")?;
        }
        writeln!(f, "{RATIO_LEGEND}")
    }
}

fn heading(f: &mut fmt::Formatter<'_>, row: &Row) -> fmt::Result {
    let mode = match row.mode {
        Mode::Lockstep => "one entry at a time",
        Mode::Separate => "64 separate proposals",
        Mode::Batch => "64 entries in one proposal",
    };
    writeln!(f, "{mode}, {} bytes each ({} repetitions)", row.payload_bytes, row.repetitions)?;
    let (speed, quartiles, ratio) = ("M entries/CPU-s", "quartiles", "time ratio");
    let (allocations, allocated, messages) = ("allocs", "bytes", "messages");
    write!(f, "  {:<20} {speed:>15} {quartiles:>13} {ratio:>11}", "")?;
    writeln!(f, " {allocations:>8} {allocated:>8} {messages:>9} {:>7} {:>6}", "memory", "core")
}

impl Report {
    fn fmt_row(&self, f: &mut fmt::Formatter<'_>, row: &Row) -> fmt::Result {
        let Quartiles { lower_quartile, median, upper_quartile } = row.entries_per_cpu_second;
        let quartiles = format!("{:.2}–{:.2}", lower_quartile / 1e6, upper_quartile / 1e6);
        let ours = self.rows.iter().find(|other| {
            other.system == System::Quorate
                && (other.mode, other.payload_bytes) == (row.mode, row.payload_bytes)
        });
        let ratio = match ours {
            Some(ours) if row.system != System::Quorate => {
                format!("{:.2} ×", time_ratio(ours, row))
            }
            _ => String::new(),
        };
        write!(f, "  {:<20} {:>15.3} {quartiles:>13}", row.system.name(), median / 1e6)?;
        let entry_costs = row.per_entry;
        writeln!(
            f,
            " {ratio:>11} {:>8.3} {:>8.1} {:>9.3} {:>7.1} {:>6.1}",
            entry_costs.allocations,
            entry_costs.allocated_bytes,
            entry_costs.messages,
            entry_costs.memory_bytes,
            entry_costs.core_bytes,
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn row(system: System, mode: Mode, speed: f64) -> Row {
        let quartiles = Quartiles { lower_quartile: speed, median: speed, upper_quartile: speed };
        let per_entry = EntryCosts {
            allocations: 0.25,
            allocated_bytes: 0.0,
            messages: 0.0,
            memory_bytes: 36.0,
            core_bytes: 4.0,
        };
        let entries_per_cpu_second = quartiles;
        Row { system, mode, payload_bytes: 16, repetitions: 1, entries_per_cpu_second, per_entry }
    }

    #[test]
    fn a_batch_is_compared_with_the_fastest_peer_configuration() {
        let report = Report::new(vec![
            row(System::Quorate, Mode::Batch, 6e6),
            row(System::RaftRsLean, Mode::Batch, 2e6),
            row(System::RaftRsMemory, Mode::Batch, 1e6),
            row(System::RaftRsLean, Mode::Separate, 3e6),
            row(System::RaftRsMemory, Mode::Lockstep, 9e6),
        ]);
        let ratios: Vec<f64> =
            report.comparisons.iter().map(|comparison| comparison.time_ratio).collect();
        assert_eq!(ratios, [0.5]);
        let table = report.to_string();
        assert!(table.contains("0.33 ×") && table.contains("0.50 ×"), "{table}");
    }
}
