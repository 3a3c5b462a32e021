//! Measures in what share of its runs each shipped scenario reaches each mark that it has to reach, and in what
//! share it tests too little. It ends with the chance that a default campaign misses a mark.
//!
//!     cargo run --release -p quorate-sim --example mark_rates -- [RUNS [FIRST SEED]]
#![expect(clippy::print_stdout, clippy::disallowed_methods, reason = "a program")]

use std::collections::BTreeMap;
use std::error::Error;
use std::num::NonZeroUsize;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use quorate_sim::Seed;
use quorate_sim::campaign::{self, Batch, CampaignOptions, MAX_RUNS_FOR_MARKS, Shard};
use quorate_sim::scenario::Scenario;

fn main() -> Result<(), Box<dyn Error>> {
    let mut numbers = std::env::args().skip(1).map(|text| text.parse::<u64>());
    let seeds = numbers.next().unwrap_or(Ok(1_000))?;
    let from = Seed(numbers.next().unwrap_or(Ok(1))?);
    let mut chance = 0.0;
    for scenario in Scenario::shipped().into_iter().map(Arc::new) {
        let options = CampaignOptions {
            batches: vec![Batch { scenario: Arc::clone(&scenario), seeds }],
            from,
            shard: Shard::WHOLE,
            jobs: std::thread::available_parallelism()?,
            time_limit: None,
            max_failures: NonZeroUsize::MAX,
        };
        // For each mark: how often it was reached so far, and in how many runs.
        let mut marks: BTreeMap<&str, (u64, u64)> =
            scenario.must_reach().map(|mark| (mark, (0, 0))).collect();
        let report = campaign::run(&options, &AtomicBool::new(false), &mut |report, _| {
            let tally = &report.scenarios[0].runs;
            for (mark, (times, runs)) in &mut marks {
                let now = *tally.reached.get(*mark).or(tally.faults.get(*mark)).unwrap_or(&0);
                *runs += u64::from(now > std::mem::replace(times, now));
            }
        });
        let total = report.total();
        let share = |runs: u64| runs as f64 / total.seeds as f64;
        let name = scenario.name();
        for (mark, (_, runs)) in marks {
            println!("{name}\t{mark}\t{:.1} %", 100.0 * share(runs));
            chance += (1.0 - share(runs)).powf(MAX_RUNS_FOR_MARKS as f64);
        }
        println!("{name}\t(empty)\t{:.1} %", 100.0 * share(total.empty_runs()));
        println!("{name}\t(failed)\t{:.1} %", 100.0 * share(report.failed()));
    }
    println!("a campaign misses a mark with a chance of {chance:.0e}");
    Ok(())
}
