//! Compares the simulator's engine with madsim, turmoil and a bare heap at message passing, which
//! all of them support.
//!
//! Ten nodes keep a hundred messages in flight. Each message takes one to ten milliseconds, and its
//! receiver forwards it to the next node. Each handled message counts as one event.

mod heap;
#[cfg(madsim)]
mod madsim;
mod quorate;
mod turmoil;

use std::fmt;
use std::time::Duration;

use cpu_time::ProcessTime;
use serde::Serialize;

use crate::measure::Quartiles;
use crate::report::RATIO_LEGEND;

const NODES: u32 = 10;
/// The number of messages that each node sends at startup.
const PINGS_PER_NODE: u32 = 10;
const MIN_DELAY: Duration = Duration::from_millis(1);
const MAX_DELAY: Duration = Duration::from_millis(10);
const DELAY_JITTER: Duration = MAX_DELAY.saturating_sub(MIN_DELAY);

const MIN_REPETITIONS: usize = 5;

/// The next node in the ring.
fn next(node: u32) -> u32 {
    (node + 1) % NODES
}

struct Engine {
    name: &'static str,
    /// Handles at least the given number of messages, and returns the actual number.
    run: fn(u64) -> u64,
    /// Messages per repetition, chosen so that it takes 50 to 100 ms.
    messages: u64,
}

/// quorate comes first, because the report's ratios use the first row.
const ENGINES: &[Engine] = &[
    Engine { name: "quorate", run: quorate::run, messages: 1_000_000 },
    Engine { name: "bare heap", run: heap::run, messages: 2_000_000 },
    #[cfg(madsim)]
    Engine { name: "madsim", run: madsim::run, messages: 50_000 },
    Engine { name: "turmoil", run: turmoil::run, messages: 5_000 },
];

#[derive(Debug, Serialize)]
struct Row {
    engine: &'static str,
    repetitions: usize,
    events_per_cpu_second: Quartiles,
}

/// One row per engine.
#[derive(Debug, Serialize)]
pub(crate) struct Report {
    rows: Vec<Row>,
}

/// Alternates between the engines, so that background load affects all of them alike.
pub(crate) fn measure(budget: Duration) -> Report {
    let mut speeds = vec![Vec::new(); ENGINES.len()];
    // An untimed repetition warms up the caches and the allocator.
    for engine in ENGINES {
        (engine.run)(engine.messages);
    }
    let start = ProcessTime::now();
    while speeds[0].len() < MIN_REPETITIONS || start.elapsed() < budget {
        for (engine, speeds) in ENGINES.iter().zip(&mut speeds) {
            let start = ProcessTime::now();
            let handled = (engine.run)(engine.messages);
            speeds.push(handled as f64 / start.elapsed().as_secs_f64());
        }
    }
    let rows = ENGINES.iter().zip(speeds).map(|(engine, speeds)| Row {
        engine: engine.name,
        repetitions: speeds.len(),
        events_per_cpu_second: Quartiles::of(speeds.into_iter()),
    });
    Report { rows: rows.collect() }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (speed, quartiles, ratio) = ("M events/CPU-s", "quartiles", "time ratio");
        writeln!(f, "{NODES} nodes, {} messages in flight", NODES * PINGS_PER_NODE)?;
        writeln!(f, "  {:<12} {speed:>15} {quartiles:>15} {ratio:>11}", "")?;
        let ours = self.rows[0].events_per_cpu_second.median;
        for Row { engine, events_per_cpu_second: speed, .. } in &self.rows {
            let Quartiles { lower_quartile, median, upper_quartile } = speed;
            let quartiles = format!("{:.2}–{:.2}", lower_quartile / 1e6, upper_quartile / 1e6);
            write!(f, "  {engine:<12} {:>15.3} {quartiles:>15}", median / 1e6)?;
            writeln!(f, " {:>9.2} ×", median / ours)?;
        }
        writeln!(f, "{RATIO_LEGEND}")?;
        if cfg!(not(madsim)) {
            writeln!(f, "madsim was skipped: run cargo in benches/peers to get `--cfg madsim`")?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_engine_handles_the_requested_number_of_messages() {
        for engine in ENGINES {
            let handled = (engine.run)(3_000);
            assert!((3_000..10_000).contains(&handled), "{}: {handled}", engine.name);
        }
    }
}
