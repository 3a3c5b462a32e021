//! The simulator's engine beside others and beside a bare heap, at the least that all can do.
//!
//! Ten nodes have a hundred messages under way between them. Each message takes one to ten
//! milliseconds, and is then passed on to the next node. An event is a message that was handled.

mod heap;
#[cfg(madsim)]
mod madsim;
mod quorate;
mod turmoil;

use std::fmt;
use std::time::Duration;

use cpu_time::ProcessTime;
use serde::Serialize;

use crate::measure::Spread;

const NODES: u32 = 10;
/// Messages that each node sends to begin with.
const PINGS: u32 = 10;
const MIN_DELAY: Duration = Duration::from_millis(1);
const MAX_DELAY: Duration = Duration::from_millis(10);
/// By how much delays differ.
const DELAY_SPREAD: Duration = MAX_DELAY.saturating_sub(MIN_DELAY);

const MIN_REPETITIONS: usize = 5;

/// To whom a node passes on what it gets.
fn next(node: u32) -> u32 {
    (node + 1) % NODES
}

struct Engine {
    name: &'static str,
    /// Handles at least so many messages, and says how many.
    run: fn(u64) -> u64,
    /// Messages of one repetition: some 50 to 100 ms.
    messages: u64,
}

/// The first two are the ones whose ratio is of interest.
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
    events_per_cpu_second: Spread,
}

/// All that was measured.
#[derive(Debug, Serialize)]
pub(crate) struct Report {
    rows: Vec<Row>,
}

/// Measures the engines in turns, so that whatever else the machine does meets all of them.
pub(crate) fn measure(budget: Duration) -> Report {
    let mut speeds = vec![Vec::new(); ENGINES.len()];
    // The first turn warms caches and the allocator up and is not kept.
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
        events_per_cpu_second: Spread::of(speeds.into_iter()),
    });
    Report { rows: rows.collect() }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (speed, quartiles, times) = ("M events/CPU-s", "quartiles", "quorate is");
        writeln!(f, "{NODES} nodes, {} messages under way", NODES * PINGS)?;
        writeln!(f, "  {:<12} {speed:>15} {quartiles:>15} {times:>11}", "")?;
        let ours = self.rows[0].events_per_cpu_second.median;
        for Row { engine, events_per_cpu_second: speed, .. } in &self.rows {
            let Spread { lower_quartile, median, upper_quartile } = speed;
            let quartiles = format!("{:.2}–{:.2}", lower_quartile / 1e6, upper_quartile / 1e6);
            write!(f, "  {engine:<12} {:>15.3} {quartiles:>15}", median / 1e6)?;
            writeln!(f, " {:>9.2} ×", ours / median)?;
        }
        if cfg!(not(madsim)) {
            writeln!(
                f,
                "madsim is missing: it needs the flags of benches/peers/.cargo; run there"
            )?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_engine_handles_what_it_is_asked_for_and_loses_nothing() {
        for engine in ENGINES {
            let handled = (engine.run)(3_000);
            assert!((3_000..10_000).contains(&handled), "{}: {handled}", engine.name);
        }
    }
}
